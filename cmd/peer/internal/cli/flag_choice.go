package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/overlay/client"
)

// Choice is a flag with a few possible values. Words are these values, and Value is the one that was set.
type Choice struct {
	Words   []string
	Value   string
	several bool              // it takes several values, with commas between them
	List    []string          // these values, in their order
	Chosen  func(word string) // called with each value that is set, unless it is nil
}

// NewChoice returns a flag with these values.
func NewChoice(words ...string) *Choice { return &Choice{Words: words, Value: words[0]} }

// NewChoices returns a flag that takes one of these values, or several with commas between them.
func NewChoices(words ...string) *Choice {
	return &Choice{Words: words, Value: words[0], List: words[:1], several: true}
}

// Levels are the consistency levels that reads and writes have in common.
var Levels = []string{string(client.LevelQuorum), string(client.LevelOne), string(client.LevelAll)}

// NewLevel returns a flag for the level of a read: how many replicas have to answer. Its default is "", the
// level of the namespace.
func NewLevel() *Choice { return &Choice{Words: Levels} }

// NewWriteLevel returns a flag for the level of a put or delete. That may also be sloppy.
func NewWriteLevel() *Choice {
	return &Choice{Words: append(slices.Clone(Levels), string(client.LevelSloppy))}
}

// String implements pflag.Value.
func (c *Choice) String() string { return c.Value }

// Type implements pflag.Value.
func (c *Choice) Type() string { return strings.Join(c.Words, "|") }

// Set implements pflag.Value.
func (c *Choice) Set(s string) error {
	if !c.several {
		return c.set(s)
	}
	var list []string
	for word := range strings.SplitSeq(s, ",") {
		word = strings.TrimSpace(word)
		if err := c.set(word); err != nil {
			return err
		}
		list = append(list, word)
	}
	c.List, c.Value = list, strings.Join(list, ",")
	return nil
}

// set sets a single value.
func (c *Choice) set(s string) error {
	for _, w := range c.Words {
		if s == w {
			if c.Value = s; c.Chosen != nil {
				c.Chosen(s)
			}
			return nil
		}
	}
	return fmt.Errorf("%q is none of %s%s", s, strings.Join(c.Words, ", "), DidYouMean(s, c.Words))
}
