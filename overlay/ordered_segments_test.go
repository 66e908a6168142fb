package overlay

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/dev/updates"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

// segmentPeer is a peer with small segments, and a port for clients of etcd.
type segmentPeer struct {
	*Node
	home string
	conn *grpc.ClientConn
	log  *lockedBuffer
}

func (p *segmentPeer) start(t *testing.T, contact *Node) {
	p.log = new(lockedBuffer)
	p.Node = joinTest(t, contact, Config{Home: p.home, Shards: 4, segment: 1 << 20, Logger: slog.New(slog.NewTextHandler(p.log, nil))})
	l := clientPort(t)
	valueOf(p.ServeEtcd(l, ClientsConfig{Namespace: "app"}))(t)
	p.conn = updates.Dial(t, l.Addr().String(), toClientPort(t))
}

// harm calls do with each segment, and its bytes.
func (p *segmentPeer) harm(t *testing.T, do func(f *os.File, b []byte) error) {
	for _, name := range valueOf(filepath.Glob(filepath.Join(p.home, bootstrap.DataDir, "*", "*.seg")))(t) {
		f, err := os.OpenFile(name, os.O_RDWR, 0)
		if err == nil {
			var b []byte
			if b, err = os.ReadFile(name); err == nil {
				err = do(f, b)
			}
			f.Close()
		}
		if err != nil && !errors.Is(err, os.ErrNotExist) { // a peer that runs may have removed it
			t.Fatal(err)
		}
	}
}

// Segments are damaged at one replica after the other. No client gets a wrong answer. Each replica names the damage, and mends it
// from the others, so that in the end all values come from replicas that were mended.
func TestOrderedSegmentsHeal(t *testing.T) { virtual(t, testOrderedSegmentsHeal) }

func testOrderedSegmentsHeal(t *testing.T) {
	if testing.Short() {
		t.Skip("writes many megabytes")
	}
	peers := make([]*segmentPeer, 3)
	for i := range peers {
		peers[i] = &segmentPeer{home: t.TempDir()}
		peers[i].start(t, peers[0].Node)
	}
	wait.NoError(t, setOrdered(t.Context(), peers[0].Node, "app"))
	account := updates.New(128 << 10)
	account.Fill(t, peers[0].conn, 3<<20)
	id := valueOf(peers[0].kv.OrderedShard(t.Context(), "app"))(t)
	wait.Until(t, "all peers are voters", func() error {
		for _, p := range peers {
			if c := p.replica.Shards.Config(id); !c.Stable() || len(c.Voters) != len(peers) {
				return fmt.Errorf("%+v", c)
			}
		}
		return nil
	})
	heals := func(p *segmentPeer, what string) {
		t.Helper()
		wait.Until(t, what+" is mended", func() error {
			account.Verify(t, p.conn)
			account.Write(t.Context(), p.conn, 1)
			if !strings.Contains(p.log.String(), "damaged") {
				return errors.New("the log does not name it")
			}
			return p.replica.Disk.WalkValues(id, nil, nil, func(_, _ []byte) bool { return true })
		})
		account.Verify(t, p.conn)
	}
	wait.Until(t, "a peer leads", func() error {
		for i, p := range peers {
			account.Verify(t, p.conn)
			if s, err := pb.NewMaintenanceClient(p.conn).Status(t.Context(), &pb.StatusRequest{}); err == nil && s.Leader == s.Header.MemberId {
				peers[0], peers[i] = p, peers[0]
				return nil
			}
		}
		return errors.New("none says so")
	})
	peers[0].harm(t, func(f *os.File, b []byte) error {
		_, err := f.WriteAt(make([]byte, len(b)), 0)
		return err
	})
	heals(peers[0], "a running leader whose segments are overwritten")

	wait.NoError(t, peers[1].Close())
	peers[1].harm(t, func(f *os.File, b []byte) (err error) {
		if at := bytes.Index(b, account.Kept()[0]); at >= 0 {
			_, err = f.WriteAt([]byte{b[at+100] ^ 1}, int64(at+100))
		}
		return err
	})
	peers[1].start(t, peers[0].Node)
	heals(peers[1], "a follower with one wrong bit in a live value")

	wait.NoError(t, peers[2].Close())
	peers[2].harm(t, func(f *os.File, _ []byte) error { return os.Remove(f.Name()) })
	peers[2].start(t, peers[0].Node)
	heals(peers[2], "a follower without its segments")

	peers[0].Kill()
	account.Fill(t, peers[1].conn, 1)
	account.Verify(t, peers[2].conn)
}
