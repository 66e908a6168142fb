package main

import (
	"archive/tar"
	"bytes"
	"fmt"
	"slices"
)

// archive returns a compressed archive of the programs and their texts, in one folder.
func archive(b binary, texts []file) (file, error) {
	name := fmt.Sprintf("chorus-%s-%s-%s", b.version, b.system, b.arch)
	files := slices.Concat(b.programs(""), texts)
	if b.system == "linux" {
		files = append(files, file{path: "chorus.service", data: unit()})
	}
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, f := range files {
		mode := int64(0o644)
		if f.run {
			mode = 0o755
		}
		h := &tar.Header{Name: name + "/" + f.path, Size: int64(len(f.data)), Mode: mode, ModTime: b.time, Uname: "root", Gname: "root"}
		if err := w.WriteHeader(h); err != nil {
			return file{}, err
		}
		if _, err := w.Write(f.data); err != nil {
			return file{}, err
		}
	}
	if err := w.Close(); err != nil {
		return file{}, err
	}
	data, err := compress(out.Bytes())
	return file{path: name + ".tar.gz", data: data}, err
}
