package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strconv"

	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/internal/codec"
	"github.com/chorus-net/chorus/internal/tablerows"
	"github.com/chorus-net/chorus/overlay"
)

// sales filters, groups and adds the rows of Parquet files.
var sales = &workload{name: "sql", prepare: writeSales, systems: map[string]system{chorus: salesByChorus}, python: []string{"spark", "dask"}}

const (
	saleFiles = 8
	saleRows  = 12_000_000
)

type sale struct {
	region   int32
	cents    int64
	quantity int32
	customer int64
}

func writeSales(s setup) error {
	if _, err := sql.Find(); err != nil {
		return fmt.Errorf("%w; or leave the workload sql out", err)
	}
	shape, shapeErr := tablerows.ShapeOf(reflect.TypeFor[struct{}](), reflect.TypeFor[sale]())
	values, codecErr := codec.For[sale]()
	if err := errors.Join(shapeErr, codecErr, os.Mkdir(filepath.Join(s.dir, "sales"), 0o700)); err != nil {
		return err
	}
	return inParallel(saleFiles, func(i int) error {
		layout, err := shape.Layout()
		if err != nil {
			return err
		}
		f, err := os.Create(filepath.Join(s.dir, "sales", fmt.Sprint(i, ".parquet")))
		if err != nil {
			return err
		}
		buffer, random := bufio.NewWriter(f), rand.New(rand.NewPCG(1, uint64(i)))
		w := layout.NewWriter(buffer)
		var b []byte
		for n := s.scaled(saleRows / saleFiles); n > 0 && err == nil; n-- {
			if b, err = values.Append(b[:0], sale{random.Int32N(1000), random.Int64N(1e6), random.Int32N(50), random.Int64N(1e9)}); err == nil {
				err = w.Write(nil, b)
			}
		}
		return errors.Join(err, w.Close(), buffer.Flush(), f.Close())
	})
}

func salesByChorus(ctx context.Context, s setup, watch *stopwatch) (digest uint64, err error) {
	cache, err := os.MkdirTemp(s.dir, "cache-")
	if err != nil {
		return 0, err
	}
	q := sql.Question{SQL: "select region, sum(cents * quantity) as total from 'sales/*.parquet' where quantity < 40 group by region", Folder: s.dir, Cache: cache}
	err = withPeer(ctx, s, func(node *overlay.Node) error {
		return watch.time(func() error {
			for row, err := range overlay.Query[struct{ Region, Total int }](ctx, node, q) {
				if err != nil {
					return err
				}
				digest += digestOf(strconv.Itoa(row.Region), row.Total)
			}
			return nil
		})
	})
	return digest, err
}
