package etcdsnap

import (
	"encoding/binary"
	"errors"
)

// The names of etcd's buckets, and of values in them.
const (
	keyBucket   = "key"
	leaseBucket = "lease"
	metaBucket  = "meta"
	authBucket  = "auth"
	userBucket  = "authUsers"
	roleBucket  = "authRoles"

	compactionBegun = "scheduledCompactRev"
	compactionDone  = "finishedCompactRev"
)

// buckets are all that etcd has. Its tools fail if some are missing.
var buckets = []string{keyBucket, leaseBucket, metaBucket, authBucket, userBucket, roleBucket, "alarm", "cluster", "members", "members_removed"}

// placeSize is the length of a name in keyBucket, without the mark of a deletion.
const placeSize = 8 + 1 + 8

// place returns the name of a change in keyBucket.
func place(revision, sub int64, deleted bool) []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, placeSize+1), uint64(revision))
	b = binary.BigEndian.AppendUint64(append(b, '_'), uint64(sub))
	if deleted {
		b = append(b, 't')
	}
	return b
}

// parsePlace undoes place.
func parsePlace(b []byte) (revision int64, deleted bool, err error) {
	deleted = len(b) == placeSize+1 && b[placeSize] == 't'
	if len(b) != placeSize && !deleted || b[8] != '_' || b[0] > 0x3f {
		return 0, false, errors.New("a revision is malformed")
	}
	return int64(binary.BigEndian.Uint64(b)), deleted, nil
}
