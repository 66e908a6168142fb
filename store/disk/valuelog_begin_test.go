package disk

import (
	"path/filepath"
	"sync"
	"testing"
)

// Who reads while the first large record of all is written gets it, or nothing, and never the pointer to it.
func TestValueLogBegins(t *testing.T) {
	diskEngines(t, func(t *testing.T, h *home) {
		key, value := recordKey(0, "", "k"), make([]byte, minLargeRecord)
		for name, read := range map[string]func(e *splitEngine) (int, error){
			"view": func(e *splitEngine) (n int, err error) {
				_, err = e.view(key, func(b []byte) error { n = len(b); return nil })
				return n, err
			},
			"walk": func(e *splitEngine) (n int, err error) {
				err = e.walk(recordSpace, "", func(_ []byte, value func() ([]byte, error)) bool {
					b, _ := value()
					n = len(b)
					return true
				})
				return n, err
			},
		} {
			dir := filepath.Join(t.TempDir(), string(h.o.Engine))
			if err := makeFolder(dir); err != nil {
				t.Fatal(err)
			}
			opened, err := openEngine(dir, h.o.withDefaults(), true)
			if err != nil {
				t.Fatal(err)
			}
			e := opened.(*splitEngine)
			var once sync.Once
			e.engine = &lateEngine{e.engine, func() {
				once.Do(func() {
					if err := e.commit([]op{{key: key, value: value}}); err != nil {
						t.Error(err)
					}
				})
			}}
			if n, err := read(e); err != nil || n != len(value) {
				t.Errorf("%s: %d bytes, %v; want %d", name, n, err, len(value))
			}
			if err := e.Close(); err != nil {
				t.Fatal(err)
			}
		}
	})
}
