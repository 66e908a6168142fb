package table

import (
	"encoding/json"
	"fmt"

	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/overlay/client"
)

// slotSenders is how many senders one key holds. A new one evicts the least recently used.
const slotSenders = 16

type sender = tablefmt.Sender

// senders is the value of one key, with the most recent sender last.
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

// find returns a sender's record, or the zero sender if there is none.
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
