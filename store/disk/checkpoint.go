package disk

// checkpoint says how far an engine has come.
type checkpoint struct {
	number  uint64 // of the last commit of the journal that the engine has
	version uint64 // of the engine's last transaction
	bytes   int64  // how many bytes it was given since it was opened
}

// checkpoints finds the last checkpoint that is on the engine's disk. The journal needs no commit up to that one.
//
// An engine has transactions on disk when it has synced its logs, or when it has made tables of them. Badger makes
// and syncs a table of each full memtable anyway, and then removes that memtable's log. So if the journal is long
// enough to wait for the tables, the logs never have to reach the disk.
type checkpoints struct {
	applied checkpoint   // the last one
	durable checkpoint   // the last one that is known to be on disk
	between []checkpoint // those after durable, in order
	looked  int64        // applied.bytes when the engine was last asked for its tables
}

const (
	// lookBytes is after how many bytes the engine is asked again what it has in tables.
	lookBytes = 2 << 20
	// pointBytes is about how many bytes lie between two checkpoints, at least.
	pointBytes = 64 << 10
)

// add notes that the engine has the commits up to number, and so many more bytes. version is that of its last transaction,
// or 0 if it made none.
func (c *checkpoints) add(number, version uint64, bytes int) {
	c.applied = checkpoint{number, max(c.applied.version, version), c.applied.bytes + int64(bytes)}
	// Small batches that follow each other share a checkpoint, so that the list stays short.
	if n := len(c.between); n >= 2 && c.applied.bytes-c.between[n-2].bytes < pointBytes {
		c.between = c.between[:n-1]
	}
	c.between = append(c.between, c.applied)
}

// reach notes that the engine has its transactions up to a version on disk. A batch of which only the first
// transactions are there does not count.
func (c *checkpoints) reach(version uint64) {
	n := 0
	for ; n < len(c.between) && c.between[n].version <= version; n++ {
		c.durable = c.between[n]
	}
	c.between = append(c.between[:0], c.between[n:]...)
}

// unsynced returns how many bytes the engine was given that may not be on its disk.
func (c *checkpoints) unsynced() int64 { return c.applied.bytes - c.durable.bytes }

// look reports whether it is time to ask the engine for its tables, and takes it that the caller does.
func (c *checkpoints) look() bool {
	if c.applied.bytes-c.looked < lookBytes {
		return false
	}
	c.looked = c.applied.bytes
	return true
}

// advance moves the durable checkpoint on after a batch, and reports whether all went well. It syncs the engine
// only if the tables do not suffice: if the journal is full or nearly so.
func (b *applier) advance() bool {
	b.mu.Lock()
	look := b.points.look() || b.needed > b.points.durable.number
	b.mu.Unlock()
	if !look {
		return true
	}
	version, err := b.to.tabled()
	if !b.reach(version, err) {
		return false
	}
	b.mu.RLock()
	due := b.needed > b.points.durable.number || b.points.unsynced() >= b.syncBytes
	b.mu.RUnlock()
	return !due || b.sync()
}

// sync has all that the engine was given on its disk, and reports whether that went well.
func (b *applier) sync() bool {
	b.mu.RLock()
	version := b.points.applied.version
	b.mu.RUnlock()
	return b.reach(version, b.to.sync())
}

// reach notes that the engine has its transactions up to a version on disk, unless err says why it may not.
func (b *applier) reach(version uint64, err error) (ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.err = err; err == nil {
		b.points.reach(version)
	}
	b.changed.Broadcast()
	return err == nil
}
