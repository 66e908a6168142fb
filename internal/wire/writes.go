package wire

import (
	"errors"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire/pb"
	"github.com/chorus-net/chorus/store"
)

// MaxWrites bounds the writes in one call.
const MaxWrites = 1024

// Write is one of several writes that travel in one call. A single write has its shard and epoch in the
// envelope of the call. Here each one has its own.
type Write struct {
	Shard   store.ShardID
	Epoch   uint64
	Request store.WriteRequest
}

// WriteResult is the reply to a Write, or the error if there is none.
type WriteResult struct {
	Reply store.WriteReply
	Err   error
}

// The messages of this file carry most of what is written. So they are taken apart, and put together, item by item, with one
// message for all of them: one for each would take more memory than what travels.

// items is the field number of the items in pb.Writes, and of the results in pb.WriteResults.
const items = 1

// AppendWrites appends the encoding of writes.
func AppendWrites(b []byte, writes []Write) []byte {
	var request pb.WriteRequest
	item := pb.WriteItem{Request: &request}
	for i := range writes {
		w := &writes[i]
		fillWriteRequest(&request, &w.Request)
		item.Shard, item.Epoch = uint32(w.Shard), w.Epoch
		b = appendItem(b, &item)
	}
	return b
}

// appendItem appends an item of a message that has nothing but items.
func appendItem(b []byte, m message) []byte {
	n := m.SizeVT()
	b = protowire.AppendTag(b, items, protowire.BytesType)
	return appendSized(protowire.AppendVarint(b, uint64(n)), m, n)
}

// eachField calls fn with the fields of a message: their numbers, and their bytes or varints. It passes over others.
func eachField(b []byte, fn func(field int, value []byte, x uint64) error) error {
	for len(b) > 0 {
		field, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			return protowire.ParseError(n)
		}
		b = b[n:]
		var value []byte
		var x uint64
		switch kind {
		case protowire.BytesType:
			value, n = protowire.ConsumeBytes(b)
		case protowire.VarintType:
			x, n = protowire.ConsumeVarint(b)
		default:
			field, n = 0, protowire.ConsumeFieldValue(field, kind, b)
		}
		if n < 0 {
			return protowire.ParseError(n)
		}
		b = b[n:]
		if err := fn(int(field), value, x); err != nil {
			return err
		}
	}
	return nil
}

// parseItems calls parse with each item of a message that has nothing but items, of which there may be most. what
// names the message for the error.
func parseItems[T any](b []byte, most int, what string, parse func(item []byte, to *T) error) ([]T, error) {
	n := 0
	count := func(field int, _ []byte, _ uint64) error {
		if field == items {
			n++
		}
		return nil
	}
	if err := eachField(b, count); err != nil {
		return nil, malformed(what, err)
	}
	if n > most {
		return nil, malformed(what, errors.New("too many"))
	}
	list := make([]T, 0, n)
	err := eachField(b, func(field int, item []byte, _ uint64) error {
		if field != items {
			return nil
		}
		list = list[:len(list)+1]
		return parse(item, &list[len(list)-1])
	})
	if err != nil {
		return nil, malformed(what, err)
	}
	return list, nil
}

// ParseWrites reads writes. Their records refer to b.
func ParseWrites(b []byte) ([]Write, error) {
	var m pb.WriteRequest
	return parseItems(b, MaxWrites, "writes", func(item []byte, w *Write) error {
		var request []byte
		var err error
		if w.Shard, w.Epoch, request, err = parseShardItem(item); err != nil {
			return err
		}
		m.Reset()
		if err = m.UnmarshalVTUnsafe(request); err == nil {
			w.Request, err = readWriteRequest(&m)
		}
		return err
	})
}

// parseShardItem takes a pb.WriteItem or a pb.ReadItem apart. The request refers to item.
func parseShardItem(item []byte) (shard store.ShardID, epoch uint64, request []byte, err error) {
	found := false
	err = eachField(item, func(field int, value []byte, x uint64) error {
		switch field {
		case 1:
			if x >= store.MaxShards {
				return errors.New("no such shard")
			}
			shard = store.ShardID(x)
		case 2:
			epoch = x
		case 3:
			request, found = value, true
		}
		return nil
	})
	if err == nil && !found {
		err = errors.New("no request")
	}
	return shard, epoch, request, err
}

// AppendWriteResults appends the encoding of results.
func AppendWriteResults(b []byte, results []WriteResult) []byte {
	var reply pb.WriteReply
	var m pb.WriteResult
	for i := range results {
		if r := &results[i]; r.Err != nil {
			m.Reply, m.Failure = nil, failureOf(r.Err)
		} else {
			fillWriteReply(&reply, &r.Reply)
			m.Reply, m.Failure = &reply, nil
		}
		b = appendItem(b, &m)
	}
	return b
}

// ParseWriteResults reads the results of writes. The caller must check their number.
func ParseWriteResults(b []byte) ([]WriteResult, error) {
	var m pb.WriteReply
	return parseItems(b, MaxWrites, "write results", func(item []byte, r *WriteResult) error {
		reply, failure, err := parseResult(item)
		switch {
		case err != nil:
			return err
		case failure != nil:
			r.Err = failure
			return nil
		case reply == nil:
			return errors.New("neither a reply nor a failure")
		}
		m.Reset()
		if err = m.UnmarshalVTUnsafe(reply); err == nil {
			r.Reply, err = readWriteReply(&m)
		}
		return err
	})
}

// failureOf returns an error as it travels in a result.
func failureOf(err error) *pb.Failure {
	e := rpc.Travelling(err)
	return &pb.Failure{Code: e.Code, Message: e.Message, Detail: e.Detail}
}

// parseResult takes a pb.WriteResult or a pb.ReadResult apart. What it does not have is nil. Both refer to item.
func parseResult(item []byte) (reply []byte, failure *rpc.Error, err error) {
	err = eachField(item, func(field int, value []byte, _ uint64) (err error) {
		switch field {
		case 1:
			reply = value
		case 2:
			var f pb.Failure
			err = f.UnmarshalVTUnsafe(value)
			failure = &rpc.Error{Code: f.Code, Message: f.Message, Detail: f.Detail}
		}
		return err
	})
	return reply, failure, err
}
