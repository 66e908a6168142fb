package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
)

// link is the connection to peer. It carries the documents of the protocol, and the calls of peer's functions.
type link struct {
	docs chan []byte   // documents from peer, other than replies to calls
	gone chan struct{} // closed when it sends nothing more

	mu    sync.Mutex
	out   io.Writer
	last  int // the number of the last call
	calls map[int]chan *reply
	fault error // why a function has failed
}

// call asks peer to run a function. Bytes bytes of input follow the line.
type call struct {
	Call     int    `json:"call"` // its number, from 1
	Function string `json:"function"`
	Bytes    int    `json:"bytes"`
}

// reply answers a call. Bytes bytes of output follow the line.
type reply struct {
	Call  int    `json:"call"`
	Bytes int    `json:"bytes"`
	Error string `json:"error"`

	output []byte
}

func newLink(r io.Reader, out io.Writer) *link {
	l := &link{docs: make(chan []byte), gone: make(chan struct{}), out: out, calls: map[int]chan *reply{}}
	go l.listen(bufio.NewReader(r)) // ends with the process
	return l
}

func (l *link) listen(in *bufio.Reader) {
	defer close(l.gone)
	for {
		line, err := in.ReadBytes('\n')
		if err != nil {
			return
		}
		r := &reply{}
		if json.Unmarshal(line, r) != nil || r.Call == 0 {
			l.docs <- line
			continue
		}
		r.output = make([]byte, r.Bytes)
		if _, err := io.ReadFull(in, r.output); err != nil {
			return
		}
		l.mu.Lock()
		to := l.calls[r.Call]
		delete(l.calls, r.Call)
		l.mu.Unlock()
		if to != nil {
			to <- r
		}
	}
}

// next reads a document.
func (l *link) next(doc any) error {
	select {
	case line := <-l.docs:
		return json.Unmarshal(line, doc)
	case <-l.gone:
		return errors.New("peer has ended")
	}
}

// say sends a document, and what follows it.
func (l *link) say(doc any, more []byte) error {
	line, err := json.Marshal(doc)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	_, err = l.out.Write(append(append(line, '\n'), more...))
	return err
}

// call has peer run a function for some rows.
func (l *link) call(function string, input []byte) ([]byte, error) {
	to := make(chan *reply, 1)
	l.mu.Lock()
	l.last++
	c := call{l.last, function, len(input)}
	l.calls[c.Call] = to
	l.mu.Unlock()
	if err := l.say(c, input); err != nil {
		return nil, err
	}
	select {
	case r := <-to:
		if r.Error != "" {
			return nil, errors.New(r.Error)
		}
		return r.output, nil
	case <-l.gone:
		os.Exit(1)
		return nil, nil
	}
}

// blame records why a function failed, in more detail than DuckDB's error has.
func (l *link) blame(function string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fault = &failure{fmt.Sprintf("the function %s: %v", function, err), "function"}
}

// reason returns the error to report for a failed query. A function's error replaces err only if it can be the cause.
func (l *link) reason(err error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if f := (*failure)(nil); l.fault != nil && errors.As(err, &f) && f.Kind == "question" {
		return l.fault
	}
	return err
}
