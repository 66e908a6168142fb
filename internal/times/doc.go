// Package times counts where the time of a peer went in the last 15 minutes: how often each stage of its work was passed, and how
// long that took.
//
// A [Recorder] is always on. It has a window for each minute, and the sums since the start for Prometheus, which takes
// differences itself. A window is a histogram with eight steps between a power of two and the next, so a time is known to a
// tenth. Windows are made when something is counted in their minute. A peer without work has none.
//
// Replicas have histograms of their own, up to [MaxPeers] of them. So the memory is bounded: about 20 KiB for each stage and for
// each replica, 1.5 MiB in all.
//
// Benchmarks count with the same histogram on a finer scale: see [Summary].
package times
