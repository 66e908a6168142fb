package zookeeper

import (
	"errors"

	"github.com/chorus-net/chorus/store/mvcc"
)

// addWatch begins a watch that stays.
func (c *conn) addWatch(d *decoder, e *encoder) (int64, error) {
	path, mode := d.string(), d.int()
	if err := firstOf(d.err, checkPath(path, false)); err != nil {
		return 0, err
	}
	if mode < 0 || mode > 1 {
		return 0, codeBadArguments
	}
	e.int(int32(codeOK))
	return c.look(path, [...]watchKind{watchPersistent, watchRecursive}[mode], nil, func(*view) error { return nil })
}

// removeWatches ends watches, or only looks whether there are such.
func (c *conn) removeWatches(d *decoder, remove bool) error {
	path, typ := d.string(), d.int()
	if err := firstOf(d.err, checkPath(path, false)); err != nil {
		return err
	}
	if typ < 1 || typ > 3 {
		return codeBadArguments
	}
	kinds := [...]watchKind{watchChildren, watchData, ^watchKind(0)}[typ-1]
	found := false
	_, err := c.server.feed.at(c.ctx, 0, func() {
		if found = c.watched[path]&kinds != 0; found && remove {
			c.unwatch(path, kinds)
		}
	})
	if err == nil && !found {
		return codeNoWatcher
	}
	return err
}

// setWatches has the watches go on that a client had at another connection, and tells what it has missed since.
//
// The request has the last zxid that the client has seen, and lists of paths, one for each kind of watch. New watches begin
// at the revision that the feed has reached. What happened between the two comes from the history of the namespace.
func (c *conn) setWatches(d *decoder, persistent bool) (int64, error) {
	since := min(d.long(), c.seen) // what it has seen is part of c.seen since it connected
	lists := [][]string{d.strings(), d.strings(), d.strings()}
	// In this order: data; nodes that did not exist, see opExists; children; and the two kinds that stay.
	kinds := []watchKind{watchData, watchData, watchChildren, watchPersistent, watchRecursive}
	if persistent {
		lists = append(lists, d.strings(), d.strings())
	}
	if d.err != nil {
		return 0, d.err
	}
	for _, paths := range lists {
		for _, path := range paths {
			if err := checkPath(path, false); err != nil {
				return 0, err
			}
		}
	}
	var refused error
	told, err := c.server.feed.at(c.ctx, c.seen, func() {
		for i, paths := range lists {
			for _, path := range paths {
				if _, err := c.watch(path, kinds[i]); err != nil {
					refused = err
				}
			}
		}
	})
	if err := firstOf(err, refused); err != nil {
		return told, err
	}
	var mine watches[*conn]
	for i, paths := range lists {
		for _, path := range paths {
			mine.add(c, path, kinds[i])
		}
	}
	missed, err := c.missed(&mine, since, told)
	if errors.Is(err, mvcc.ErrCompacted) || errors.Is(err, errManyMissed) {
		missed, err = c.compare(lists, told)
	}
	if err != nil {
		return told, err
	}
	for _, n := range missed {
		if err := c.sendNotice(n); err != nil {
			return told, err
		}
	}
	return told, c.tell(told)
}

// errManyMissed says that a client has missed more changes than it is told one by one.
var errManyMissed = errors.New("more changes were missed than one answer tells")

// missed returns what the watches would have told after one revision up to another. Watches that are told once end with that.
func (c *conn) missed(mine *watches[*conn], since, upTo int64) (missed []notice, err error) {
	if since >= upTo || len(mine.paths) == 0 {
		return nil, nil
	}
	follower, err := c.server.Service.Follow(c.ctx, c.server.Namespace, since+1)
	if err != nil {
		return nil, err
	}
	defer follower.Close()
	for since < upTo {
		var events []mvcc.Event
		if events, since, err = follower.Next(c.ctx); err != nil {
			return nil, err
		}
		for i := range events {
			if events[i].KV.Mod > upTo {
				break
			}
			mine.match(&events[i], func(_ *conn, n notice, spent watchKind) {
				mine.remove(c, n.path, spent)
				missed = append(missed, n)
			})
		}
		if len(missed) > maxNotices {
			return nil, errManyMissed
		}
	}
	_, err = c.server.feed.at(c.ctx, 0, func() {
		for _, n := range missed { // those that are told once have been
			c.unwatch(n.path, c.watched[n.path]&once&^mine.paths[n.path][c])
		}
	})
	return missed, err
}

// compare returns what a client may have missed if the changes themselves are gone, or too many: it is told that whatever it
// watches has changed, since it then looks for itself.
func (c *conn) compare(lists [][]string, told int64) (missed []notice, err error) {
	v := view{server: c.server, revision: told}
	for i, paths := range lists {
		for _, path := range paths {
			typ := [...]eventType{nodeDataChanged, nodeCreated, nodeChildrenChanged, nodeDataChanged, nodeDataChanged}[i]
			_, _, err := v.node(c.ctx, path)
			gone := errors.Is(err, codeNoNode)
			switch {
			case err != nil && !gone:
				return nil, err
			case gone && i == 1: // still awaited
				continue
			case gone:
				typ = nodeDeleted
			}
			missed = append(missed, notice{told, typ, path})
		}
	}
	_, err = c.server.feed.at(c.ctx, 0, func() {
		for _, n := range missed {
			c.unwatch(n.path, once)
		}
	})
	return missed, err
}
