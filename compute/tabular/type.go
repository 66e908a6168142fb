package tabular

import (
	"fmt"

	"github.com/parquet-go/parquet-go"
)

// Type is what all cells of a column are.
type Type struct {
	// Name is what SQL calls the type: VARCHAR, BIGINT, DECIMAL, DOUBLE, BOOLEAN, DATE, TIME, TIMESTAMP, TIMESTAMP_NS or
	// TIMESTAMP WITH TIME ZONE.
	Name string
	// Scale is how many digits a DECIMAL has after the point. It has 18 in all, or 38 if Wide is set.
	Scale int
	Wide  bool

	way
	styled bool   // numbers may need plainNumber
	given  bool   // Options.Types has set the type, so no cell is proven to have it
	format string // of dates and times, if it was given
	nested bool   // all texts are JSON objects or lists
	utc    bool   // the texts are times, which are rewritten in UTC so that the alphabet orders them
}

// way is how one file writes the cells of a column.
type way struct {
	comma    bool // numbers have a decimal comma
	dayFirst bool // dates begin with the day, if they do not begin with the year
	padded   bool // a blank before each text is no part of it
}

// How many digits a DECIMAL has.
const (
	precision     = 18
	widePrecision = 38
)

// String returns the type as SQL writes it.
func (t Type) String() string {
	switch {
	case t.Name == decimal && t.Wide:
		return fmt.Sprintf("DECIMAL(%d,%d)", widePrecision, t.Scale)
	case t.Name == decimal:
		return fmt.Sprintf("DECIMAL(%d,%d)", precision, t.Scale)
	}
	return t.Name
}

// The names of types.
const (
	text        = "VARCHAR"
	bigint      = "BIGINT"
	decimal     = "DECIMAL"
	double      = "DOUBLE"
	boolean     = "BOOLEAN"
	day         = "DATE"
	timeOfDay   = "TIME"
	timestamp   = "TIMESTAMP"
	timestampNS = "TIMESTAMP_NS"
	timestampTZ = "TIMESTAMP WITH TIME ZONE"
)

// node returns how Parquet keeps a type.
func (t Type) node() parquet.Node {
	switch t.Name {
	case bigint:
		return parquet.Leaf(parquet.Int64Type)
	case decimal:
		if t.Wide {
			return parquet.Decimal(t.Scale, widePrecision, parquet.FixedLenByteArrayType(16))
		}
		return parquet.Decimal(t.Scale, precision, parquet.Int64Type)
	case double:
		return parquet.Leaf(parquet.DoubleType)
	case boolean:
		return parquet.Leaf(parquet.BooleanType)
	case day:
		return parquet.Date()
	case timeOfDay:
		return parquet.TimeAdjusted(parquet.Microsecond, false)
	case timestamp:
		return parquet.TimestampAdjusted(parquet.Microsecond, false)
	case timestampNS:
		return parquet.TimestampAdjusted(parquet.Nanosecond, false)
	case timestampTZ:
		return parquet.TimestampAdjusted(parquet.Microsecond, true)
	}
	if t.nested {
		return parquet.JSON()
	}
	return parquet.String()
}
