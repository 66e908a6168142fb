package main

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"math"
	"math/big"
	"runtime"
	"strings"

	"github.com/duckdb/duckdb-go/v2"
)

// averageName is the function that computes avg(x) from three arguments: sum(x) as text, count(x), and whether DuckDB stores x in 16 bits.
//
// DuckDB divides the sum by the count as long double, which SQL lacks, and rounds the quotient to a double. Dividing doubles would differ in
// the last digit about once in a few thousand times.
const averageName = "peer_average"

// longDouble is the precision of C's long double in bits. TestAverage checks it against DuckDB.
var longDouble = func() uint {
	switch {
	case runtime.GOARCH == "arm64" && runtime.GOOS == "linux":
		return 113
	case runtime.GOARCH == "arm64":
		return 53
	}
	return 64
}()

type averageFunc struct{}

// Config implements duckdb.ScalarFunc.
func (averageFunc) Config() duckdb.ScalarFuncConfig {
	kind := func(t duckdb.Type) duckdb.TypeInfo {
		info, err := duckdb.NewTypeInfo(t)
		if err != nil {
			panic(err) // cannot happen for a type without parameters
		}
		return info
	}
	return duckdb.ScalarFuncConfig{
		InputTypeInfos: []duckdb.TypeInfo{kind(duckdb.TYPE_VARCHAR), kind(duckdb.TYPE_BIGINT), kind(duckdb.TYPE_BOOLEAN)},
		ResultTypeInfo: kind(duckdb.TYPE_DOUBLE),
	}
}

// Executor implements duckdb.ScalarFunc.
func (averageFunc) Executor() duckdb.ScalarFuncExecutor {
	return duckdb.ScalarFuncExecutor{RowExecutor: func(values []driver.Value) (any, error) {
		sum, _ := values[0].(string)
		count, _ := values[1].(int64)
		short, _ := values[2].(bool)
		return average(sum, count, short)
	}}
}

// average divides a decimal number as DuckDB's avg does.
func average(sum string, count int64, short bool) (any, error) {
	whole, digits, _ := strings.Cut(sum, ".")
	value, ok := new(big.Int).SetString(whole+digits, 10)
	if !ok || count < 0 {
		return nil, fmt.Errorf("%q has no average", sum)
	}
	if count == 0 {
		return nil, nil
	}
	precision := longDouble
	if short {
		precision = 53
	}
	number := func() *big.Float { return new(big.Float).SetPrec(precision) }
	scale := number().SetFloat64(math.Pow10(len(digits)))
	by := number().Mul(number().SetInt64(count), scale)
	mean, _ := number().Quo(number().SetInt(value), by).Float64()
	return mean, nil
}

// addAverage registers the function averageName with DuckDB.
func addAverage(db *sql.DB) error {
	c, err := db.Conn(context.Background())
	if err != nil {
		return err
	}
	defer c.Close()
	return duckdb.RegisterScalarUDF(c, averageName, averageFunc{})
}

var _ duckdb.ScalarFunc = averageFunc{}
