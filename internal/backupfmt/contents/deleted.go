package contents

import (
	"encoding/json"
	"fmt"

	"github.com/chorus-net/chorus/internal/backupfmt"
)

// A table that is dropped during a backup loses its batches or rows before the backup has them, and a stream that is stopped loses
// its files. Like a key that is deleted meanwhile, it is then no part of the backup. A block of backupfmt.KindDeleted says so.

// deleted is the content of that block, in JSON.
type deleted struct {
	Kind string `json:"kind"`
	Name string `json:"name"`
}

// Root is the key of an ordered namespace that exists for as long as a table or a stream does.
type Root struct {
	Namespace, Key string
	Create         int64 // its create revision; 0: not known
}

// Root returns that of a table or a stream which Check has named, and the content of the block that says that it was deleted.
func (c *Contents) Root(flaw Note) (root Root, block []byte, ok bool) {
	block, _ = json.Marshal(deleted{flaw.Kind, flaw.Name}) // it has only strings
	if t := c.Table(flaw.Name); flaw.Kind == "table" && t != nil {
		return Root{flaw.Name, t.root, t.create}, block, t.root != ""
	}
	for _, s := range c.streams() {
		for _, k := range s.Keys {
			if flaw.Kind == "stream" && string(k.Key) == flaw.Name+"/spec" {
				return Root{StreamsNamespace, string(k.Key), k.Create}, block, true
			}
		}
	}
	return root, nil, false
}

func (c *Contents) addDeleted(content []byte) error {
	var d deleted
	if err := json.Unmarshal(content, &d); err != nil {
		return fmt.Errorf("%w: %w", backupfmt.ErrDamaged, err)
	}
	if t := c.Table(d.Name); d.Kind == "table" && t != nil {
		t.deleted, t.useless = true, true
	}
	for _, s := range c.streams() {
		s.deleted = d.Kind == "stream" && s.Name == d.Name
	}
	return nil
}
