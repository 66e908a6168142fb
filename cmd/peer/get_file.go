package main

import (
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// download writes a value to a file. While it does, the file is called path.part. After an interrupted
// download it keeps the correct beginning of that file, and fetches the rest.
func download(c *cli.Console, s *client.Stream, path string) error {
	part, err := os.OpenFile(path+".part", os.O_RDWR|os.O_CREATE, 0o666)
	if err != nil {
		return cli.WriteError(path, err)
	}
	defer part.Close() // a second time unless there was an error, which does no harm
	have, err := prefix(s, part)
	if err == nil {
		err = part.Truncate(have)
	}
	if err == nil {
		_, err = part.Seek(have, io.SeekStart)
	}
	if err != nil {
		return cli.WriteError(path, err)
	}
	if _, err := s.Seek(have, io.SeekStart); err != nil {
		return err
	}
	bar := c.NewBar("get "+s.Record.Key, s.Size()-have)
	_, err = io.Copy(io.MultiWriter(part, bar), s)
	bar.End()
	if err != nil {
		return cli.FileError(path, err)
	}
	if err := errors.Join(part.Sync(), part.Close()); err != nil {
		return cli.WriteError(path, err)
	}
	if err := os.Rename(part.Name(), path); err != nil {
		return cli.WriteError(path, err)
	}
	if have > 0 {
		c.Note("%s: %s, %s of it there already", filepath.Base(path), cli.ByteCount(s.Size()), cli.ByteCount(have))
	}
	return nil
}

// prefix returns how many bytes at the start of a file are correct. It compares whole chunks with the
// hashes in the value's manifest. A value without chunks is small, and is fetched again.
func prefix(s *client.Stream, part *os.File) (int64, error) {
	if !s.Record.Large {
		return 0, nil
	}
	m := s.Manifest()
	buf := make([]byte, m.Chunk)
	for i, h := range m.Hashes {
		from, to := m.Span(i)
		n, err := io.ReadFull(part, buf[:to-from])
		switch {
		case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
			return from, nil
		case err != nil:
			return 0, err
		case sha256.Sum256(buf[:n]) != h:
			return from, nil
		}
	}
	return m.Size, nil
}
