package report

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"
)

const (
	// A topic logs up to topicBurst lines at once, and after that one in each topicPause.
	topicBurst = 10
	topicPause = time.Minute
)

// news is the state of a subject, as a line of the log tells it. Subjects with equal news share a line.
type news struct {
	level      slog.Level
	message    string
	key, value string // one more attribute of the line; "": none
}

// topic turns the changes of subjects of one sort, such as peers, into lines of the log. It logs few lines however many subjects
// change, and however often. Changes that have to wait are not lost: a later line has the newest state, and counts them.
// One goroutine uses a topic.
type topic struct {
	key      string                         // the attribute that lists the subjects
	describe func(subjects []string) string // its value; nil: the names of the first subjects

	waiting map[string]waitingNews // by subject
	spent   time.Time              // until when the lines so far have used up the allowance
}

// waitingNews is the newest state of a subject that no line has told yet.
type waitingNews struct {
	news
	changes int
	since   time.Time
}

// note takes in that a subject has changed.
func (t *topic) note(now time.Time, subject string, n news) {
	if t.waiting == nil {
		t.waiting = make(map[string]waitingNews)
	}
	w, known := t.waiting[subject]
	if !known {
		w.since = now
	}
	t.waiting[subject] = waitingNews{n, w.changes + 1, w.since}
}

// flush logs as many lines as the topic may now, those first that have waited longest.
func (t *topic) flush(ctx context.Context, now time.Time, log *slog.Logger) {
	for len(t.waiting) > 0 && t.spent.Sub(now) <= (topicBurst-1)*topicPause {
		if t.spent.Before(now) {
			t.spent = now
		}
		t.spent = t.spent.Add(topicPause)
		all := slices.Sorted(maps.Keys(t.waiting))
		first := t.waiting[slices.MinFunc(all, func(a, b string) int { return t.waiting[a].since.Compare(t.waiting[b].since) })]
		subjects, changes := slices.DeleteFunc(all, func(s string) bool { return t.waiting[s].news != first.news }), 0
		for _, s := range subjects {
			changes += t.waiting[s].changes
			delete(t.waiting, s)
		}
		var args []any
		if t.describe != nil {
			args = append(args, t.key, t.describe(subjects))
		} else if t.key != "" {
			args = append(args, t.key, someOf(subjects))
		}
		if first.key != "" {
			args = append(args, first.key, first.value)
		}
		if changes > len(subjects) || now.After(first.since) {
			args = append(args, "changes", changes, "within", now.Sub(first.since).Round(time.Second))
		}
		log.Log(ctx, first.level, first.message, args...)
	}
}
