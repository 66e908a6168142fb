package main

import "testing"

func TestPartOf(t *testing.T) {
	for want, stack := range map[string][]string{
		"wire encoding":        {"runtime.memmove", module + "internal/wire.AppendWrites", module + "overlay/internal/data/kv.(*batcher).call"},
		"operation":            {module + "store.(*Write).Reply", module + "overlay/internal/data/kv.replySlot[...].fill"},
		"TLS and sockets":      {"syscall.write", "internal/poll.(*FD).Write", "net.(*conn).Write", module + "internal/rpc.(*Conn).write"},
		"journal":              {"syscall.pwrite", "os.(*File).WriteAt", module + "store/disk.(*journal).write", module + "store/disk.(*applier).commit"},
		"applier":              {"runtime.mapassign_faststr", module + "store/disk.(*pending).set", module + "store/disk.(*applier).add"},
		"memtable":             {"github.com/dgraph-io/badger/v4/skl.(*Skiplist).Put", badger + "(*DB).doWrites.func1"},
		"flushes, compactions": {"github.com/dgraph-io/badger/v4/table.(*Builder).Add", badger + "(*levelsController).runCompactor"},
		"garbage collection":   {"runtime.scanObject", "runtime.gcAssistAlloc", "runtime.mallocgc", module + "internal/wire.AppendWrites"},
		scheduler:              {"runtime.futex", "runtime.findRunnable", "runtime.mcall"},
	} {
		if got := partOf(stack); got != want {
			t.Errorf("%s: counted as %s, want %s", stack[0], got, want)
		}
	}
}
