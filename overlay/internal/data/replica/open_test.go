package replica

import (
	"errors"
	"os"
	"testing"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Damaged data is set aside once. The next time somebody has to look at the disk.
func TestSetAside(t *testing.T) {
	home, err := bootstrap.OpenHome(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer home.Close()
	dir := home.Path(bootstrap.DataDir)
	l := &Local{mesh: &mesh.Peer{Home: home}}
	setAside := func() error {
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		return l.SetAside(DamagedSuffix)
	}
	if err := setAside(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(dir + DamagedSuffix); err != nil {
		t.Error(err)
	}
	if err := setAside(); !errors.Is(err, &client.Error{Code: client.CodeBadHome}) {
		t.Errorf("damaged again: %v", err)
	}
}
