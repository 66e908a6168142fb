// Package tablerows turns the rows of a dataset into the rows of a table, and back. A row of a dataset is a key and a value as package
// internal/codec encodes them. A table is Parquet, or events in JSON.
//
// A peer has no code for a type that none of its functions names. So a plan carries a [Shape], which describes the types as data. From that
// [Shape.Layout] makes types with the same encoding, by reflection. The methods of the program's types are therefore not called.
//
// # Columns
//
// A key or value that is a struct gives one column for each field, private ones too. Any other gives the column "key" or "value". A field's
// JSON tag names its column, and "-" leaves it out. The fields of an embedded struct count as the outer one's.
//
//	bool, integers, floats   the same; int and uint have 64 bits
//	string, []byte           text, which must be UTF-8, and bytes
//	time.Time                an instant in nanoseconds, from 1678 to 2261; null if zero. It is read in UTC
//	pointer                  null, or what it points to
//	slice, array, map        list, list, map; null if nil
//	struct                   struct
//
// Reading finds columns by their names, in any case, and reads only those. Null gives the zero value. A value that would change, such as
// 2.5 for an int, is an error.
//
// A [Layout] and what it returns belong to one goroutine.
package tablerows
