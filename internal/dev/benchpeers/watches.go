package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/chorus-net/chorus/overlay/client"
)

// watcher has watches. One that is read calls seen for each change; one that is not leaves all that it gets where it is.
type watcher interface {
	watch(ctx context.Context, prefix string, seen func()) error
	watchUnread(ctx context.Context, prefix string) error
}

const (
	watched = 900 // watches that are read, each of keys of its own
	unread  = 100 // watches of all keys that are never read
)

// measureWatches puts while nobody watches, while each key has a watch, and while others besides have fallen asleep.
func measureWatches(ctx context.Context, r *run) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	const callers = 16
	value := make([]byte, 100)
	put := func(ctx context.Context, i uint64) error {
		return r.system.put(ctx, fmt.Sprintf("w-%d/%d", i%watched, i), value)
	}
	if err := r.load(ctx, "put", callers, put); err != nil {
		return err
	}
	var seen atomic.Uint64
	w := r.system.(watcher)
	for i := range watched {
		if err := w.watch(ctx, fmt.Sprintf("w-%d/", i), func() { seen.Add(1) }); err != nil {
			return fmt.Errorf("watch: %w", err)
		}
	}
	if err := r.load(ctx, "put-watched", callers, put); err != nil {
		return err
	}
	if seen.Load() == 0 {
		return errors.New("no watch saw a change")
	}
	for range unread {
		if err := w.watchUnread(ctx, "w-"); err != nil {
			return fmt.Errorf("watch without reading: %w", err)
		}
	}
	// Until its buffers are full, a watch that nobody reads is like the others.
	for i := range 1000 {
		if err := r.system.put(ctx, fmt.Sprintf("w-fill/%d", i), make([]byte, 4<<10)); err != nil {
			return err
		}
	}
	return r.load(ctx, "put-unread", callers, put)
}

func (o ordered) watch(ctx context.Context, prefix string, seen func()) error {
	w, err := o.node.Watch(ctx, client.WatchSpec{Prefix: "ordered/" + prefix})
	if err != nil {
		return err
	}
	go func() {
		defer w.Close()
		for {
			if _, err := w.Next(ctx); err != nil {
				return
			}
			seen()
		}
	}()
	return nil
}

func (o ordered) watchUnread(ctx context.Context, prefix string) error {
	w, err := o.node.Watch(ctx, client.WatchSpec{Prefix: "ordered/" + prefix})
	if err == nil {
		context.AfterFunc(ctx, func() { _ = w.Close() })
	}
	return err
}

func (c *etcdClients) watch(ctx context.Context, prefix string, seen func()) error {
	changes := c.client().Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	if r := <-changes; !r.Created {
		return errors.Join(errors.New("the watch did not begin"), r.Err())
	}
	go func() {
		for r := range changes {
			for range r.Events {
				seen()
			}
		}
	}()
	return nil
}

// watchUnread has a stream of its own, which the client would otherwise read into memory.
func (c *etcdClients) watchUnread(ctx context.Context, prefix string) error {
	s, err := pb.NewWatchClient(c.client().ActiveConnection()).Watch(ctx)
	if err != nil {
		return err
	}
	create := &pb.WatchCreateRequest{Key: []byte(prefix), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(prefix))}
	if err := s.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}); err != nil {
		return err
	}
	_, err = s.Recv() // that it was created
	return err
}
