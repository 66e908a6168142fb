package mvcc

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"fmt"
	"io"
)

// An encoded command is the format byte, the kind with flagID, the ID if there is one, and the fields of that kind. Numbers are
// varints, except RequestID.Client. Byte strings have their length in front. With flagPacked all that follows the ID is compressed
// by DEFLATE (RFC 1951).
//
// Commands stay in logs, and all replicas must read them the same way. So every addition needs a new format, which older
// releases refuse with ErrNewer.
const (
	firstFormat   = 1
	restoreFormat = 2           // only Restore uses it, so older releases read all other commands
	largeFormat   = 3           // of any kind with Command.Large
	commandFormat = largeFormat // the newest

	flagID     = 0x80
	flagPacked = 0x40 // only in largeFormat

	// packAbove is the size above which a large command is compressed. The plan of a ZooKeeper multi repeats each path many times.
	packAbove = 2 << 20
	// maxUnpacked bounds what follows the ID of a compressed command, in bytes.
	maxUnpacked = 32 << 20
)

const (
	kindTxn byte = iota + 1
	kindCompact
	kindGrant
	kindRevoke
	kindExpire
	kindGuard
	kindDrop
	kindMarker
	kindJump
	kindRestore
	kindResume
	kindImport // only in largeFormat
)

// formatOf returns the format of a kind of command.
func formatOf(kind byte, large bool) byte {
	switch {
	case large:
		return largeFormat
	case kind == kindRestore:
		return restoreFormat
	}
	return firstFormat
}

// AppendTo appends the encoding of c, which must pass Check, to b.
func (c *Command) AppendTo(b []byte) []byte {
	b = append(b, formatOf(c.kind(), c.Large), c.kind())
	kind := len(b) - 1
	if c.ID.Client != 0 {
		b[kind] |= flagID
		b = binary.BigEndian.AppendUint64(b, c.ID.Client)
		b = binary.AppendUvarint(b, c.ID.Seq)
		b = binary.AppendUvarint(b, c.ID.Seq-c.ID.Done)
		b = binary.AppendUvarint(b, c.ID.Known)
	}
	head := len(b)
	if b = c.appendFields(b); !c.Large || len(b)-head <= packAbove {
		return b
	}
	b[kind] |= flagPacked
	packed := bytes.NewBuffer(bytes.Clone(b[:head]))
	w, _ := flate.NewWriter(packed, 4) // the level is valid, and a buffer takes all
	_, _ = w.Write(b[head:])
	_ = w.Close()
	return packed.Bytes()
}

// unpack replaces the bytes that remain by those that they were compressed from.
func (r *reader) unpack() error {
	packed := bytes.NewReader(r.b)
	b, err := io.ReadAll(io.LimitReader(flate.NewReader(packed), maxUnpacked+1))
	if len(b) > maxUnpacked {
		return fmt.Errorf("command of more than %d MiB: %w", maxUnpacked>>20, ErrTooLarge)
	}
	r.b, r.bad = b, r.bad || err != nil || packed.Len() > 0
	return nil
}

// appendFields appends what follows the ID.
func (c *Command) appendFields(b []byte) []byte {
	switch {
	case c.Marker != 0:
		return binary.AppendUvarint(b, c.Marker)
	case c.Jump != 0:
		return appendInt(b, c.Jump)
	}
	b = appendBytes(b, c.Namespace)
	switch {
	case c.Txn != nil:
		b = c.Txn.appendTo(b)
		b = binary.AppendUvarint(b, uint64(len(c.Txn.Leases)))
		for _, l := range c.Txn.Leases {
			b = appendInt(appendInt(b, l.ID), l.TTL)
		}
		b = appendBool(b, c.Txn.Token != nil)
		if t := c.Txn.Token; t != nil {
			b = appendInt(appendBytes(b, t.Lock), t.Revision)
		}
	case c.Compact != 0:
		b = appendInt(b, c.Compact)
	case c.Grant != nil:
		b = appendInt(appendInt(b, c.Grant.ID), c.Grant.TTL)
	case c.Revoke != 0:
		b = appendInt(b, c.Revoke)
	case c.Expire != nil:
		b = appendInt(b, c.Expire.Lease)
		b = binary.AppendUvarint(b, c.Expire.Granted)
		b = binary.AppendUvarint(b, c.Expire.Term)
	case c.Guard != nil:
		b = appendBytes(appendBytes(b, c.Guard.Prefix), c.Guard.Lock)
	case c.Restore != nil:
		b = c.Restore.appendTo(b)
	}
	return b
}

func (c *Command) kind() byte {
	switch {
	case c.Txn != nil:
		return kindTxn
	case c.Compact != 0:
		return kindCompact
	case c.Grant != nil:
		return kindGrant
	case c.Revoke != 0:
		return kindRevoke
	case c.Expire != nil:
		return kindExpire
	case c.Guard != nil:
		return kindGuard
	case c.Marker != 0:
		return kindMarker
	case c.Jump != 0:
		return kindJump
	case c.Restore != nil && c.Restore.imports():
		return kindImport
	case c.Restore != nil:
		return kindRestore
	case c.Resume:
		return kindResume
	}
	return kindDrop
}

// DecodeCommand reads exactly one command, which passes Check. Its bytes may alias b. An error is that of Check, or
// ErrBadCommand, or ErrNewer.
func DecodeCommand(b []byte) (Command, error) {
	var c Command
	if err := c.decode(b); err != nil {
		return Command{}, err
	}
	return c, nil
}

func (c *Command) decode(b []byte) error {
	if err := checkFormat(b, commandFormat); err != nil { // first, since a newer release may take larger commands
		return err
	}
	if c.Large = b[0] >= largeFormat; len(b) > MaxLargeCommand || len(b) > MaxCommand && !c.Large {
		return fmt.Errorf("command of %d bytes: %w", len(b), ErrTooLarge)
	}
	r := reader{b: b[1:], ops: treeLimit(c.Large) + 1}
	kind := r.byte()
	if kind&flagID != 0 {
		c.ID.Client = r.fixed()
		c.ID.Seq = r.uint()
		c.ID.Done = c.ID.Seq - r.uint()
		c.ID.Known = r.uint()
		if c.ID.Client == 0 {
			r.bad = true
		}
	}
	if kind &^= flagID; c.Large && kind&flagPacked != 0 {
		if err := r.unpack(); err != nil {
			return err
		}
		kind &^= flagPacked
	}
	r.bad = r.bad || b[0] != formatOf(kind, c.Large)
	if r.fields(c, kind); r.full {
		return fmt.Errorf("more than %d comparisons and operations, or nested too deep: %w", treeLimit(c.Large), ErrTooManyOps)
	}
	if err := r.end("command"); err != nil {
		return err
	}
	return c.Check()
}

// fields reads what Command.appendFields wrote.
func (r *reader) fields(c *Command, kind byte) {
	if kind != kindMarker && kind != kindJump {
		c.Namespace = string(r.bytes())
	}
	switch kind {
	case kindTxn:
		c.Txn = &Txn{}
		r.txn(c.Txn)
		c.Txn.Leases = list(r, 2, func(l *Lease) { l.ID, l.TTL = r.int(), r.int() })
		if r.bool() {
			c.Txn.Token = &Token{Lock: r.bytes(), Revision: r.int()}
		}
	case kindCompact:
		c.Compact = r.int()
	case kindGrant:
		c.Grant = &Lease{ID: r.int(), TTL: r.int()}
	case kindRevoke:
		c.Revoke = r.int()
	case kindExpire:
		c.Expire = &Expiry{Lease: r.int(), Granted: r.uint(), Term: r.uint()}
	case kindGuard:
		c.Guard = &Guard{Prefix: r.bytes(), Lock: r.bytes()}
	case kindDrop:
		c.Drop = true
	case kindMarker:
		c.Marker = r.uint()
	case kindJump:
		c.Jump = r.int()
	case kindRestore:
		c.Restore = r.restore()
	case kindImport:
		c.Restore = r.imported()
	case kindResume:
		c.Resume = true
	default:
		r.bad = true
	}
}

// checkFormat checks the first byte of an encoding. Up to 16 above newest it means a newer release, and beyond that garbage.
func checkFormat(b []byte, newest byte) error {
	switch {
	case len(b) == 0 || b[0] == 0 || b[0] > newest+16:
		return fmt.Errorf("unknown format: %w", ErrBadCommand)
	case b[0] > newest:
		return fmt.Errorf("format %d: %w", b[0], ErrNewer)
	}
	return nil
}
