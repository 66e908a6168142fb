package powerloss

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/memnet"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

// ringMode has the child run whole peers.
const ringMode = "ring"

// ringChild runs the first peers of a ring, whose homes lie in a folder. arg has their number, and the folder. The last of them serves
// an ordered namespace to clients of etcd. The child prints "ready" and the address of that port, and all warnings of the peers.
func ringChild(arg []string) {
	must := func(err error) {
		if err != nil {
			fmt.Println("error", err)
			os.Exit(1)
		}
	}
	var count int
	_, err := fmt.Sscan(arg[0], &count)
	must(err)
	ctx, network, nodes := context.Background(), memnet.New(), make([]*overlay.Node, count)
	_, err = os.Stat(filepath.Join(arg[1], "0"))
	isNew := err != nil
	var starts sync.WaitGroup
	for i := range nodes {
		host := network.Host(i)
		c := overlay.Config{
			Home: filepath.Join(arg[1], fmt.Sprint(i)), Create: isNew && i == 0, Open: true, Shards: 4, SeatAfter: time.Nanosecond, Workers: -1,
			Network: host, Listen: []string{"/ip4/" + host.IP().String() + "/tcp/4747"},
			Logger: slog.New(slog.NewTextHandler(os.Stdout, &slog.HandlerOptions{Level: slog.LevelWarn})).With("peer", i),
		}
		setHidden(&c, "segment", int64(segment))
		setHidden(&c, "noSocket", true)
		if isNew && i > 0 {
			c.Peers = nodes[0].Addrs()
		}
		starts.Go(func() {
			var err error
			nodes[i], err = overlay.Join(ctx, c)
			must(err)
		})
		if isNew {
			starts.Wait()
		}
	}
	starts.Wait()
	if isNew {
		patient, cancel := context.WithTimeout(ctx, 3*time.Minute)
		defer cancel()
		_, err = nodes[0].ChangeNamespace(patient, overlay.Namespace{Name: "app", Class: client.ClassOrdered}, "class")
		must(err)
		if count > 1 {
			_, err = nodes[0].WaitWell(patient, nil)
			must(err)
		}
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	_, err = nodes[count-1].ServeEtcd(l, overlay.ClientsConfig{Namespace: "app"})
	must(err)
	fmt.Println("ready", l.Addr())
	select {}
}

// setHidden sets a field that package overlay has for tests, and does not export.
func setHidden(c *overlay.Config, name string, value any) {
	field := reflect.ValueOf(c).Elem().FieldByName(name)
	reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem().Set(reflect.ValueOf(value))
}
