package mvcc

// KeyOverhead is how many bytes a key counts for beside its name and its value. A key of a plain namespace has as many.
const KeyOverhead = 89

// Size returns how many bytes the present keys of all namespaces count for. Past revisions are not in it, so a delete lowers
// it at once.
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

// HasAnswered reports whether a command was carried out already, so that it changes nothing if it comes again.
func (m *Machine) HasAnswered(id RequestID) bool {
	cl := m.clients[id.Client]
	if cl == nil {
		return false
	}
	_, found := cl.find(id.Seq)
	return found || id.Seq < cl.done
}
