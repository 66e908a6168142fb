package tablerows

import (
	"fmt"
	"math"
	"math/big"
	"reflect"
	"strconv"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"
)

// convert sets a Go value to that of a column, or returns an error if it would change.
type convert func(from parquet.Value, to reflect.Value) error

// converter returns an error if no value of a column fits into a type.
func converter(t reflect.Type, column parquet.Type) (convert, error) {
	var logical any
	if l := column.LogicalType(); l != nil {
		logical = l.Value
	}
	var c convert
	switch l := logical.(type) {
	case *format.DecimalType:
		c = fromDecimal(t, int(l.Scale))
	case *format.DateType:
		c = fromTime(t, func(v parquet.Value) time.Time { return time.Unix(int64(v.Int32())*24*60*60, 0) })
	case *format.TimestampType:
		unit := l.Unit.Value.Duration()
		perSecond := int64(time.Second / unit)
		c = fromTime(t, func(v parquet.Value) time.Time {
			return time.Unix(v.Int64()/perSecond, v.Int64()%perSecond*int64(unit))
		})
	case *format.IntType:
		c = fromInteger(t, l.IsSigned)
	case *format.UUIDType:
		c = fromBytes(t, func(b []byte) string { return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:]) })
	case nil, *format.StringType, *format.EnumType, *format.JsonType:
		c = fromPlain(t, column.Kind())
	}
	if c == nil {
		name := t.Kind().String()
		if t == timeType {
			name = t.String()
		}
		return nil, fmt.Errorf("it has the type %s, which does not fit into the type %s: change the field, or cast the column in SQL", column, name)
	}
	return c, nil
}

func fromPlain(t reflect.Type, kind parquet.Kind) convert {
	switch {
	case kind == parquet.Boolean && t.Kind() == reflect.Bool:
		return func(from parquet.Value, to reflect.Value) error {
			to.SetBool(from.Boolean())
			return nil
		}
	case kind == parquet.Int32 || kind == parquet.Int64:
		return fromInteger(t, true)
	case kind == parquet.ByteArray:
		return fromBytes(t, func(b []byte) string { return string(b) })
	case kind == parquet.Float && isNumber(t):
		return func(from parquet.Value, to reflect.Value) error { return setFloat(to, float64(from.Float())) }
	case kind == parquet.Double && isNumber(t):
		return func(from parquet.Value, to reflect.Value) error { return setFloat(to, from.Double()) }
	}
	return nil
}

func isNumber(t reflect.Type) bool { return t.Kind() >= reflect.Int && t.Kind() <= reflect.Float64 }

func fromBytes(t reflect.Type, text func([]byte) string) convert {
	if t.Kind() != reflect.String && !isBytes(t) {
		return nil
	}
	return func(from parquet.Value, to reflect.Value) error {
		if to.Kind() == reflect.String {
			to.SetString(text(from.ByteArray()))
		} else {
			to.SetBytes(append([]byte{}, from.ByteArray()...))
		}
		return nil
	}
}

func fromTime(t reflect.Type, instant func(parquet.Value) time.Time) convert {
	if t != timeType {
		return nil
	}
	return func(from parquet.Value, to reflect.Value) error {
		*to.Addr().Interface().(*time.Time) = instant(from).UTC()
		return nil
	}
}

func fromInteger(t reflect.Type, signed bool) convert {
	if !isNumber(t) {
		return nil
	}
	return func(from parquet.Value, to reflect.Value) error {
		n := from.Int64()
		switch {
		case from.Kind() == parquet.Int32 && signed:
			n = int64(from.Int32())
		case from.Kind() == parquet.Int32:
			n = int64(from.Uint32())
		case !signed && n < 0:
			return setBig(to, new(big.Int).SetUint64(uint64(n)))
		}
		if to.CanInt() && !to.OverflowInt(n) {
			to.SetInt(n)
			return nil
		}
		return setBig(to, big.NewInt(n))
	}
}

// fromDecimal gives a float the nearest value, as Go does for a literal. A string gets all digits.
func fromDecimal(t reflect.Type, scale int) convert {
	if !isNumber(t) && t.Kind() != reflect.String || scale < 0 || scale > 100 {
		return nil
	}
	unit := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(scale)), nil)
	return func(from parquet.Value, to reflect.Value) error {
		digits := new(big.Int)
		switch from.Kind() {
		case parquet.Int32:
			digits.SetInt64(int64(from.Int32()))
		case parquet.Int64:
			digits.SetInt64(from.Int64())
		default: // two's complement
			b := from.ByteArray()
			if digits.SetBytes(b); len(b) > 0 && b[0] >= 0x80 {
				digits.Sub(digits, new(big.Int).Lsh(big.NewInt(1), uint(8*len(b))))
			}
		}
		switch n := new(big.Rat).SetFrac(digits, unit); {
		case to.Kind() == reflect.String:
			to.SetString(n.FloatString(scale))
		case n.IsInt():
			return setBig(to, n.Num())
		case to.CanFloat():
			f, _ := n.Float64()
			to.SetFloat(f)
		default:
			return misfit(n.FloatString(scale), to)
		}
		return nil
	}
}

func setBig(to reflect.Value, n *big.Int) error {
	switch {
	case to.CanInt() && n.IsInt64() && !to.OverflowInt(n.Int64()):
		to.SetInt(n.Int64())
	case to.CanUint() && n.IsUint64() && !to.OverflowUint(n.Uint64()):
		to.SetUint(n.Uint64())
	case to.CanFloat():
		f, accuracy := n.Float64()
		if to.SetFloat(f); accuracy != big.Exact || to.Float() != f {
			return misfit(n.String(), to)
		}
	default:
		return misfit(n.String(), to)
	}
	return nil
}

func setFloat(to reflect.Value, f float64) error {
	switch {
	case to.CanFloat():
		if to.SetFloat(f); to.Float() == f || math.IsNaN(f) {
			return nil
		}
	case f == math.Trunc(f) && math.Abs(f) <= 1<<53: // a larger one may have been rounded
		return setBig(to, big.NewInt(int64(f)))
	}
	return misfit(strconv.FormatFloat(f, 'g', -1, 64), to)
}

func misfit(number string, to reflect.Value) error {
	return fmt.Errorf("%s does not fit into the type %s: change the field, or cast the column in SQL", number, to.Kind())
}
