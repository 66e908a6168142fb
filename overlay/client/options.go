package client

import "time"

// PutOptions are the choices of one put or delete. The zero value leaves them
// to the settings of the namespace: unless those say otherwise, a quorum write
// that never expires.
type PutOptions struct {
	TTL     time.Duration // time until the record expires; 0: as the namespace says
	Forever bool          // it never does
	W       Level         // replicas that must have stored it; "": as the namespace says
	Size    int64         // of the value of a PutStream, in bytes; 0: not known beforehand
	Exact   bool          // a PutStream fails unless Size bytes come
	Token   Token         // the write is refused unless this lock is held; zero: whoever holds locks
}

// PutOption changes one choice of a put or delete.
type PutOption func(*PutOptions)

// WithTTL makes the record expire after d, rounded up to a millisecond.
func WithTTL(d time.Duration) PutOption { return func(o *PutOptions) { o.TTL = d } }

// WithoutTTL keeps the record for ever, whatever its namespace says.
func WithoutTTL() PutOption { return func(o *PutOptions) { o.Forever, o.TTL = true, 0 } }

// WithW sets how many replicas must have stored the write.
func WithW(l Level) PutOption { return func(o *PutOptions) { o.W = l } }

// WithSize tells PutStream about how many bytes will come, so that a value for which there is no
// room, or that is too large, is refused before its first chunk.
func WithSize(bytes int64) PutOption { return func(o *PutOptions) { o.Size = bytes } }

// WithExactSize is WithSize for who knows how many bytes will come: if the reader ends before them, as a file that is cut
// while it is read, PutStream fails with io.ErrUnexpectedEOF, and the key holds what it held. It also fails if there are more.
func WithExactSize(bytes int64) PutOption {
	return func(o *PutOptions) { o.Size, o.Exact = bytes, true }
}

// WithToken has the write refused unless the lock is still held by its token: the error is ErrTokenLost. The key is in the
// ordered namespace of the lock.
func WithToken(t Token) PutOption { return func(o *PutOptions) { o.Token = t } }

// NewPutOptions applies opts in order.
func NewPutOptions(opts ...PutOption) PutOptions {
	if len(opts) == 0 {
		return PutOptions{} // which takes no memory
	}
	var o PutOptions
	for _, opt := range opts {
		opt(&o)
	}
	return o
}

// GetOptions are the choices of one get. The zero value leaves them to the
// settings of the namespace: unless those say otherwise, a quorum read.
type GetOptions struct {
	R Level // replicas whose answers are compared; "": as the namespace says
	// NoValue leaves the value out, see WithoutValue.
	NoValue bool
}

// GetOption changes one choice of a get.
type GetOption func(*GetOptions)

// WithR sets how many replicas must have answered the read.
func WithR(l Level) GetOption { return func(o *GetOptions) { o.R = l } }

// WithoutValue has Get return the record without its value, which may be of any size. Record.Size tells the size. Replicas do
// not send the value either, except in owned and ordered namespaces. GetStream ignores the option.
func WithoutValue() GetOption { return func(o *GetOptions) { o.NoValue = true } }

// NewGetOptions applies opts in order.
func NewGetOptions(opts ...GetOption) GetOptions {
	var o GetOptions
	for _, opt := range opts {
		opt(&o)
	}
	return o
}
