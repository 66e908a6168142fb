package main

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
)

//go:embed python/*.py
var programs embed.FS

// pythonModules has the module by which each system in Python is found.
var pythonModules = map[string]string{"spark": "pyspark", "dask": "distributed", "ray": "ray"}

// installed reports whether a Python has a module.
func installed(python, module string) bool {
	return exec.Command(python, "-c", "import importlib.util, sys; sys.exit(importlib.util.find_spec(sys.argv[1]) is None)", module).Run() == nil
}

// inPython returns a system that runs a workload by python/bench.py, which describes how the two talk.
func inPython(name, workload string) system {
	return func(ctx context.Context, s setup, watch *stopwatch) (digest uint64, err error) {
		code, err := os.MkdirTemp(s.dir, "python-")
		if err != nil {
			return 0, err
		}
		files, _ := fs.Sub(programs, "python") // the name is valid
		if err := os.CopyFS(code, files); err != nil {
			return 0, err
		}
		marks, theirs, err := os.Pipe()
		if err != nil {
			return 0, err
		}
		defer marks.Close()
		cmd := exec.CommandContext(ctx, s.python, filepath.Join(code, "bench.py"), name, workload, s.dir, strconv.Itoa(s.cores), strconv.Itoa(s.scaled(rankNodes)))
		cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = code, os.Stderr, os.Stderr, []*os.File{theirs}
		cmd.Env = append(os.Environ(), "PYTHONPATH="+code, "PYSPARK_PYTHON="+s.python, "SPARK_LOCAL_IP=127.0.0.1", "SPARK_LOCAL_HOSTNAME=localhost",
			"RAY_USAGE_STATS_ENABLED=0", "OMP_NUM_THREADS=1", "OPENBLAS_NUM_THREADS=1") // each core has a worker of its own
		goOn, err := cmd.StdinPipe()
		if err == nil {
			err = cmd.Start()
		}
		if theirs.Close(); err != nil {
			return 0, err
		}
		for mark := []byte{0}; mark[0] != 'E' && err == nil; {
			if _, err = marks.Read(mark); err != nil {
				break
			}
			if watch.stop(); mark[0] != 'E' {
				watch.start()
			}
			_, err = goOn.Write(mark)
		}
		if err = errors.Join(err, cmd.Wait()); err != nil {
			return 0, err
		}
		return digestOfFile(filepath.Join(s.dir, "answer"))
	}
}

// digestOfFile returns the digest of an answer with a key and a number on each line, and removes its file.
func digestOfFile(name string) (digest uint64, err error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(text)) {
		key, number, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		n, err := strconv.Atoi(number)
		if err != nil {
			return 0, fmt.Errorf("read the answer: %w", err)
		}
		digest += digestOf(key, n)
	}
	return digest, os.Remove(name)
}
