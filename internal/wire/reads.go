package wire

import (
	"bytes"
	"slices"

	"github.com/chorus-net/chorus/internal/wire/pb"
	"github.com/chorus-net/chorus/store"
)

// MaxReads bounds the reads in one call. They are answered on the goroutine that reads the connection.
const MaxReads = 64

// itemRoom is how many bytes a read or its result usually takes beside its key or record.
const itemRoom = 32

// Read is one of several reads that travel in one call, like a Write.
type Read struct {
	Shard   store.ShardID
	Epoch   uint64
	Request store.ReadRequest
}

// ReadResult is the reply to a Read, or the error if there is none.
type ReadResult struct {
	Reply  store.ReadReply
	Err    error
	PutOff bool // there is neither: the read needs a call of its own
}

// AppendReads appends the encoding of reads.
func AppendReads(b []byte, reads []Read) []byte {
	size := 0
	for i := range reads {
		size += len(reads[i].Request.Namespace) + len(reads[i].Request.Key) + itemRoom
	}
	b = slices.Grow(b, size)
	var m pb.ReadRequest
	item := pb.ReadItem{Request: &m}
	for i := range reads {
		r := &reads[i].Request
		m.Incarnation, m.Push, m.Brief, m.Head, m.Namespace, m.Key = r.Incarnation, encodeConfig(r.Push), r.Brief, r.Head, r.Namespace, r.Key
		item.Shard, item.Epoch = uint32(reads[i].Shard), reads[i].Epoch
		b = appendItem(b, &item)
	}
	return b
}

// ParseReads reads reads, and checks that they name possible keys.
func ParseReads(b []byte) ([]Read, error) {
	var m pb.ReadRequest
	return parseItems(bytes.Clone(b), MaxReads, "reads", func(item []byte, r *Read) (err error) {
		var request []byte
		if r.Shard, r.Epoch, request, err = parseShardItem(item); err != nil {
			return err
		}
		m.Reset()
		if err = m.UnmarshalVTUnsafe(request); err == nil {
			r.Request, err = readReadRequest(&m)
		}
		return err
	})
}

// AppendReadResults appends the encoding of results.
func AppendReadResults(b []byte, results []ReadResult) []byte {
	size := 0
	for i := range results {
		size += len(results[i].Reply.Record) + itemRoom
	}
	b = slices.Grow(b, size)
	var reply pb.ReadReply
	var m pb.ReadResult
	for i := range results {
		m.Reply, m.Failure = nil, nil
		if r := &results[i]; r.Err != nil {
			m.Failure = failureOf(r.Err)
		} else if !r.PutOff {
			reply.Status, reply.Version = uint32(r.Reply.Status), encodeVersion(r.Reply.Version)
			reply.Record, reply.Config = r.Reply.Record, encodeConfig(r.Reply.Config)
			m.Reply = &reply
		}
		b = appendItem(b, &m)
	}
	return b
}

// ParseReadResults reads the results of reads. The caller must check their number. The records are copies, since
// each goes to another caller.
func ParseReadResults(b []byte) ([]ReadResult, error) {
	var m pb.ReadReply
	return parseItems(b, MaxReads, "read results", func(item []byte, r *ReadResult) error {
		reply, failure, err := parseResult(item)
		switch {
		case err != nil:
		case failure != nil:
			r.Err = failure
		case reply == nil:
			r.PutOff = true
		default:
			m.Reset()
			if err = m.UnmarshalVTUnsafe(reply); err == nil {
				m.Record = bytes.Clone(m.Record)
				r.Reply, err = readReadReply(&m)
			}
		}
		return err
	})
}
