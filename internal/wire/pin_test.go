package wire

import (
	"flag"
	"fmt"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/chorus-net/chorus/internal/dev/pin"
)

var rewrite = flag.Bool("rewrite", false, "add new messages and fields to the golden file")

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
