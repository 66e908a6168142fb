// Command packages builds what people install: for each system an archive, and for Linux also a deb and an rpm.
//
//	build.go     builds the binary, and has it write its manual pages and completions
//	engine.go    builds peer-sql, where the builder has a C++ compiler for the system
//	licences.go  collects the licences of the code that is linked in
//	contents.go  which file is where in an archive and in a package
//	archive.go   writes an archive
//	linux.go     writes a deb and an rpm, by nfpm
//	service/     the unit for systemd, and what runs when a package comes and goes
//
// Two builds of one commit are equal, byte for byte, if they use the same release of Go, the same C++ compiler, and a full clone with the same
// tags, from which Go takes the version. So nothing here may depend on
// the time, the host, or the order of a folder: times are that of the commit, which Go records in the binary, or
// SOURCE_DATE_EPOCH.
//
// It is a module of its own, so that Chorus does not carry what it needs.
package main
