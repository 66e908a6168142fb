package client

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strconv"
	"strings"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
)

// Leader is the leader of an election, or the holder of a lock.
type Leader struct {
	Value []byte `json:"value"` // the value passed to Elect, or the program that holds the lock
	Token Token  `json:"token"` // its Revision is 0 if nobody leads
}

// Leader returns the leader of an election, or [ErrNotFound] if there is none.
func (c *Client) Leader(ctx context.Context, name string) (Leader, error) {
	l, _, err := c.leader(ctx, name, nil)
	if err == nil && l.Token.Revision == 0 {
		err = &Error{Code: CodeNotFound, Message: fmt.Sprintf("election %q: nobody leads", name)}
	}
	return l, err
}

// Leaders yields the current leader of an election, and then each change: another leader, another value, or no leader. Of
// several quick changes it may yield only the last. After the first result it retries transient errors. Any other error, such
// as that of ctx, ends the sequence.
func (c *Client) Leaders(ctx context.Context, name string) iter.Seq2[Leader, error] {
	return func(yield func(Leader, error) bool) {
		for seen := (*int64)(nil); ; {
			l, version, err := c.leader(ctx, name, seen)
			switch {
			case err == nil:
				if seen == nil || *seen != version { // otherwise the long poll timed out
					if seen = &version; !yield(l, nil) {
						return
					}
				}
			case ctx.Err() != nil:
				yield(Leader{}, ctx.Err())
				return
			case seen == nil || !passes(err):
				yield(Leader{}, err)
				return
			default:
				select {
				case <-ctx.Done():
				case <-time.After(lockPause):
				}
			}
		}
	}
}

// leader returns the leader and its version. If that version is seen, the peer waits for a change.
func (c *Client) leader(ctx context.Context, name string, seen *int64) (Leader, int64, error) {
	if err := checkKey(name); err != nil {
		return Leader{}, 0, err
	}
	if seen == nil { // this is a plain read then, and not the long poll that the row allows for
		bounded, cancel := c.bounded(ctx, wire.KeyTimeout)
		defer cancel()
		ctx = bounded
	}
	var now wire.ControlLed
	value, err := c.call(ctx, wire.MethodCtlLeader, wire.ControlLeader{Lock: name, Seen: seen}, nil, &now)
	return Leader{Value: value, Token: Token{Lock: name, Revision: now.Revision}}, now.Version, err
}

// LockQueue is a lock that is held, or an election that has a leader. Values are cut after 256 bytes.
type LockQueue struct {
	Holder  Leader        `json:"holder"`
	Left    time.Duration `json:"left_ns"` // until the holder loses the lock unless it renews it, in whole seconds
	Waiters []Leader      `json:"waiters"` // the first 20, in the order in which they get the lock
	Waiting int64         `json:"waiting"` // how many wait in all
}

// LockPage has some locks of a namespace, sorted by name.
type LockPage struct {
	Locks []LockQueue `json:"locks"`
	Next  uint64      `json:"next,omitempty"` // after for the next page; 0: this is the last one
}

// Locks returns a page of the locks that are held in an ordered namespace, including those of etcd's clients. after is 0 for the
// first page. A page covers up to 512 leases, and each key with a time to live has one. So a page may be empty although others
// follow, and a lock with waiters may be in several.
func (c *Client) Locks(ctx context.Context, ns string, after uint64) (p LockPage, err error) {
	if err := checkKey(ns); err != nil {
		return p, err
	}
	_, err = c.call(ctx, wire.MethodCtlLocks, wire.ControlLocks{Namespace: ns, After: after}, nil, &p)
	return p, err
}

// passes reports whether an error is transient.
func passes(err error) bool {
	for _, code := range []ErrorCode{CodeTimeout, CodeQuorumLost, CodeNoAnswer, CodeOverloaded} {
		if errors.Is(err, &Error{Code: code}) {
			return true
		}
	}
	return false
}

// Guard makes a lock protect the keys under the prefix "NS/PREFIX": every write to them needs the lock's token. If prefixes
// nest, the longest applies. An empty lock removes the guard.
func (c *Client) Guard(ctx context.Context, prefix, lock string) error {
	for _, text := range []string{prefix, lock} {
		if err := checkKey(text); err != nil {
			return err
		}
	}
	_, err := c.call(ctx, wire.MethodCtlGuard, wire.ControlGuard{Prefix: prefix, Lock: lock}, nil, nil)
	return err
}

// Guards returns the guards of a namespace, as a map from prefix to lock name.
func (c *Client) Guards(ctx context.Context, ns string) (map[string]string, error) {
	if err := checkKey(ns); err != nil {
		return nil, err
	}
	var list []wire.ControlGuard
	_, err := c.call(ctx, wire.MethodCtlGuards, wire.ControlName{ID: ns}, nil, &list)
	guards := make(map[string]string, len(list))
	for _, g := range list {
		guards[g.Prefix] = g.Lock
	}
	return guards, err
}

// String returns the token as text, which [ParseToken] reads.
func (t Token) String() string { return t.Lock + "@" + strconv.FormatInt(t.Revision, 10) }

// ParseToken reads a token that Token.String wrote.
func ParseToken(text string) (Token, error) {
	i := strings.LastIndexByte(text, '@')
	revision, err := strconv.ParseInt(text[i+1:], 10, 64)
	if i <= 0 || err != nil || revision <= 0 {
		return Token{}, &Error{Code: CodeUsage, Message: fmt.Sprintf("%.100q is not a token of a lock: want NS/NAME@NUMBER", text)}
	}
	return Token{Lock: text[:i], Revision: revision}, nil
}
