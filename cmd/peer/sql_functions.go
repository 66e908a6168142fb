package main

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/compute/wasm"
	"github.com/chorus-net/chorus/overlay/client"
)

// functionName matches the names of functions that a query can call without quotes.
var functionName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-zA-Z_][a-zA-Z0-9_]*$`) })

// queryFunctions has the modules of --function, and the pool that runs them.
type queryFunctions struct {
	all  map[string]sql.Function
	pool *wasm.Pool
}

// openFunctions reads the modules of --function, each given as NAME=FILE.wasm.
func openFunctions(flags []string) (f *queryFunctions, err error) {
	f = &queryFunctions{all: make(map[string]sql.Function)}
	if len(flags) == 0 {
		return f, nil
	}
	dir, err := os.UserCacheDir()
	if err != nil {
		return f, fmt.Errorf("find a folder for compiled modules: %w", err)
	}
	if f.pool, err = wasm.New(wasm.Config{CacheDir: filepath.Join(dir, "chorus", "modules"), Lent: true}); err != nil {
		return f, err
	}
	for _, flag := range flags {
		name, file, _ := strings.Cut(flag, "=")
		if name = strings.ToLower(name); !functionName().MatchString(name) || file == "" {
			return f, cli.Usage("peer sql", "--function %s: type NAME=FILE.wasm, with letters, digits and _ in the name", flag)
		}
		if _, twice := f.all[name]; twice {
			return f, cli.Usage("peer sql", "--function names %s twice", name)
		}
		module, err := cli.ReadModule(file)
		if err != nil {
			return f, err
		}
		if err := wasm.Check(module); err != nil {
			return f, &client.Error{Code: client.CodeNotWasm, Message: fmt.Sprintf("%s: %v", file, err), Fix: howToBuild}
		}
		f.all[name] = sql.Function{Module: module, Call: wasm.NewRows(f.pool.Run, wasm.Request{Module: module, Hash: sha256.Sum256(module)}).Call}
	}
	return f, nil
}

// howToBuild says how to build a module with a map or reduce function.
const howToBuild = "GOOS=wasip1 GOARCH=wasm go build -buildmode=c-shared -o FILE.wasm, of a program whose handle returns task.Map or task.Reduce"

func (f *queryFunctions) close() {
	if f.pool != nil {
		_ = f.pool.Close()
	}
}
