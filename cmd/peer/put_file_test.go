package main

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
)

// What is read of a file is whole, or an error: it may grow meanwhile, and neither shrink nor be written anew.
func TestSteadyFile(t *testing.T) {
	const text = "0123456789"
	for name, test := range map[string]struct {
		change func(path string) error
		fails  bool
	}{
		"nothing":  {func(string) error { return nil }, false},
		"cut":      {func(path string) error { return os.Truncate(path, 4) }, true},
		"emptied":  {func(path string) error { return os.Truncate(path, 0) }, true},
		"replaced": {func(path string) error { return errors.Join(os.Remove(path), os.WriteFile(path, nil, 0o600)) }, false},
		"appended": {func(path string) error { return appendTo(path, "more") }, false},
		"written over": {func(path string) error {
			return errors.Join(os.WriteFile(path, []byte("abcdefghij"), 0o600), os.Chtimes(path, time.Time{}, time.Now().Add(time.Minute)))
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "log")
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			f, err := os.Open(path)
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			begun, err := f.Stat()
			if err != nil {
				t.Fatal(err)
			}
			steady := &unchangedFile{File: f, path: path, begun: begun}
			if _, err := io.ReadFull(steady, make([]byte, 5)); err != nil {
				t.Fatal(err)
			}
			if err := test.change(path); err != nil {
				t.Fatal(err)
			}
			rest, err := io.ReadAll(steady)
			var e *client.Error
			if failed := errors.As(err, &e); failed != test.fails || !failed && (err != nil || !strings.HasPrefix(string(rest), "56789")) {
				t.Errorf("read %q, %v", rest, err)
			}
		})
	}
}

func appendTo(path, text string) error {
	f, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}
