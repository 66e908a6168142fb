// Package ring drives the Chord core: it connects package chord, which does no I/O, to the network
// and to the home.
//
// It owns the goroutine of the core, the record that this peer signs about itself, its positions,
// and the search for peers that are out of sight. The rules of membership are package chord's. The
// ring proposes who should keep a shard; package placement has the voters of the shard decide.
//
// # Main types
//
//   - Membership is this peer's part in the ring, and holds all of the following.
//   - Driver owns a Chord core. All that the rest of the peer wants of the core goes through Driver.Do.
//   - OwnRecord is what this peer says about itself.
//   - Healer looks for peers that are out of sight.
//
// # Driving the core
//
// One goroutine owns the core and hands it messages, timers and commands (internal/drive). Messages
// to other peers leave as casts, which expect no answer: the core repeats what matters. When the
// view has changed it is published, and any goroutine may read it without a lock.
//
// A message that arrives takes these steps:
//
//  1. The transport has proved who sent it. Receive decodes it, and checks that each record in it is signed by the
//     peer that it describes. Otherwise the core only counts it.
//  2. The loop hands it to the core, and what the core answers to output.
//  3. output notes the addresses of peers that are new, sends the core's own messages, and publishes the view.
//  4. If one of these messages cannot be delivered, the core is told that the peer is unreachable.
//
// # The record of a peer
//
// A peer says in a signed record where it stands, at which addresses it is reached, what it is
// called, and which weight it has. The newest sequence number wins. That number is the time of the
// peer's hybrid clock, which never goes back over a restart, even if the wall clock was set back.
// Otherwise the ring would return to the record of the former life.
//
//   - Positions follow the weight. A new peer takes as many as its weight says, 8 for weight 100,
//     where they even out the ring that its contact shows. They are on disk before they are used.
//     Another weight drops the last ones or adds some, and leaves the others, so few keys move.
//   - Weight 0 means that the peer leaves. The ring spreads the record like any other, and the
//     leaders of its shards give its seats to others. When none is left, the core says farewell to
//     its neighbours.
//
// # After a power cut
//
// A peer that returns joins through a member. If those that it remembers are starting too, each begins a ring of its own at
// once, and these merge. If nobody answers, the peer begins alone after 4 to 8 seconds.
//
// # After a network partition
//
// Each part of a split ring keeps to itself until one peer hears of one in another part. There are
// three ways to that, since each can fail alone:
//
//  1. The core asks departed peers now and then whether they are back.
//  2. This package remembers peers for longer than the core does, and tries some every 15 seconds.
//  3. Kademlia, which has a routing table of its own, is asked who is near a position of this peer:
//     every minute, and sooner after a calm ring has lost peers.
//
// How the parts then merge is the core's business (package chord, Splits).
//
// Peers may also have moved to other ports, as when an operator gives all of them a new one. Then
// no remembered address leads anywhere. A peer that nobody answers tries the machines of the others
// at the ports that it uses now, and at those that others had. One that is found knows the rest.
//
// # Textbook Chord
//
// With Config.PlainChord a second core takes part in a ring of textbook Chord over the same host:
// one position a peer, successor lists and fingers, no table. It carries no keys. Lookups are
// compared with it.
package ring
