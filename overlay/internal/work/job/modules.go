package job

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/compute/wasm"
	"github.com/chorus-net/chorus/compute/worker"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// CodeSpace is the namespace of modules. The records "_code/HASH/0", "_code/HASH/1" ... hold the
	// bytes of a module in pieces.
	CodeSpace = "_code"
	// pieceBytes is how many bytes of a module one record has.
	pieceBytes = 256 << 10
	// moduleFile is the end of the name of a module's file.
	moduleFile = ".wasm"

	// seenFor is how long a peer takes it that the ring still has a module, once it saw that.
	seenFor = time.Minute
	// maxSeen bounds the modules of which a peer remembers that.
	maxSeen = 1024
	// folderBytes bounds the folder of modules that were fetched.
	folderBytes = 256 << 20
)

// modules stores WebAssembly modules in the ring, and fetches them.
type modules struct {
	kv    *kv.Store
	log   *slog.Logger
	dir   string // has the modules that were fetched, by their hashes
	limit int64  // of the bytes in dir

	mu       sync.Mutex
	fetching map[[32]byte]*fetch              // the fetches that are under way, by hash
	seen     mesh.Cache[[32]byte, seenModule] // modules that were in the ring a moment ago
}

// seenModule is a module that was in the ring at a time.
type seenModule struct {
	size int64
	at   time.Time
}

// fetch is the fetch of one module. module or err is set when done is closed.
type fetch struct {
	done   chan struct{}
	module []byte
	err    error
}

// newModules returns the modules of a peer, with dir as the folder for those that it fetches.
func newModules(kv *kv.Store, log *slog.Logger, dir string) *modules {
	return &modules{kv: kv, log: log, dir: dir, limit: folderBytes, fetching: make(map[[32]byte]*fetch)}
}

// StoreModule makes sure that the ring has a module, which is given or named by its hash.
func (d *Driver) StoreModule(ctx context.Context, code client.Code) (compute.Code, error) {
	return d.moduleCode(ctx, code)
}

// RunModule runs a module in this peer's sandbox, for a task of a function that has it as a part.
func (d *Driver) RunModule(ctx context.Context, code compute.Code, input []byte) (wasm.Result, error) {
	r := d.moduleRequest(code)
	r.Input, r.Seed, r.Log = input, sha256.Sum256(input), worker.Log(ctx)
	return d.Workers.Sandbox.Run(ctx, r)
}

// ModuleRows returns a module as a function of SQL queries, which runs in this peer's sandbox.
func (d *Driver) ModuleRows(code compute.Code) *wasm.Rows {
	return wasm.NewRows(d.Workers.Sandbox.Run, d.moduleRequest(code))
}

func (d *Driver) moduleRequest(code compute.Code) wasm.Request {
	return wasm.Request{Hash: code.Module, Fetch: func(ctx context.Context) ([]byte, error) { return d.modules.bytes(ctx, code) }}
}

// put stores a module in the ring, in pieces of pieceBytes. It skips a module that was there less than
// seenFor ago, and pieces that are there already.
func (m *modules) put(ctx context.Context, module []byte) (compute.Code, error) {
	code := compute.Code{Module: sha256.Sum256(module), Size: int64(len(module))}
	if m.size(code.Module) > 0 {
		return code, nil
	}
	for i := 0; i*pieceBytes < len(module); i++ {
		name := pieceName(code.Module, i)
		piece := module[i*pieceBytes : min((i+1)*pieceBytes, len(module))]
		if rec, err := m.kv.Read(ctx, CodeSpace, name, store.LevelQuorum); err == nil && bytes.Equal(rec.Value, piece) {
			continue // somebody stored it before
		}
		rec := store.Record{Namespace: CodeSpace, Key: name, Position: store.Route(CodeSpace, name), Value: piece}
		if _, err := m.kv.Write(ctx, "", rec, store.LevelQuorum); err != nil {
			return compute.Code{}, fmt.Errorf("store module: %w", err)
		}
	}
	m.saw(code)
	return code, nil
}

// find returns the code of a module that the ring has, with its size. The size is part of the code because
// each peer that runs a task checks it before it fetches the module. If this peer does not know the size,
// it has to fetch the module itself.
func (m *modules) find(ctx context.Context, hash [32]byte) (compute.Code, error) {
	code := compute.Code{Module: hash, Size: m.size(hash)}
	if code.Size > 0 {
		return code, nil
	}
	module, err := m.fetch(ctx, hash, wasm.MaxModule)
	if err != nil {
		return compute.Code{}, err
	}
	m.keep(m.path(hash), module)
	code.Size = int64(len(module))
	m.saw(code)
	return code, nil
}

// size returns the size of a module that was in the ring a moment ago; 0 if that is not known.
func (m *modules) size(hash [32]byte) int64 {
	s, _ := m.seen.Get(hash)
	if time.Since(s.at) > seenFor {
		return 0
	}
	return s.size
}

// saw remembers that the ring has a module.
func (m *modules) saw(code compute.Code) {
	m.seen.Put(code.Module, seenModule{code.Size, time.Now()}, maxSeen)
}

// path returns the path of a module's file.
func (m *modules) path(hash [32]byte) string {
	return filepath.Join(m.dir, hex.EncodeToString(hash[:])+moduleFile)
}

// bytes returns a module, from the folder or from the ring. If several tasks need the same module at
// once, one of them fetches it.
func (m *modules) bytes(ctx context.Context, code compute.Code) ([]byte, error) {
	path := m.path(code.Module)
	// The file may have been cut short by a crash, or changed, so its hash is checked.
	if b, err := os.ReadFile(path); err == nil && sha256.Sum256(b) == code.Module {
		return b, nil
	}
	if code.Size < 1 || code.Size > wasm.MaxModule {
		return nil, fmt.Errorf("fetch module: %d bytes, at most %d", code.Size, wasm.MaxModule)
	}
	for {
		// Either this call becomes the one that fetches, or it waits for the one that does.
		m.mu.Lock()
		f, busy := m.fetching[code.Module]
		if !busy {
			f = &fetch{done: make(chan struct{})}
			m.fetching[code.Module] = f
		}
		m.mu.Unlock()
		if !busy {
			m.fetchForAll(ctx, f, code)
			return f.module, f.err
		}
		select {
		case <-f.done:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if f.err == nil || ctx.Err() != nil {
			return f.module, f.err
		}
		// The fetch failed, perhaps because the task that made it was stopped. This one tries again.
	}
}

// fetchForAll fetches a module for all tasks that wait for f.
func (m *modules) fetchForAll(ctx context.Context, f *fetch, code compute.Code) {
	if f.module, f.err = m.fetch(ctx, code.Module, code.Size); f.err == nil {
		m.keep(m.path(code.Module), f.module)
	}
	m.mu.Lock()
	delete(m.fetching, code.Module)
	m.mu.Unlock()
	close(f.done)
}

// fetch reads a module of at most limit bytes from the ring, and checks its hash.
func (m *modules) fetch(ctx context.Context, hash [32]byte, limit int64) ([]byte, error) {
	var module []byte
	for i := 0; ; i++ {
		rec, err := m.kv.Read(ctx, CodeSpace, pieceName(hash, i), store.LevelQuorum)
		if errors.Is(err, client.ErrNotFound) && i > 0 {
			break // the last piece was a full one
		}
		if err != nil {
			return nil, fmt.Errorf("fetch module: %w", err)
		}
		module = append(module, rec.Value...)
		if int64(len(module)) > limit {
			return nil, fmt.Errorf("fetch module: more than %d bytes", limit)
		}
		// A piece that is not full is the last. So is the one that reaches the size that the job named.
		if len(rec.Value) < pieceBytes || int64(len(module)) == limit {
			break
		}
	}
	if sha256.Sum256(module) != hash {
		return nil, fmt.Errorf("fetch module: its bytes do not hash to %x", hash[:4])
	}
	return module, nil
}

// keep writes a module to the folder, so that the next task need not fetch it. The oldest modules
// make room. If the folder does not take it, that costs time only.
func (m *modules) keep(path string, module []byte) {
	err := os.MkdirAll(m.dir, 0o700)
	if err == nil {
		// Rename puts the whole file in its place at once, so a reader never sees half of it.
		tmp := path + ".tmp"
		if err = os.WriteFile(tmp, module, 0o600); err == nil {
			err = os.Rename(tmp, path)
		}
		wasm.TrimCache(m.dir, m.limit)
	}
	if err != nil {
		m.log.Warn("store module", "err", err)
	}
}

// pieceName names the record of a piece.
func pieceName(hash [32]byte, i int) string { return fmt.Sprintf("%x/%d", hash, i) }
