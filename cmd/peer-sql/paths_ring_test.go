package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/tier"
)

// Parquet files with different types, and the columns from their paths, give the same rows whole, distributed, shuffled, durable and stored.
func TestDifferentFilesAtPeers(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	home, _ := ring(t, 1)
	folder := files(t, "ids.csv", "id,name\n1,a\n2,b\n3,b\n")
	for i, amount := range []string{"10", "0.49", "0.49"} {
		dir := fmt.Sprintf("p/year=%d", 2023+min(i, 1))
		if err := os.MkdirAll(filepath.Join(folder, dir), 0o700); err != nil {
			t.Fatal(err)
		}
		if _, wrong := peer(t, folder, fmt.Sprintf("select %d as id, %s as amount", i+1, amount), "--out", fmt.Sprintf("%s/[%d].parquet", dir, i)); wrong != "" {
			t.Fatal(wrong)
		}
	}
	const query = "select year, max(p.filename) as file, sum(amount) as total from 'p/**' p join 'ids.csv' using (id) group by year order by year"
	const want = "year,file,total\n2023,p/year=2023/[0].parquet,10.00\n2024,p/year=2024/[2].parquet,0.98\n"
	for flags, step := range map[string]string{"": "", "--share-from 1": "answer", "--share-from 1 --move-from 1": "move", "--durable": "answer"} {
		got, told := peer(t, folder, append(strings.Fields(flags), query, "--home", home, "-o", "csv")...)
		if got != want || !strings.Contains(told, step) {
			t.Errorf("%s: %s%s", flags, got, told)
		}
	}
	_, told := peer(t, folder, "create table sums as "+query, "--home", home)
	if got, more := peer(t, folder, "from sums", "--home", home, "-o", "csv"); got != want {
		t.Errorf("stored: %s%s%s", got, told, more)
	}
}
