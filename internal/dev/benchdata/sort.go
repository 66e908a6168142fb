package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sort"

	"github.com/cespare/xxhash/v2"

	"github.com/chorus-net/chorus/compute/shuffle"
)

// sorting sorts the lines of a file by their bytes, into another file.
var sorting = &workload{name: "sort", prepare: writeLines, systems: map[string]system{
	plainGo: sorter(sortByGo), chorus: sorter(sortByChorus), "gnu-sort": sorter(sortByGNU),
}}

const (
	sortLines  = 10_000_000
	lineBytes  = 100       // with the end of the line
	sortMemory = 256 << 20 // what a system may use, in bytes. Plain Go alone has no bound
)

// writeLines writes the input: lines that begin with ten random digits.
func writeLines(s setup) error {
	f, err := os.Create(filepath.Join(s.dir, "lines"))
	if err != nil {
		return err
	}
	w := bufio.NewWriter(f)
	random := rand.New(rand.NewPCG(1, 2))
	for i := range s.scaled(sortLines) {
		fmt.Fprintf(w, "%010d %08x %079d\n", random.Uint64N(1e10), i, i)
	}
	return errors.Join(w.Flush(), f.Close())
}

// sorter returns a system that times a function which sorts one file into another. The digest is that of the sorted file.
func sorter(sortFile func(ctx context.Context, s setup, from, to string) error) system {
	return func(ctx context.Context, s setup, watch *stopwatch) (uint64, error) {
		to := filepath.Join(s.dir, "sorted")
		if err := watch.time(func() error { return sortFile(ctx, s, filepath.Join(s.dir, "lines"), to) }); err != nil {
			return 0, err
		}
		f, err := os.Open(to)
		if err != nil {
			return 0, err
		}
		h := xxhash.New()
		_, err = io.Copy(h, f)
		return h.Sum64(), errors.Join(err, f.Close(), os.Remove(to))
	}
}

// sortByGo sorts in memory. Each core sorts the lines of one range of first digits, and writes them to their place.
func sortByGo(_ context.Context, s setup, from, to string) error {
	text, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	ranges := make([][][]byte, s.cores)
	for line := range bytes.Lines(text) {
		i := (int(line[0]-'0')*10 + int(line[1]-'0')) * s.cores / 100
		ranges[i] = append(ranges[i], line)
	}
	return writeRanges(to, s.cores, func(i int) int64 { return int64(len(ranges[i])) * lineBytes }, func(i int, w *bufio.Writer) error {
		slices.SortFunc(ranges[i], bytes.Compare)
		for _, line := range ranges[i] {
			if _, err := w.Write(line); err != nil {
				return err
			}
		}
		return nil
	})
}

// writeRanges writes a file that consists of n ranges of known sizes, all of them at the same time.
func writeRanges(name string, n int, size func(i int) int64, write func(i int, w *bufio.Writer) error) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	starts := make([]int64, n)
	for i := 1; i < n; i++ {
		starts[i] = starts[i-1] + size(i-1)
	}
	err = inParallel(n, func(i int) error {
		w := bufio.NewWriterSize(io.NewOffsetWriter(f, starts[i]), 1<<20)
		return errors.Join(write(i, w), w.Flush())
	})
	return errors.Join(err, f.Close())
}

func sortByGNU(ctx context.Context, s setup, from, to string) error {
	cmd := exec.CommandContext(ctx, "sort", fmt.Sprint("--parallel=", s.cores), "-S", fmt.Sprint(sortMemory>>20, "M"), "-T", s.dir, "-o", to, from)
	cmd.Env = []string{"LC_ALL=C"}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// sortByChorus sorts by package shuffle, as the tasks of a MapReduce do. Each core reads a piece of the file, and has a sorter
// for each range of keys. Then each core merges one range from all pieces.
func sortByChorus(_ context.Context, s setup, from, to string) error {
	f, err := os.Open(from)
	if err != nil {
		return err
	}
	defer f.Close()
	in := shuffle.Input{Name: from, Reader: f, Size: int64(s.scaled(sortLines)) * lineBytes}
	bounds, err := sampleBounds(in, s.cores)
	if err != nil {
		return err
	}
	pieces := shuffle.Cut(in.Size, shuffle.CutOptions{Piece: in.Size/int64(s.cores) + 1})
	// A sixteenth of the memory is left for reading, merging and writing.
	options := shuffle.Options{Memory: sortMemory / 16 * 15 / int64(len(pieces)*s.cores), Dir: s.dir}
	sorters := make([][]keyRange, len(pieces)) // by piece and range
	for i := range sorters {
		sorters[i] = make([]keyRange, s.cores)
		for j := range sorters[i] {
			if sorters[i][j].Sorter, err = shuffle.NewSorter(options); err != nil {
				return err
			}
			defer sorters[i][j].Close()
		}
	}
	if err := inParallel(len(pieces), func(i int) error { return addPiece(sorters[i], bounds, in, pieces[i]) }); err != nil {
		return err
	}
	size := func(j int) (sum int64) {
		for i := range sorters {
			sum += sorters[i][j].size
		}
		return sum
	}
	return writeRanges(to, s.cores, size, func(j int, w *bufio.Writer) error { return mergeRange(w, sorters, j) })
}

// keyRange has the lines of one piece that belong to one range of keys.
type keyRange struct {
	*shuffle.Sorter
	size int64 // of the lines, in bytes
}

// sampleBounds returns the lines at which the second and all further of n ranges begin, by a sample of the input.
func sampleBounds(in shuffle.Input, n int) (bounds [][]byte, err error) {
	var lines [][]byte
	for i := range int64(100) {
		at := in.Size * i / 100
		for r, err := range shuffle.Records(in, shuffle.Piece{Offset: at, Length: min(1<<10, in.Size-at)}, shuffle.Format{}) {
			if err != nil {
				return nil, err
			}
			lines = append(lines, bytes.Clone(r.Data))
		}
	}
	slices.SortFunc(lines, bytes.Compare)
	for i := 1; i < n; i++ {
		bounds = append(bounds, lines[len(lines)*i/n])
	}
	return bounds, nil
}

// addPiece adds each line of a piece to the sorter of its range.
func addPiece(ranges []keyRange, bounds [][]byte, in shuffle.Input, piece shuffle.Piece) error {
	for r, err := range shuffle.Records(in, piece, shuffle.Format{}) {
		if err != nil {
			return err
		}
		to := &ranges[sort.Search(len(bounds), func(i int) bool { return bytes.Compare(r.Data, bounds[i]) < 0 })]
		if err := to.Add(r.Data, nil); err != nil {
			return err
		}
		to.size += int64(len(r.Data)) + 1
	}
	return nil
}

// mergeRange writes the lines of one range of all pieces, in order.
func mergeRange(w *bufio.Writer, sorters [][]keyRange, which int) error {
	var all []shuffle.Source
	for i := range sorters {
		sources, err := sorters[i][which].Sources(0)
		if err != nil {
			return err
		}
		all = append(all, sources...)
	}
	return shuffle.Read(all, func(line, _ []byte) error {
		if _, err := w.Write(line); err != nil {
			return err
		}
		return w.WriteByte('\n')
	})
}
