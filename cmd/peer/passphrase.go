package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/term"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// maxPassphrase is how many bytes a passphrase may have.
const maxPassphrase = 4 << 10

// newPassphrase returns the passphrase for a new backup. It is the first line of file, or, if file is "",
// what is typed twice at the terminal.
func newPassphrase(c *cli.Console, file string) ([]byte, error) {
	if file != "" {
		return passphraseOf(file)
	}
	first, err := askPassphrase(c, "passphrase for the backup: ")
	if err != nil {
		return nil, err
	}
	again, err := askPassphrase(c, "once again: ")
	if err == nil && !bytes.Equal(first, again) {
		err = cli.Usage("peer backup", "the two passphrases differ")
	}
	return first, err
}

// oldPassphrase returns a function that gets the passphrase of an existing backup, from file or from the
// terminal. It returns nil if there is no way to ask. piped is set if the backup comes from standard input,
// so the passphrase cannot.
func oldPassphrase(c *cli.Console, file string, piped bool) func() ([]byte, error) {
	switch {
	case file != "":
		return func() ([]byte, error) { return passphraseOf(file) }
	case piped || !cli.IsTerminal(c.Err):
		return nil
	}
	return func() ([]byte, error) { return askPassphrase(c, "passphrase of the backup: ") }
}

// passphraseOf returns the first line of a file.
func passphraseOf(file string) ([]byte, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, cli.ReadError(file, err)
	}
	defer f.Close()
	line, err := bufio.NewReader(io.LimitReader(f, maxPassphrase+2)).ReadBytes('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, cli.ReadError(file, err)
	}
	// Some editors begin a file with a byte order mark.
	line = bytes.TrimPrefix(bytes.TrimRight(line, "\r\n"), []byte("\xef\xbb\xbf"))
	if len(line) == 0 || len(line) > maxPassphrase {
		return nil, &client.Error{
			Code: client.CodeUsage, Message: fmt.Sprintf("the first line of %s must be a passphrase of 1 to %d bytes", file, maxPassphrase),
		}
	}
	return line, nil
}

// askPassphrase asks for a passphrase at the terminal, without showing what is typed.
func askPassphrase(c *cli.Console, prompt string) ([]byte, error) {
	in, ok := cli.Unwatched(c.In).(*os.File)
	if !ok || !term.IsTerminal(int(in.Fd())) {
		return nil, &client.Error{
			Code: client.CodeUsage, Message: "there is no terminal to ask for the passphrase", Fix: "the same command with --passphrase-file FILE",
		}
	}
	fmt.Fprint(c.Err, prompt)
	line, err := term.ReadPassword(int(in.Fd()))
	fmt.Fprintln(c.Err)
	if err != nil {
		return nil, fmt.Errorf("read passphrase: %w", err)
	}
	if len(line) == 0 {
		return nil, &client.Error{Code: client.CodeUsage, Message: "the passphrase is empty"}
	}
	return line, nil
}
