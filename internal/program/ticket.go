package program

import (
	"crypto/sha256"
	"errors"
	"slices"
)

// Domain is what the signatures of requests are made for, so that none of them counts for anything else.
const Domain = "chorus/program-request/1"

// depth is the height of a hash tree: one signature covers 64 tasks.
const depth = 6

type digest = [sha256.Size]byte

// Sign returns the bytes of a request, and a ticket for each task. sign signs data for Domain with the key of r.Submitter. Calls
// with the same r return the same request, so a long list may be signed piece by piece.
func Sign(r Request, tasks []Task, sign func(data []byte) ([]byte, error)) (request []byte, tickets [][]byte, err error) {
	if err := r.Check(); err != nil {
		return nil, nil, err
	}
	if r.Expires.IsZero() || r.Submitter == "" {
		return nil, nil, errors.New("sign a request: it needs a submitter and an expiry")
	}
	request = r.encode()
	hash := sha256.Sum256(request)
	for group := range slices.Chunk(tasks, 1<<depth) {
		list, root := plant(group)
		signature, err := sign(slices.Concat(hash[:], root[:]))
		if err != nil {
			return nil, nil, err
		}
		for _, t := range list {
			t.signature = signature
			tickets = append(tickets, t.encode())
		}
	}
	return request, tickets, nil
}

// ticket proves that the submitter has asked for a task.
type ticket struct {
	task      []byte
	place     byte   // of its leaf; bit n says whether the path comes from the right at level n
	path      []byte // the hashes of the siblings, from the leaf up
	signature []byte // of the request's hash and the root
}

// plant builds the hash tree of some tasks. It returns their tickets, without signatures, and the root.
func plant(tasks []Task) ([]ticket, digest) {
	tickets, level := make([]ticket, len(tasks)), make([]digest, len(tasks))
	for i, t := range tasks {
		tickets[i] = ticket{task: t.encode(), place: byte(i)}
		level[i] = leaf(tickets[i].task)
	}
	for height := 0; len(level) > 1; height++ {
		if len(level)%2 == 1 {
			level = append(level, digest{}) // nothing has this hash
		}
		for i := range tickets {
			tickets[i].path = append(tickets[i].path, level[i>>height^1][:]...)
		}
		for i := range len(level) / 2 {
			level[i] = branch(level[2*i], level[2*i+1])
		}
		level = level[:len(level)/2]
	}
	return tickets, level[0]
}

// leaf and branch begin with different bytes, so that a branch cannot pass for a task.
func leaf(task []byte) digest { return sha256.Sum256(append([]byte{0}, task...)) }

func branch(left, right digest) digest {
	b := [1 + 2*sha256.Size]byte{1}
	copy(b[1:], left[:])
	copy(b[1+sha256.Size:], right[:])
	return sha256.Sum256(b[:])
}

// root returns the root that the ticket's task and path lead to.
func (t ticket) root() digest {
	hash, place := leaf(t.task), t.place
	for sibling := range slices.Chunk(t.path, sha256.Size) {
		if place&1 == 0 {
			hash = branch(hash, digest(sibling))
		} else {
			hash = branch(digest(sibling), hash)
		}
		place >>= 1
	}
	return hash
}

func (t ticket) encode() []byte {
	return appendTexts([]byte{format, t.place}, string(t.task), string(t.path), string(t.signature))
}

func decodeTicket(b []byte) (ticket, error) {
	if len(b) == 0 || b[0] != format {
		return ticket{}, errFormat
	}
	d := decoder{rest: b[1:]}
	t := ticket{place: byte(d.number(1<<depth - 1)), task: d.bytes(d.count()), path: d.bytes(d.count()), signature: d.bytes(d.count())}
	height := len(t.path) / sha256.Size
	d.bad = d.bad || len(t.path)%sha256.Size != 0 || height > depth || t.place>>height != 0 || len(t.signature) > 1024
	return t, d.end()
}
