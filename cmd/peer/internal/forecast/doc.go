// Package forecast predicts what the levels of plain keys cost and give in a ring, from measured answers of its replicas.
//
// It draws from the answers (Monte Carlo), as Bailis et al. do in "Probabilistically Bounded Staleness for Practical Partial
// Quorums" (VLDB 2012). A put at level W takes as long as the Wth fastest replica, a get at level R as long as the slowest of the
// R nearest ones. A read is stale if it reaches all replicas that it asks before the write does. The answers of one sample were
// given at the same time, and are drawn together: what slows one replica down often slows down the others. In a ring with
// zones, the replicas of a call are drawn from as many zones as there are.
//
// The package has no I/O, clock or goroutine. It knows no faults: each replica answers as it did when it was measured.
package forecast
