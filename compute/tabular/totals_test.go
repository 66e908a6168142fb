package tabular

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// Rows of totals are refused with their line, and --totals settles it either way. In the tables, | ends a line, and > marks a row of totals.
func TestTotals(t *testing.T) {
	const sales = "region,qty,amount|West,3,100.50|North,7,200.25|"
	const days = "day,region,amount|2024-01-01,West,100.50|2024-01-02,North,200.25|"
	for _, table := range []string{
		sales + ">Total,10,300.75",
		sales + ">TOTAL:,11,999",
		sales + ">Grand Total,10,300.76",
		sales + ">Итого,10,300.75",
		sales + ">合計,10,300.75",
		sales + ">All regions,10,300.75",
		sales + ">World,10,300.75",
		sales + ",,|>Total,10,300.75|>Average,5,150.38|Source: the shop,,",
		days + ">,,300.75",
		days + ">,Summe,300.75",
		days + ">Total,both,310",
		"region;price;amount|West;2,5;1.100,50 €|North;3,5;200,25 €|>Gesamt;3,0;1.300,75 €",
		"name,amount|a,-$5.00|b,$20.00|c,($2.50)|>,$12.50",
		"qty,amount|3,100.50|7,200.25|1,5|>11,305.75",
		"region,people|>Total,350|West,100|North,250",
		"region,city,n|West,a,10|West,b,20|>West Total,,30|North,c,5|>North Total,,5|>Grand Total,,35",
		"year,city,n|2023,a,10|2023,b,21|>2023,,31|2024,c,5|2024,d,8|>2024,,13|>,,44",
		"k,n|a,1|b,2|>Subtotal,3|c,4|d,4|>Subtotal,8|>Total,11|e,5|f,1|>Subtotal,6|>Total,6|>Grand total,17",
		"region,city,n|West,a,10|>West,,10|North,b,5|North,c,7|>North,,12|>,,22",
		"k,n|a,10|>a Total,10|b,5|c,7|>b Total,12|>Grand Total,22",
		"k,n|a,5|,5|b,7|>Total,17",
		"day,hours|2024-01-01,8:15|2024-01-02,7:50|>Total,16:05",
		"region,city,amount|West,a,100.50|North,b,200.25|>Yekun,,300.75",
		"amount,id,region|355.99,4,North|4737.71,3,South|>5093.70,,",
		"r,v|a,10 kg|b,20 kg|d,7 kg|>Total,37 kg",
		"r,v|a,10|b,20|d,7|>Total (3 items),37",
		"r,v|>All regions,37|a,10|b,20|d,7",
		// These have none.
		"k,n|a,1|,1|b,1|,1",
		"f,a,b,c,n|Total,5,23,7,1|Sum,12,2,12,2|Total,7,25,8,3|Total,8,15,10,4",
		"company,stations,sales|Shell,3,100.50|BP,7,200.25|Total,9,250.00",
		"company,rank,sales|Shell,1,100.50|BP,2,200.25|Total,3,50.00",
		"company,sales|Shell,100|BP,200|Total,150",
		"company,sales|Shell,1|Total,1|BP,1",
		"company,sales,note|Shell,100,|BP,200,|Total,150,",
		"id,name,amount|1,a,10|2,b,20|3,,30",
		"id,amount|1,100.25|2,200.50|3,300.75",
		"k,v|a,10|b,20|,30",
		"k,v|a,100|b,200|,300|c,400|All Saints,5",
		"k,v|a,0|b,0|c,0|,0",
		days + "2024-01-03,,300.75",
		days + ",,17.10",
	} {
		first, totals, rows := int64(0), int64(0), int64(-1)
		for i, row := range strings.Split(table, "|") {
			if strings.HasPrefix(row, ">") {
				if totals++; first == 0 {
					first = int64(i + 1)
				}
			}
			if row != ",," {
				rows++
			}
		}
		path := save(t, "t.csv", strings.NewReplacer("|", "\n", ">", "").Replace(table))
		cache := t.TempDir()
		for flag, want := range map[string]int64{"skip": rows - totals, "count": rows} {
			got, err := Open(t.Context(), []string{path}, Options{Totals: flag, block: 20}, cache)
			if err != nil || got.Files[0].Rows != want || got.Files[0].Totals != rows-want {
				t.Errorf("%s with --totals %s: %+v, %v; want %d rows", table, flag, got, err, want)
			}
		}
		_, err := Open(t.Context(), []string{path}, Options{}, cache)
		var e *Error
		if first == 0 && err != nil || first > 0 && (!errors.As(err, &e) || e.Line != first || !strings.Contains(e.Fix, "--totals skip")) {
			t.Errorf("%s: %v, want totals in line %d", table, err, first)
		}
	}
}

func TestTotalsWithOptions(t *testing.T) {
	checkShapes(t, ".csv", Options{Totals: "skip"}, []shapeCase{
		{"day,n\n2024-01-31,5\n2024-02-01,7\nTotal,12\n", "day n|2024-01-31 5|2024-02-01 7"},
		{"k,n\na,5\nb,7\nSubtotal,12\nc,1\nd,2\nSubtotal,9\ne,1\n", "line 7: the file has rows of totals, and this row looks like one"},
	})
	checkShapes(t, ".csv", Options{Text: []string{"k"}}, []shapeCase{
		{"k,n\na,5\nb,7\nTotal,12\n", "k n|a 5|b 7|Total 12"},
		{"k,n\n01234,5\n56789,7\nTotal,12\n", "line 4: the last row seems to have totals"},
	})
}

// Tables of small numbers with missing cells have no totals, though some of their cells are sums by chance.
func TestTotalsByChanceAreRare(t *testing.T) {
	rng := rand.New(rand.NewPCG(7, 4))
	var refused []string
	for range 300 {
		text := "name,qty,price\n"
		for range 3 + rng.IntN(10) {
			cells := []string{[]string{"Shell", "BP", "Total", "All Oil"}[rng.IntN(4)], fmt.Sprint(1 + rng.IntN(9)), fmt.Sprint(rng.IntN(100))}
			if at := rng.IntN(12); at < 3 && cells[0] != "Total" {
				cells[at] = ""
			}
			text += strings.Join(cells, ",") + "\n"
		}
		if _, err := Open(t.Context(), []string{save(t, "t.csv", text)}, Options{}, ""); err != nil {
			refused = append(refused, fmt.Sprintf("%q: %v\n", text, err))
		}
	}
	if len(refused) > 3 {
		t.Error(refused)
	}
}
