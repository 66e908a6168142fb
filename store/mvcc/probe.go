package mvcc

import "bytes"

// Probe returns the error of storage that Apply might meet with a command, and changes nothing. It reads what either branch of a
// transaction would read. A leader with known damage asks it, since an entry that no replica can apply stops them all.
func (m *Machine) Probe(c *Command) error {
	sp := m.spaces[c.Namespace]
	if sp == nil {
		return nil
	}
	if c.Txn != nil {
		return m.probeTxn(sp, c.Txn)
	}
	lease := c.Revoke
	if c.Expire != nil {
		lease = c.Expire.Lease
	}
	if sp.leases[lease] == nil {
		return nil
	}
	keys, err := m.LeaseKeys(sp.name, lease)
	for _, key := range keys {
		err = firstError(err, m.probe(sp, key, nil, 0, false))
	}
	return err
}

func (m *Machine) probeTxn(sp *space, t *Txn) (err error) {
	if t.Token != nil {
		err = m.probe(sp, append(bytes.Clone(t.Token.Lock), '/'), append(bytes.Clone(t.Token.Lock), '/'+1), 0, false)
	}
	for _, q := range t.If {
		err = firstError(err, m.probe(sp, q.Key, q.End, 0, q.Target == TargetValue))
	}
	for _, ops := range [2][]Op{t.Then, t.Else} {
		for i := 0; i < len(ops) && err == nil; i++ {
			switch o := &ops[i]; {
			case o.Put != nil:
				err = m.probe(sp, o.Put.Key, nil, 0, o.Put.Prev || o.Put.IgnoreValue)
			case o.Delete != nil:
				err = m.probe(sp, o.Delete.Key, o.Delete.End, 0, o.Delete.Prev)
			case o.Range != nil:
				err = m.probe(sp, o.Range.Key, o.Range.End, o.Range.Revision, !o.Range.KeysOnly && !o.Range.CountOnly)
			case o.Txn != nil:
				err = m.probeTxn(sp, o.Txn)
			}
		}
	}
	return err
}

// probe reads the keys of a range at a revision, and their values if values is set.
func (m *Machine) probe(sp *space, key, end []byte, at int64, values bool) error {
	if at <= 0 || at < sp.compacted {
		at = now
	}
	return m.scan(sp, key, end, at, maxStep, func(v *version) (bool, error) {
		if !values {
			return true, nil
		}
		return true, m.fetch(sp.id, v)
	})
}
