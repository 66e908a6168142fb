package client

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/backupfmt/contents"
	"github.com/chorus-net/chorus/store"
)

// BackupNote names something that is not whole in a backup, or that a restore has left out.
type BackupNote struct {
	Kind    string `json:"kind"` // "table", "stream", "tree" (of ZooKeeper), "namespace", "value" or "file" (of the home)
	Name    string `json:"name"`
	Problem string `json:"problem"`
	Fix     string `json:"fix,omitempty"`
}

// String returns the note without its fix.
func (n BackupNote) String() string { return fmt.Sprintf("%s %s: %s", n.Kind, n.Name, n.Problem) }

// backupEnd is the last block of a file.
type backupEnd struct {
	BackupTotals
	Damaged []string `json:"damaged,omitempty"`
}

// CheckBackup reads a backup to its end, and returns what is in it. One that was cut short, damaged or made by a newer
// version is an error with CodeBadBackup, as is a wrong passphrase. So is one with a table or a stream that is not whole. Then the
// summary is complete and has Flaws, and the rest can be restored.
func CheckBackup(ctx context.Context, r io.Reader, o RestoreOptions) (BackupSummary, error) {
	sum, _, err := checkBackup(ctx, r, o, func(backupfmt.Kind, []byte) error { return nil })
	if err == nil {
		err = sum.flawed("an earlier backup; peer restore brings back the rest of this one, and names what is missing")
	}
	return sum, err
}

// checkBackup is scanBackup, and finds out which keys belong together. Flaws are no error.
func checkBackup(ctx context.Context, r io.Reader, o RestoreOptions, fn func(backupfmt.Kind, []byte) error) (BackupSummary, *contents.Contents, error) {
	has, found := new(contents.Contents), o.Prefix == ""
	sum, err := scanBackup(ctx, r, o, func(kind backupfmt.Kind, content []byte) error {
		found = found || hasPrefix(kind, content, o.Prefix)
		return errors.Join(has.Add(kind, content), fn(kind, content))
	})
	if err == nil {
		sum.check(has)
		sum.NoMatch = !found && !namesWhole(has, o.Prefix)
	}
	return sum, has, err
}

// check counts the tables and streams of a backup, and notes what is not whole.
func (s *BackupSummary) check(has *contents.Contents) {
	for _, flaw := range has.Check() {
		s.Flaws = append(s.Flaws, BackupNote(flaw))
	}
	s.Tables, s.Streams = has.Count()
}

// flawed returns the error about the flaws of a backup, or nil if it has none.
func (s *BackupSummary) flawed(fix string) error {
	if len(s.Flaws) == 0 {
		return nil
	}
	text := "the backup is not whole: " + s.Flaws[0].String()
	if more := len(s.Flaws) - 1; more > 0 {
		text += fmt.Sprintf("; and %d more", more)
	}
	return &Error{Code: CodeBadBackup, Message: text, Fix: fix}
}

// scanBackup reads a backup to its end, compares its totals, and calls fn with each block, whose content is valid until fn returns. Before it
// has returned without an error, none of them is known to be part of a whole backup.
func scanBackup(ctx context.Context, r io.Reader, o RestoreOptions, fn func(backupfmt.Kind, []byte) error) (sum BackupSummary, err error) {
	defer func() {
		if err = badBackup(err); err != nil && ctx.Err() != nil {
			err = ctx.Err()
		}
	}()
	b, err := backupfmt.NewReader(bufio.NewReaderSize(r, 1<<20), o.Passphrase)
	if err != nil {
		return sum, err
	}
	sum.Encrypted = b.Encrypted()
	var told backupEnd
	var spaces orderedSpaces
	for first := true; ; first = false {
		kind, content, err := b.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err == nil {
			err = ctx.Err()
		}
		if err == nil && first != (kind == backupfmt.KindInfo) {
			err = fmt.Errorf("%w: it does not begin with what it is", backupfmt.ErrDamaged)
		}
		if err != nil {
			return sum, err
		}
		switch kind {
		case backupfmt.KindInfo:
			err = json.Unmarshal(content, &sum.BackupInfo)
		case backupfmt.KindEnd:
			err = json.Unmarshal(content, &told)
		case backupfmt.KindRecords:
			err = sum.countAll(content)
		default:
			err = spaces.count(kind, content, &sum.Ordered)
		}
		if err == nil {
			err = fn(kind, content)
		}
		if err != nil {
			return sum, err
		}
		sum.FileBytes = b.Offset()
		if o.Progress != nil {
			o.Progress(BackupProgress{Keys: sum.Keys + sum.Ordered.Keys + spaces.underway(), Bytes: sum.FileBytes})
		}
	}
	if told.Keys != sum.Keys || told.Registers != sum.Registers || told.Bytes != sum.Bytes {
		return sum, fmt.Errorf("%w: it holds %d keys, and should hold %d", backupfmt.ErrDamaged, sum.Keys, told.Keys)
	}
	sum.Damaged = told.Damaged
	return sum, sum.checkOrdered(&told.Ordered)
}

// countAll counts the records of a block.
func (t *BackupTotals) countAll(content []byte) error {
	_, items, err := backupfmt.ShardNumber(content)
	if err != nil {
		return err
	}
	var add BackupTotals
	for raw, err := range backupfmt.Items(items) {
		var v store.View
		if err == nil {
			v, err = store.OpenRecord(raw)
		}
		if err != nil {
			return fmt.Errorf("%w: %w", backupfmt.ErrDamaged, err)
		}
		add.count(v)
	}
	t.add(add)
	return nil
}

// badBackup gives the errors of a file their code.
func badBackup(err error) error {
	e := &Error{Code: CodeBadBackup}
	switch {
	case errors.Is(err, backupfmt.ErrNoBackup):
		e.Message = "the file is no backup"
	case errors.Is(err, backupfmt.ErrNewer):
		e.Message, e.Fix = fmt.Sprintf("the backup cannot be read: %v", err), "the version of peer that made it, or a later one"
	case errors.Is(err, backupfmt.ErrCut), errors.Is(err, backupfmt.ErrDamaged):
		e.Message, e.Fix = fmt.Sprintf("the backup cannot be used: %v", err), "another copy of the file, or an earlier backup"
	case errors.Is(err, backupfmt.ErrEncrypted):
		e.Message, e.Fix = "the backup is encrypted", "the same command with --passphrase-file FILE"
	case errors.Is(err, backupfmt.ErrPassphrase):
		e.Message, e.Fix = "the backup was encrypted with another passphrase", "the same command with the right one"
	default:
		return err
	}
	return e
}
