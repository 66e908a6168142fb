package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"

	"github.com/goreleaser/nfpm/v2"
	_ "github.com/goreleaser/nfpm/v2/deb" // registers itself
	"github.com/goreleaser/nfpm/v2/files"
	_ "github.com/goreleaser/nfpm/v2/rpm" // likewise
)

// linuxPackages returns the deb and the rpm of a binary.
func linuxPackages(b binary, texts []file, work string) ([]file, error) {
	var out []file
	for _, format := range []string{"deb", "rpm"} {
		f, err := linuxPackage(format, b, texts, filepath.Join(work, format+"-"+b.arch))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", format, err)
		}
		out = append(out, f)
	}
	return out, nil
}

// linuxPackage returns a package for Linux. nfpm reads files from the disk, so they are laid out in the folder dir.
func linuxPackage(format string, b binary, texts []file, dir string) (file, error) {
	list := append(b.programs("usr/bin/"), file{path: "usr/lib/systemd/system/chorus.service", data: unit()})
	for _, t := range texts {
		f, err := installed(t, format)
		if err != nil {
			return file{}, err
		}
		list = append(list, f)
	}
	info := &nfpm.Info{
		Name: "chorus", Arch: b.arch, Platform: b.system, Version: b.version, MTime: b.time,
		Section: "net", Priority: "optional", License: "Apache-2.0",
		Homepage: "https://github.com/chorus-net/chorus", Maintainer: "Chorus <https://github.com/chorus-net/chorus>",
		Description: "peer-to-peer ring that keeps replicated keys and shares work\nEvery peer runs the same binary. There is no master.",
	}
	info.RPM.BuildHost = "localhost"
	if b.engine != nil && !isStatic(b.arch) {
		info.Depends = []string{map[string]string{"deb": "libstdc++6", "rpm": "libstdc++.so.6()(64bit)"}[format]}
	}
	info.DisableGlobbing = true
	for _, f := range list {
		path := filepath.Join(dir, filepath.FromSlash(f.path))
		if err := write(path, f.data); err != nil {
			return file{}, err
		}
		mode := os.FileMode(0o644)
		if f.run {
			mode = 0o755
		}
		info.Contents = append(info.Contents, &files.Content{
			Source: path, Destination: "/" + f.path, FileInfo: &files.ContentFileInfo{Owner: "root", Group: "root", Mode: mode, MTime: b.time},
		})
	}
	for name, at := range map[string]*string{"installed.sh": &info.Scripts.PostInstall, "remove.sh": &info.Scripts.PreRemove, "removed.sh": &info.Scripts.PostRemove} {
		script, err := service.ReadFile("service/" + name)
		if err != nil {
			return file{}, err
		}
		*at = filepath.Join(dir, name)
		if err := write(*at, script); err != nil {
			return file{}, err
		}
	}
	nfpm.WithDefaults(info)
	if err := nfpm.PrepareForPackager(info, format); err != nil {
		return file{}, err
	}
	packager, err := nfpm.Get(format)
	if err != nil {
		return file{}, err
	}
	var out bytes.Buffer
	err = packager.Package(info, &out)
	return file{path: packager.ConventionalFileName(info), data: out.Bytes()}, err
}

// write writes a file, and makes its folder.
func write(path string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, data, 0o644)
}
