// Package batch has the bytes by which a WebAssembly module is a map, combine or reduce function. One call of the module
// takes many records, because a call for each would take longer than most functions do. Modules written in Go need not
// know any of this: package task does it for them.
//
// The module exports handle, as every reactor does. Its input is one byte, and then records up to the end:
//
//	'm'       map:     length, record
//	'c', 'r'  combine and reduce:  length, key, its values, 0;  each value is 1 + its length, and the value
//
// Its output is what it emits, each a keyed value: length, key, length, value. All lengths are unsigned LEB128 numbers, as
// WebAssembly itself has them: 7 bits a byte, the lowest first, and the top bit set in all bytes but the last. The input
//
//	'r'  3 'd' 'o' 'g'  2 '1'  3 '2' '0'  0  3 'e' 'n' 'd'  2 '1'  0
//
// has the values 1 and 20 of dog, and 1 of end. A function that adds them puts out
//
//	3 'd' 'o' 'g'  2 '2' '1'  3 'e' 'n' 'd'  1 '1'
//
// SQL queries need to know which record each value is of. They call with 'M' and 'R' in the place of 'm' and 'r', and the
// module puts out the bytes 0x80 0 after what it emits for each record or key. A module that does not do so is called with one
// record at a time, which takes much longer.
//
// A module returns 0 from handle. If it returns another number, traps, or puts out more than it may, it is called again
// with fewer records, until the one that it fails at is found. So it should not depend on which records come
// together, nor remember any: its memory is put back after each call.
//
// A module that combines must keep the keys and their order. It may be called with some of a key's values, or with values that
// it has put out itself.
package batch
