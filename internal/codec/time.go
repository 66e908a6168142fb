package codec

import (
	"encoding/binary"
	"fmt"
	"sync"
	"time"
)

// The kinds of zones. All but UTC are followed by their name and their offset in seconds.
const (
	zoneUTC   = iota
	zoneFixed // also the sender's local zone, whose rules the receiver does not know
	zoneNamed // one with rules, such as Europe/Berlin
)

func appendTime(b []byte, t time.Time) []byte {
	return appendZone(binary.AppendUvarint(binary.AppendVarint(b, t.Unix()), uint64(t.Nanosecond())), t)
}

func appendZone(b []byte, t time.Time) []byte {
	zone := t.Location()
	if zone == time.UTC {
		return append(b, zoneUTC)
	}
	kind := byte(zoneFixed)
	if from, to := t.ZoneBounds(); zone != time.Local && (!from.IsZero() || !to.IsZero()) {
		kind = zoneNamed
	}
	name := zone.String()
	if zone == time.Local {
		name = "Local" // with TZ set it has another name
	}
	_, offset := t.Zone()
	return binary.AppendVarint(appendString(append(b, kind), name), int64(offset))
}

func (d *decoder) time() time.Time {
	seconds := d.varint()
	return d.inZone(seconds, d.uvarint())
}

// inZone reads a zone, and returns an instant in it.
func (d *decoder) inZone(seconds int64, nanos uint64) time.Time {
	kind := d.bigEndian(1)
	if nanos >= 1e9 || kind > zoneNamed {
		d.fail(ErrBytes)
	}
	t := time.Unix(seconds, int64(nanos))
	if kind == zoneUTC || d.err != nil {
		return t.UTC()
	}
	name := string(d.take(d.uvarint()))
	offset := int(d.varint())
	if d.err != nil {
		return t
	}
	if kind == zoneFixed {
		if _, here := t.Zone(); name == "Local" && here == offset {
			return t
		}
		return t.In(zones.fixed(name, offset))
	}
	zone, err := zones.named(name)
	if err != nil {
		d.fail(fmt.Errorf("this peer does not know the time zone %.60q: import time/tzdata in its program, or send times in UTC", name))
		return t
	}
	return t.In(zone)
}

// zones has the zones that were decoded. Equal times then have the same *time.Location, so that == holds for them, as in the key of a map.
var zones = zoneCache{known: map[zoneName]*time.Location{}}

const (
	maxZones    = 4096
	maxZoneName = 64
)

type zoneCache struct {
	mu    sync.RWMutex
	known map[zoneName]*time.Location
}

type zoneName struct {
	name   string
	offset int
	named  bool
}

func (c *zoneCache) fixed(name string, offset int) *time.Location {
	key := zoneName{name: name, offset: offset}
	if zone := c.get(key); zone != nil {
		return zone
	}
	return c.put(key, time.FixedZone(name, offset))
}

func (c *zoneCache) named(name string) (*time.Location, error) {
	key := zoneName{name: name, named: true}
	if zone := c.get(key); zone != nil {
		return zone, nil
	}
	zone, err := time.LoadLocation(name)
	if err != nil {
		return nil, err
	}
	return c.put(key, zone), nil
}

func (c *zoneCache) get(key zoneName) *time.Location {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.known[key]
}

// put returns the zone that counts: another goroutine may have put one first.
func (c *zoneCache) put(key zoneName, zone *time.Location) *time.Location {
	c.mu.Lock()
	defer c.mu.Unlock()
	if first := c.known[key]; first != nil {
		return first
	}
	if len(c.known) < maxZones && len(key.name) <= maxZoneName {
		c.known[key] = zone
	}
	return zone
}
