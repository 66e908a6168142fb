package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// checkTarget returns an error if a file certainly cannot be written, so that a command fails before its work and not after it.
func checkTarget(path string) error {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return &client.Error{Code: client.CodeNoFile, Message: fmt.Sprintf("write %s: it is a folder", path), Fix: "name a file"}
	}
	if _, err := os.Stat(filepath.Dir(path)); err != nil {
		return cli.WriteError(path, err)
	}
	return nil
}

// spareInputs returns an error if the file that a flag writes is one of the inputs, under any name.
func spareInputs(flag, path string, inputs ...string) error {
	target, err := os.Stat(path)
	if err != nil || !target.Mode().IsRegular() {
		return nil //nolint:nilerr // there is nothing to lose
	}
	for _, name := range inputs {
		if info, err := os.Stat(name); err == nil && os.SameFile(info, target) {
			return &client.Error{
				Code: client.CodeUsage, Message: fmt.Sprintf("--%s %s would replace %s, which the command reads", flag, path, name),
				Fix: "write to another file, which no pattern among the inputs matches",
			}
		}
	}
	return nil
}

// moveFile moves a file, also to another disk. It appears under its new name complete or not at all. It gets the permissions of the
// file that it replaces, or else those of the user's new files. A link stays a link, and a device or a named pipe gets a copy.
func moveFile(from, to string) error {
	old, err := os.Stat(to)
	exists := err == nil
	if exists && (!old.Mode().IsRegular() || strings.HasPrefix(to, "/dev/std") || strings.HasPrefix(to, "/dev/fd/")) {
		out, err := os.OpenFile(to, os.O_WRONLY|os.O_APPEND, 0)
		if err != nil {
			return err
		}
		return errors.Join(copyFile(out, from), out.Close())
	}
	if target, err := filepath.EvalSymlinks(to); err == nil {
		to = target
	}
	part := fmt.Sprintf("%s.%d.part", to, os.Getpid())
	out, err := os.OpenFile(part, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o666)
	if err != nil {
		return err
	}
	defer out.Close()
	defer os.Remove(part)
	if !exists {
		if old, err = out.Stat(); err != nil {
			return err
		}
	}
	if os.Rename(from, part) != nil {
		_ = out.Chmod(old.Mode()) // before it has a content; some file systems have no permissions
		if err := errors.Join(copyFile(out, from), out.Close()); err != nil {
			return err
		}
	} else if err := os.Chmod(part, old.Mode()); err != nil {
		return err
	}
	if err := syncFile(part); err != nil {
		return err
	}
	return os.Rename(part, to)
}

func copyFile(to io.Writer, name string) error {
	in, err := os.Open(name)
	if err != nil {
		return err
	}
	defer in.Close()
	_, err = io.Copy(to, in)
	return err
}

// syncFile waits until the disk has a file, so that a crash does not leave an empty one in the place of the old one.
func syncFile(name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
