package replica

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/machine"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store/disk"
)

// What is added to the name of a data folder that was set aside.
const (
	DamagedSuffix  = ".damaged"
	OutdatedSuffix = ".outdated" // see package rollback
)

// The cache of records takes one part in cacheShare of the peer's memory, and at most maxCache bytes.
const (
	cacheShare = 64
	maxCache   = 16 << 20
)

// OpenDisk opens this peer's data folder.
//
// If its files are damaged and there are other peers, the folder is set aside, and the peer starts
// with an empty disk. That disk has a new incarnation, so to the shards this is a new peer: they
// make it a voter again when it has copied their records.
func (l *Local) OpenDisk(ctx context.Context, others bool) error {
	dir := ""
	if l.InFolder() {
		dir = l.mesh.Home.Path(bootstrap.DataDir)
	}
	err := l.openData(ctx, dir)
	if errors.Is(err, disk.ErrCorrupt) && others && dir != "" {
		l.mesh.Log.Warn("damaged data set aside, to be copied from other peers", "folder", dir+DamagedSuffix, "err", err)
		if err := l.SetAside(DamagedSuffix); err != nil {
			return err
		}
		err = l.openData(ctx, dir)
	}
	if err != nil {
		return mesh.DiskError(err)
	}
	l.mesh.Self.Incarnation = l.Disk.Incarnation()
	return nil
}

// Close closes the disk, if it is open.
func (l *Local) Close() error {
	if l.Disk == nil {
		return nil
	}
	return l.Disk.Close()
}

// Kill ends the disk as the death of the process would. It returns at once.
func (l *Local) Kill() {
	if l.Disk != nil {
		l.Disk.Crash()
	}
}

// WaitClosed waits, after Close or Kill, until the disk has let go of its files, but no longer than timeout.
func (l *Local) WaitClosed(timeout time.Duration) {
	if l.Disk == nil {
		return
	}
	select {
	case <-l.Disk.Gone():
	case <-time.After(timeout):
	}
}

// openData opens a data folder and reads what a peer starts from. Damage there counts as damage of
// the folder. Single damaged records do not: they are fetched from other replicas later.
func (l *Local) openData(ctx context.Context, dir string) error {
	o := l.DiskOptions
	o.Shards, o.Listener, o.Times = l.mesh.Ring.Shards, l.Changes, l.mesh.Times
	if usable, _ := machine.Usable(); o.Cache == 0 {
		o.Cache = min(usable/cacheShare, maxCache)
	}
	d, err := disk.Open(ctx, dir, o)
	if err != nil {
		return err
	}
	if err := readAhead(d); err != nil {
		return errors.Join(err, d.Close())
	}
	l.Disk = d
	return nil
}

// readAhead reads all values that the peer needs at its start, to find out whether they are whole.
func readAhead(d *disk.Store) error {
	if _, err := loadStates(d); err != nil {
		return err
	}
	if _, err := LoadCeiling(d); err != nil {
		return err
	}
	if _, _, err := LoadPositions(d); err != nil {
		return err
	}
	_, _, err := d.GetMeta(MetaFounder)
	return err
}

// SetAside renames the data folder, which is closed, so that the peer starts with an empty disk. It fails if there is a
// folder of the new name already: a disk to which this happens again and again has to be looked at by somebody, and the
// copies would fill it up.
func (l *Local) SetAside(suffix string) error {
	dir := l.mesh.Home.Path(bootstrap.DataDir)
	aside := dir + suffix
	if _, err := os.Stat(aside); err == nil {
		return &client.Error{
			Code:    client.CodeBadHome,
			Message: fmt.Sprintf("%s is %s, and so was %s before it", dir, suffix[1:], aside),
			Fix:     "check the disk, move the folder " + filepath.Base(aside) + " out of the home, and start again; keep that folder until peer wait says that all is well",
		}
	}
	if err := os.Rename(dir, aside); err != nil {
		return fmt.Errorf("set %s data aside: %w", suffix[1:], err)
	}
	return nil
}

// InFolder reports whether the peer keeps its files in a folder, and not in memory.
func (l *Local) InFolder() bool { return l.mesh.Home != nil && !l.mesh.Home.InMemory() }
