package tabular

import (
	"fmt"
	"slices"
	"strings"
)

// columnNames returns the names of the columns of a file.
func columnNames(s *scan) []string {
	if s.titles != nil {
		return s.titles
	}
	return uniqueNames(s.Names)
}

// uniqueNames returns names that SQL tells apart, which it does without regard to case. A name that was there before gets a number.
// A column without a name is called column and its number, from 0.
func uniqueNames(names []string) []string {
	taken := make(map[string]int) // for each name, the last number that was tried with it
	own := make(map[string]bool)
	for _, name := range names {
		own[strings.ToLower(name)] = true
	}
	all := make([]string, len(names))
	for i, name := range names {
		if name = memberName(name); name == "" {
			name = fmt.Sprintf("column%d", i)
		}
		all[i] = name
		key := strings.ToLower(name)
		for n, isTaken := taken[key]; isTaken; {
			n++
			all[i], taken[key] = fmt.Sprintf("%s_%d", name, n), n
			_, isTaken = taken[strings.ToLower(all[i])]
			isTaken = isTaken || own[strings.ToLower(all[i])]
		}
		taken[strings.ToLower(all[i])] = 0
	}
	return all
}

// nameMembers gives the names of JSON objects their columns, alike in all files of the table. Names that differ only in case, such
// as userId and userID, are one column. If some object has two of them, each has a column of its own in all files.
func (t *Table) nameMembers() {
	apart := make(map[string]bool)
	for _, s := range t.scans {
		for i, name := range s.Names {
			if s.Format == "jsonl" && s.Columns[i].Naming.Shared > 0 {
				apart[foldName(name)] = true
			}
		}
	}
	key := func(name string) string {
		if apart[foldName(name)] {
			return name
		}
		return foldName(name)
	}
	var all []string
	place := make(map[string]int) // in all
	for _, s := range t.scans {
		if s.Format != "jsonl" {
			continue
		}
		s.mergeNames(key)
		for _, name := range s.Names {
			if _, known := place[key(name)]; !known {
				place[key(name)], all = len(all), append(all, name)
			}
		}
	}
	titles := uniqueNames(all)
	for _, s := range t.scans {
		if s.Format == "jsonl" {
			s.titles = make([]string, len(s.Names))
			for i, name := range s.Names {
				s.titles[i] = titles[place[key(name)]]
			}
		}
	}
	if first := t.scans[0]; len(all) == 0 && first.Format == "jsonl" && first.Rows > 0 {
		// All objects are {}. They count, and a table needs a column.
		first.Names, first.Columns, first.titles = []string{""}, make([]facts, 1), nil
	}
}

// mergeNames makes one column of those whose names have the same key.
func (s *scan) mergeNames(key func(name string) string) {
	place := make(map[string]int, len(s.Names))
	names, columns := s.Names[:0], s.Columns[:0]
	for i, name := range s.Names {
		if at, known := place[key(name)]; known {
			columns[at].merge(&s.Columns[i])
			continue
		}
		place[key(name)] = len(names)
		names, columns = append(names, name), append(columns, s.Columns[i])
	}
	s.Names, s.Columns, s.index = names, columns, nil
}

// doubtMembers puts a column of JSON in doubt if some values of its name are in another column, where a query would miss them.
func (t *Table) doubtMembers() {
	first := make(map[string]*Column)
	for i := range t.Columns {
		c := &t.Columns[i]
		for n, s := range t.scans {
			at := c.sources[n]
			if at < 0 || s.Format != "jsonl" {
				continue
			}
			name, f := s.Names[at], &s.Columns[at]
			if first[foldName(name)] == nil {
				first[foldName(name)] = c
			}
			if w := f.Seen[twiceInObject]; w.Line > 0 {
				t.doubtMember(c, n, w.Line, fmt.Sprintf("the object has two members %s with different values; the second one is in a column of its own, with a number after the name", shown(name)), "keep one of them, or set such rows aside with --bad FILE")
			}
			if other := first[foldName(name)]; other != c && f.Naming.Objects > f.Naming.Shared {
				t.doubtMember(other, n, 0, fmt.Sprintf("some objects have the name in two spellings, and others only as %s, whose values are in the column %s", shown(name), c.Name), "spell the name in one way")
			}
		}
	}
}

// doubtMember gives a column a doubt, unless it has one or is read as text.
func (t *Table) doubtMember(c *Column, file int, line int64, problem, fix string) {
	if c.Doubt == nil && !slices.ContainsFunc(t.options.textColumns(), func(name string) bool { return strings.EqualFold(name, c.Name) }) {
		c.Doubt = &Error{File: t.Files[file].Path, Line: line, Column: c.Name, Problem: problem, Fix: fmt.Sprintf("%s; or --text %s to take the column as it is", fix, c.Name)}
	}
}
