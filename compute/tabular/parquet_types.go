package tabular

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
)

// family is a group of Parquet types that can become each other.
type family uint8

const (
	otherFamily family = iota // it joins only with the same type
	intFamily
	decimalFamily
	floatFamily
	timeFamily // dates, and timestamps without a zone
	textFamily
)

// storedType is the type of a column of a Parquet file.
type storedType struct {
	name   string // as SQL calls it; the engine reads two columns of one name as the same type
	family family

	whole, scale int           // digits before and after the point, at most
	unsigned     bool          // of a whole number
	unit         time.Duration // of a date or a timestamp; 0 for INT96
	wide         bool          // it is or has a decimal of more than widePrecision digits, which the engine would misread
}

// The types that columns become when they are joined, beside decimals.
var (
	storedBigint    = intType(64, true)
	storedDouble    = storedType{name: double, family: floatFamily}
	storedText      = storedType{name: text, family: textFamily}
	storedTimestamp = storedType{name: timestamp, family: timeFamily, unit: time.Microsecond}
	storedNanos     = storedType{name: timestampNS, family: timeFamily, unit: time.Nanosecond}
)

func intType(bits int8, signed bool) storedType {
	t := storedType{name: bigint, family: intFamily, whole: 19, unsigned: !signed}
	switch bits {
	case 8:
		t.name, t.whole = "TINYINT", 3
	case 16:
		t.name, t.whole = "SMALLINT", 5
	case 32:
		t.name, t.whole = "INTEGER", 10
	}
	if !signed {
		t.name, t.whole = "U"+t.name, t.whole+int(bits)/64
	}
	return t
}

func decimalType(precision, scale int) storedType {
	return storedType{name: fmt.Sprintf("DECIMAL(%d,%d)", precision, scale), family: decimalFamily, whole: precision - scale, scale: scale, wide: precision > widePrecision}
}

// typeOf returns the type of a column, given as its element of the schema with all descendants.
func typeOf(elements []format.SchemaElement) storedType {
	if len(elements) == 1 && elements[0].RepetitionType.V != format.Repeated {
		return leafType(&elements[0])
	}
	var name strings.Builder
	nestedName(&name, elements, 0)
	return storedType{name: name.String(), wide: slices.ContainsFunc(elements, func(e format.SchemaElement) bool { return leafType(&e).wide })}
}

// maxDepth is how deep the name of a nested type goes.
const maxDepth = 100

// nestedName writes the type of the first element. Writers give the inner elements of lists and maps different names, which do not count.
func nestedName(b *strings.Builder, elements []format.SchemaElement, depth int) {
	e := elements[0]
	end, _ := subtree(elements, 0)
	_, isList := e.LogicalType.Value.(*format.ListType)
	_, isMap := e.LogicalType.Value.(*format.MapType)
	if converted, ok := e.ConvertedType.Get(); ok {
		isList, isMap = isList || converted == deprecated.List, isMap || converted == deprecated.Map || converted == deprecated.MapKeyValue
	}
	switch {
	case end == 1 || depth > maxDepth:
		b.WriteString(leafType(&e).name)
	case isList && elements[1].NumChildren.V == 1 && elements[1].Name != "array" && !strings.HasSuffix(elements[1].Name, "_tuple"):
		nestedName(b, elements[2:], depth+1)
		b.WriteString("[]")
	case isList:
		nestedName(b, elements[1:], depth+1)
	default:
		first := 1
		if isMap && elements[1].NumChildren.V == 2 {
			first = 2
		}
		b.WriteString([]string{"STRUCT(", "MAP("}[first-1])
		for at := first; at < end; at, _ = subtree(elements, at) {
			if at > first {
				b.WriteString(", ")
			}
			if first == 1 {
				b.WriteString(strings.ToLower(elements[at].Name) + " ")
			}
			nestedName(b, elements[at:], depth+1)
		}
		b.WriteString(")")
	}
	if e.RepetitionType.V == format.Repeated {
		b.WriteString("[]")
	}
}

// leafType returns the type of an element without children.
func leafType(e *format.SchemaElement) storedType {
	switch l := e.LogicalType.Value.(type) {
	case *format.StringType, *format.EnumType:
		return storedText
	case *format.JsonType:
		return storedType{name: "JSON", family: textFamily}
	case *format.DecimalType:
		return decimalType(int(l.Precision), int(l.Scale))
	case *format.IntType:
		return intType(l.BitWidth, l.IsSigned)
	case *format.DateType:
		return storedType{name: day, family: timeFamily, unit: 24 * time.Hour}
	case *format.TimestampType:
		switch unit := l.Unit.Value.Duration(); {
		case l.IsAdjustedToUTC:
			return storedType{name: timestampTZ}
		case unit == time.Nanosecond:
			return storedNanos
		default:
			return storedType{name: timestamp, family: timeFamily, unit: unit}
		}
	case *format.TimeType:
		switch {
		case l.IsAdjustedToUTC:
			return storedType{name: "TIME WITH TIME ZONE"}
		case l.Unit.Value.Duration() == time.Nanosecond:
			return storedType{name: "TIME_NS"}
		}
		return storedType{name: timeOfDay}
	case *format.Float16Type:
		return storedType{name: "FLOAT", family: floatFamily}
	case nil:
		return oldType(e)
	default:
		return storedType{name: l.String()}
	}
}

// oldType is leafType for an element without a logical type.
func oldType(e *format.SchemaElement) storedType {
	switch c, ok := e.ConvertedType.Get(); {
	case !ok:
	case c == deprecated.UTF8 || c == deprecated.Enum:
		return storedText
	case c == deprecated.Json:
		return storedType{name: "JSON", family: textFamily}
	case c == deprecated.Decimal:
		return decimalType(int(e.Precision.V), int(e.Scale.V))
	case c == deprecated.Date:
		return storedType{name: day, family: timeFamily, unit: 24 * time.Hour}
	case c == deprecated.TimeMillis || c == deprecated.TimeMicros:
		return storedType{name: timeOfDay}
	case c == deprecated.TimestampMillis:
		return storedType{name: timestamp, family: timeFamily, unit: time.Millisecond}
	case c == deprecated.TimestampMicros:
		return storedTimestamp
	case c >= deprecated.Uint8 && c <= deprecated.Int64:
		return intType(8<<((c-deprecated.Uint8)%4), c >= deprecated.Int8)
	case c == deprecated.Interval:
		return storedType{name: "INTERVAL"}
	}
	switch e.Type.V {
	case format.Boolean:
		return storedType{name: boolean}
	case format.Int32:
		return intType(32, true)
	case format.Int64:
		return storedBigint
	case format.Int96:
		return storedType{name: timestamp, family: timeFamily}
	case format.Float:
		return storedType{name: "FLOAT", family: floatFamily}
	case format.Double:
		return storedDouble
	default:
		return storedType{name: "BLOB"}
	}
}

// digitsIn returns how many digits the numbers of a signed column of INT32 or INT64 have by the statistics, or most if there are none.
func digitsIn(m *format.FileMetaData, leaf, most int) int {
	digits := 1
	for i := range m.RowGroups {
		if m.RowGroups[i].NumRows == 0 {
			continue
		}
		s := &m.RowGroups[i].Columns[leaf].MetaData.Statistics
		for _, b := range [][]byte{s.MinValue, s.MaxValue} {
			n := int64(math.MaxInt64)
			switch len(b) {
			case 4:
				n = int64(int32(binary.LittleEndian.Uint32(b)))
			case 8:
				n = int64(binary.LittleEndian.Uint64(b))
			}
			digits = max(digits, len(strings.TrimPrefix(strconv.FormatInt(n, 10), "-")))
		}
	}
	return min(digits, most)
}

// commonType returns a type for the values of both types. ok is false if there is none. Whether each value fits it shows when it is
// converted: a DOUBLE holds whole numbers only up to 2^53, for example.
func commonType(a, b storedType) (_ storedType, ok bool) {
	if a.family > b.family {
		a, b = b, a
	}
	whole, scale := max(a.whole, b.whole), max(a.scale, b.scale)
	switch {
	case a.name == b.name:
		a.whole = whole
		return a, true
	case a.family == otherFamily || a.family != b.family && b.family > floatFamily:
		return a, false
	case b.family == textFamily:
		return storedText, true
	case b.family == timeFamily && (a.name == storedNanos.name || b.name == storedNanos.name):
		return storedNanos, true
	case b.family == timeFamily:
		return storedTimestamp, true
	case b.family == floatFamily:
		return storedDouble, true
	case b.family == intFamily && whole <= storedBigint.whole:
		t := storedBigint
		t.whole = whole
		return t, true
	}
	return decimalType(whole+scale, scale), true
}

// readable returns the type, or one that the engine reads in place of a wide decimal.
func (t storedType) readable() storedType {
	if t.family != decimalFamily || !t.wide {
		return t
	}
	return decimalType(widePrecision, min(t.scale, max(precision, widePrecision-t.whole)))
}

// element returns the element of a schema for a type that commonType has made.
func (t storedType) element(name string) format.SchemaElement {
	e := format.SchemaElement{Name: name, Type: thrift.New(format.Int64), RepetitionType: thrift.New(format.Optional)}
	switch t.family {
	case decimalFamily:
		digits, scale := int32(t.whole+t.scale), int32(t.scale)
		e.ConvertedType, e.Precision, e.Scale = thrift.New(deprecated.Decimal), thrift.New(digits), thrift.New(scale)
		e.LogicalType.Value = &format.DecimalType{Precision: digits, Scale: scale}
		if digits > precision {
			e.Type, e.TypeLength = thrift.New(format.FixedLenByteArray), thrift.New[int32](16)
		}
	case floatFamily:
		e.Type.V = format.Double
	case timeFamily:
		unit := format.TimeUnit{Value: &format.MicroSeconds{}}
		if t.name == storedNanos.name {
			unit.Value = &format.NanoSeconds{}
		}
		e.LogicalType.Value = &format.TimestampType{Unit: unit}
	case textFamily:
		e.Type.V, e.ConvertedType, e.LogicalType.Value = format.ByteArray, thrift.New(deprecated.UTF8), &format.StringType{}
	case intFamily, otherFamily:
	}
	return e
}
