// Package benchprograms measures lists of programs beside GNU parallel, Ray and Dask. It has only a test, which does nothing without -rounds.
//
//	make bench-programs
//	make bench-programs PROGRAMSFLAGS='-rounds 1 -scale 0.1 -run Speed/warm'
//
// The systems take turns in a network namespace of their own, so it needs Linux and root. A system is left out if the PATH lacks it. Each
// figure is the median of the rounds, and every round is printed. Chorus's time is that of the whole command. The times of Ray and Dask
// leave out their start, and that of their workers.
package benchprograms
