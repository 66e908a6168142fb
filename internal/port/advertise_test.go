package port

import (
	"fmt"
	"net"
	"strings"
	"testing"
)

func TestParseAdvertise(t *testing.T) {
	for list, want := range map[string]string{
		"":                             "[] <nil>",
		"db1, db1:2379,192.0.2.7:1":    "[db1:2379 192.0.2.7:1] <nil>",
		"fd00::1,[fd00::2],[::1]:7":    "[[fd00::1]:2379 [fd00::2]:2379 [::1]:7] <nil>",
		"https://db1:443/,https://db2": "[db1:443 db2:2379] <nil>",
		"http://db1:2379":              "the scheme of this port is https://",
		"https://db1/v3":               "neither a name nor an IP address",
		"0.0.0.0":                      "cannot connect",
		"db1:99999":                    "want a port",
		"db1,":                         "neither a name nor an IP address",
		"a,b,c,d,e,f,g,h,i":            "at most 8",
	} {
		if got := fmt.Sprint(ParseAdvertise(list, "etcd", true, &net.TCPAddr{Port: 2379})); !strings.Contains(got, want) {
			t.Errorf("%q: %s, want %s", list, got, want)
		}
	}
}
