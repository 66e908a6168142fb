// Package codec turns Go values into bytes and back, so that they arrive at another peer as they were sent.
//
// [For] and [ForKey] look at a type once, and return its [Codec] or an error that names the field which cannot travel. JSON would
// drop private fields, replace bytes that are not UTF-8, refuse infinity, and sort 10 before 9.
//
//	edges, err := codec.For[Edge]()
//	b, err := edges.Append(nil, Edge{From: 1, To: 5})
//	edge, err := edges.Decode(b)
//
// The bytes do not describe themselves, so both sides need the same type. [Codec.Fingerprint] lets them compare.
// Equal values have equal bytes, and each encoding shows where it ends. A codec may be used by many goroutines.
//
// # Values
//
//	bool, int8, uint8   one byte
//	other integers      varint, zigzag if signed
//	floats, complex     IEEE 754, little-endian
//	string              length, bytes
//	slice, map          0 for nil, or length+1; the elements, with a 0 for each empty one. Entries of a map are sorted by their bytes
//	array, struct       the elements or fields in order, private ones too, but none with the tag `chorus:"-"`
//	pointer             0 for nil, or 1 and the value. Two pointers to one value arrive as two values
//	any                 the number of its type in dynamicTypes, and the value
//	time.Time           seconds, nanoseconds, and the zone; no monotonic reading
//	own marshalling     length, bytes
//
// A struct with private fields travels by its own MarshalBinary, GobEncode or MarshalText, since only its author knows what those fields
// mean. Any other type uses these, or MarshalJSON, only if it cannot travel otherwise. A method that a struct may have got from an
// embedded field does not count, since it would drop the other fields.
//
// # Keys
//
// The bytes of keys sort as the values do: numbers as by cmp.Compare, strings by their bytes, times by their instant, and arrays, slices
// and structs by their first element that differs. Keys that compare as equal are one key. So -0 arrives as 0, all NaNs as one,
// and an empty slice as nil. Times in different zones are different keys, unless [Options.UTC] is set. The local zone counts by its offset.
//
//	integers   big-endian, with the sign bit inverted; int and uint have 8 bytes
//	floats     big-endian, with the sign bit inverted, or all bits if negative; NaN is zeros
//	string     each 0 byte followed by 255, and 0 1 at the end; so is []byte
//	slice      1 before each element, and 0 at the end
//
// Peers of all releases have to agree on these formats. The tests have golden bytes.
//
// # Bytes from outside
//
// Decoding returns an error for any bytes that it cannot read. It allocates no more than a multiple of their length, which depends on
// the type alone.
package codec
