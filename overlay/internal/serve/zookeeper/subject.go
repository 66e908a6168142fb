package zookeeper

import (
	"crypto/x509"
	"encoding/asn1"
	"fmt"
	"slices"
	"strings"
)

// attributeSET is one part of a distinguished name. Package asn1 takes a slice for a set if its type's name ends so.
type attributeSET []struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// keywords are the names that RFC 2253 has for the types of attributes.
var keywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O", "2.5.4.11": "OU",
	"0.9.2342.19200300.100.1.25": "DC", "0.9.2342.19200300.100.1.1": "UID",
}

// subject returns the subject of a certificate in the form of RFC 2253, as ZooKeeper writes it, so that the lists of existing
// programs match. pkix.Name.String would sort the parts, and has other keywords.
func subject(c *x509.Certificate) string {
	var sets []attributeSET
	if _, err := asn1.Unmarshal(c.RawSubject, &sets); err != nil {
		return fmt.Sprintf("#%x", c.RawSubject) // which is no other certificate's name
	}
	var parts []string
	for _, set := range slices.Backward(sets) {
		var attributes []string
		for _, a := range set {
			keyword, known := keywords[a.Type.String()]
			if !known {
				keyword = a.Type.String()
			}
			var text string
			if _, err := asn1.Unmarshal(a.Value.FullBytes, &text); known && err == nil {
				attributes = append(attributes, keyword+"="+escape(text))
			} else {
				attributes = append(attributes, fmt.Sprintf("%s=#%x", keyword, a.Value.FullBytes))
			}
		}
		parts = append(parts, strings.Join(attributes, "+"))
	}
	return strings.Join(parts, ",")
}

// escape puts a backslash before the special characters of a value, and before the spaces at its ends.
func escape(text string) string {
	first, end := len(text)-len(strings.TrimLeft(text, " \r")), len(strings.TrimRight(text, " \r"))
	var b strings.Builder
	for i := range len(text) {
		switch {
		case text[i] == 0:
			b.WriteString(`\00`)
			continue
		case i < first || i >= end || strings.IndexByte(`,=+<>#;"\`, text[i]) >= 0:
			b.WriteByte('\\')
		}
		b.WriteByte(text[i])
	}
	return b.String()
}
