package client

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/internal/tablefmt"
)

const (
	// pieceBytes is from how many bytes of events on a piece is full.
	pieceBytes = 8 << 20
	// smallPieces is from how many small pieces at the end of a table on these are replaced by one.
	smallPieces = 32
	// cacheTries bounds the attempts of CacheEvents at a table whose events are deleted meanwhile.
	cacheTries = 4
)

// errOtherEvents means that the table is not the one that the cache has, as after it was restored from a backup.
var errOtherEvents = &Error{Code: CodeConflict, Message: "the table was replaced while it was read", Fix: "run the query again"}

// CacheEvents keeps a copy of a table's events in a folder, and fetches only those that the copy lacks. It returns the position
// of the first event, and the pieces of the copy in their order: files of JSON Lines, compressed by zstd, that never change. There are
// none if the name is no table of events, or the table is empty.
//
// Several processes may share the folder. Its files may be deleted at any time; the time of each is when it was used last.
func CacheEvents(ctx context.Context, from TableSource, name, folder string) (first int64, pieces []string, err error) {
	if strings.HasSuffix(name, "/") {
		return 0, nil, nil
	}
	c := eventCache{from: from, table: name, folder: folder}
	for range cacheTries {
		first, pieces, err = c.update(ctx)
		if c.stale = c.stale || errors.Is(err, errOtherEvents); !errors.Is(err, errOtherEvents) && !errors.Is(err, ErrEventsGone) {
			break
		}
	}
	return first, pieces, err
}

// eventCache brings the copy of one table up to date.
type eventCache struct {
	from          TableSource
	table, folder string
	stale         bool // the copy in the folder has proven wrong
}

// eventCopy describes a copy. It is a file in JSON, named after tablefmt.Head.ID.
type eventCopy struct {
	Next   int64             `json:"next"` // as in the table's head when the copy was made
	Sum    tablefmt.EventSum `json:"sum"`
	Pieces []eventPiece      `json:"pieces"`
}

func (c *eventCache) update(ctx context.Context) (first int64, files []string, err error) {
	info, err := c.from.TableInfo(ctx, c.table)
	if errors.Is(err, ErrNotFound) {
		return 0, nil, nil
	} else if err != nil || info.Made != nil {
		return 0, nil, err
	}
	head, err := c.head(ctx)
	if err != nil {
		return 0, nil, err
	}
	index := filepath.Join(c.folder, fmt.Sprintf("events-%016x.json", head.ID))
	old, now := c.load(index, head, info.First), eventCopy{Next: head.Next, Sum: head.Sum}
	sum := old.Sum
	for at, usable := info.First, old.Pieces; at < head.Next; at = now.Pieces[len(now.Pieces)-1].Next {
		if len(usable) > 0 && usable[0].First == at {
			now.Pieces, usable = append(now.Pieces, usable[0]), usable[1:]
			continue
		}
		end := head.Next
		if len(usable) > 0 {
			end = usable[0].First
		}
		fresh, err := c.fetch(ctx, at, end, func(e TableEvent) {
			if e.Position >= old.Next {
				sum = sum.With(e.Data)
			}
		})
		if err != nil {
			return 0, nil, err
		}
		now.Pieces = append(now.Pieces, fresh...)
	}
	if len(old.Pieces) > 0 && sum != head.Sum {
		return 0, nil, errOtherEvents
	}
	for _, p := range now.Pieces {
		files = append(files, filepath.Join(c.folder, p.File))
	}
	if head.ID == 0 || slices.Equal(old.Pieces, now.Pieces) {
		return info.First, files, nil
	}
	return info.First, files, replaceFile(c.folder, func(w *bufio.Writer) (string, error) {
		return filepath.Base(index), json.NewEncoder(w).Encode(now)
	})
}

func (c *eventCache) head(ctx context.Context) (tablefmt.Head, error) {
	s, err := c.from.GetStream(ctx, c.table+tablefmt.HeadKey)
	if err != nil {
		return tablefmt.Head{}, err
	}
	defer s.Close()
	value, err := io.ReadAll(s)
	if err != nil {
		return tablefmt.Head{}, err
	}
	return tablefmt.ParseHead(value)
}

// load returns the copy in the folder with the pieces that can be used again. There are none for a head without a checksum.
func (c *eventCache) load(index string, head tablefmt.Head, first int64) (old eventCopy) {
	b, err := os.ReadFile(index)
	if c.stale || head.ID == 0 || err != nil || json.Unmarshal(b, &old) != nil || old.Next > head.Next {
		return eventCopy{}
	}
	now := time.Now()
	_ = os.Chtimes(index, now, now)
	old.Pieces = slices.DeleteFunc(withoutSmallEnd(old.Pieces), func(p eventPiece) bool {
		file := filepath.Join(c.folder, p.File)
		info, err := os.Stat(file)
		return p.First < first || err != nil || info.Size() != p.Size || os.Chtimes(file, now, now) != nil
	})
	return old
}

// withoutSmallEnd leaves out the last pieces if there are many small ones, so that they are fetched again as one. A piece stays that is
// larger than all behind it together. So an event is fetched a few times only.
func withoutSmallEnd(pieces []eventPiece) []eventPiece {
	from, size := len(pieces), int64(0)
	for ; from > 0 && pieces[from-1].Bytes < pieceBytes; from-- {
		size += pieces[from-1].Bytes
	}
	for ; from < len(pieces) && 2*pieces[from].Bytes > size; from++ {
		size -= pieces[from].Bytes
	}
	if len(pieces)-from < smallPieces {
		return pieces
	}
	return pieces[:from]
}

// replaceFile makes a file in a folder that other processes see whole or not at all. write returns its name.
func replaceFile(folder string, write func(*bufio.Writer) (string, error)) error {
	f, err := os.CreateTemp(folder, ".new-*")
	if err != nil {
		return err
	}
	w := bufio.NewWriter(f)
	name, err := write(w)
	if err = errors.Join(err, w.Flush(), f.Close()); err == nil {
		err = os.Rename(f.Name(), filepath.Join(folder, name))
	}
	if err != nil {
		_ = os.Remove(f.Name())
	}
	return err
}
