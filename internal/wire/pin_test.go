package wire

import (
	"flag"
	"fmt"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/chorus-net/chorus/internal/dev/pin"
	"github.com/chorus-net/chorus/internal/rpc"
)

var rewrite = flag.Bool("rewrite", false, "add new calls, messages and fields to the golden files")

// Peers of neighbouring releases work in one ring, and what is on disk is read for ever: a field
// keeps its number and its type.
func TestMessagesArePinned(t *testing.T) {
	var lines []string
	var add func(protoreflect.MessageDescriptors)
	add = func(ms protoreflect.MessageDescriptors) {
		for i := range ms.Len() {
			m := ms.Get(i)
			lines = append(lines, string(m.FullName()))
			for j := range m.Fields().Len() {
				f := m.Fields().Get(j)
				kind := f.Kind().String()
				if f.Message() != nil {
					kind = string(f.Message().FullName())
				}
				lines = append(lines, fmt.Sprintf("%s.%s = %d %v %s", m.FullName(), f.Name(), f.Number(), f.Cardinality(), kind))
			}
			add(m.Messages())
		}
	}
	protoregistry.GlobalFiles.RangeFilesByPackage("chorus.v1", func(f protoreflect.FileDescriptor) bool {
		add(f.Messages())
		return true
	})
	pin.Lines(t, "testdata/messages.txt", lines, *rewrite)
}

// A call keeps its number, its name and its size. Another role would let other guests make it, and a
// call that became repeatable could take effect twice.
func TestCallsArePinned(t *testing.T) {
	var lines []string
	for _, c := range Calls() {
		lines = append(lines, fmt.Sprintf("%d %s role=%s bytes=%d repeatable=%t", c.Method, c.Name, c.Role, c.MaxBytes, c.Repeatable))
		if c.Guest == GuestForwards && c.Role == rpc.RoleControl {
			t.Errorf("a guest forwards %s, which no member carries out for it", c.Name)
		}
	}
	pin.Lines(t, "testdata/calls.txt", lines, *rewrite)
}
