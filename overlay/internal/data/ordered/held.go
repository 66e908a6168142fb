package ordered

import (
	"time"

	"github.com/chorus-net/chorus/store"
)

// openTime bounds how long Held waits for a log that is being read from the disk.
const openTime = time.Second

// Held returns the number of ordered keys in this peer's replica of a shard, and the first names of its namespaces, sorted.
func (lg *Logs) Held(id store.ShardID, names int) (keys int, some []string) {
	g := lg.usedGroup(id)
	if g == nil {
		return 0, nil
	}
	if !g.isOpen() { // the loop reads the disk before it calls the first function
		opened := make(chan struct{})
		g.do(func() { close(opened) })
		select {
		case <-opened:
		case <-time.After(openTime):
		}
	}
	g.state.RLock()
	defer g.state.RUnlock()
	if g.machine == nil {
		return 0, nil
	}
	some = g.machine.Namespaces()
	for _, ns := range some {
		s, _ := g.machine.Status(ns)
		keys += int(s.Keys)
	}
	return keys, some[:min(len(some), names)]
}

// usedGroup returns the group of a shard, and starts it if the shard has a log on disk. Otherwise it returns nil.
func (lg *Logs) usedGroup(id store.ShardID) *group {
	lg.mu.Lock()
	g := lg.groups[id]
	lg.mu.Unlock()
	if g != nil {
		return g
	}
	if _, used, err := lg.replica.Disk.Value(id, []byte(headKey)); !used && !isDamage(err) {
		return nil
	}
	return lg.group(id)
}

func (g *group) isOpen() bool {
	g.state.RLock()
	defer g.state.RUnlock()
	return g.machine != nil
}
