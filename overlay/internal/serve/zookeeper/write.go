package zookeeper

import (
	"errors"

	"github.com/chorus-net/chorus/store/mvcc"
)

// request is a write with its header.
type request struct {
	header
	frame []byte // as it came
	write write  // valid if err is nil
	err   error  // errMalformed, or the code with which the write is refused
}

func parseWrite(frame []byte) request {
	d := decoder{b: frame}
	r := request{header: d.header(), frame: frame}
	r.write, r.err = d.write(r.op)
	return r
}

// writeAlone carries out a write as a transaction of its own, and answers it. An error ends the connection.
func (c *conn) writeAlone(r *request) error {
	results, revision, err := make([]done, 1), int64(0), r.err
	if errors.Is(err, errMalformed) {
		err = codeMarshalling
	}
	if err == nil {
		var done []done
		if done, revision, err = c.change(c.ctx, []write{r.write}); err == nil {
			results = done
		}
	}
	return c.answerWrite(r, &results[0], revision, err)
}

// answerWrite answers a write with its result, or with err if that is a code. It returns an error, which ends the connection,
// for any other err, and if the session has expired or moved.
func (c *conn) answerWrite(r *request, result *done, revision int64, err error) error {
	var e encoder
	e.result(r.op, result)
	if err := c.reply(r.xid, revision, err, e.b); err != nil {
		return err
	}
	if errors.Is(err, codeSessionExpired) || errors.Is(err, codeSessionMoved) {
		return err
	}
	return nil
}

// result writes what the answer to a write has.
func (e *encoder) result(op opcode, r *done) {
	switch op {
	case opDelete, opCheck:
	case opSetData, opSetACL:
		e.stat(&r.stat)
	case opCreate:
		e.string(r.path)
	default:
		e.string(r.path)
		e.stat(&r.stat)
	}
}

// multiHeader writes what each result of a multi begins with, and the end.
func (e *encoder) multiHeader(op opcode, done bool, result code) {
	e.int(int32(op))
	e.bool(done)
	e.int(int32(result))
}

// next reads the header of a request in a multi, and returns false at the end.
func (d *decoder) next() (opcode, bool) {
	op, done := opcode(d.int()), d.bool()
	d.int()
	return op, !done && d.err == nil
}

// multi runs several writes atomically. In request and answer, a header precedes each item, and one more marks the end. The
// answer has each write's result, or why it did not run.
func (c *conn) multi(d *decoder, e *encoder) (int64, error) {
	var ws []write
	for {
		op, more := d.next()
		if !more {
			break
		}
		if !isWrite(op) || op == opSetACL {
			return 0, codeBadArguments
		}
		w, err := d.write(op)
		if d.err != nil {
			return 0, d.err
		}
		w.refused = err
		ws = append(ws, w)
	}
	if d.err != nil {
		return 0, d.err
	}
	if err := c.memory.claimParts(c.ctx, len(ws)); err != nil {
		return 0, err
	}
	var results []done
	var revision int64
	var err error
	if len(ws) > 0 {
		results, revision, err = c.change(c.ctx, ws)
	}
	var failed failure
	switch {
	case errors.As(err, &failed):
		for i := range ws {
			result := codeOK
			if i == failed.at {
				result = failed.code
			} else if i > failed.at {
				result = codeInconsistent
			}
			e.multiHeader(opError, false, result)
			e.int(int32(result))
		}
	case err != nil:
		return revision, err
	default:
		for i := range ws {
			op := ws[i].op
			if op == opCreateContainer || op == opCreateTTL { // clients do not know these answers here
				op = opCreate2
			}
			e.multiHeader(op, false, codeOK)
			e.result(op, &results[i])
		}
	}
	e.multiHeader(opError, true, opErrorCode)
	return revision, nil
}

// opErrorCode is the error field of the header that ends a multi.
const opErrorCode = code(-1)

// multiRead answers several reads of one state.
func (c *conn) multiRead(d *decoder, e *encoder) (int64, error) {
	type read struct {
		op   opcode
		path string
	}
	var reads []read
	for {
		op, more := d.next()
		if !more {
			break
		}
		r := read{op, d.string()}
		d.bool() // a watch, which clients never ask for here
		if op != opGetData && op != opGetChildren {
			return 0, codeBadArguments
		}
		if err := firstOf(d.err, checkPath(r.path, false)); err != nil {
			return 0, err
		}
		reads = append(reads, r)
	}
	if d.err != nil {
		return 0, d.err
	}
	return c.look("", 0, nil, func(v *view) error {
		e.b = e.b[:0]
		for i, r := range reads {
			if i%window == 0 {
				var ranges []mvcc.Range
				for _, r := range reads[i:min(i+window, len(reads))] {
					if ranges = append(appendStatReads(ranges, r.path), readList(r.path)); r.op == opGetChildren {
						ranges = append(ranges, readChildren(r.path))
					}
				}
				v.expect(ranges)
			}
			var one encoder
			err := v.answer(c.ctx, r.op, r.path, &one)
			var refused code
			switch {
			case len(e.b)+len(one.b) > maxAnswer, errors.Is(err, errLongAnswer):
				return errLongAnswer
			case errors.As(err, &refused):
				e.multiHeader(opError, false, refused)
				e.int(int32(refused))
			case err != nil:
				return err
			default:
				e.multiHeader(r.op, false, codeOK)
				e.b = append(e.b, one.b...)
			}
		}
		e.multiHeader(opError, true, opErrorCode)
		return nil
	})
}
