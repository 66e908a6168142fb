package bench

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	random "math/rand/v2"
	"sync"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
)

// targets are the keys and registers that the calls of a Load use.
type targets struct {
	cl      *client.Client
	value   []byte
	life    time.Duration // time to live of the keys, in case this process is killed
	keys    []string      // plain keys that could be stored
	ordered []string
	free    chan client.Register // registers that no call is changing

	used      []string // keys that may have been written
	registers int      // how many registers may have been written, from the first one on
}

// registerKey returns the key of one of the registers, from 0 on.
func registerKey(i int) string { return fmt.Sprintf("bench/choose/%d", i) }

// prepare writes the keys, and reads the registers. Keys whose replicas are away are skipped. If no key can be written, it
// returns the first error.
func (t *targets) prepare(ctx context.Context, ordered string, m *Measured) error {
	run := rand.Text()
	type stored struct {
		key     string
		holders []string
		err     error
	}
	results := make([]stored, chooseKeys)
	var wg sync.WaitGroup
	for i := range results {
		r := &results[i]
		r.key = fmt.Sprintf("bench/choose/%s/%d", run, i)
		t.used = append(t.used, r.key)
		wg.Go(func() {
			bounded, cancel := context.WithTimeout(ctx, callTime)
			defer cancel()
			var rec client.Record
			if _, r.err = t.cl.Put(bounded, r.key, t.value, client.WithTTL(t.life)); r.err == nil {
				rec, r.err = t.cl.Get(bounded, r.key)
				r.holders = rec.Holders
			}
		})
	}
	wg.Wait()
	var first error
	for _, r := range results {
		if r.err != nil {
			m.Refused++
			first = cmp.Or(first, r.err)
			continue
		}
		t.keys, m.Keys = append(t.keys, r.key), append(m.Keys, r.holders)
	}
	if len(t.keys) == 0 || ctx.Err() != nil {
		return cmp.Or(ctx.Err(), first)
	}
	failed := make(chan error, registers)
	for i := range registers {
		go func() {
			bounded, cancel := context.WithTimeout(ctx, callTime)
			defer cancel()
			r, err := t.cl.ReadRegister(bounded, registerKey(i))
			if err == nil {
				t.free <- r
			}
			failed <- err
		}()
	}
	t.registers = registers
	first = nil
	for range registers {
		first = cmp.Or(first, <-failed)
	}
	if first != nil && m.Away == 0 {
		return first
	}
	for i := range client.SampleKeys {
		t.used = append(t.used, client.SampleKey(i))
	}
	for i := range registers * min(len(ordered), 1) {
		key := fmt.Sprintf("%s/bench/choose/%s/%d", ordered, run, i)
		t.used = append(t.used, key)
		receipt, err := t.cl.Put(ctx, key, t.value, client.WithTTL(t.life))
		if err != nil {
			return err
		}
		t.ordered, m.LedN = append(t.ordered, key), receipt.N
		if len(receipt.Acks) > 0 {
			m.Leader = receipt.Acks[0].Peer // the one that leads answers
		}
	}
	return nil
}

// remove deletes all keys and registers at once. It returns the first failure.
func (t *targets) remove(ctx context.Context) (first error) {
	ctx, cancel := context.WithTimeout(ctx, removal)
	defer cancel()
	failed := make(chan error, len(t.used)+t.registers)
	for _, key := range t.used {
		go func() {
			_, err := t.cl.Delete(ctx, key)
			failed <- err
		}()
	}
	for i := range t.registers {
		go func() { failed <- t.cl.DeleteRegister(ctx, registerKey(i), client.AnyVersion) }()
	}
	for range cap(failed) {
		if err := <-failed; first == nil {
			first = err
		}
	}
	return first
}

// anyOf returns one of some keys.
func anyOf(keys []string) string { return keys[random.IntN(len(keys))] }

// put returns a put, and its level. If all registers are being changed, it returns a plain put at level quorum instead.
func (t *targets) put(ctx context.Context, level client.Level) (client.Level, func() error) {
	if level == ordered {
		return level, func() error {
			_, err := t.cl.Put(ctx, anyOf(t.ordered), t.value, client.WithTTL(t.life))
			return err
		}
	}
	if level == register {
		select {
		case r := <-t.free:
			return level, func() error { return t.change(ctx, r) }
		default:
			level = client.LevelQuorum
		}
	}
	return level, func() error {
		_, err := t.cl.Put(ctx, anyOf(t.keys), t.value, client.WithTTL(t.life), client.WithW(level))
		return err
	}
}

// change sets a register, and frees it.
func (t *targets) change(ctx context.Context, r client.Register) error {
	next, err := t.cl.SetRegister(ctx, r.Key, r.Version, t.value, client.WithTTL(t.life))
	if err != nil {
		next, _ = t.cl.ReadRegister(ctx, r.Key) // for the next call
		next.Key = r.Key
	}
	t.free <- next
	return err
}

// get returns a get.
func (t *targets) get(ctx context.Context, level client.Level) func() error {
	return func() (err error) {
		switch level {
		case register:
			_, err = t.cl.ReadRegister(ctx, registerKey(random.IntN(registers)))
		case ordered:
			_, err = t.cl.Get(ctx, anyOf(t.ordered))
		default:
			_, err = t.cl.Get(ctx, anyOf(t.keys), client.WithR(level))
		}
		return err
	}
}

// refused makes a put with an empty key, which the peer refuses without asking a replica. Its time is the cost of a call itself.
func (t *targets) refused(ctx context.Context) error {
	bounded, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	if _, err := t.cl.Put(bounded, "", t.value); !errors.Is(err, &client.Error{Code: client.CodeBadKey}) {
		return fmt.Errorf("put without a key: %w", err)
	}
	return nil
}
