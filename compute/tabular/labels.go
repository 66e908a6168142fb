package tabular

import (
	"bytes"
	"strings"
	"unicode"
	"unicode/utf8"
)

// label says how clearly a cell calls its row one of totals.
type label uint8

const (
	noLabel    label = iota
	nearTotal        // words that are often a name: "All", "West Total", "Total Wine"
	maybeTotal       // a word that is seldom a name or a category: "Total"
	sureTotal        // "Grand total", "Subtotal", "Total:"
	average          // "Average"
)

// labels are what spreadsheets and reports write before sums, in lower case.
var labels = func() map[string]label {
	all := make(map[string]label)
	for kind, words := range map[label]string{
		nearTotal: "all,overall,alle,ergebnis,zusammen,ensemble,somme,tous,todos,tutti,soma,som",
		maybeTotal: "total,totals,sum,gesamt,summe,insgesamt,totaux,suma,totales,totale,totali,somma,totais," +
			"totaal,summa,totalt,i alt,yhteensä,razem,ogółem,celkem,spolu,összesen,ukupno,skupaj,kokku,toplam,jumlah,tổng,σύνολο," +
			"итого,всего,итог,сумма,разом,всього,общо,合计,总计,合計,總計,総計,計,합계,총계,المجموع,الإجمالي,סה\"כ,कुल,รวม",
		sureTotal: "grand total,grand totals,subtotal,subtotals,sub total,sub-total,sum total,total result,gesamtsumme,gesamtergebnis,gesamtbetrag,endsumme," +
			"zwischensumme,teilergebnis,total général,sous-total,total general,total geral,totale complessivo,totale generale,subtotale," +
			"eindtotaal,subtotaal,totalsumma,delsumma,suma końcowa,genel toplam,ara toplam,tổng cộng,общий итог,小计,小計,소계",
		average: "average,avg,mean,durchschnitt,mittelwert,moyenne,promedio,média,gemiddelde,среднее,平均",
	} {
		for word := range strings.SplitSeq(words, ",") {
			all[word] = kind
		}
	}
	return all
}()

// labelStarts and labelEnds are set at the trigram of the first and of the last three bytes of each label. They rule out most cells quickly.
var labelStarts, labelEnds = func() (starts, ends [4096]bool) {
	for word := range labels {
		first, size := utf8.DecodeRuneInString(word)
		for _, spelling := range []string{word, strings.ToUpper(word), string(unicode.ToUpper(first)) + word[size:]} {
			starts[trigram([]byte(spelling))], ends[trigram([]byte(spelling[len(spelling)-3:]))] = true, true
		}
	}
	return starts, ends
}()

// trigram returns a hash of the first three bytes of a text that ignores the case of ASCII letters.
func trigram(b []byte) uint32 {
	return (uint32(b[0]) | uint32(b[1])<<8 | uint32(b[2])<<16 | 0x202020) * 2654435761 >> 20
}

// maxLabel is how many bytes a label has at most.
const maxLabel = 60

// totalLabel returns what a cell says about its row. A label may have other words beside it, as in "West Total" or "Total 2024".
func totalLabel(text []byte) label {
	if len(text) < 3 || len(text) > maxLabel {
		return noLabel
	}
	colon := text[len(text)-1] == ':'
	if isOrnament(rune(text[0])) || isOrnament(rune(text[len(text)-1])) {
		text = bytes.TrimFunc(text, isOrnament)
	}
	if len(text) < 3 || !labelStarts[trigram(text)] && !labelEnds[trigram(text[len(text)-3:])] {
		return noLabel
	}
	words := strings.Fields(strings.ToLower(string(text)))
	kind := labels[strings.Join(words, " ")]
	switch {
	case kind == maybeTotal && colon:
		return sureTotal
	case kind != noLabel || len(words) < 2:
		return kind
	case labels[words[0]] != noLabel && labels[words[0]] != average, labels[words[len(words)-1]] != noLabel && labels[words[len(words)-1]] != average:
		return nearTotal
	}
	return noLabel
}

// rowLabel returns the first label in a row, and the number of its cell. Only in the first two cells with a value may it have other words beside it.
func rowLabel(cells []cell) (label, int) {
	const longest = 24 // of the words in labels
	values := 0
	for i, c := range cells {
		if len(c.text) == 0 {
			continue
		}
		if values++; values > 2 && len(c.text) > longest || isDigitRune(rune(c.text[0])) && isDigitRune(rune(c.text[len(c.text)-1])) {
			continue
		}
		if kind := totalLabel(c.text); kind > nearTotal || kind == nearTotal && values <= 2 {
			return kind, i
		}
	}
	return noLabel, 0
}

// isOrnament reports whether a character may stand around a label.
func isOrnament(c rune) bool {
	return c == ':' || c == '*' || c == '=' || c == '-' || c == '.' || c == ' '
}

// startsWithLetter reports whether a text begins with a letter of any script.
func startsWithLetter(text []byte) bool {
	c, _ := utf8.DecodeRune(text)
	return unicode.IsLetter(c)
}
