package rollback

import (
	"context"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// Records reads and writes the marks of disks by quorum. Package kv implements it.
type Records interface {
	Write(ctx context.Context, placedBy string, rec store.Record, level store.Level) (client.Receipt, error)
	LookUp(ctx context.Context, ns, name string, level store.Level) (client.Record, error)
}

// host is what the guard needs of the peer's p2p.Host.
type host interface {
	Connected(id chord.PeerID) bool
	Call(ctx context.Context, id chord.PeerID, h rpc.Header, payload []byte) ([]byte, error)
	Sign(domain string, data []byte) ([]byte, error)
}
