package tabular

import "bytes"

// isLineEnd reports whether a byte is LF or CR.
func isLineEnd(c byte) bool { return c == '\n' || c == '\r' }

// firstLine returns a text up to its first line end, which is LF, CR LF or CR.
func firstLine(text []byte) []byte {
	if end := bytes.IndexAny(text, "\r\n"); end >= 0 {
		return text[:end]
	}
	return text
}

// afterLine returns a text after its first line end, which is LF, CR LF or CR.
func afterLine(text []byte) []byte {
	for i, c := range text {
		if c == '\n' || c == '\r' && (i+1 == len(text) || text[i+1] != '\n') {
			return text[i+1:]
		}
	}
	return nil
}

// countLines returns how many line ends a text has.
func countLines(text []byte) int64 {
	n := bytes.Count(text, []byte{'\n'})
	for {
		at := bytes.IndexByte(text, '\r')
		if at < 0 {
			return int64(n)
		}
		if text = text[at+1:]; len(text) == 0 || text[0] != '\n' {
			n++
		}
	}
}

// wholeLines is cutter.records for texts in which each line is a record, and ends with LF.
func wholeLines(text []byte) int { return bytes.LastIndexByte(text, '\n') + 1 }
