package codec

import (
	"fmt"
	"reflect"
)

// Reflected is a codec for a type that is known only when the program runs. Its bytes are those of the [Codec] for that type.
type Reflected struct{ root *node }

// ForType returns the codec for a type, or an [ErrType].
func ForType(t reflect.Type, o Options) (*Reflected, error) {
	b := o.builder()
	root, err := b.root(t)
	if err != nil {
		return nil, err
	}
	return &Reflected{root}, nil
}

// MarshalsItself reports whether values are encoded by their own methods.
func (c *Reflected) MarshalsItself() bool { return c.root.form == formOwn }

// Append is like [Codec.Append]. v must be addressable.
func (c *Reflected) Append(b []byte, v reflect.Value) ([]byte, error) {
	var e encoder
	out := e.append(b, c.root, c.check(v).Addr().UnsafePointer())
	if e.err != nil {
		return b, fmt.Errorf("%w: %w", ErrValue, e.err)
	}
	return out, nil
}

// Decode is like [Codec.Decode]. It sets v.
func (c *Reflected) Decode(b []byte, v reflect.Value) error {
	c.check(v).SetZero()
	d := decoder{b: b, unclaimed: len(b)}
	if d.read(c.root, v.Addr().UnsafePointer()); len(d.b) > 0 {
		d.fail(ErrBytes)
	}
	return d.err
}

func (c *Reflected) check(v reflect.Value) reflect.Value {
	if v.Type() != c.root.typ {
		panic(fmt.Sprintf("codec: a %s for the codec of %s", v.Type(), c.root.typ))
	}
	return v
}
