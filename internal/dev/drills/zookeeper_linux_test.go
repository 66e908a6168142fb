package drills

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/go-zookeeper/zk"

	"github.com/chorus-net/chorus/internal/acked"
)

// createNode creates a sequential node, and counts it in the version of its parent. So item n is the child with the number n-1.
func createNode(ctx context.Context, at caller, n int) error {
	return at.zookeeper(ctx, func(c *zk.Conn) error {
		anybody := zk.WorldACL(zk.PermAll)
		if n == 1 {
			if _, err := c.Create("/items", nil, 0, anybody); err != nil && !errors.Is(err, zk.ErrNodeExists) {
				return err
			}
		}
		if _, err := c.Sync("/items"); err != nil { // a session need not see the writes of another one without it
			return err
		}
		_, stat, err := c.Exists("/items")
		switch {
		case err != nil || int(stat.Version) >= n:
			return err
		case int(stat.Version) != n-1:
			return acked.Wrongf("the parent has version %d before item %d", stat.Version, n)
		}
		_, err = c.Multi(
			&zk.SetDataRequest{Path: "/items", Version: stat.Version},
			&zk.CreateRequest{Path: "/items/n", Data: []byte(name(n)), Acl: anybody, Flags: zk.FlagSequence})
		return err
	})
}

func checkNodes(ctx context.Context, at caller, n int) error {
	return at.zookeeper(ctx, func(c *zk.Conn) error {
		if _, err := c.Sync("/items"); err != nil {
			return err
		}
		children, stat, err := c.Children("/items")
		if errors.Is(err, zk.ErrNoNode) {
			return acked.Wrongf("the parent is lost")
		} else if err != nil {
			return err
		}
		if int(stat.Version) != len(children) || int(stat.Cversion) != len(children) {
			return acked.Wrongf("the parent of %d children has version %d, and %d changes of children", len(children), stat.Version, stat.Cversion)
		}
		for i, child := range children {
			number, _ := strconv.Atoi(strings.TrimPrefix(child, "n"))
			children[i] = name(number + 1)
		}
		slices.Sort(children)
		return acked.Sequence(children, n, at.begun())
	})
}

// familySize returns how many children the node of item n has.
func familySize(n int) int {
	if costly(n) {
		return 500
	}
	return 2
}

// createFamily creates a node with all its children in one multi.
func createFamily(ctx context.Context, at caller, n int) error {
	parent := "/family" + name(n)
	ops := []any{&zk.CreateRequest{Path: parent, Acl: zk.WorldACL(zk.PermAll)}}
	for i := range familySize(n) {
		ops = append(ops, &zk.CreateRequest{Path: parent + "/" + name(i), Acl: zk.WorldACL(zk.PermAll)})
	}
	return at.zookeeper(ctx, func(c *zk.Conn) error {
		if _, err := c.Multi(ops...); !errors.Is(err, zk.ErrNodeExists) {
			return err
		}
		return nil
	})
}

func checkFamilies(ctx context.Context, at caller, n int) error {
	return eachNode(ctx, at, n, func(c *zk.Conn, i int) error {
		children, stat, err := c.Children("/family" + name(i))
		if errors.Is(err, zk.ErrNoNode) || err == nil && (len(children) != familySize(i) || int(stat.NumChildren) != len(children)) {
			return acked.Wrongf("item %d has %d of %d children, and the stat %+v: %v", i, len(children), familySize(i), stat, err)
		}
		return err
	})
}

// createGuarded creates a node that only a user may read as whom the workload never logs in.
func createGuarded(ctx context.Context, at caller, n int) error {
	return at.zookeeper(ctx, func(c *zk.Conn) error {
		if _, err := c.Create("/guarded"+name(n), nil, 0, zk.DigestACL(zk.PermAll, "owner", name(n))); !errors.Is(err, zk.ErrNodeExists) {
			return err
		}
		return nil
	})
}

func checkGuarded(ctx context.Context, at caller, n int) error {
	return eachNode(ctx, at, n, func(c *zk.Conn, i int) error {
		switch _, _, err := c.Get("/guarded" + name(i)); {
		case errors.Is(err, zk.ErrNoAuth):
			return nil
		case err == nil, errors.Is(err, zk.ErrNoNode):
			return acked.Wrongf("item %d is lost, or its access list: %v", i, err)
		default:
			return err
		}
	})
}

// eachNode checks the items up to n in a session that sees all acknowledged writes.
func eachNode(ctx context.Context, at caller, n int, check func(c *zk.Conn, i int) error) error {
	return at.zookeeper(ctx, func(c *zk.Conn) error {
		if _, err := c.Sync("/"); err != nil {
			return err
		}
		return each(n, func(i int) error { return check(c, i) })
	})
}
