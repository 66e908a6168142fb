package tablefmt

import "testing"

func TestRowsSum(t *testing.T) {
	t.Parallel()
	const old, summed = "a-crc.rows/X", "daily.rows/X-crccbf43926" // the check value of CRC-32
	for _, c := range []struct {
		key, value string
		fits       bool
	}{
		{summed, "123456789", true},
		{summed, "123456780", false},
		{summed, "PAR1", false},
		{old, "PAR1 and more", true},
		{old, "junk", false},
		{old, "", false},
	} {
		var sum RowsSum
		for i := range len(c.value) {
			_, _ = sum.Write([]byte{c.value[i]})
		}
		if sum.Fits(c.key) != c.fits {
			t.Errorf("%q fits %s: %t", c.value, c.key, !c.fits)
		}
	}
}
