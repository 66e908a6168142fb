package main

import (
	"bytes"
	"debug/buildinfo"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"
)

// binary is the program for one system.
type binary struct {
	system, arch string
	version      string    // as Go records it: a tag, or what stands for a commit without one
	time         time.Time // of the commit
	data         []byte
	engine       []byte // peer-sql; nil if the builder cannot make it for this system
}

// build builds the program for a target, such as linux/amd64.
func build(source, work, target string) (binary, error) {
	system, arch, ok := strings.Cut(target, "/")
	if !ok {
		return binary{}, fmt.Errorf("%q is no target: want a system and an architecture of Go, such as linux/amd64", target)
	}
	path := filepath.Join(work, "peer-"+system+"-"+arch)
	cmd := exec.Command("go", "build", "-trimpath", "-ldflags=-s -w", "-o", path, "./cmd/peer")
	cmd.Dir = source
	cmd.Env = append(environment(system, arch), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return binary{}, fmt.Errorf("build for %s: %w\n%s", target, err, out)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return binary{}, err
	}
	info, err := buildinfo.Read(bytes.NewReader(data))
	if err != nil {
		return binary{}, err
	}
	b := binary{system: system, arch: arch, version: strings.TrimPrefix(info.Main.Version, "v"), data: data, time: time.Unix(0, 0).UTC()}
	if b.version == "" || b.version == "(devel)" {
		b.version = "0.0.0" // a source tree without its history
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.time" {
			if b.time, err = time.Parse(time.RFC3339, s.Value); err != nil {
				return binary{}, err
			}
		}
	}
	if epoch := os.Getenv("SOURCE_DATE_EPOCH"); epoch != "" {
		seconds, err := strconv.ParseInt(epoch, 10, 64)
		if err != nil {
			return binary{}, fmt.Errorf("SOURCE_DATE_EPOCH must be a number of seconds, not %q", epoch)
		}
		b.time = time.Unix(seconds, 0).UTC()
	}
	return b, nil
}

// environment returns the environment of a build. What the builder has set for other builds must not change this one. GOFLAGS replaces
// what go env -w has written, too.
func environment(system, arch string) []string {
	return append(os.Environ(), "GOOS="+system, "GOARCH="+arch, "GOFLAGS=-buildvcs=auto", "GOEXPERIMENT=", "GOAMD64=v1", "GOARM64=v8.0")
}

// shells are the shells for which there is a completion, and the name that each expects for the file.
var shells = [][2]string{{"bash", "peer.bash"}, {"zsh", "_peer"}, {"fish", "peer.fish"}}

// describe returns the texts that come with each binary: the manual, the completions, and what is in the source tree.
func describe(source, work string) ([]file, error) {
	b, err := build(source, work, runtime.GOOS+"/"+runtime.GOARCH)
	if err != nil {
		return nil, err
	}
	peer := filepath.Join(work, "peer-"+b.system+"-"+b.arch)
	man := filepath.Join(work, "man")
	if out, err := exec.Command(peer, "manual", man).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("write the manual: %w\n%s", err, out)
	}
	texts, err := tree(man, "man/man1")
	if err != nil {
		return nil, err
	}
	for _, s := range shells {
		script, err := exec.Command(peer, "completion", s[0]).Output()
		if err != nil {
			return nil, fmt.Errorf("write the completion for %s: %w", s[0], err)
		}
		texts = append(texts, file{path: "completions/" + s[1], data: script})
	}
	for _, name := range []string{"README.md", "SECURITY.md", "LICENSE"} {
		data, err := os.ReadFile(filepath.Join(source, name))
		if err != nil {
			return nil, err
		}
		texts = append(texts, file{path: name, data: data})
	}
	docs, err := tree(filepath.Join(source, "docs"), "docs")
	if err != nil {
		return nil, err
	}
	return append(texts, docs...), nil
}
