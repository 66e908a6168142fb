package launch

import (
	"encoding/gob"
	"io"
	"net"
	"os"
	"syscall"
)

// maxFiles is the most open files that a program is given.
const maxFiles = 8

// link is one end of the socket between the peer and a launcher. Messages are in gob, which keeps bytes that are not UTF-8.
// Both ends are the same binary, so the format has no version. One goroutine may send while another receives.
type link struct {
	conn     *net.UnixConn
	enc      *gob.Encoder
	dec      *gob.Decoder
	sending  []byte // the control message that goes with the next write
	received []int  // file descriptors that have arrived
	control  []byte
}

// newLink takes over a socket.
func newLink(socket *os.File) (*link, error) {
	defer socket.Close()
	conn, err := net.FileConn(socket)
	if err != nil {
		return nil, err
	}
	l := &link{conn: conn.(*net.UnixConn), control: make([]byte, syscall.CmsgSpace(4*maxFiles))}
	l.enc, l.dec = gob.NewEncoder(l), gob.NewDecoder(l)
	return l, nil
}

// send sends a message, and copies of file descriptors with it.
func (l *link) send(message any, fds ...int) error {
	if len(fds) > 0 {
		l.sending = syscall.UnixRights(fds...)
	}
	return l.enc.Encode(message)
}

// Write is for the encoder.
func (l *link) Write(p []byte) (int, error) {
	n, _, err := l.conn.WriteMsgUnix(p, l.sending, nil)
	l.sending = nil
	if err != nil || n == len(p) {
		return n, err
	}
	rest, err := l.conn.Write(p[n:])
	return n + rest, err
}

// Read is for the decoder.
func (l *link) Read(p []byte) (int, error) {
	n, size, _, _, err := l.conn.ReadMsgUnix(p, l.control)
	if err != nil {
		return 0, err
	}
	if n == 0 {
		return 0, io.EOF
	}
	messages, err := syscall.ParseSocketControlMessage(l.control[:size])
	for i := range messages {
		fds, _ := syscall.ParseUnixRights(&messages[i])
		l.received = append(l.received, fds...)
	}
	return n, err
}
