package main

import (
	"crypto/tls"
	"fmt"
	"os"
	"strings"
	"syscall"

	"github.com/chorus-net/chorus/internal/port"
	"github.com/chorus-net/chorus/internal/textfile"
	"github.com/chorus-net/chorus/overlay/client"
)

// readToken returns the token in the file that a flag names, or "" if path is "". It refuses a file that
// other users can read, unless root has given it to this process's group, as Kubernetes does with a Secret.
func readToken(flag, path string) (string, error) {
	if path == "" {
		return "", nil
	}
	info, err := os.Stat(path)
	if err != nil {
		return "", &client.Error{Code: client.CodeNoFile, Message: fmt.Sprintf("%s: %v", flag, err)}
	}
	shared := os.FileMode(0o077)
	if s, ok := info.Sys().(*syscall.Stat_t); ok && s.Uid == 0 && s.Gid != 0 && int(s.Gid) == os.Getegid() {
		shared = 0o037
	}
	if info.Mode().Perm()&shared != 0 {
		return "", &client.Error{
			Code: client.CodeUsage, Message: fmt.Sprintf("%s: %s has mode %04o: others can read it", flag, path, info.Mode().Perm()),
			Fix: "chmod 600 " + path,
		}
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return "", &client.Error{Code: client.CodeNoFile, Message: fmt.Sprintf("%s: %v", flag, err)}
	}
	text, err := textfile.Decode(b)
	if err != nil {
		return "", &client.Error{Code: client.CodeNoFile, Message: fmt.Sprintf("%s: %s: %v", flag, path, err), Fix: "save " + path + " as plain text in UTF-8"}
	}
	token := strings.TrimSpace(text)
	if len(token) < port.MinToken {
		return "", &client.Error{
			Code: client.CodeUsage, Message: fmt.Sprintf("%s: %s holds %d bytes, want at least %d", flag, path, len(token), port.MinToken),
			Fix: "head -c 24 /dev/urandom | base64 > " + path,
		}
	}
	return token, nil
}

// readCertificate returns the TLS configuration for the files of the flags PREFIX-cert and PREFIX-key, or nil if neither
// was given.
func readCertificate(prefix, cert, key string) (*tls.Config, error) {
	if cert == "" && key == "" {
		return nil, nil
	}
	config, err := port.LoadServer(cert, key)
	if err != nil {
		return nil, &client.Error{Code: client.CodeNoFile, Message: fmt.Sprintf("%s-cert, %[1]s-key: %v", prefix, err), Fix: "give both, as PEM files"}
	}
	return config, nil
}
