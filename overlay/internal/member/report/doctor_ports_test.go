package report

import (
	"crypto/tls"
	"crypto/x509"
	"testing"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
)

func TestCheckCertificate(t *testing.T) {
	for _, test := range []struct {
		from, to int // days from now
		want     client.CheckState
	}{
		{-300, 65, client.CheckOK},
		{-340, 25, client.CheckWarn},
		{-366, -1, client.CheckFail},
		{1, 366, client.CheckFail},
		{-4, 3, client.CheckOK},
		{-6, 1, client.CheckWarn},
	} {
		leaf := &x509.Certificate{NotBefore: time.Now().AddDate(0, 0, test.from), NotAfter: time.Now().AddDate(0, 0, test.to)}
		got := client.CheckOK
		for _, c := range checkCertificate(Port{Protocol: "etcd", TLS: &tls.Config{Certificates: []tls.Certificate{{Leaf: leaf}}}}) {
			got = c.State
		}
		if got != test.want {
			t.Errorf("%+v: %s", test, got)
		}
	}
}
