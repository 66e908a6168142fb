package control

import (
	"errors"
	"fmt"
	"testing"

	"github.com/chorus-net/chorus/overlay/client"
)

// An upload that is under way goes on, although others have begun since its last request.
func TestUploadKeepsItsPlace(t *testing.T) {
	var u uploads
	put := func(id string, begins bool) error {
		err := u.put(id, new(upload), begins)
		t.Cleanup(func() { _, _ = u.take(id) }) // stops its timer
		return err
	}
	for i := range maxUploads {
		if err := put(fmt.Sprint(i), true); err != nil {
			t.Fatal(err)
		}
	}
	if err := put("too many", true); !errors.Is(err, &client.Error{Code: client.CodeOverloaded}) {
		t.Errorf("one more: %v", err)
	}
	if _, err := u.take("0"); err != nil {
		t.Fatal(err)
	}
	if err := put("in its place", true); err != nil {
		t.Error(err)
	}
	if err := put("0", false); err != nil {
		t.Errorf("the one that goes on: %v", err)
	}
}
