package overlay

import (
	"context"
	"io"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/member/backup"
)

// Backup writes all that the ring holds, and this peer's home, to w while both are in use: see [client.Client.Backup],
// which says what is in a backup for certain. A guest cannot make one.
func (n *Node) Backup(ctx context.Context, w io.Writer, o client.BackupOptions) (client.BackupSummary, error) {
	return n.control.Client().Backup(ctx, w, o)
}

// Restore adds to the ring what a backup has and the ring lacks: see [client.Client.Restore].
func (n *Node) Restore(ctx context.Context, r io.ReadSeeker, o client.RestoreOptions) (client.BackupSummary, client.Restored, error) {
	return n.control.Client().Restore(ctx, r, o)
}

// Import fills an empty namespace with the keys of another store, with their revisions: see [client.Client.Import].
func (n *Node) Import(ctx context.Context, in client.Import) (revision int64, err error) {
	return n.control.Client().Import(ctx, in)
}

// RestoreSpec says how a new home is made of a backup.
type RestoreSpec struct {
	client.RestoreOptions // Merge is not for new homes
	// Home is the folder of the new home.
	Home string
	// Engine keeps the keys, as Config.Engine says.
	Engine string
	// NewRing is the name of a new ring that is to have the keys. Empty: it is the backup's own.
	NewRing string
	// Identity gives the home's peer the ID of the one that made the backup, whose home must be gone for good.
	Identity bool
}

// RestoreHome makes a home of a backup, in which Join starts the first peer of the ring. No peer of
// that ring may be running: where one answers, the error has code ring-in-use. Homes that turn up later join: their shards
// are of an earlier epoch, as if the operator had given up on them (peer forget --force), and what they hold that is newer
// comes with them.
//
// A home has all of the backup, or belongs to no ring.
func RestoreHome(ctx context.Context, r io.ReadSeeker, spec RestoreSpec) (client.BackupSummary, client.Restored, error) {
	return backup.RestoreHome(ctx, r, backup.HomeSpec(spec))
}

// Salvage gives a ring what is intact in one of its data folders, such as the data.damaged of a home: see [client.Client.Salvage].
// cl is a client of any member. The folder is only read. A copy of it is made in the system's temporary folder, and removed again.
func Salvage(ctx context.Context, cl *client.Client, folder string, o client.SalvageOptions) (client.Salvaged, error) {
	f, err := backup.OpenFolder(ctx, folder)
	if err != nil {
		return client.Salvaged{}, err
	}
	defer f.Close()
	return f.Give(ctx, cl, o)
}

// SalvageBackup writes what is intact in such a folder as a backup, ordered namespaces included, and names what it could not read. It
// needs no running peer. The file has no identity and no key of the ring. Errors are as those of [client.Client.Backup].
func SalvageBackup(ctx context.Context, w io.Writer, folder string, o client.BackupOptions) (sum client.BackupSummary, unreadable client.NameList, err error) {
	f, err := backup.OpenFolder(ctx, folder)
	if err != nil {
		return sum, unreadable, err
	}
	defer f.Close()
	sum, err = f.Backup(ctx, w, o)
	return sum, f.Unreadable, err
}
