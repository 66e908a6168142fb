// Command benchpeers measures Chorus beside what people use today, in one run
// on one machine, and prints the ratios: absolute figures differ by machine and
// by the hour.
//
//	make bench-peers
//	go run . --rounds 5 --only floor,chorus
//	go run . --only chorus --callers 64 --profile /tmp
//	go run . --only chorus --callers 64 --parts
//	go run . --draws 30
//
// Three peers each keep values of 100 bytes: etcd, NATS JetStream's key-value
// store with every write synced, Chorus, and the floor, which is the least that a
// put to two of three synced disks can be (floor.go). Chorus is measured again while one of
// its peers catches up with what it missed, beside the same ring when it has, and with large values beside an echo, which is
// what the transport can carry there and back (echo.go). Programs that are no part of the
// peer call it over its socket and over HTTP, and etcd over its JSON gateway (http.go). Chorus and kad-dht meet
// with twenty peers, where kad-dht keeps its values in memory and acknowledges
// nothing. All peers of a system and its callers share a process, which takes
// turns with those of the others; figures are medians over the rounds. CPU us/OP
// is the processor time that an operation took over all peers, which says
// something on a busy machine, too. With --parts a second table splits it by CPU profiles; parts.go says which
// functions belong to which part.
//
// With --work it runs workloads on stores that are loaded first (workloads.go), and also reports memory and bytes written:
//
//	go run . --work all --rounds 5
//	go run . --work update --only chorus-etcd --parts               what Kubernetes does most (updates.go)
//	go run . --work ycsb-a,ycsb-b,ycsb-e --keys 100000              YCSB
//	go run . --work 1k,16k,64k --only etcd,chorus,chorus-ordered    values that are overwritten
//
// Each store has a process that lives through all rounds (store.go), and they take turns (rivals.go). docs/figures.md has the
// method, and says what differs between the systems.
//
// Scenarios take longer, and are left out unless they are named (scenarios.go):
//
//	go run . --only etcd-locks,chorus-locks,chorus-locks-etcd        one caller, and 16 that want the same lock
//	go run . --only etcd-watches,chorus-watches,chorus-watches-etcd  puts beside 900 watches, and 100 that nobody reads
//	go run . --rounds 1 --only chorus-idle --namespaces 10000        a ring that rests, without and with ordered namespaces
//	go run . --rounds 1 --only etcd-room,chorus-room --written 4096  room on disk after the same keys were written again
//
// Those that end in -etcd use etcd's own client at a peer that does not lead at first. As it gets all calls, it soon takes the lead.
//
// With --draws it spreads tasks of uneven length instead: over goroutines that share a channel,
// over a work queue and a queue group of NATS, and over two peers of Chorus, in turns.
//
// It is a module of its own, so that the product carries none of these.
package main
