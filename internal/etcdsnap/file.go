package etcdsnap

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	bolt "go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/chorus-net/chorus/overlay/client"
)

const (
	// boltMagic follows the header of a database's first page.
	boltMagic = 0xED0CDAED
	// sector divides the size of every database. etcd tells by the remainder whether a hash follows.
	sector = 512

	saveAgain = "etcdctl snapshot save FILE, and copy all of that file"
)

// packed has the first bytes of compressed files, and the programs that unpack them to standard output.
var packed = []struct{ magic, name, program string }{
	{"\x1f\x8b", "gzip", "gzip -dc"},
	{"\x28\xb5\x2f\xfd", "zstd", "zstd -dc"},
	{"\xfd7zXZ\x00", "xz", "xz -dc"},
	{"BZh", "bzip2", "bzip2 -dc"},
	{"PK\x03\x04", "zip", "unzip -p"},
}

// Is reports whether a file begins like a snapshot of any version of etcd.
func Is(f io.ReaderAt) bool {
	head := headOf(f)
	return isBolt(head) || isVersion2(head)
}

func headOf(f io.ReaderAt) []byte {
	head := make([]byte, sector)
	n, _ := f.ReadAt(head, 0) // a short head is told by its length
	return head[:n]
}

func isBolt(head []byte) bool {
	return len(head) >= pageHeader+4 && binary.NativeEndian.Uint32(head[pageHeader:]) == boltMagic
}

// isVersion2 recognises the tree of etcd 2, which is JSON inside two protobuf messages.
func isVersion2(head []byte) bool { return bytes.Contains(head, []byte(`{"Root":{"Path":"/"`)) }

func bad(fix, format string, args ...any) error {
	return &client.Error{Code: client.CodeBadBackup, Message: fmt.Sprintf(format, args...), Fix: fix}
}

func damaged(err error) error {
	return bad("an earlier snapshot, or a new one", "the snapshot is damaged: %v", err)
}

// checkHead returns an error that says what a file is, unless it is a database.
func checkHead(head []byte) error {
	for _, p := range packed {
		if bytes.HasPrefix(head, []byte(p.magic)) {
			return bad(p.program+" FILE | peer restore - --namespace NS", "the file is compressed with %s", p.name)
		}
	}
	switch {
	case isBolt(head):
		return nil
	case len(head) == 0:
		return bad(saveAgain, "the file is empty")
	case isVersion2(head):
		return bad("of etcd 3 take member/snap/db, or etcdctl snapshot save; keys of etcd 2 need etcdctl migrate (3.4) first",
			"the file is a snapshot in the format of etcd 2, which has no revisions and leases")
	}
	return bad(saveAgain, "the file is no snapshot of etcd")
}

// openFile opens the database in a file, and checks all but the meaning of its values.
func (s *Snapshot) openFile(f *os.File) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	head, size := headOf(f), info.Size()
	if err := checkHead(head); err != nil {
		return err
	}
	s.db, err = bolt.Open("", 0, &bolt.Options{
		ReadOnly: true, Timeout: time.Millisecond, OpenFile: func(string, int, os.FileMode) (*os.File, error) { return f, nil },
	})
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return bad("etcdctl snapshot save FILE, or stop that etcd", "an etcd is running on this file")
	case err != nil && size < 4*int64(os.Getpagesize()): // the smallest database
		return bad(saveAgain, "the snapshot is cut short: it has only %d bytes", size)
	case err != nil:
		return damaged(err)
	}
	if s.tx, err = s.db.Begin(false); err != nil {
		return damaged(err)
	}
	s.Hashed = size%sector == sha256.Size
	switch whole := s.tx.Size(); {
	case size < whole || size%sector != 0 && size < whole+sha256.Size:
		return bad(saveAgain, "the snapshot is cut short: it has %d of %d bytes", size, whole+sha256.Size)
	case s.Hashed:
		if err := checkHash(f, size-sha256.Size); err != nil {
			return err
		}
	case size%sector != 0:
		return bad(saveAgain, "the snapshot is cut short, or has bytes added: no snapshot has %d bytes", size)
	}
	page := int64(s.db.Info().PageSize)
	tree := pages{file: f, size: page, seen: make([]bool, s.tx.Size()/page)}
	if err := tree.check(uint64(s.tx.Cursor().Bucket().Root()), 0); err != nil {
		return damaged(err)
	}
	return nil
}

// checkHash compares the first size bytes of a file with the hash that follows them.
func checkHash(f io.ReaderAt, size int64) error {
	h, told := sha256.New(), make([]byte, sha256.Size)
	_, err := io.Copy(h, io.NewSectionReader(f, 0, size))
	if err == nil {
		_, err = f.ReadAt(told, size)
	}
	if err == nil && !bytes.Equal(h.Sum(nil), told) {
		return damaged(errors.New("its content does not match its SHA-256 hash"))
	}
	return err
}
