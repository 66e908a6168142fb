package zookeeper

import (
	"errors"

	"github.com/chorus-net/chorus/store/mvcc"
)

// addWatch adds a persistent watch.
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

// removeWatches removes watches, or only checks that they exist.
func (c *conn) removeWatches(d *decoder, remove bool) error {
	path, typ := d.string(), d.int()
	if err := firstOf(d.err, checkPath(path, false)); err != nil {
		return err
	}
	types := [...]watchKind{watchChildren, watchData, ^watchKind(0), watchPersistent, watchRecursive}
	if typ < 1 || int(typ) > len(types) {
		return codeBadArguments
	}
	kinds := types[typ-1]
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

// listKinds are the kinds of the lists in setWatches: data, missing nodes (see opExists), children, and the two persistent kinds.
var listKinds = [...]watchKind{watchData, watchData, watchChildren, watchPersistent, watchRecursive}

// setWatches restores the watches that a client had on another connection, and sends the events that it has missed.
//
// The request has the client's last zxid, and a list of paths for each kind of watch. The watches start at the feed's revision.
// The events in between come from the namespace's history.
func (c *conn) setWatches(d *decoder, persistent bool) (int64, error) {
	since := min(d.long(), c.seen) // what it has seen is part of c.seen since it connected
	lists := [][]string{d.strings(), d.strings(), d.strings()}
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
				if _, err := c.watch(path, listKinds[i]); err != nil {
					refused = err
				}
			}
		}
		c.recheckConfig()
	})
	if err := firstOf(err, refused); err != nil {
		return told, err
	}
	var mine watches[*conn]
	for i, paths := range lists {
		for _, path := range paths {
			mine.add(c, path, listKinds[i])
		}
	}
	missed, err := c.missed(&mine, since, told)
	if errors.Is(err, mvcc.ErrCompacted) || errors.Is(err, errManyMissed) {
		missed, err = c.compare(lists, since, told)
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

// errManyMissed means that a client has missed more than maxNotices events.
var errManyMissed = errors.New("more changes were missed than one answer tells")

// missed returns the notices that the watches would have got after since, through upTo. One-shot watches that fire are removed.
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
				if spent != 0 { // as in ZooKeeper, no list applies: the client may not have authenticated again yet
					n.audience = nil
				}
				missed = append(missed, n)
			})
		}
		if len(missed) > maxNotices {
			return nil, errManyMissed
		}
	}
	if missed, err = c.audible(missed); err != nil {
		return nil, err
	}
	_, err = c.server.feed.at(c.ctx, 0, func() {
		for _, n := range missed { // remove the one-shot watches that have fired
			c.unwatch(n.path, c.watched[n.path]&once&^mine.paths[n.path][c])
		}
	})
	return missed, err
}

// compare replaces missed if the events are compacted, or too many. A node's key tells whether its data have changed after
// since. Nothing tells that of all changes below it, so the other watches always fire, and the client reads again.
func (c *conn) compare(lists [][]string, since, told int64) (missed []notice, err error) {
	v := view{server: c.server, revision: told}
	spent := map[string]watchKind{}
	for i, paths := range lists {
		for k, path := range paths {
			if k%window == 0 {
				v.expect(readNodes(paths[k:min(k+window, len(paths))]))
			}
			typ := [...]eventType{nodeDataChanged, nodeCreated, nodeChildrenChanged, nodeDataChanged, nodeDataChanged}[i]
			_, kv, err := v.node(c.ctx, path)
			gone := errors.Is(err, codeNoNode)
			switch {
			case err != nil && !gone:
				return nil, err
			case gone && i == 1, !gone && i == 0 && kv.Mod <= since: // still awaited
				continue
			case gone:
				typ = nodeDeleted
			}
			missed = append(missed, notice{zxid: unknownZxid, typ: typ, path: path})
			spent[path] |= listKinds[i] & once
		}
	}
	_, err = c.server.feed.at(c.ctx, 0, func() {
		for path, kinds := range spent {
			c.unwatch(path, kinds)
		}
	})
	return missed, err
}
