package backup

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/backupfmt/contents"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/sockets"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/member/access"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// HomeSpec says how to make a new home from a backup. It has the fields of the public RestoreSpec.
type HomeSpec struct {
	client.RestoreOptions
	Home, Engine, NewRing string
	Identity              bool
}

// RestoreHome implements the public function of that name. It checks the backup, decides who the new peer is, fills the
// disk of the home, and only then makes the home one of a ring. If a step fails, it takes back what it has made.
func RestoreHome(ctx context.Context, r io.ReadSeeker, spec HomeSpec) (sum client.BackupSummary, done client.Restored, err error) {
	h := &homeRestore{spec: spec, files: make(map[string][]byte)}
	if spec.Passphrase != nil {
		h.spec.Passphrase = sync.OnceValues(spec.Passphrase)
	}
	// First check the whole backup, so that a damaged one does not leave half a home.
	check := h.spec.RestoreOptions
	check.Progress = nil
	if sum, err = client.CheckBackup(ctx, r, check); err != nil && len(sum.Flaws) == 0 {
		return sum, done, err
	}
	if err := errors.Join(h.readFiles(r), h.choose(ctx, r, sum)); err != nil {
		return sum, done, fmt.Errorf("read backup again: %w", err)
	}
	if h.home, err = bootstrap.OpenHome(spec.Home); err != nil {
		return sum, done, access.HomeError(err)
	}
	defer func() { err = errors.Join(err, h.home.Close()) }()
	if err := h.prepare(sum); err != nil {
		return sum, done, access.HomeError(err)
	}
	err = h.whileAlone(ctx, sum, func(ctx context.Context) error { return h.fill(ctx, r, sum) })
	if err == nil {
		err = h.finish()
	}
	if err != nil {
		return sum, done, errors.Join(access.HomeError(err), h.home.AbortRestore())
	}
	if _, has := h.files[bootstrap.ConfigFile]; has && (!spec.Identity || spec.NewRing != "") {
		sum.LeftAlone = append(sum.LeftAlone, client.BackupNote{
			Kind: "file", Name: bootstrap.ConfigFile, Problem: "it has the settings of the peer that made the backup, such as its ports, so the new home lacks it",
			Fix: "write " + h.home.Path(bootstrap.ConfigFile) + " anew; only a restore with --identity and without --new-ring brings it back",
		})
	}
	return sum, h.done, nil
}

// homeRestore is a home that is being made from a backup.
type homeRestore struct {
	spec  HomeSpec
	files map[string][]byte // files of the home from which the backup is, by name
	home  *bootstrap.Home
	key   crypto.PrivKey // private key of the new peer
	ring  bootstrap.Ring
	ruler crypto.PrivKey // private key of a new closed ring; nil for the old ring
	self  store.Voter    // the new peer as a voter
	disk  *disk.Store
	done  client.Restored

	seats  map[store.ShardID]store.Config // the configurations of the shards in the backup
	passes int                            // how often the records of the backup were read

	ordered map[string]backupfmt.Ordered // where the ordered namespaces are, and their revisions
	chosen  *contents.Selection          // nil if the backup has no ordered namespace, so that the prefix alone decides
}

// again opens the backup from its beginning.
func (h *homeRestore) again(r io.ReadSeeker) (*backupfmt.Reader, error) {
	if _, err := r.Seek(0, io.SeekStart); err != nil {
		return nil, err
	}
	return backupfmt.NewReader(bufio.NewReaderSize(r, 1<<20), h.spec.Passphrase)
}

// readFiles reads the files of the old home. They come before all keys.
func (h *homeRestore) readFiles(r io.ReadSeeker) error {
	b, err := h.again(r)
	for err == nil {
		var kind backupfmt.Kind
		var content, data []byte
		var name string
		if kind, content, err = b.Next(); err != nil || kind != backupfmt.KindInfo && kind != backupfmt.KindFile {
			return err
		}
		if kind == backupfmt.KindFile {
			name, data, err = backupfmt.ParseFile(content)
			h.files[name] = bytes.Clone(data)
		}
	}
	return err
}

// prepare decides which identity the peer has, and to which ring it will belong.
func (h *homeRestore) prepare(sum client.BackupSummary) (err error) {
	if h.ring, err = bootstrap.ParseRing(h.files[bootstrap.RingFile]); err != nil {
		return fmt.Errorf("the backup's ring: %w", err)
	}
	_, ruled := h.files[bootstrap.RingKeyFile]
	if !h.ring.Open && !ruled && !h.spec.Identity && h.spec.NewRing == "" {
		return &client.Error{
			Code: client.CodeRefused, Message: fmt.Sprintf("the backup has no key of ring %s, so that it lets nobody in but peer %s, which made it", sum.Ring, sum.PeerName),
			Fix: "the same command with --identity (be that peer, whose home is gone), or --new-ring NAME",
		}
	}
	if err := h.home.BeginRestore(h.spec.Identity); err != nil {
		return err
	}
	if h.spec.Identity {
		h.key, err = bootstrap.ParseIdentity(h.files[bootstrap.IdentityFile])
	} else {
		h.key, err = h.home.Identity()
	}
	if err == nil {
		h.self.Peer, err = p2p.IDOf(h.key)
	}
	if err != nil {
		return errors.Join(err, h.home.AbortRestore())
	}
	if h.spec.NewRing == "" {
		return nil
	}
	old := h.ring
	if old.Open {
		h.ring, err = bootstrap.NewRing(h.spec.NewRing, old.Key, old.Shards, old.Replicas, old.Successors, time.Now())
	} else {
		h.ring, h.ruler, err = bootstrap.NewClosedRing(h.spec.NewRing, old.Shards, old.Replicas, old.Successors, time.Now())
	}
	if err != nil {
		return errors.Join(mesh.Usage("restore: %w", err), h.home.AbortRestore())
	}
	return nil
}

// aliveTime bounds the search for running peers of the ring.
const aliveTime = 5 * time.Second

// whileAlone calls fill. At the same time it looks for running peers of the ring. If one answers,
// whileAlone fails. The search takes aliveTime if there are none.
func (h *homeRestore) whileAlone(ctx context.Context, sum client.BackupSummary, fill func(context.Context) error) error {
	if h.spec.NewRing != "" {
		return fill(ctx)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	looked := make(chan struct{})
	go func() {
		defer close(looked)
		if err := h.checkAlone(ctx, sum); err != nil {
			cancel(err)
		}
	}()
	err := fill(ctx)
	if err != nil {
		cancel(err)
	}
	<-looked
	return context.Cause(ctx) // this covers the case that ctx has ended before all were asked
}

// checkAlone fails if a peer of the ring answers. A home that starts the ring anew must not be made then.
func (h *homeRestore) checkAlone(ctx context.Context, sum client.BackupSummary) error {
	places, _ := bootstrap.ParsePlaces(sum.Addrs)
	contacts := places.Contacts
	if book, err := bootstrap.ParseBook(h.files[bootstrap.PeersFile]); err == nil {
		contacts = append(contacts, book.Contacts()...)
	}
	if len(contacts) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, aliveTime)
	defer cancel()
	// A random identity is enough for the question. Only who answers matters, and not what.
	asker, err := bootstrap.NewIdentity(nil)
	if err != nil {
		return err
	}
	rng := rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	network := sockets.Mounted(h.spec.Home)
	f := access.NewAsker(asker, network, rng)
	who, err := bootstrap.Find(ctx, contacts, rng, func(ctx context.Context, c bootstrap.Contact) (string, error) {
		err := errors.New("no address")
		for _, addr := range c.Multiaddrs() {
			if !h.ring.Open {
				if _, err = f.Ask(ctx, addr, []byte(`{"format":1}`)); err == nil || access.IsRefusal(err) && !errors.Is(err, p2p.ErrNoAdmission) {
					return addr, nil
				}
				continue
			}
			var text []byte
			if text, err = p2p.AskRing(ctx, nil, network, addr); err == nil {
				if ring, bad := bootstrap.ParseRing(text); bad == nil && ring.ID == h.ring.ID {
					return addr, nil
				}
				err = errors.New("it is of another ring")
			}
		}
		return "", &bootstrap.Error{Code: bootstrap.CodeNoAnswer, Message: err.Error()} // an error of this type makes Find not ask the contact again
	})
	if err != nil {
		return nil // nobody has answered, as it should be
	}
	return &client.Error{
		Code: client.CodeRingInUse, Message: fmt.Sprintf("ring %s runs: a peer of it answers at %s", h.ring.Name, who),
		Fix: "peer restore FILE --merge (at a peer that runs, to bring keys back), or --new-ring NAME",
	}
}

// fill stores the records of the backup on the disk of the home.
func (h *homeRestore) fill(ctx context.Context, r io.ReadSeeker, sum client.BackupSummary) (err error) {
	o := disk.Options{
		Engine: disk.Engine(h.spec.Engine), Shards: h.ring.Shards, Logger: slog.New(slog.DiscardHandler),
		NoSync: true, // everything is synced at the end, before the home is used
	}
	h.disk, err = disk.Load(ctx, h.home.Path(bootstrap.DataDir), o, func(yield func(store.ShardID, []byte) error) error {
		return h.load(ctx, r, sum, yield)
	})
	if err != nil {
		return mesh.DiskError(err)
	}
	h.self.Incarnation = h.disk.Incarnation()
	err = h.sit(ctx)
	if err == nil {
		err = h.fillLogs(ctx, r, sum)
	}
	if err == nil {
		err = mesh.DiskError(h.disk.PutMeta(ctx, replica.MetaFounder, []byte("done")))
	}
	return errors.Join(err, mesh.DiskError(h.disk.Close()))
}

// finish makes sure that everything is on disk, and then makes the home that of a peer of its ring.
func (h *homeRestore) finish() error {
	if err := bootstrap.SyncTree(h.home.Path(bootstrap.DataDir)); err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	if h.spec.Identity {
		if err := h.home.RestoreIdentity(h.files[bootstrap.IdentityFile]); err != nil {
			return err
		}
	}
	if h.spec.NewRing != "" {
		var err error
		if h.ring.Open {
			err = h.home.Create(h.ring)
		} else {
			err = h.home.CreateClosed(h.ring, h.ruler, time.Now())
		}
		if err != nil {
			return err
		}
		return h.home.EndRestore(nil)
	}
	files := make(map[string][]byte)
	names := []string{bootstrap.RingFile, bootstrap.RingKeyFile, bootstrap.DecreesFile, bootstrap.PeersFile}
	if h.spec.Identity {
		names = append(names, bootstrap.PassFile, bootstrap.SpentFile, bootstrap.GuestsFile, bootstrap.ConfigFile)
	}
	for _, name := range names {
		if data, ok := h.files[name]; ok {
			files[name] = data
		}
	}
	return h.home.EndRestore(files)
}
