// Package units reads sizes and durations as people write them. Flags, settings and the HTTP API all use it, so that
// they take the same spellings.
//
//	bytes, err := units.ParseSize("10GiB")
//	age, err := units.ParseDuration("1d12h")
package units
