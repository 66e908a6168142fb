package spelled

import (
	"fmt"
	"math/big"
	"math/rand/v2"
	"time"
)

// row has the true values of a row.
type row struct {
	id     int
	region string
	amount *big.Rat // nil is null
	at     time.Time
	code   string // looks like a number, and is text
	note   string // "" is null
}

// amountKind says what the amounts of a table are.
type amountKind int

const (
	cents       amountKind = iota
	wholes                 // up to a million, so that 1,234 reads both ways
	thousandths            // so that 1.234 reads both ways
	large                  // whose sum a float64 does not hold
	long                   // with 16 decimals, as PostgreSQL's averages
	floats
)

// scale returns how many decimals the amounts have.
func (k amountKind) scale() int {
	return map[amountKind]int{cents: 2, thousandths: 3, long: 16}[k]
}

// timeKind says what the times of a table are.
type timeKind int

const (
	days     timeKind = iota
	minutes           // of a day, without a zone
	instants          // with a zone, and with up to nine decimals
	clocks            // without a day
)

// table is the truth of a case.
type table struct {
	rows    []row
	amounts amountKind
	times   timeKind
	columns []string
}

func pick[T any](r *rand.Rand, among ...T) T { return among[r.IntN(len(among))] }

// oneIn is true once in n times.
func oneIn(r *rand.Rand, n int) bool { return r.IntN(n) == 0 }

var notes = []string{
	"", "plain", "a, b; c | d", `say "hi"`, "two\nlines", "Windows\r\nlines", "Zoë", "tab\there", `"`, `TV 55" wide`, "=SUM(A1)", "@home", `back\slash`, "it's",
}

// newTable draws a table. With quoted, its codes may be such that only JSON and Parquet can mark them as text.
func newTable(r *rand.Rand, form Form, quoted bool) table {
	t := table{
		amounts: pick(r, cents, cents, cents, cents, wholes, thousandths, large, long, floats),
		times:   pick(r, days, days, days, minutes, minutes, instants, instants, clocks),
		columns: []string{"id", "region", "amount", "t", "code", "note"},
	}
	if form == Windows {
		t.times = pick(r, minutes, instants, instants)
	} else if oneIn(r, 8) {
		t.columns = []string{"region", "id", "amount"} // a row of totals fills all its cells
	}
	codes, nulls, early := r.IntN(2), pick(r, 0, 0, 2, 2, 7), oneIn(r, 4)
	if quoted {
		codes = r.IntN(3)
	}
	for i, id := range r.Perm(4 + r.IntN(24)) {
		w := row{id: id + 1, region: pick(r, "North", "South", "Saint-Rémy"), at: newTime(r, t.times, early), note: pick(r, notes...)}
		if i < 2 || r.IntN(10) >= nulls {
			w.amount = newAmount(r, t.amounts)
		}
		w.code = []string{
			fmt.Sprintf("%05d", r.IntN(30_000)), fmt.Sprintf("192.168.%d.%d", 100+r.IntN(3), 200+r.IntN(9)), pick(r, "1.1", "1.10", "1.2", "1.20", "2.0"),
		}[codes]
		if i == 0 && codes == 0 {
			w.code = "01067" // without a leading zero they would be numbers
		}
		t.rows = append(t.rows, w)
	}
	return t
}

func newAmount(r *rand.Rand, kind amountKind) *big.Rat {
	size, sign := pick[int64](r, 10, 100, 1000, 50_000), pick[int64](r, 1, 1, 1, -1)
	switch kind {
	case wholes:
		return big.NewRat(sign*(1+r.Int64N(19*size)), 1)
	case thousandths:
		return big.NewRat(sign*(1000+r.Int64N(900*min(size, 1000))), 1000)
	case large:
		return big.NewRat(1<<53-r.Int64N(1000), 1)
	case long:
		return new(big.Rat).Add(big.NewRat(r.Int64N(size), 1), big.NewRat(r.Int64N(1e16), 1e16))
	case floats:
		return new(big.Rat).SetFloat64(float64(sign*size) * r.Float64())
	default:
		return big.NewRat(sign*(1+r.Int64N(100*size)), 100)
	}
}

// newTime draws a time around the turn of a year. With early, its day could also be a month.
func newTime(r *rand.Rand, kind timeKind, early bool) time.Time {
	day, clock := 1+r.IntN(28), time.Duration(r.IntN(24*60))*time.Minute
	if early {
		day = 1 + r.IntN(12)
	}
	at := time.Date(2023, time.Month(9+r.IntN(8)), day, 0, 0, 0, 0, time.UTC)
	switch kind {
	case minutes:
		return at.Add(clock)
	case instants:
		return at.Add(clock + time.Duration(r.Int64N(int64(time.Minute))).Truncate(pick(r, time.Second, time.Millisecond, time.Microsecond, 1)))
	case clocks:
		return time.Date(0, 1, 1, 0, 0, 0, 0, time.UTC).Add(clock)
	default:
		return at
	}
}

// sum returns the sum of the amounts, or nil if there is none.
func sum(rows []row) (total *big.Rat) {
	for _, w := range rows {
		if w.amount != nil {
			if total == nil {
				total = new(big.Rat)
			}
			total.Add(total, w.amount)
		}
	}
	return total
}
