package shuffle

// Format says what the records of an input are. The zero value is lines of text.
type Format struct {
	// Whole makes the whole input one record, instead of each line.
	Whole bool `json:"whole,omitempty"`
	// Gzip says that the input is compressed, by gzip or by zstd: its first bytes tell which. One field stands for both, so that a
	// release that cannot read zstd fails, and does not take the bytes for text.
	Gzip bool `json:"gzip,omitempty"`
	// UTF16 says that the input is text in UTF-16 with a byte-order mark. Its lines are returned in UTF-8. A compressed input needs no
	// such setting.
	UTF16 bool `json:"utf16,omitempty"`
	// CR says that a carriage return alone ends a line too, as in the files of old Macs.
	CR bool `json:"cr,omitempty"`
	// MaxRecord is the largest size of a record in bytes. The default is 16 MiB, the most is [MaxRecord].
	MaxRecord int `json:"maxRecord,omitempty"`
}

const defaultMaxRecord = 16 << 20

// Piece is a part of an input: the records that begin in it.
type Piece struct {
	Offset int64 `json:"offset"`
	Length int64 `json:"length"`
}

// CutOptions has the settings of [Cut].
type CutOptions struct {
	Format Format
	// Piece is the size of a piece in bytes. The default is 32 MiB.
	Piece int64
	// Max is how many pieces there are at most; they get larger instead. The default is 4,096.
	Max int
}

// Cut divides an input into pieces that can be read alone, and of which each record is in exactly one. They follow from the
// size and the options, and so does what a job gives. What can be read from its beginning alone is a single piece: a
// compressed input, one in UTF-16, or a whole one. An empty text has no pieces.
func Cut(size int64, o CutOptions) []Piece {
	if o.Format.Whole || o.Format.Gzip || o.Format.UTF16 {
		return []Piece{{Length: size}}
	}
	if size <= 0 {
		return nil
	}
	if o.Piece <= 0 {
		o.Piece = 32 << 20
	}
	if o.Max <= 0 {
		o.Max = 4096
	}
	n := min((size-1)/o.Piece+1, int64(o.Max))
	length := (size-1)/n + 1
	var pieces []Piece
	for at := int64(0); at < size; at += length {
		pieces = append(pieces, Piece{Offset: at, Length: min(length, size-at)})
	}
	return pieces
}
