package codec

import (
	"bytes"
	"encoding/binary"
	"math"
	"net/netip"
	"strings"
	"time"
	"unsafe"
)

// appendKey appends the key at p, which has no keys inside it.
func appendKey(b []byte, n *node, p unsafe.Pointer) []byte {
	switch n.form {
	case formKeyInt:
		return appendBigEndian(b, uint64(loadInt(p, n.size))^signBit(n.length), n.length)
	case formKeyUint:
		return appendBigEndian(b, loadUint(p, n.size), n.length)
	case formKeyFloat:
		bits, sign := loadUint(p, n.size), signBit(n.length)
		switch {
		case isNaN(p, n.size):
			bits = 0
		case bits > sign: // below zero
			bits = ^bits
		default:
			bits |= sign
		}
		return appendBigEndian(b, bits, n.length)
	case formKeyString:
		return appendKeyString(b, *(*string)(p))
	case formKeyBytes:
		s := *(*[]byte)(p)
		return appendKeyString(b, unsafe.String(unsafe.SliceData(s), len(s)))
	case formKeyTime:
		t := keyTime(*(*time.Time)(p), n.utc)
		b = appendBigEndian(b, uint64(t.Unix())^signBit(8), 8)
		return appendZone(appendBigEndian(b, uint64(t.Nanosecond()), 4), t)
	default:
		addr := *(*netip.Addr)(p)
		return appendKeyString(append(append(b, byte(addr.BitLen()/8)), addr.AsSlice()...), addr.Zone())
	}
}

// keyTime returns a time as a key has it. time.Parse gives the local zone if that has the offset of the text, and else one without a name.
// Both must be the same key, or the keys would depend on the peer that has read the text.
func keyTime(t time.Time, utc bool) time.Time {
	if utc {
		return t.UTC()
	}
	name, offset := t.Zone()
	switch {
	case name != "" && t.Location() != time.Local:
		return t
	case offset == 0:
		return t.UTC()
	}
	return t.In(zones.fixed("", offset))
}

func (d *decoder) readKey(n *node, p unsafe.Pointer) {
	switch n.form {
	case formKeyInt:
		unused := 64 - 8*n.length
		d.storeInt(p, n.size, int64(d.bigEndian(n.length)^signBit(n.length))<<unused>>unused)
	case formKeyUint:
		d.storeUint(p, n.size, d.bigEndian(n.length))
	case formKeyFloat:
		bits, sign := d.bigEndian(n.length), signBit(n.length)
		if bits&sign == 0 {
			store(p, n.size, ^bits)
		} else {
			store(p, n.size, bits^sign)
		}
	case formKeyString:
		*(*string)(p) = string(d.keyString())
	case formKeyBytes:
		*(*[]byte)(p) = append([]byte(nil), d.keyString()...)
	case formKeyTime:
		seconds := int64(d.bigEndian(8) ^ signBit(8))
		*(*time.Time)(p) = d.inZone(seconds, d.bigEndian(4))
	default:
		b := d.take(d.bigEndian(1))
		addr, ok := netip.AddrFromSlice(b)
		if !ok && len(b) > 0 {
			d.fail(ErrBytes)
		}
		*(*netip.Addr)(p) = addr.WithZone(string(d.keyString()))
	}
}

func signBit(length int) uint64 { return 1 << (8*length - 1) }

func isNaN(p unsafe.Pointer, size uintptr) bool {
	if size == 4 {
		return math.IsNaN(float64(*(*float32)(p)))
	}
	return math.IsNaN(*(*float64)(p))
}

func appendBigEndian(b []byte, v uint64, length int) []byte {
	switch length {
	case 8:
		return binary.BigEndian.AppendUint64(b, v)
	case 4:
		return binary.BigEndian.AppendUint32(b, uint32(v))
	case 2:
		return binary.BigEndian.AppendUint16(b, uint16(v))
	}
	return append(b, byte(v))
}

func (d *decoder) bigEndian(length int) uint64 {
	switch b := d.take(uint64(length)); len(b) {
	case 8:
		return binary.BigEndian.Uint64(b)
	case 4:
		return uint64(binary.BigEndian.Uint32(b))
	case 2:
		return uint64(binary.BigEndian.Uint16(b))
	case 1:
		return uint64(b[0])
	}
	return 0
}

func appendKeyString(b []byte, s string) []byte {
	for {
		i := strings.IndexByte(s, 0)
		if i < 0 {
			return append(append(b, s...), 0, 1)
		}
		b, s = append(append(b, s[:i]...), 0, 255), s[i+1:]
	}
}

// keyString reads what appendKeyString wrote. The result may refer to the decoder's bytes.
func (d *decoder) keyString() []byte {
	var s []byte
	for {
		i := bytes.IndexByte(d.b, 0)
		if i < 0 || i+1 == len(d.b) || d.b[i+1] != 1 && d.b[i+1] != 255 {
			d.fail(ErrBytes)
			return nil
		}
		piece := d.take(uint64(i + 2))
		switch {
		case piece[i+1] == 255:
			s = append(s, piece[:i+1]...)
		case s == nil:
			return piece[:i]
		default:
			return append(s, piece[:i]...)
		}
	}
}
