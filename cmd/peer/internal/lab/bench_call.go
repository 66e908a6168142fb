package lab

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/p2p/callbench"
)

// callFigures are the figures of calls under one load. Beside them are those of an echo of bare frames over
// the same transport in the same run, and the ratios of the two.
type callFigures struct {
	callbench.Result
	Echo     callbench.Result `json:"echo"`
	P50Ratio float64          `json:"p50_ratio"`
	OpsRatio float64          `json:"ops_ratio"`
}

// benchCallDoc is the output of `peer bench call`. The figures of each transport are by number of callers.
type benchCallDoc struct {
	Bytes     int                    `json:"bytes"`
	DurationS float64                `json:"duration_s"` // of one round
	Rounds    int                    `json:"rounds"`
	TCP       map[string]callFigures `json:"tcp,omitempty"`
	QUIC      map[string]callFigures `json:"quic,omitempty"`
}

// benchCallFlags are the flags of `peer bench call`.
type benchCallFlags struct {
	bytes      int
	callers    []int
	transports []string
	rounds     int
	duration   time.Duration
	serve      string // transport to answer on, in the process that is measured against
}

// benchCallCommand returns the command `peer bench call`.
func benchCallCommand(c *cli.Console) *cobra.Command {
	var f benchCallFlags
	cmd := &cobra.Command{
		Use:   "call",
		Short: "Compare calls between two processes with a bare echo",
		Long: `Measure calls between two processes over loopback. Beside each figure stands
that of an echo of bare frames over the same transport, the least that a call
can cost. Both are measured in turns, so their ratio is comparable between
machines.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if f.serve != "" {
				defer c.Waiter.WaitFor("")() // the command that started this one speaks
				return callbench.Serve(cmd.Context(), f.serve, cli.Unwatched(c.In), c.Out)
			}
			return benchCall(cmd.Context(), c, f)
		},
	}
	flags := cmd.Flags()
	flags.IntVar(&f.bytes, "bytes", 100, "size of each request, and of its answer")
	cli.TakeSizes(flags, "bytes")
	flags.IntSliceVar(&f.callers, "callers", []int{1, 64}, "`numbers` of concurrent callers to measure with, such as 1,64")
	flags.StringSliceVar(&f.transports, "transports", []string{"tcp", "quic"}, "`transports` to measure")
	flags.IntVar(&f.rounds, "rounds", 5, "measurements of each; the command shows their medians")
	flags.DurationVar(&f.duration, "duration", 500*time.Millisecond, "length of each measurement")
	flags.StringVar(&f.serve, "serve", "", "answer over this transport until standard input ends")
	// For the second process of the benchmark, not for people; the error means that there is no such flag.
	_ = flags.MarkHidden("serve")
	return cmd
}

// benchCall starts this program a second time for the other end of the calls, and measures.
func benchCall(ctx context.Context, c *cli.Console, f benchCallFlags) error {
	if err := f.validate(); err != nil {
		return err
	}
	exe, err := os.Executable()
	if err != nil {
		return fmt.Errorf("start the other process: %w", err)
	}
	defer c.Progress("")
	figures, err := callbench.Run(ctx, callbench.Config{
		Transports: f.transports,
		Sizes:      []int{f.bytes},
		Callers:    f.callers,
		Rounds:     f.rounds,
		Duration:   f.duration,
		Server: func(ctx context.Context, transport string) *exec.Cmd {
			return exec.CommandContext(ctx, exe, "bench", "call", "--serve", transport)
		},
		Report: func(done callbench.Figure) {
			c.Progress("%s, %s: done", done.Transport, cli.Count(done.Callers, "caller"))
		},
	})
	if err != nil {
		return err
	}
	c.Progress("")
	return c.Print(f.doc(figures), func(out io.Writer) { printBenchCall(c, out, f, figures) })
}

// validate returns an error if a flag has an impossible value.
func (f benchCallFlags) validate() error {
	const most = 512 << 10
	switch {
	case f.bytes < 0 || f.bytes > most:
		return cli.Usage("peer bench call", "--bytes must be from 0 to %d, not %d", most, f.bytes)
	case f.rounds < 1:
		return cli.Usage("peer bench call", "--rounds must be at least 1, not %d", f.rounds)
	case f.duration <= 0:
		return cli.Usage("peer bench call", "--duration must be more than 0, not %v", f.duration)
	}
	for _, t := range f.transports {
		if t != "tcp" && t != "quic" {
			return cli.Usage("peer bench call", "--transports are tcp and quic, not %q", t)
		}
	}
	return validCallers("peer bench call", f.callers)
}

// doc returns the figures as they are printed with -o json.
func (f benchCallFlags) doc(figures []callbench.Figure) benchCallDoc {
	doc := benchCallDoc{Bytes: f.bytes, DurationS: f.duration.Seconds(), Rounds: f.rounds}
	by := map[string]*map[string]callFigures{"tcp": &doc.TCP, "quic": &doc.QUIC}
	for _, v := range figures {
		m := by[v.Transport]
		if *m == nil {
			*m = make(map[string]callFigures)
		}
		(*m)[strconv.Itoa(v.Callers)] = callFigures{Result: v.Call, Echo: v.Echo, P50Ratio: v.P50Ratio, OpsRatio: v.OpsRatio}
	}
	return doc
}

// printBenchCall prints a table with the figures.
func printBenchCall(c *cli.Console, out io.Writer, f benchCallFlags, figures []callbench.Figure) {
	fmt.Fprintf(out, "%d bytes there and back between two processes; medians of %d rounds of %v\n", f.bytes, f.rounds, f.duration)
	t := cli.NewTable("TRANSPORT", "CALLERS\t", "P50\t", "P99\t", "CALLS/S\t", "ECHO P50\t", "ECHO/S\t", "P50 RATIO\t", "RATE RATIO\t")
	for _, v := range figures {
		t.Row(v.Transport, v.Callers, cli.Micros(v.Call.P50), cli.Micros(v.Call.P99), fmt.Sprintf("%.0f", v.Call.Ops),
			cli.Micros(v.Echo.P50), fmt.Sprintf("%.0f", v.Echo.Ops), fmt.Sprintf("%.2f", v.P50Ratio), fmt.Sprintf("%.2f", v.OpsRatio))
	}
	t.Write(c, out)
}
