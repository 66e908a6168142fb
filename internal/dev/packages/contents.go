package main

import (
	"bytes"
	"compress/gzip"
	"embed"
	"io/fs"
	"os"
	"path"
	"strings"
)

// service has the unit for systemd, and the scripts of the packages.
//
//go:embed service
var service embed.FS

// file is a file of an archive or a package, or one of them.
type file struct {
	path string
	data []byte
	run  bool // it is a program
}

// tree returns the files in a folder and below, in order of their names, as files in the folder at.
func tree(dir, at string) ([]file, error) {
	var files []file
	root := os.DirFS(dir)
	err := fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := fs.ReadFile(root, name)
		files = append(files, file{path: path.Join(at, name), data: data})
		return err
	})
	return files, err
}

// unit returns the unit for systemd.
func unit() []byte {
	b, err := service.ReadFile("service/chorus.service")
	if err != nil {
		panic(err) // it is embedded
	}
	return b
}

// installed returns where a text of the archive is in a deb or rpm.
func installed(f file, format string) (file, error) {
	zsh := "usr/share/zsh/vendor-completions/"
	if format == "rpm" {
		zsh = "usr/share/zsh/site-functions/"
	}
	switch dir, name := path.Split(f.path); {
	case dir == "man/man1/":
		packed, err := compress(f.data)
		return file{path: "usr/share/" + f.path + ".gz", data: packed}, err
	case name == "peer.bash":
		f.path = "usr/share/bash-completion/completions/peer"
	case name == "peer.fish":
		f.path = "usr/share/fish/vendor_completions.d/peer.fish"
	case name == "_peer":
		f.path = zsh + name
	case f.path == "LICENSE" && format == "deb":
		f.path = "usr/share/doc/chorus/copyright"
	default:
		f.path = "usr/share/doc/chorus/" + strings.TrimPrefix(f.path, "/")
	}
	return f, nil
}

// compress returns data as gzip has it, without a name and a time.
func compress(data []byte) ([]byte, error) {
	var b bytes.Buffer
	z, err := gzip.NewWriterLevel(&b, gzip.BestCompression)
	if err != nil {
		return nil, err
	}
	if _, err := z.Write(data); err != nil {
		return nil, err
	}
	err = z.Close()
	return b.Bytes(), err
}
