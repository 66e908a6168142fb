package spelled

import (
	"fmt"
	"math/big"
	"math/rand/v2"
	"strconv"
	"strings"
)

// numberStyle is a way to write amounts.
type numberStyle struct {
	comma    bool   // as the decimal sign
	group    string // between thousands
	plus     string // the format of a positive amount
	minus    string // and of a negative one
	trim     bool   // no zeros end the decimals
	exponent bool   // as numpy's savetxt writes floats
	null     string
	demand   Demand
}

// signs are ways to write signs and currencies.
var signs = []struct {
	plus, minus string
	demand      Demand
}{
	{"+%s", "-%s", Plain},
	{"$%s", "-$%s", Settled},
	{"$%s", "($%s)", Settled},
	{"%s €", "-%s €", Settled},
	{"%s", "(%s)", Settled},
	{"%s", "%s-", Named},
	{"%s", "\u2212%s", Named},
	{"EUR %s", "EUR -%s", Named},
	{"%s CR", "%s DR", Named},
}

func newNumberStyle(r *rand.Rand, kind amountKind, comma bool) numberStyle {
	s := numberStyle{comma: comma, plus: "%s", minus: "-%s", exponent: kind == floats && oneIn(r, 2)}
	if kind != floats && kind != long {
		other := map[bool]string{false: ",", true: "."}[comma]
		s.group = pick(r, "", "", "", other, other, pick(r, " ", "\u00a0", "\u202f", "'"))
		if s.trim = s.group == "" && oneIn(r, 3); oneIn(r, 3) {
			sign := pick(r, signs...)
			s.plus, s.minus, s.demand = sign.plus, sign.minus, sign.demand
		}
	}
	if oneIn(r, 3) {
		s.null = pick(r, "NA", "n/a", "N/A", "NULL", `\N`, "#N/A", "-", "unknown")
	}
	if s.null != "" || s.group == "'" || readsBothWays(kind) && (s.group != "" || kind == thousandths) {
		s.demand = max(s.demand, Settled)
	}
	return s
}

// readsBothWays reports whether a file with such amounts may not show its decimal sign.
func readsBothWays(kind amountKind) bool { return kind == wholes || kind == thousandths }

// write returns an amount in the style.
func (s numberStyle) write(v *big.Rat, kind amountKind) string {
	if v == nil {
		return s.null
	}
	size := new(big.Rat).Abs(v)
	digits := size.FloatString(kind.scale())
	if f, _ := size.Float64(); s.exponent {
		digits = strconv.FormatFloat(f, 'e', 18, 64)
	} else if kind == floats {
		digits = strconv.FormatFloat(f, 'g', -1, 64)
	}
	whole, decimals, _ := strings.Cut(digits, ".")
	if s.trim {
		decimals = strings.TrimRight(decimals, "0")
	}
	for at := len(whole) - 3; at > 0; at -= 3 {
		whole = whole[:at] + s.group + whole[at:]
	}
	if decimals != "" {
		whole += map[bool]string{false: ".", true: ","}[s.comma] + decimals
	}
	if v.Sign() < 0 {
		return fmt.Sprintf(s.minus, whole)
	}
	return fmt.Sprintf(s.plus, whole)
}
