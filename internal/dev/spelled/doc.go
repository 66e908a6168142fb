// Package spelled generates tables, and writes each as banks, spreadsheets and programs do. Tests give the files to SQL, and compare its
// answers with those that this package computes from the table's true values. It shares no code with the reader.
//
//	c := spelled.New(seed, spelled.Files)
//	err := c.Save(folder)
//	q := c.Totals()
//	rows := ask(q.Text("'" + c.Pattern + "'"))
//	err = q.Check(rows)
//
// A file may be ambiguous. Then the reader has to name a flag, and [Case.Follow] chooses its value as the owner of the file would.
//
//	case.go              a case: its files, what may be demanded of the reader, the true flags
//	table.go             the true values
//	number.go, time.go   spellings of cells
//	file.go              CSV and JSON, encodings, compression
//	query.go             queries and their true answers
//
// All of a case follows from its seed. One goroutine uses it.
package spelled
