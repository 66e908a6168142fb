// Package lab has the commands that measure or simulate a ring: peer bench, peer netsim and peer demo.
//
// It parses their flags and prints their results. The work is done by packages bench and sites beside it, and by netsim/model
// and netsim/cluster. Most of these commands start rings of their own in the process, and so need no home.
package lab
