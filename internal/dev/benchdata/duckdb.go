//go:build duckdb

package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	_ "github.com/duckdb/duckdb-go/v2" // the driver
)

func init() {
	words.systems["duckdb"], sorting.systems["duckdb"], pageRank.systems["duckdb"] = wordsByDuckDB, sorter(sortByDuckDB), ranksByDuckDB
}

// withDuckDB calls a function with a database in memory, which has a thread for each core and fetches no extensions.
func withDuckDB(s setup, use func(*sql.DB) error) error {
	db, err := sql.Open("duckdb", fmt.Sprintf("?threads=%d&autoinstall_known_extensions=false", s.cores))
	if err != nil {
		return err
	}
	if _, err = db.Exec("set temp_directory = " + quote(filepath.Join(s.dir, "duckdb"))); err == nil {
		err = use(db)
	}
	return errors.Join(err, db.Close())
}

// quote returns a text as SQL writes it.
func quote(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// digestRows returns the digest of the answer to a query whose rows have a key and a number.
func digestRows(ctx context.Context, db *sql.DB, query string) (digest uint64, err error) {
	rows, err := db.QueryContext(ctx, query)
	if err != nil {
		return 0, err
	}
	defer rows.Close()
	for rows.Next() {
		var key string
		var n int
		if err := rows.Scan(&key, &n); err != nil {
			return 0, err
		}
		digest += digestOf(key, n)
	}
	return digest, rows.Err()
}

func wordsByDuckDB(ctx context.Context, s setup, watch *stopwatch) (digest uint64, err error) {
	files, err := sources(s)
	if err != nil {
		return 0, err
	}
	for i := range files {
		files[i] = quote(files[i])
	}
	// The pattern matches what unicode.IsSpace does not.
	query := `select word, count(*) from (select unnest(regexp_extract_all(content, '[^\t-\r\x{85}\pZ]+')) as word
		from read_text([` + strings.Join(files, ",") + `])) group by word`
	err = withDuckDB(s, func(db *sql.DB) error {
		return watch.time(func() (err error) {
			digest, err = digestRows(ctx, db, query)
			return err
		})
	})
	return digest, err
}

func sortByDuckDB(ctx context.Context, s setup, from, to string) error {
	return withDuckDB(s, func(db *sql.DB) error {
		_, err := db.ExecContext(ctx, fmt.Sprintf(`set memory_limit = '%dMiB';
			copy (from read_csv(%s, header = false, auto_detect = false, columns = {'line': 'varchar'}) order by line) to %s (format csv, header false)`,
			sortMemory>>20, quote(from), quote(to)))
		return err
	})
}

// ranksByDuckDB has the links in a table before the time begins, as plain Go has them in a map.
func ranksByDuckDB(ctx context.Context, s setup, watch *stopwatch) (digest uint64, err error) {
	g := newGraph(s)
	var links []byte
	for node := range len(g) {
		for _, to := range g[node] {
			links = append(strconv.AppendInt(append(strconv.AppendInt(links, int64(node), 10), ','), int64(to), 10), '\n')
		}
	}
	file := filepath.Join(s.dir, "pairs")
	if err := os.WriteFile(file, links, 0o600); err != nil {
		return 0, err
	}
	load := fmt.Sprintf(`create table links as from read_csv(%s, header = false, columns = {'source': 'bigint', 'target': 'bigint'});
		create table ranks as select range as node, %d::bigint as rank from range(%d)`, quote(file), firstRank, len(g))
	step := fmt.Sprintf(`create or replace table ranks as select node, sum(share)::bigint as rank from (
		select target as node, rank * 85 // 100 // %d as share from ranks join links on node = source
		union all select node, %d from ranks) group by node;`, rankLinks, baseRank)
	err = withDuckDB(s, func(db *sql.DB) error {
		if _, err := db.ExecContext(ctx, load); err != nil {
			return err
		}
		return watch.time(func() error {
			if _, err := db.ExecContext(ctx, strings.Repeat(step, rankIterations)); err != nil {
				return err
			}
			digest, err = digestRows(ctx, db, "select node::varchar, rank from ranks")
			return err
		})
	})
	return digest, err
}
