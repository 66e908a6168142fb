package tabular

import (
	"bytes"
	"regexp"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
)

// look is what a cell resembles that was read as neither a number, a date nor a time.
type look uint8

const (
	likeText    look = iota
	likeValue        // a number, a date or a time, which the alphabet may put into the wrong order
	likeMissing      // a word for a missing value
	likeVersion      // a version or an IP address
)

// These regular expressions match the shape of a cell, or a part of it. For example, the shape of "3 Mai 2024" is "9 m 9999": see shapeOf.
const (
	signs     = `[-+<>=~≈≤≥±(\[ ]*`
	groupsOf  = `(?:9+|9{1,3}(?:[,' _]9{2,3})*[,' _]999|9{1,3}(?:\.999)+)`
	clockOf   = `9{1,4}:99(?::99)?(?:[.,:]9+)?|99?[.h]99(?:\.99)?|99?(?: ?h)`
	zoneOf    = `(?: ?[hz])*(?: ?[-+]9{1,4}(?::99)?)?(?: ?\(?z\)?)?`
	numericOf = `99?[-/]99?[-/]99(?:99)?|99?\. ?99?\. ?9999|99\.99\.99|9999[-/]99?[-/]99?|9999\. ?99\. ?99\.?|99? 99? 9999|9999 ?h ?99? ?h ?99? ?h`
	namedOf   = `(?:9{1,4}h?[-/., ]*(?:h )?)?m[-/., ']*(?:h )?(?:9{1,4}h?(?:[-/., ]+99(?:99)?)?)?`
)

const (
	numberShape = `'?` + signs + `(?:[$u] ?)?` + signs + `(?:` + groupsOf + `(?:[.,](?:9*|-))?|[.,]9+)(?:e[-+]?9+)?[ )\]]*(?:[$u%] ?){0,2}[-+*)\] ]*`
	dateShape   = `[\['(]?(?:[wm][., ]+)?(?:` + numericOf + `|` + namedOf + `|99?\.?[- ]a\.?[- ]9999)` +
		`(?:[-,:_ h]+(?:` + clockOf + `)` + zoneOf + `(?: 9999)?| ?z| h|[-+]99:99)?[\])]?`
	timeShape   = `[-+]?(?:9+ u,? )?9{1,4}:99?(?::99)?(?:[.,]9+)?` + zoneOf + `|99?(?:\.99)? ?h|(?:9+ ?[uh] ?){2,4}`
	periodShape = `99?[/.-]9999|9999[/-]9|h9[-/ ]9999`
)

var (
	valueShapes = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^(?:` + numberShape + `|` + dateShape + `|` + timeShape + `|` + periodShape + `)$`)
	})
	versionShapes = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^9+(?:\.9+){2,}$`) })
)

// words maps the words that may stand in a number or a date to their letter in a shape.
var words = func() map[string]byte {
	all := make(map[string]byte)
	for letter, list := range map[byte]string{
		// Months, weekdays, helping words of dates and times, and units.
		'm': strings.Join(months, " ") + " jan feb mar apr jun jul aug sep sept oct nov dec januar februar märz mär mrz mai juni juli oktober okt dezember dez" +
			" janvier janv février févr mars avril avr juin juillet juil août septembre octobre novembre décembre déc" +
			" enero ene febrero marzo abril abr mayo junio julio agosto ago septiembre octubre noviembre diciembre dic",
		'w': strings.Join(weekdays, " ") + " mon tue tues wed thu thur thurs fri sat sun",
		'h': "t am pm h uhr at de of st nd rd th q bc ad 年 月 日",
		'u': "k m mm cm km g mg kg lb lbs oz l ml ns us µs ms s sec min hr hrs hour hours day days week weeks mons month months year years" +
			" kb mb gb tb kib mib gib tib bn mio mrd million billion cr dr rs kwh °c °f °",
		'z': "z",
		'e': "e",
	} {
		for _, word := range strings.Fields(list) {
			all[word] = letter
		}
	}
	return all
}()

// lookOf tells what a cell resembles. It is generous, since a column of such cells is only refused where a query needs their values.
// The cells of a column have few shapes, so known remembers what the patterns said about these.
func lookOf(b []byte, known *map[string]look) look {
	if isMissing(b) {
		return likeMissing
	}
	if isDuration(b) {
		return likeValue
	}
	var buffer [maxAmount]byte
	shape, ok := shapeOf(b, buffer[:0])
	if !ok {
		return likeText
	}
	l, seen := (*known)[string(shape)]
	if !seen {
		text := string(shape)
		switch {
		case valueShapes().MatchString(text):
			l = likeValue
		case versionShapes().MatchString(text):
			l = likeVersion
		}
		const mostShapes = 256
		if *known == nil || len(*known) == mostShapes {
			*known = make(map[string]look)
		}
		(*known)[text] = l
	}
	if l == likeValue && isCode(b, shape) {
		return likeText
	}
	return l
}

var durations = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^P(?:\d+Y)?(?:\d+M)?(?:\d+W)?(?:\d+D)?(?:T(?:[\d.]+H)?(?:[\d.]+M)?(?:[\d.,]+S)?)?$`)
})

// isDuration reports whether a cell is a duration of ISO 8601, such as PT1H30M.
func isDuration(b []byte) bool {
	return len(b) > 2 && b[0] == 'P' && (b[1] == 'T' || isDigit(b[1])) && isLetter(b[len(b)-1]) && durations().Match(b)
}

// isCode reports whether a cell has the shape of a date or a number, and yet cannot be one: the sort code 40-47-84, the phone number
// 030 123 456, the seat 12E.
func isCode(b, shape []byte) bool {
	c := cursor(b)
	first, _ := c.number(2)
	c.skip("-/.")
	second, _ := c.number(2)
	switch string(shape) {
	case "99-99-99", "99.99.99":
		return min(first, second) > 12 || second == 0 || second > 31
	case "9-9999", "9/9999", "99-9999", "99/9999":
		return first > 12 || second != 19 && second != 20
	}
	return len(b) > 2 && b[0] == '0' && isDigit(b[1]) && bytes.Count(shape, []byte("9 9")) > 1 && !bytes.ContainsAny(shape, "-/.:")
}

// shapeOf appends the shape of a cell: 9 for each digit, $ for a currency, z for the name of a zone, a letter of words for each known
// word and a for another one, and all else as it is. ok is false if the cell has no digit or more than one unknown word, or begins with one.
func shapeOf(b, to []byte) (shape []byte, ok bool) {
	if len(b) > maxAmount {
		return nil, false
	}
	unknown := false
	for len(b) > 0 {
		c, size := utf8.DecodeRune(b)
		switch {
		case isDigit(b[0]):
			to, ok = append(to, '9'), true
		case isBlank(c):
			to = append(to, ' ')
		case c == '−' || c == '–':
			to = append(to, '-')
		case c == '’':
			to = append(to, '\'')
		case unicode.IsLetter(c) || c == '°' || c == '$' || c >= utf8.RuneSelf && unicode.Is(unicode.Sc, c):
			var letter byte
			if letter, size = wordOf(b, ok); letter == 'a' && (unknown || !ok) {
				return nil, false
			}
			to, unknown = append(to, letter), unknown || letter == 'a'
		default:
			to = append(to, b[:size]...)
		}
		b = b[size:]
	}
	return to, ok
}

// wordOf returns the letter of a shape for the word that a text begins with, and the word's size. late says that digits came before.
func wordOf(b []byte, late bool) (letter byte, size int) {
	var buffer [24]byte
	lower := buffer[:0]
	for size < len(b) && len(lower) < 20 {
		c, n := rune(b[size]|0x20), 1
		if b[size] == '$' || b[size] >= utf8.RuneSelf {
			if c, n = utf8.DecodeRune(b[size:]); !unicode.IsLetter(c) && c != '°' && !unicode.Is(unicode.Sc, c) {
				break
			}
			c = unicode.ToLower(c)
		} else if !isLetter(b[size]) {
			break
		}
		lower, size = utf8.AppendRune(lower, c), size+n
	}
	word, rest := b[:size], b[size:]
	letter = words[string(lower)]
	switch {
	case isCurrency(word) && (late || !isLetter(word[size-1]) || len(rest) > 0 && rest[0] != '-'):
		return '$', size
	case late && isZoneName(word):
		return 'z', size
	case late && size > 3 && len(rest) > 1 && rest[0] == '/' && isLetter(rest[1]): // Europe/Berlin
		return 'z', len(b)
	case late && size == 1 && len(rest) > 1 && string(bytes.ToLower(rest)) == ".m.":
		return 'h', len(b)
	case letter == 0, !late && letter == 'u' && string(lower) != "rs":
		return 'a', size
	}
	return letter, size
}

// isMissing reports whether a cell is one of the usual words for a missing value.
func isMissing(b []byte) bool {
	var lower [9]byte
	if len(b) > len(lower) {
		return false
	}
	for i, c := range b {
		if lower[i] = c; isLetter(c) {
			lower[i] |= 0x20
		}
	}
	switch string(lower[:len(b)]) {
	case "na", "n/a", "n.a.", "#n/a", "<na>", "nan", "nat", "null", "(null)", "none", "nil", `\n`, "-", "--", "–", "—", ".", "..", "?",
		"unknown", "missing", "undefined", "tbd", "#div/0!", "#value!", "#ref!", "#num!":
		return true
	}
	return false
}

// isAddress reports whether a number with separators of thousands is also an IPv4 address.
func isAddress(b []byte) bool {
	c := cursor(b)
	for i := range 4 {
		if n, size := c.number(3); size == 0 || n > 255 || i < 3 && !c.take('.') {
			return false
		}
	}
	return len(c) == 0
}
