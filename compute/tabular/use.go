package tabular

// Use says what a query does with a column: see [Options.Use]. The zero value means that the query does not read the column.
type Use struct {
	Shown bool // its cells appear in the result as they are
	Equal bool // it is grouped, made distinct or compared for equality
	Cast  bool // it is counted, tested for null, or cast to a type other than text
	// Text is set for `like`, text functions, strptime and a cast to text. It is also set if the column is compared for equality with a
	// text that is no plain number, date or time, such as '15-Jan-24'.
	Text bool
	// Order is set for `order by`, min, max and summarize, and for every function or form that the engine does not know.
	Order bool
	// Value is set for <, between, sum, arithmetic, date functions, and equality with a number or a date.
	Value bool
	// Bounds has the texts that the column is compared with, one a line, if nothing else has set Value.
	Bounds string
	// Number is set beside Value for sums, arithmetic and comparisons with a number.
	Number bool
	// Mixed is set if its cells meet other values in one column, as in a union, coalesce or case.
	Mixed bool
	// Stacked is set beside Mixed if the query uses the column only after a union has joined it with others.
	Stacked bool
	// ShowsMember is set if a member such as u.amount appears in the result. UsesMember is set if the query does more with a member than
	// to cast it or to pass it to a function for JSON.
	ShowsMember, UsesMember bool
	// OrderedMembers has the names or paths of the members by whose text the query orders, as in max(u->>'amount'), one a line.
	OrderedMembers string
	// List is set for len, unnest and an index such as v[1].
	List bool
}

// Any reports whether the query reads the column at all.
func (u Use) Any() bool { return u != Use{Mixed: u.Mixed, Stacked: u.Stacked} }
