package compare

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"golang.org/x/sync/errgroup"

	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

// etcd's own clients work at each peer, while another one is killed and a new one joins.
func TestClients(t *testing.T) {
	tier.Real(t)
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
	defer cancel()
	// etcdctl is a tool of this module, so Go keeps it in its cache, and does not link it for each run.
	find := exec.CommandContext(ctx, "go", "tool", "-n", "etcdctl")
	find.Stderr = t.Output()
	path, err := find.Output()
	if err != nil {
		t.Fatalf("build etcdctl: %v", err)
	}
	etcdctl := strings.TrimSpace(string(path))
	ring := proctest.Start(t, 3, proctest.Config{Init: []string{"--open"}, Serve: "etcd"})
	ring.Settle()
	t.Run("make-mirror", func(t *testing.T) {
		ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
		defer cancel()
		theirs := startEtcd(t).others[0]
		mirror(ctx, t, etcdctl, "here/", theirs, ring.Peers[1].ClientAddr)
		mirror(ctx, t, etcdctl, "back/", ring.Peers[2].ClientAddr, theirs)
	})
	for i := range 3 {
		t.Run(fmt.Sprint("peer", i), func(t *testing.T) {
			at := ring.Peers[i]
			c := &clients{dir: fmt.Sprintf("round%d/", i), etcdctl: etcdctl, addr: at.ClientAddr}
			if c.Client, err = clientv3.New(clientv3.Config{Endpoints: []string{at.ClientAddr}}); err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			killed := ring.Peers[(i+1)%3]
			moved := make(chan error, 1)
			go func() {
				killed.Kill()
				_, err := ring.Add()
				moved <- errors.Join(err, killed.Start())
			}()
			// They go on at least until the ring has come through that.
			for rounds := 1; ; rounds++ {
				if err := c.all(ctx, rounds); err != nil {
					t.Errorf("round %d: %v", rounds, err)
				}
				select {
				case err := <-moved:
					if err != nil {
						t.Fatal(err)
					}
					t.Logf("%d rounds", rounds)
					return
				default:
				}
				if t.Failed() {
					<-moved
					return
				}
			}
		})
	}
}

// clients are those of etcd, at one peer.
type clients struct {
	*clientv3.Client
	dir     string // in front of all keys
	etcdctl string
	addr    string
}

const (
	workers = 4
	turns   = 3 // of each worker
)

// all uses everything once, at the same time. total is how often it was called.
func (c *clients) all(ctx context.Context, total int) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	var all errgroup.Group
	all.Go(func() error { return c.locks(ctx, total) })
	all.Go(func() error { return c.elections(ctx) })
	all.Go(func() error { return c.transfers(ctx) })
	all.Go(func() error { return c.commands(ctx, total) })
	return all.Wait()
}

// each runs workers with a session each.
func (c *clients) each(fn func(s *concurrency.Session) error) error {
	var all errgroup.Group
	for range workers {
		all.Go(func() error {
			s, err := concurrency.NewSession(c.Client)
			if err != nil {
				return err
			}
			return errors.Join(fn(s), s.Close())
		})
	}
	return all.Wait()
}

// locks counts in a key that only the lock protects.
func (c *clients) locks(ctx context.Context, total int) error {
	key := c.dir + "count"
	err := c.each(func(s *concurrency.Session) error {
		lock := concurrency.NewMutex(s, c.dir+"lock")
		for range turns {
			if err := lock.Lock(ctx); err != nil {
				return fmt.Errorf("lock: %w", err)
			}
			n, err := c.number(ctx, key)
			if err == nil {
				_, err = c.Put(ctx, key, strconv.Itoa(n+1))
			}
			if err := errors.Join(err, lock.Unlock(ctx)); err != nil {
				return fmt.Errorf("under the lock: %w", err)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	if n, err := c.number(ctx, key); err != nil || n != total*workers*turns {
		return fmt.Errorf("counted %d, want %d (%v)", n, total*workers*turns, err)
	}
	return nil
}

func (c *clients) number(ctx context.Context, key string) (int, error) {
	r, err := c.Get(ctx, key)
	if err != nil || len(r.Kvs) == 0 {
		return 0, err
	}
	return strconv.Atoi(string(r.Kvs[0].Value))
}

// elections has each worker lead, one at a time, and be seen to.
func (c *clients) elections(ctx context.Context) error {
	var mu sync.Mutex
	leading := 0
	lead := func(by int) error {
		mu.Lock()
		defer mu.Unlock()
		if leading += by; leading > 1 {
			return fmt.Errorf("%d candidates lead", leading)
		}
		return nil
	}
	return c.each(func(s *concurrency.Session) error {
		e := concurrency.NewElection(s, c.dir+"election")
		name := fmt.Sprint(s.Lease())
		if err := e.Campaign(ctx, name); err != nil {
			return fmt.Errorf("campaign: %w", err)
		}
		err := lead(1)
		leader, seen := e.Leader(ctx)
		if seen == nil && string(leader.Kvs[0].Value) != name {
			seen = fmt.Errorf("%s leads, want %s", leader.Kvs[0].Value, name)
		}
		return errors.Join(err, seen, lead(-1), e.Resign(ctx))
	})
}

// transfers moves money between accounts by transactional memory, and some of it twice if a transaction counts twice.
func (c *clients) transfers(ctx context.Context) error {
	from, to := c.dir+"from", c.dir+"to"
	if _, err := c.Txn(ctx).Then(clientv3.OpPut(from, "100"), clientv3.OpPut(to, "0")).Commit(); err != nil {
		return err
	}
	var all errgroup.Group
	for range workers {
		all.Go(func() error {
			for range turns {
				_, err := concurrency.NewSTM(c.Client, func(s concurrency.STM) error {
					a, err := strconv.Atoi(s.Get(from))
					b, err2 := strconv.Atoi(s.Get(to))
					s.Put(from, strconv.Itoa(a-1))
					s.Put(to, strconv.Itoa(b+1))
					return errors.Join(err, err2)
				}, concurrency.WithAbortContext(ctx))
				if err != nil {
					return fmt.Errorf("transactional memory: %w", err)
				}
			}
			return nil
		})
	}
	if err := all.Wait(); err != nil {
		return err
	}
	a, err := c.number(ctx, from)
	b, err2 := c.number(ctx, to)
	if a != 100-workers*turns || b != workers*turns {
		err = errors.Join(err, fmt.Errorf("accounts have %d and %d after %d transfers", a, b, workers*turns))
	}
	return errors.Join(err, err2)
}

// commands does with etcdctl what people do.
func (c *clients) commands(ctx context.Context, total int) error {
	key, value := c.dir+"key", fmt.Sprint("value", total)
	for _, x := range []struct{ args, want string }{
		{"put " + key + " " + value, "OK"},
		{"get " + key, key + "\n" + value},
		{"get --prefix --keys-only --limit 1 " + key, key},
		{"lock " + c.dir + "cli -- echo held", "held"},
		{"endpoint health", "is healthy"},
		{"member list", "started"},
		{"del " + key, "1"},
		{"get " + key, ""},
	} {
		args := append([]string{"--endpoints", c.addr, "--command-timeout", "60s"}, strings.Fields(x.args)...)
		out, err := exec.CommandContext(ctx, c.etcdctl, args...).CombinedOutput()
		if got := strings.TrimSpace(string(out)); err != nil || !strings.Contains(got, x.want) || x.want == "" && got != "" {
			return fmt.Errorf("etcdctl %s: %v: %q, want %q", x.args, err, got, x.want)
		}
	}
	return nil
}
