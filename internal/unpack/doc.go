// Package unpack opens the content of a file as text: it decompresses gzip and zstd, follows byte-order marks, and names formats that
// hold no text. SQL and MapReduce both read files by it. The first bytes decide, never the name of the file.
//
//	r, err := unpack.Open(file, 256<<10)
//	if err != nil { ... }
//	defer r.Close()
//	if kind := r.Binary(); kind != nil { ... }
//	text := r.Text()
//
// A Reader belongs to one goroutine, and starts none.
package unpack
