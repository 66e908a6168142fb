package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
)

// errNoEngine says that the builder cannot make peer-sql for a system. The packages are then made without it.
var errNoEngine = errors.New("without peer-sql")

// engineAdvice takes the place of peer-sql in a package that lacks it.
const engineAdvice = `This package does not include peer-sql, the program that SQL queries and streams need. Everything else works without it.

To build it you need Go and a C++ compiler (on macOS: xcode-select --install). In a checkout of the same version, run

    make peer-sql

and put bin/peer-sql beside peer, or on your path. Then restart the peer.
`

// prefixes begin the names of the GNU compilers for the architectures of Linux for which DuckDB's library comes ready built.
var prefixes = map[string]string{"amd64": "x86_64-linux-gnu-", "arm64": "aarch64-linux-gnu-"}

// programs returns the programs of a package, as files in a folder that is "" or ends in a slash.
func (b *binary) programs(folder string) []file {
	list := []file{{path: folder + "peer", data: b.data, run: true}}
	if b.engine != nil {
		list = append(list, file{path: folder + "peer-sql", data: b.engine, run: true})
	}
	return list
}

// isStatic reports whether peer-sql is linked statically, and so runs on any Linux. On arm64 that fails: the code of the static C library
// reaches only 4,096 entries of the global offset table, and DuckDB needs more.
func isStatic(arch string) bool { return arch != "arm64" }

// buildEngine builds peer-sql.
func buildEngine(source, work, system, arch string) ([]byte, error) {
	prefix, err := findCompilers(work, system, arch)
	if err != nil {
		return nil, err
	}
	path := filepath.Join(work, "peer-sql-"+arch)
	link := "-ldflags=-s -w -linkmode=external"
	if isStatic(arch) {
		link += " -extldflags=-static"
	}
	cmd := exec.Command("go", "build", "-trimpath", "-tags=osusergo,netgo", link, "-o", path, ".")
	cmd.Dir = filepath.Join(source, "cmd", "peer-sql")
	cmd.Env = append(environment(system, arch), "CGO_ENABLED=1", "CC="+prefix+"gcc", "CXX="+prefix+"g++", "CGO_CFLAGS=", "CGO_CXXFLAGS=", "CGO_LDFLAGS=")
	if out, err := cmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("build peer-sql for %s/%s: %w\n%s", system, arch, err, out)
	}
	return os.ReadFile(path)
}

// findCompilers returns the prefix of the compilers that link static programs of C++ for a system, or errNoEngine with the reason.
func findCompilers(work, system, arch string) (prefix string, err error) {
	prefix, known := prefixes[arch]
	if system != "linux" || !known {
		return "", fmt.Errorf("%w, which is packed for linux/amd64 and linux/arm64 alone", errNoEngine)
	}
	install := "g++-" + strings.ReplaceAll(strings.TrimSuffix(prefix, "-"), "_", "-")
	if runtime.GOOS == system && runtime.GOARCH == arch {
		prefix, install = "", "g++"
	}
	probe := exec.Command(prefix+"g++", "-static", "-x", "c++", "-o", filepath.Join(work, "probe"), "-")
	probe.Stdin = strings.NewReader("int main() { delete new int; }")
	if err := probe.Run(); err != nil {
		return "", fmt.Errorf("%w, since %sg++ links no static program (%w); on Debian: apt-get install %s", errNoEngine, prefix, err, install)
	}
	return prefix, nil
}
