package sockets

import (
	"context"
	"net"
	"path/filepath"
	"sync"
)

// Network stands in for the system's sockets. The network is "unix" or "tcp", and addresses are those of package net.
type Network interface {
	Listen(network, address string) (net.Listener, error)
	Dial(ctx context.Context, network, address string) (net.Conn, error)
}

// mounts holds a Network for each folder.
var mounts sync.Map

// Mount puts the sockets below dir, a clean and absolute path, into n until unmount is called.
func Mount(dir string, n Network) (unmount func()) {
	mounts.Store(dir, n)
	return func() { mounts.Delete(dir) }
}

// Mounted returns the network of the socket or the home at path. It returns nil if that uses the sockets of the operating system.
func Mounted(path string) Network {
	for dir := filepath.Dir(path); dir != path; dir, path = filepath.Dir(dir), dir {
		if n, ok := mounts.Load(dir); ok {
			return n.(Network)
		}
	}
	return nil
}
