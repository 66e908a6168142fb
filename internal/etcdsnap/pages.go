package etcdsnap

import (
	"encoding/binary"
	"fmt"
	"io"
)

// The layout of bbolt's pages. A header has the page's number (8 bytes), its kind (2), the number of its elements (2) and of
// the pages that continue it (4). The elements follow.
const (
	pageHeader   = 16
	elementSize  = 16
	bucketHeader = 16
	branchPage   = 1
	leafPage     = 2
	bucketFlag   = 1
	// maxDepth is far above the depth of any tree that fits on a disk.
	maxDepth = 64
)

// pages checks that the pages of a database form a tree, and that nothing points outside its page. bbolt trusts its file: it
// reads any memory that an offset names, and follows a circle of pages until memory runs out. Its own check does so too.
type pages struct {
	file io.ReaderAt
	size int64  // of a page, in bytes
	seen []bool // by the number of the page
}

// check checks a page and all below it.
func (p *pages) check(number uint64, depth int) error {
	if number >= uint64(len(p.seen)) || p.seen[number] || depth > maxDepth {
		return fmt.Errorf("page %d is out of place", number)
	}
	p.seen[number] = true
	var head [pageHeader]byte
	if _, err := p.file.ReadAt(head[:], int64(number)*p.size); err != nil {
		return err
	}
	count := 1 + uint64(binary.NativeEndian.Uint32(head[12:]))
	if binary.NativeEndian.Uint64(head[:]) != number || number+count > uint64(len(p.seen)) {
		return fmt.Errorf("page %d has a wrong header", number)
	}
	return p.elements(io.NewSectionReader(p.file, int64(number)*p.size, int64(count)*p.size), number, false, depth)
}

// elements checks the elements of a page. An inline page is a small bucket that lies inside the page with this number.
func (p *pages) elements(page *io.SectionReader, number uint64, inline bool, depth int) error {
	wrong := fmt.Errorf("page %d is malformed", number)
	var head [pageHeader]byte
	if _, err := page.ReadAt(head[:], 0); err != nil || depth > maxDepth {
		return wrong
	}
	kind, count := binary.NativeEndian.Uint16(head[8:]), int(binary.NativeEndian.Uint16(head[10:]))
	if kind != leafPage && (kind != branchPage || inline || count == 0) {
		return wrong
	}
	list := make([]byte, count*elementSize)
	if n, _ := page.ReadAt(list, pageHeader); n < len(list) {
		return wrong
	}
	for i := range count {
		e, at := list[i*elementSize:], int64(pageHeader+i*elementSize)
		field := func(n int) int64 { return int64(binary.NativeEndian.Uint32(e[4*n:])) }
		var err error
		switch value := at + field(1) + field(2); {
		case kind == branchPage && at+field(0)+field(1) <= page.Size(): // offset and size of the key, and the page below
			err = p.check(binary.NativeEndian.Uint64(e[8:]), depth+1)
		case kind == branchPage || value+field(3) > page.Size(): // flags, offset, and the sizes of key and value
			err = wrong
		case field(0)&bucketFlag != 0:
			err = p.bucket(io.NewSectionReader(page, value, field(3)), number, depth+1)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// bucket checks the bucket that a value in a page stands for.
func (p *pages) bucket(value *io.SectionReader, number uint64, depth int) error {
	var head [bucketHeader]byte
	if _, err := value.ReadAt(head[:], 0); err != nil {
		return fmt.Errorf("page %d has a malformed bucket", number)
	}
	if root := binary.NativeEndian.Uint64(head[:]); root != 0 {
		return p.check(root, depth)
	}
	return p.elements(io.NewSectionReader(value, bucketHeader, value.Size()-bucketHeader), number, true, depth)
}
