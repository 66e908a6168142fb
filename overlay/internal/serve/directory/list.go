package directory

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/serve/members"
	"github.com/chorus-net/chorus/store"
)

const (
	// startTime is how long a peer that has restarted may take to open its port again.
	startTime = time.Minute
	// awayTime is how long a peer that is missing from the ring stays in the list at least.
	awayTime = 10 * time.Minute
	// maxOthers bounds a list. Further peers wait until there is room.
	maxOthers = 256
)

// other is another peer that serves a port's namespace.
type other struct {
	name    string
	ports   string    // the encoding of its wire.Ports, with those of this protocol and namespace only
	missing time.Time // since when it is missing from the ring; zero: it is there
	silent  time.Time // since when it is in the ring, and announces nothing; zero: it does, or is missing
}

// Members implements members.Cluster.
func (p *Port) Members(local net.Addr) []members.Member {
	p.mu.Lock()
	others := p.others
	p.mu.Unlock()
	own, ip := p.own.Load(), addrPort(local).Addr()
	var list []members.Member
	for id, o := range others {
		ports, _ := wire.ParsePorts([]byte(o.ports)) // load and update have checked it
		m := members.Member{ID: p.id(id), Name: o.name, Away: !o.missing.IsZero() || !o.silent.IsZero()}
		for _, port := range ports.List {
			// A client has one TLS setting for all its addresses, so a port like this one is better.
			addrs := own.machine.choose(&port, ports.Machine == own.machine.id, ip)
			if len(addrs) > 0 && (m.Addrs == nil || m.TLS != own.port.TLS) {
				m.Addrs, m.TLS = addrs, port.TLS
			}
		}
		if m.Addrs != nil {
			list = append(list, m)
		}
	}
	self := members.Member{ID: p.id(p.dir.mesh.Self.Peer), Name: p.dir.mesh.Name(), Self: true, TLS: own.port.TLS}
	if own.port.Given || len(list) > 0 { // a client of a single peer keeps its address, which may lead through a tunnel or a NAT
		self.Addrs = own.machine.choose(&own.port, true, ip)
	}
	list = append(list, self)
	slices.SortFunc(list, func(a, b members.Member) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

// Changed implements members.Cluster.
func (p *Port) Changed() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.changed
}

// tell wakes those who wait for a change. The caller holds the lock.
func (p *Port) tell() {
	close(p.changed)
	p.changed = make(chan struct{})
}

// update brings the list up to date with the ring, by the rules in doc.go. Only one goroutine at a time calls it.
func (p *Port) update() {
	m, now := p.dir.mesh, time.Now()
	view, config, majority := m.View(), p.replicas(), p.hasMajority()
	if !majority || config.Epoch == 0 {
		p.doubt()
	}
	next := make(map[chord.PeerID]other)
	for id, o := range p.others {
		if peer, there := view.Peer(id); there {
			o.missing, o.silent = time.Time{}, cmp.Or(o.silent, now)
			if peer.Ports == "" && peer.Weight != 0 && now.Sub(o.silent) < startTime {
				next[id] = o
			}
			continue
		}
		o.missing, o.silent = cmp.Or(o.missing, now), time.Time{}
		last := m.Seen.Lost(id, view)
		left := last.Incarnation != 0 && last.Weight == 0 || m.Seen.IsRetired(id)
		isReplica := slices.ContainsFunc(config.Members(), func(v store.Voter) bool { return v.Peer == id })
		if !left && (isReplica || !majority || now.Sub(o.missing) < awayTime) {
			next[id] = o
		}
	}
	for _, listed := range []bool{true, false} { // new peers do not push others out
		for peer := range view.All() {
			if peer.Ports == "" || peer.Weight == 0 || peer.ID == m.Self.Peer || len(next) == maxOthers {
				continue
			}
			if _, known := p.others[peer.ID]; known != listed {
				continue
			}
			if ports := p.matching(peer.Ports); ports != "" {
				next[peer.ID] = other{name: m.DisplayName(peer.ID), ports: ports}
			}
		}
	}
	if !maps.Equal(next, p.others) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.others = next
		p.tell()
	}
}

// matching returns the encoding of those of a peer's ports that serve what this one does, or "" if there are none.
func (p *Port) matching(encoded string) string {
	ports, _ := wire.ParsePorts([]byte(encoded)) // the rest of the peer's record counts all the same
	ports.List = slices.DeleteFunc(ports.List, func(port wire.Port) bool {
		return port.Protocol != p.config.Protocol || port.Namespace != p.config.Namespace
	})
	if len(ports.List) == 0 {
		return ""
	}
	return string(wire.AppendPorts(nil, ports))
}

// savedFormat is the format of savedList.
const savedFormat = 1

// savedList is a list on disk, as JSON.
type savedList struct {
	Format int         `json:"format"`
	Peers  []savedPeer `json:"peers"`
}

type savedPeer struct {
	ID    []byte `json:"id"`
	Name  string `json:"name"`
	Ports []byte `json:"ports"`
}

func encodeList(others map[chord.PeerID]other) string {
	list := savedList{Format: savedFormat}
	for _, id := range slices.Sorted(maps.Keys(others)) {
		list.Peers = append(list.Peers, savedPeer{[]byte(id), others[id].name, []byte(others[id].ports)})
	}
	b, _ := json.Marshal(list) // its types cannot fail
	return string(b)
}

func decodeList(b []byte) (map[chord.PeerID]other, error) {
	var list savedList
	if err := json.Unmarshal(b, &list); err != nil {
		return nil, err
	}
	if list.Format != savedFormat {
		return nil, fmt.Errorf("format %d, this version knows format %d", list.Format, savedFormat)
	}
	others := make(map[chord.PeerID]other)
	for _, peer := range list.Peers {
		if _, err := wire.ParsePorts(peer.Ports); err != nil {
			return nil, err
		}
		others[chord.PeerID(peer.ID)] = other{name: peer.Name, ports: string(peer.Ports)}
	}
	return others, nil
}

// metaName is the name of the list on disk. It has a hash of the namespace, since names on disk are short.
func (p *Port) metaName() string {
	return fmt.Sprintf("members/%s/%016x", p.config.Protocol, members.ID(p.config.Namespace))
}

// load reads the list of the last run. Without it the list only lacks the peers that are down.
func (p *Port) load() {
	b, found, err := p.dir.replica.Disk.GetMeta(p.metaName())
	if found {
		p.others, err = decodeList(b)
	}
	if err != nil {
		p.dir.mesh.Log.Warn("read the member list of the last run", "namespace", p.config.Namespace, "err", err)
	}
	p.saved = encodeList(p.others)
}

// save writes the list if it has changed. After a failure, as on a full disk, the next update tries again.
func (p *Port) save(ctx context.Context) {
	list := encodeList(p.others)
	if list == p.saved {
		return
	}
	if err := p.dir.replica.Disk.PutMeta(ctx, p.metaName(), []byte(list)); err != nil {
		p.dir.mesh.Log.Debug("save the member list", "namespace", p.config.Namespace, "err", err)
		return
	}
	p.saved = list
}
