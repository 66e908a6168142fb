package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/backupfmt/contents"
	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/internal/wire"
)

// restoreSpace is an ordered namespace that is being restored.
type restoreSpace struct {
	*contents.Namespace
	staged bool            // its keys are hidden until they are published
	hidden Restored        // what became of them; the lock of the run guards it
	guards []backupfmt.Key // they come after all keys, which they would keep out

	// older says which peer is of an older release, if one is. The keys are then put one by one.
	older string
	last  []backupfmt.Key // the key that makes a table of them, which is put last
	lost  int             // keys with a time to live, which that way cannot bring back
	vague bool            // keys lose their counts of changes
}

// beginSpaces prepares the ring for the ordered namespaces. A table or a tree whose namespace is in use is left alone.
func (r *restoreRun) beginSpaces() error {
	var list []*restoreSpace
	for _, ns := range r.chosen.Namespaces() {
		r.spaces[ns.Name] = &restoreSpace{Namespace: ns}
		list = append(list, r.spaces[ns.Name])
	}
	if err := inParallel(r.ctx, list, r.beginSpace); err != nil {
		return err
	}
	for _, s := range list {
		if !r.chosen.Whole(s.Name) || s.staged {
			continue
		}
		note, err := r.whyLeft(s)
		if err != nil {
			return err
		}
		r.left = append(r.left, note)
		r.chosen.Leave(s.Name)
	}
	return nil
}

func (r *restoreRun) beginSpace(ctx context.Context, s *restoreSpace) error {
	in := wire.ControlRestoreNamespace{
		Run: r.run.id, Namespace: s.Name, Revision: s.Revision,
		Stage: s.Table != nil || s.Name != StreamsNamespace && (s.Tree || s.Others),
		Merge: s.Table == nil && (s.Others || !s.Tree), Tree: s.Tree && r.chosen.Whole(s.Name),
	}
	if s.older = "this peer is of an older release"; r.run.id != 0 {
		var out wire.ControlRestoreNamespace
		_, err := r.c.call(ctx, wire.MethodCtlRestoreBegin, in, nil, &out)
		if !errors.Is(err, &Error{Code: CodeNotAvailable}) {
			s.older, s.staged = "", out.Stage
			return err
		}
		s.older = AsError(err).Message
	}
	if s.Table != nil {
		keys, err := r.c.List(ctx, s.Name+"/", "", 1)
		if s.staged = len(keys) == 0; err != nil || !s.staged {
			return err
		}
	}
	_, err := r.c.call(ctx, wire.MethodCtlRestoreOrdered, wire.ControlRestoreBlock{Kind: uint8(backupfmt.KindOrderedDone)}, s.block(backupfmt.KindOrderedDone, nil), nil)
	return err
}

// block returns the content of a block with some keys of the namespace.
func (s *restoreSpace) block(kind backupfmt.Kind, keys []backupfmt.Key) []byte {
	b := backupfmt.AppendOrdered(nil, backupfmt.Ordered{Shard: s.Shard, Namespace: []byte(s.Name), Revision: s.Revision})
	for _, k := range keys {
		if kind == backupfmt.KindKeys {
			b = backupfmt.AppendKey(b, k)
		} else {
			b = backupfmt.AppendEntry(b, k.Entry)
		}
	}
	return b
}

// space sends the chosen keys of a block of an ordered namespace.
func (r *restoreRun) space(kind backupfmt.Kind, content []byte) error {
	ns, keys, err := r.chosen.Keys(kind, slices.Clone(content))
	if err != nil || len(keys) == 0 || r.spaces[ns.Name] == nil {
		return err
	}
	switch s := r.spaces[ns.Name]; {
	case kind == backupfmt.KindGuards:
		s.guards = append(s.guards, keys...)
	case s.older != "":
		r.sendOlder(backupfmt.KindOrdered, s, slices.DeleteFunc(keys, s.holdBack))
	case s.staged:
		r.send(wire.MethodCtlRestoreKeys, wire.ControlRestoreNamespace{Run: r.run.id, Stage: true}, s.block(backupfmt.KindKeys, keys), &s.hidden)
	default:
		r.send(wire.MethodCtlRestoreKeys, wire.ControlRestoreNamespace{Run: r.run.id}, s.block(backupfmt.KindKeys, keys), &r.done)
	}
	return context.Cause(r.ctx)
}

// holdBack reports whether a key must not be sent now to peers of an older release.
func (s *restoreSpace) holdBack(k backupfmt.Key) bool {
	s.vague = s.vague || k.Version != 0 && s.Table == nil
	switch key := "/" + string(k.Key); {
	case k.Lease != 0:
		s.lost++
	case s.Table != nil && (key == tablefmt.HeadKey || key == tablefmt.MadeKey):
		s.last = append(s.last, k)
	default:
		return false
	}
	return true
}

// sendOlder sends keys or guards by the call that all releases know.
func (r *restoreRun) sendOlder(kind backupfmt.Kind, s *restoreSpace, keys []backupfmt.Key) {
	if len(keys) > 0 {
		r.send(wire.MethodCtlRestoreOrdered, wire.ControlRestoreBlock{Kind: uint8(kind)}, s.block(kind, keys), &r.done)
	}
}

// publish makes the hidden keys of the namespaces visible, and then restores their guards. All other keys have been stored.
func (r *restoreRun) publish() error {
	for _, ns := range r.chosen.Namespaces() {
		s := r.spaces[ns.Name]
		if s.older == "" && s.staged {
			var published bool
			if _, err := r.c.call(r.ctx, wire.MethodCtlRestorePublish, wire.ControlRestoreNamespace{Run: r.run.id, Namespace: s.Name}, nil, &published); err != nil {
				return err
			}
			if !published {
				r.left = append(r.left, BackupNote{s.kind(), s.Name, "somebody has written to its namespace during the restore", "the same command with --merge"})
				r.chosen.Leave(s.Name)
				continue
			}
			r.done.Add(s.hidden)
		}
		if s.vague {
			r.left = append(r.left, BackupNote{
				"namespace", s.Name,
				fmt.Sprintf("%s, so its keys came back without their counts of changes, and the %d with a time to live not at all", s.older, s.lost),
				"update all peers, then the same command with --merge (brings the keys with a time to live)",
			})
		}
		r.sendOlder(backupfmt.KindOrdered, s, s.last)
		if err := r.wait(); err != nil {
			return err
		}
		r.sendOlder(backupfmt.KindGuards, s, s.guards)
		if err := r.wait(); err != nil {
			return err
		}
		if s.Table != nil {
			r.done.Tables++
		}
	}
	return nil
}

// kind returns the BackupNote.Kind of what a namespace has.
func (s *restoreSpace) kind() string {
	switch {
	case s.Table != nil:
		return "table"
	case s.Tree:
		return "tree"
	}
	return "namespace"
}

// whyLeft says why a table or a tree is left alone.
func (r *restoreRun) whyLeft(s *restoreSpace) (BackupNote, error) {
	const elsewhere = "; or peer restore FILE --home NEW --new-ring NAME (to read it there)"
	note := BackupNote{Kind: s.kind(), Name: s.Name}
	if s.Table == nil {
		note.Problem = "the namespace has nodes, sessions or other keys"
		note.Fix = "delete the nodes with a client of ZooKeeper (deleteall in zkCli.sh) and other keys with peer del KEY, stop all clients, " +
			"then the same command" + elsewhere
		if s.older != "" {
			note.Problem, note.Fix = s.older+", and cannot restore the versions of nodes", "update all peers, then the same command with --merge"
		}
		return note, nil
	}
	if _, same, err := r.continues(s.Name); err != nil || same {
		note.Problem = "the ring has this table already"
		return note, err
	}
	if _, err := r.c.TableInfo(r.ctx, s.Name); !errors.Is(err, ErrNotFound) {
		note.Problem = "the ring has other data under this name"
		note.Fix = fmt.Sprintf("peer table drop %s, then the same command%s", s.Name, elsewhere)
		return note, nil
	}
	keys, err := r.c.List(r.ctx, s.Name+"/", "", 2)
	if err != nil || len(keys) == 0 {
		note.Problem, note.Fix = "its namespace was in use when the restore began", "stop its clients, then the same command"+elsewhere
		return note, err
	}
	note.Problem, note.Fix = fmt.Sprintf("the key %q is in the way", keys[0]), "peer del "+shellWord(keys[0])
	if len(keys) > 1 {
		note.Problem = fmt.Sprintf("the key %q and others are in the way", keys[0])
		note.Fix += fmt.Sprintf(", and so for each key that peer ls %s shows", shellWord(s.Name+"/"))
	}
	note.Fix += ", then the same command" + elsewhere
	return note, nil
}

// shellWord returns a key as one types it in a shell.
func shellWord(key string) string {
	if strings.ContainsAny(key, " \t\n!\"#$&'()*;<>?[\\]`{|}~") {
		return "'" + strings.ReplaceAll(key, "'", `'\''`) + "'"
	}
	return key
}

// continues reports whether the ring's table of a name is that of the backup, at the same point or a later one. It does not if the ring
// no longer keeps the event by which that could be told. A table that a query has made must be the same version.
func (r *restoreRun) continues(name string) (info TableInfo, same bool, err error) {
	t := r.has.Table(name)
	switch info, err = r.c.TableInfo(r.ctx, name); {
	case err != nil || t == nil:
	case info.Made != nil:
		same = t.HasRows(info.Made.Key)
	case !t.Made && info.Next >= t.Next:
		if same = t.First >= t.Next; !same {
			for e, bad := range r.c.ReadTable(r.ctx, ReadTableSpec{Table: name, From: t.Next - 1}) {
				same, err = bad == nil && t.EndsWith(e.Data), bad
				break
			}
		}
	}
	for _, code := range []ErrorCode{CodeNotFound, CodeValueDamaged, CodeEventsGone, CodeNotAvailable, CodeBadKey} {
		if errors.Is(err, &Error{Code: code}) {
			err = nil
		}
	}
	return info, same, err
}
