package main

import (
	"bytes"
	"fmt"
	"html/template"
	"sync"
	"time"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
)

// These are the measures of the page, in pixels.
const (
	pageWidth  = 1200
	pageLeft   = 160 // width of the names of rows
	pageTop    = 24  // height of the line with times
	pageRow    = 22  // height of a row
	pageBar    = 16  // height of a bar in it
	pageTicks  = 8   // how many times are shown at most, beside that of the start
	leastShown = 0.5 // least width of a bar, so that short runs can be seen
)

type (
	// pageBarDoc is a bar: a run.
	pageBarDoc struct {
		X, Y, W float64
		Class   string
		Title   string
	}
	// pageArrowDoc is an arrow: a steal.
	pageArrowDoc struct{ X1, Y1, X2, Y2 float64 }
	// pageRowDoc is the background and the name of a row.
	pageRowDoc struct {
		Y     float64
		Label string
		Odd   bool // odd rows have another colour
	}
	// pageTickDoc is a vertical line with a time.
	pageTickDoc struct {
		X     float64
		Label string
	}
	// pageDoc is what the template of the page needs.
	pageDoc struct {
		*timeline
		Width, Height, Bar, RowHeight, Left, Top int
		Bars                                     []pageBarDoc
		Arrows                                   []pageArrowDoc
		Labels                                   []pageRowDoc
		Ticks                                    []pageTickDoc
		Took                                     time.Duration
	}
)

// page returns the timeline as an HTML file that needs no other files. It has a row for each worker, a bar
// for each run, and an arrow for each task that was stolen from another peer's queue.
func (l *timeline) page() ([]byte, error) {
	d := pageDoc{
		timeline: l, Width: pageWidth, Height: pageTop + pageRow*max(len(l.Rows), 1) + 4, Bar: pageBar, RowHeight: pageRow,
		Left: pageLeft, Top: pageTop, Took: l.End.Sub(l.Start),
	}
	scale := float64(pageWidth-pageLeft-10) / float64(max(d.Took, 1))
	x := func(t time.Time) float64 { return pageLeft + scale*float64(t.Sub(l.Start)) }
	y := func(row int) float64 { return float64(pageTop + pageRow*row + (pageRow-pageBar)/2) }
	for i, r := range l.Rows {
		d.Labels = append(d.Labels, pageRowDoc{float64(pageTop + pageRow*i), r.label(), i%2 == 1})
	}
	for at, step := time.Duration(0), tick(d.Took); at <= d.Took; at += step {
		d.Ticks = append(d.Ticks, pageTickDoc{x(l.Start.Add(at)), at.String()})
	}
	for _, r := range l.Runs {
		title := fmt.Sprintf("%s, attempt %d: %s after %v, begun at %v", r.name(), r.Attempt, r.Outcome, r.Took.Round(time.Microsecond), r.Start.Sub(l.Start).Round(time.Microsecond))
		if r.Error != "" {
			title += ": " + r.Error
		}
		class := "good"
		switch {
		case r.Whole:
			class, title = "step", fmt.Sprintf("%s: %v, begun at %v", r.Step, r.Took.Round(time.Microsecond), r.Start.Sub(l.Start).Round(time.Microsecond))
			if s := l.figuresOf(r.Step); s != nil {
				title += fmt.Sprintf("; %d rows, %v", s.Rows, cli.ByteCount(s.Moved))
			}
		case r.Outcome == "overtaken":
			class = "late"
		case r.Outcome != "ok" && r.Outcome != "forked":
			class = "bad"
		case r.Copy != "":
			class = "copy"
		}
		d.Bars = append(d.Bars, pageBarDoc{x(r.Start), y(r.Row), max(scale*float64(r.Took), leastShown), class, title})
		if !r.Left.IsZero() {
			d.Arrows = append(d.Arrows, pageArrowDoc{x(r.Left), y(r.Queue) + pageBar/2, x(r.Start), y(r.Row) + pageBar/2})
		}
	}
	var b bytes.Buffer
	if err := pageTemplate().Execute(&b, d); err != nil {
		return nil, fmt.Errorf("write page: %w", err)
	}
	return b.Bytes(), nil
}

// tick returns the time between two vertical lines: 1, 2 or 5 times a power of ten, in nanoseconds.
func tick(took time.Duration) time.Duration {
	for step := time.Duration(1); ; step *= 10 {
		for _, of := range []time.Duration{1, 2, 5} {
			if took <= pageTicks*of*step {
				return of * step
			}
		}
	}
}

// Round returns how long the job took, rounded for people. The template calls it.
func (d pageDoc) Round() time.Duration { return d.Took.Round(tick(d.Took) / 100) }

// Tasks returns how many bars are runs of tasks. The template calls it.
func (d pageDoc) Tasks() int { return len(d.Runs) - d.Steps }

// PlanRows returns the cells of the table of steps. The template calls it.
func (d pageDoc) PlanRows() (rows [][]any) {
	for i := range d.Plan {
		s := &d.Plan[i]
		rows = append(rows, []any{s.Step, tasksOfStep(s), s.Rows, timeOfStep(s), cli.ByteCount(s.Moved), cli.ByteCount(s.Spilled), s.Again, s.About})
	}
	return rows
}

// pageTemplate is the HTML of the page.
var pageTemplate = sync.OnceValue(func() *template.Template {
	return template.Must(template.New("page").Parse(`<!DOCTYPE html>
<html lang="en">
<meta charset="utf-8">
<title>job {{.Job}}</title>
<style>
body { font: 14px system-ui, sans-serif; margin: 24px; color: #222; background: #fff }
svg { display: block; max-width: 100%; height: auto }
text { font: 11px system-ui, sans-serif; fill: #444 }
.odd { fill: #f5f5f5 } .even { fill: #fff } .tick { stroke: #ddd }
.good { fill: #4c8f5f } .bad { fill: #c0504d } .copy { fill: #4a7fb5 } .late { fill: #aaa } .step { fill: #8878b0 }
.good, .bad, .copy, .late, .step { stroke: #fff; stroke-width: .5 } .good:hover, .bad:hover, .copy:hover, .late:hover { fill: #222 }
.steal { stroke: #d99000; stroke-width: 1; opacity: .4 }
table { margin-top: 24px; border-collapse: collapse } th, td { padding: 2px 12px 2px 0; text-align: right }
tr > :first-child, tr > :last-child { text-align: left }
</style>
<h1>job {{.Job}}</h1>
<p>{{.Code}}: {{.Tasks}} runs in {{.Round}}, {{len .Arrows}} of them stolen{{with .Lost}}; {{.}} more were lost with their peer and are not shown{{end}}{{with .Parts}}; {{.}} more, of parts, are left out{{end}}.
A bar is a run (hover for its task): green if it went well, blue if that was a backup or another copy, grey if a
backup was faster, red if it failed.{{if .Steps}} The first row has the steps, of which each is a job.{{end}} An arrow leads from the queue to where a stolen task ran; it is upright
where nobody knows when it left. Each peer's times are by its own clock.</p>
<svg viewBox="0 0 {{.Width}} {{.Height}}" width="{{.Width}}" role="img" aria-label="runs by worker">
<defs><marker id="tip" viewBox="0 0 6 6" refX="6" refY="3" markerWidth="5" markerHeight="5" orient="auto"><path d="M0,0L6,3L0,6z" fill="#d99000"/></marker></defs>
{{range .Labels}}<rect class="{{if .Odd}}odd{{else}}even{{end}}" x="0" y="{{.Y}}" width="{{$.Width}}" height="{{$.RowHeight}}"/><text x="4" y="{{.Y}}" dy="15">{{.Label}}</text>
{{end}}{{range .Ticks}}<line class="tick" x1="{{.X}}" x2="{{.X}}" y1="{{$.Top}}" y2="{{$.Height}}"/><text x="{{.X}}" y="14" text-anchor="middle">{{.Label}}</text>
{{end}}{{range .Bars}}<rect class="{{.Class}}" x="{{.X}}" y="{{.Y}}" width="{{.W}}" height="{{$.Bar}}"><title>{{.Title}}</title></rect>
{{end}}{{range .Arrows}}<line class="steal" x1="{{.X1}}" y1="{{.Y1}}" x2="{{.X2}}" y2="{{.Y2}}" marker-end="url(#tip)"/>
{{end}}</svg>
{{with .PlanRows}}<table>
<tr><th>step</th><th>tasks</th><th>rows</th><th>time</th><th>moved</th><th>spilled</th><th>again</th><th>does</th></tr>
{{range .}}<tr>{{range .}}<td>{{.}}</td>{{end}}</tr>
{{end}}</table>
{{end}}</html>
`))
})
