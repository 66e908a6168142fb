package chord

import "slices"

// A member may take further positions, and give up some, when its weight changes. Its anchor stays, and with it its fingers and
// its place in the trees of broadcasts. Other peers need no new message for that: a newer record takes the places that it
// lacks out of their lists (updateRecord), and stabilization finds the new ones as it finds a newcomer's.

// reposition makes the vnodes those of the own record, which has just been put into the table.
func (r *Ring) reposition() {
	gone := func(p Place) bool {
		_, held := r.self.place(p.Index)
		return p.Peer == r.self.ID && !held
	}
	// Requests under way may still refer to a vnode that goes. Their answers change only that vnode.
	r.vnodes = slices.DeleteFunc(r.vnodes, func(s *vnode) bool { return gone(s.Place) })
	for _, p := range r.self.places {
		if r.vnodeAt(p.Index) == nil {
			r.vnodes = append(r.vnodes, &vnode{Place: p, successors: r.knownAfter(p)})
		}
	}
	slices.SortFunc(r.vnodes, func(a, b *vnode) int { return a.ID.Compare(b.ID) })
	r.removePlaces(gone)
	for _, s := range r.vnodes {
		list := s.successors
		if !r.namesOthers(list) {
			list = nil // a ring of one
		}
		s.successors = r.normalize(s, list)
		r.stabilizeSoon(s)
		r.vnodeChanged(s)
	}
}

// knownAfter returns the first successor list of a new position: the places of the table that follow it. If the table is not
// complete, the list may skip peers until the first round of stabilization has copied that of the successor.
func (r *Ring) knownAfter(at Place) []Place {
	var list []Place
	var named []PeerID
	x := &r.table.index
	for i := x.next(x.from(at.ID)); len(named) < r.cfg.SuccessorPeers; i = x.next(i) {
		p := *x.get(i).place()
		if p.ID == at.ID {
			break
		}
		if list = append(list, p); p.Peer != r.self.ID && !slices.Contains(named, p.Peer) {
			named = append(named, p.Peer)
		}
	}
	return list
}
