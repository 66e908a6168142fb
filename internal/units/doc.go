// Package units reads sizes and durations as people write them. Flags, settings and the HTTP API all use it, so that
// they take the same spellings.
//
//	bytes, err := units.ParseSize("10GiB")
//	age, err := units.ParseDuration("1d12h")
//
// Sizes are not left to go-humanize, which would change what settings mean. Its ParseBytes refuses 1_000, 0x10 and 1e3, rounds whole
// numbers above 2^53, and takes 1,5GB for 15 GB. Its IBytes rounds, so a size would not be read back as it was.
package units
