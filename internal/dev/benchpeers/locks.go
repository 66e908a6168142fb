package main

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/etcd/client/v3/concurrency"
)

// locker has locks. Each function that lockers returns is for one caller at a time: it takes a lock and gives it back.
type locker interface {
	lockers(ctx context.Context, callers int) (list []func(ctx context.Context, lock string) error, end func() error, err error)
}

// measureLocks has one caller take a lock that nobody else wants, and then many take the same one in turn.
func measureLocks(ctx context.Context, r *run) error {
	for _, callers := range []int{1, 16} {
		list, end, err := r.system.(locker).lockers(ctx, callers)
		if err != nil {
			return err
		}
		free := make(chan func(context.Context, string) error, callers)
		for _, fn := range list {
			free <- fn
		}
		lock := fmt.Sprintf("lock-%d", callers)
		err = r.load(ctx, "lock", callers, func(ctx context.Context, _ uint64) error {
			fn := <-free
			defer func() { free <- fn }()
			return fn(ctx, lock)
		})
		if err := errors.Join(err, end()); err != nil {
			return err
		}
	}
	return nil
}

func (o ordered) lockers(_ context.Context, callers int) (list []func(context.Context, string) error, end func() error, err error) {
	for range callers {
		list = append(list, func(ctx context.Context, lock string) error {
			l, err := o.node.Lock(ctx, "ordered/"+lock)
			if err != nil {
				return err
			}
			return l.Unlock(ctx)
		})
	}
	return list, func() error { return nil }, nil
}

// lockers gives each caller a session that is there before, as programs have that take locks again and again.
func (c *etcdClients) lockers(ctx context.Context, callers int) (list []func(context.Context, string) error, end func() error, err error) {
	var sessions []*concurrency.Session
	end = func() (err error) {
		for _, s := range sessions {
			err = errors.Join(err, s.Close())
		}
		return err
	}
	for range callers {
		s, err := concurrency.NewSession(c.client(), concurrency.WithContext(ctx))
		if err != nil {
			return nil, nil, errors.Join(err, end())
		}
		sessions = append(sessions, s)
		list = append(list, func(ctx context.Context, lock string) error {
			m := concurrency.NewMutex(s, lock)
			if err := m.Lock(ctx); err != nil {
				return err
			}
			return m.Unlock(ctx)
		})
	}
	return list, end, nil
}
