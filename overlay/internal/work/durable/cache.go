package durable

import "sync"

// cache keeps values up to a total size. When there is no room for a new value, it drops others in no
// particular order: what it drops can be read from the ring again. It may be used from any goroutine.
type cache[K comparable, V any] struct {
	limit  int
	sizeOf func(V) int // in the unit of limit

	mu     sync.Mutex
	size   int // of all values
	values map[K]V
}

// get returns the value of a key, and whether there is one.
func (c *cache[K, V]) get(key K) (V, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	v, ok := c.values[key]
	return v, ok
}

// put sets the value of a key.
func (c *cache[K, V]) put(key K, value V) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.values == nil {
		c.values = make(map[K]V)
	}
	if old, ok := c.values[key]; ok {
		c.size -= c.sizeOf(old)
	}
	c.values[key] = value
	c.size += c.sizeOf(value)
	for other, v := range c.values {
		if c.size <= c.limit {
			return
		}
		c.size -= c.sizeOf(v)
		delete(c.values, other)
	}
}
