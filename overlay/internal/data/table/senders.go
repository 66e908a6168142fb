package table

import (
	"encoding/json"
	"fmt"

	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/overlay/client"
)

// slotSenders is how many senders one key has. The one that was quiet for longest makes room for a new one.
const slotSenders = 16

type sender = tablefmt.Sender

// senders are those of one key, the one that appended last at the end.
type senders []sender

func parseSenders(value []byte) (senders, error) {
	var s senders
	if len(value) == 0 {
		return nil, nil
	}
	if err := json.Unmarshal(value, &s); err != nil {
		return nil, &client.Error{Code: client.CodeValueDamaged, Message: fmt.Sprintf("the senders of a table are damaged: %v", err)}
	}
	return s, nil
}

// find returns what is known of a sender. The zero sender means nothing.
func (s senders) find(name string) sender {
	for _, one := range s {
		if one.Name == name {
			return one
		}
	}
	return sender{}
}

// with returns a copy that has the sender at its end.
func (s senders) with(now sender) senders {
	list := make(senders, 0, len(s)+1)
	for _, one := range s {
		if one.Name != now.Name {
			list = append(list, one)
		}
	}
	list = append(list, now)
	return list[max(0, len(list)-slotSenders):]
}

func (s senders) put(key string) client.Step { return putJSON(key, s) }
