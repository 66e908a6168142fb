package main

import (
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

func main() {
	log.SetFlags(0)
	log.SetPrefix("packages: ")
	out := flag.String("o", "../../../bin/packages", "`folder` for the packages")
	flag.Usage = func() {
		fmt.Fprintln(os.Stderr, "usage: packages [-o FOLDER] SYSTEM/ARCHITECTURE...")
		flag.PrintDefaults()
	}
	flag.Parse()
	if flag.NArg() == 0 {
		flag.Usage()
		os.Exit(2)
	}
	if err := run("../../..", *out, flag.Args()); err != nil {
		log.Fatal(err)
	}
}

// run writes the packages for the targets, such as linux/amd64, and a file SHA256SUMS, to the folder out. source is the
// root of the source tree.
func run(source, out string, targets []string) error {
	if err := os.MkdirAll(out, 0o755); err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "chorus-packages-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	texts, err := describe(source, work)
	if err != nil {
		return err
	}
	var sums strings.Builder
	for _, target := range targets {
		b, err := build(source, work, target)
		if err != nil {
			return err
		}
		if b.engine, err = buildEngine(source, work, b.system, b.arch); errors.Is(err, errNoEngine) {
			fmt.Printf("%s: %v\n", target, err)
		} else if err != nil {
			return err
		}
		others, err := licences(source, b)
		if err != nil {
			return err
		}
		files, err := pack(b, append(slices.Clone(texts), others), work)
		if err != nil {
			return fmt.Errorf("pack %s: %w", target, err)
		}
		for _, f := range files {
			if err := os.WriteFile(filepath.Join(out, f.path), f.data, 0o644); err != nil {
				return err
			}
			fmt.Fprintf(&sums, "%x  %s\n", sha256.Sum256(f.data), f.path)
			fmt.Printf("%6.1f MB  %s\n", float64(len(f.data))/1e6, filepath.Join(out, f.path))
		}
	}
	return os.WriteFile(filepath.Join(out, "SHA256SUMS"), []byte(sums.String()), 0o644)
}

// pack returns the packages of one binary.
func pack(b binary, texts []file, work string) ([]file, error) {
	if b.engine == nil {
		texts = append(texts, file{path: "peer-sql.txt", data: []byte(engineAdvice)})
	}
	a, err := archive(b, texts)
	if err != nil || b.system != "linux" {
		return []file{a}, err
	}
	linux, err := linuxPackages(b, texts, work)
	return append([]file{a}, linux...), err
}
