package mvcc

// KeyOverhead is the bytes that a key is charged beside its name and value, the same as in a plain namespace.
const KeyOverhead = 89

// Size returns the bytes charged for the live keys of all namespaces. Past revisions are not included, so a delete lowers it at
// once.
func (m *Machine) Size() (bytes int64) {
	for _, sp := range m.spaces {
		bytes += sp.size()
	}
	return bytes
}

// PeekSize returns the Size of a machine in storage, without opening it.
func PeekSize(s Storage) (bytes int64, err error) {
	m := Machine{storage: s}
	err = m.each(atSpace, func(key, value []byte) error {
		sp, err := loadSpace(string(key), value)
		bytes += sp.size()
		return err
	})
	return bytes, err
}

func (s *space) size() int64 { return s.bytes + s.keys*KeyOverhead }

// HasAnswered reports whether a command has run already, so that a duplicate would change nothing.
func (m *Machine) HasAnswered(id RequestID) bool {
	cl := m.clients[id.Client]
	if cl == nil {
		return false
	}
	_, found := cl.find(id.Seq)
	return found || id.Seq < cl.done
}
