# Run with `make lint`; the version is pinned in internal/dev/tools/go.mod.
version: "2"

run:
  timeout: 15m

linters:
  default: none
  enable:
    - depguard      # the arrows of ARCHITECTURE.md
    - errcheck
    - errorlint     # errors.Is and errors.As, never ==
    - exhaustive    # a switch over message kinds names them all, or has a default
    - forbidigo     # no clock and no global randomness in the cores
    - funlen
    - govet
    - ineffassign
    - misspell
    - nolintlint
    - revive        # public names and packages are documented
    - staticcheck
    - unconvert
    - unparam
    - unused

  settings:
    depguard:
      rules:
        # The cores are plain data structures over the standard library...
        cores:
          list-mode: strict
          files: &cores
            - "**/chord/*.go"
            - "**/store/*.go"
            - "**/store/mvcc/*.go"
            - "**/compute/*.go"
            - "**/compute/window/*.go"
            - "**/internal/tasklog/*.go"
            - "!$test"
          allow:
            - $gostd
            - github.com/chorus-net/chorus/chord$
            - github.com/chorus-net/chorus/internal/tasklog$
        # ...and of that only of what computes: no I/O, no concurrency, no log.
        cores-pure:
          list-mode: lax
          files: *cores
          deny:
            - pkg: context
              desc: a core does not block
            - pkg: sync
              desc: a core is owned by one goroutine
            - pkg: log
              desc: a core returns what happened; its driver logs
            - pkg: net
              desc: a core does no I/O
            - pkg: os
              desc: a core does no I/O
            - pkg: io/fs
              desc: a core does no I/O
            - pkg: math/rand$
              desc: take a *rand.Rand of math/rand/v2
            - pkg: crypto/rand
              desc: take a *rand.Rand of math/rand/v2
            - pkg: runtime
              desc: a core does not depend on where it runs
        # A library that programs may use without a peer.
        shuffle:
          list-mode: strict
          files:
            - "**/compute/shuffle/**"
            - "!$test"
          allow:
            - $gostd
            - github.com/chorus-net/chorus/compute/shuffle
            - github.com/chorus-net/chorus/internal/unpack
            - github.com/cespare/xxhash/v2
            - github.com/klauspost/compress
        # Heavy dependencies have one home each. bootstrap and overlay may name
        # libp2p's vocabulary (go-libp2p/core); netsim builds hosts on simulated networks.
        libp2p:
          list-mode: lax
          files:
            - $all
            - "!$test"
            - "!**/internal/p2p/**"
            - "!**/netsim/cluster/**"
            - "!**/bootstrap/**"
            - "!**/overlay/*.go"
            - "!**/overlay/internal/**"
          deny:
            - pkg: github.com/libp2p
              desc: libp2p is imported by internal/p2p alone
            - pkg: github.com/marcopolo/simnet
              desc: the simulated network belongs to netsim/cluster
        libp2p-vocabulary:
          list-mode: lax
          files:
            - "**/bootstrap/**"
            - "**/overlay/*.go"
            - "**/overlay/internal/**"
            - "!$test"
          allow:
            - github.com/libp2p/go-libp2p/core
          deny:
            - pkg: github.com/libp2p
              desc: only go-libp2p/core here; hosts are made by internal/p2p
        metrics:
          list-mode: lax
          files:
            - $all
            - "!$test"
            - "!**/internal/p2p/*.go"
            - "!**/overlay/internal/member/report/*.go"
          deny:
            - pkg: github.com/prometheus
              desc: a metric is report's; others return what they count
            - pkg: go.opentelemetry.io
              desc: the bridge of kad-dht's metrics is internal/p2p's
        badger:
          list-mode: lax
          files:
            - $all
            - "!**/store/disk/**"
          deny:
            - pkg: github.com/dgraph-io/badger
              desc: Badger belongs to store/disk
            - pkg: github.com/ipfs/go-ds-badger
              desc: Badger belongs to store/disk
        bbolt:
          list-mode: lax
          files:
            - $all
            - "!**/internal/etcdsnap/*.go"
          deny:
            - pkg: go.etcd.io/bbolt
              desc: the files of etcd belong to internal/etcdsnap
        raft:
          list-mode: lax
          files:
            - $all
            - "!**/store/raftlog/*.go"
          deny:
            - pkg: go.etcd.io/raft
              desc: Raft belongs to store/raftlog
        wazero:
          list-mode: lax
          files:
            - $all
            - "!**/compute/wasm/**"
          deny:
            - pkg: github.com/tetratelabs/wazero
              desc: wazero belongs to compute/wasm
        parquet:
          list-mode: lax
          files:
            - $all
            - "!**/compute/tabular/**"
            - "!**/internal/tablerows/**"
          deny:
            - pkg: github.com/parquet-go
              desc: files are read and written by compute/tabular, and those of datasets by internal/tablerows
        cobra:
          list-mode: lax
          files:
            - $all
            - "!**/cmd/peer/**"
          deny:
            - pkg: github.com/spf13
              desc: flags belong to cmd/peer
        # The five layers of a peer. Each imports only those below it.
        layer-member:
          list-mode: lax
          files:
            - "**/overlay/internal/member/**"
          deny:
            - pkg: github.com/chorus-net/chorus/overlay/internal/serve/
              desc: serve lies above member
        layer-work:
          list-mode: lax
          files:
            - "**/overlay/internal/work/**"
          deny:
            - pkg: github.com/chorus-net/chorus/overlay/internal/serve/
              desc: serve lies above work
            - pkg: github.com/chorus-net/chorus/overlay/internal/member/
              desc: member lies above work
        layer-data:
          list-mode: lax
          files:
            - "**/overlay/internal/data/**"
          deny:
            - pkg: github.com/chorus-net/chorus/overlay/internal/serve/
              desc: serve lies above data
            - pkg: github.com/chorus-net/chorus/overlay/internal/member/
              desc: member lies above data
            - pkg: github.com/chorus-net/chorus/overlay/internal/work/
              desc: work lies above data
        layer-mesh:
          list-mode: lax
          files:
            - "**/overlay/internal/mesh/**"
          deny:
            - pkg: github.com/chorus-net/chorus/overlay/internal/serve/
              desc: serve lies above mesh
            - pkg: github.com/chorus-net/chorus/overlay/internal/member/
              desc: member lies above mesh
            - pkg: github.com/chorus-net/chorus/overlay/internal/work/
              desc: work lies above mesh
            - pkg: github.com/chorus-net/chorus/overlay/internal/data/
              desc: data lies above mesh
        # What only developers need stays out of the programs.
        dev:
          list-mode: lax
          files:
            - $all
            - "!$test"
            - "!**/internal/dev/**"
            - "!**/*test/*.go"
          deny:
            - pkg: github.com/chorus-net/chorus/internal/dev
              desc: internal/dev is for tests, benchmarks and packaging
        # Arrows point down only.
        client-light:
          list-mode: lax
          files:
            - "**/overlay/client/*.go"
          allow:
            - github.com/chorus-net/chorus/internal/rpc
            - github.com/chorus-net/chorus/internal/wire
            - github.com/chorus-net/chorus/overlay/client
          deny:
            - pkg: github.com/chorus-net/chorus/overlay
              desc: the client does not pull in a peer
            - pkg: github.com/chorus-net/chorus/internal/p2p
              desc: the client does not pull in libp2p
            - pkg: github.com/chorus-net/chorus/netsim
              desc: arrows point down
        below-overlay:
          list-mode: lax
          files:
            - "**/internal/**"
            - "**/bootstrap/**"
            - "**/store/**"
            - "**/compute/**"
            - "**/netsim/model/**"
            - "!$test"
            - "!**/cmd/peer/**"
            - "!**/internal/dev/**"
          deny:
            - pkg: github.com/chorus-net/chorus/overlay$
              desc: arrows point down; the node is wired in overlay
            - pkg: github.com/chorus-net/chorus/cmd
              desc: arrows point down
            - pkg: github.com/chorus-net/chorus/netsim/cluster
              desc: arrows point down
        rpc:
          list-mode: lax
          files:
            - "**/internal/rpc/*.go"
            - "**/internal/drive/*.go"
          deny:
            - pkg: github.com/chorus-net/chorus/internal/p2p
              desc: calls run over any stream; libp2p's are one kind

    exhaustive:
      default-signifies-exhaustive: true

    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.(Now|Since|Until|Sleep|After|AfterFunc|Tick|NewTimer|NewTicker)$
          msg: a core is handed its time
        - pattern: ^rand\.(Int|IntN|Int32|Int32N|Int64|Int64N|Uint32|Uint32N|Uint64|Uint64N|UintN|N|Float32|Float64|Perm|Shuffle|ExpFloat64|NormFloat64)$
          pkg: ^math/rand/v2$
          msg: a core is handed its randomness

    funlen:
      lines: 80
      statements: -1
      ignore-comments: true

    govet:
      enable:
        - nilness
        - unusedwrite
        - waitgroup

    revive:
      rules:
        - name: exported
          arguments:
            - disableStutteringCheck
        - name: package-comments
        - name: context-as-argument
          arguments:
            - allowTypesBefore: "*testing.T,*testing.B,testing.TB"
        - name: error-naming
        - name: error-strings
        - name: range-val-address
        - name: receiver-naming
        - name: unexported-return
        - name: unreachable-code

    staticcheck:
      checks:
        - all
        - -ST1000 # package comments are revive's
        - -QF1001 # De Morgan: the reader chooses
        - -QF1008 # an embedded field's name may be said

  exclusions:
    generated: strict
    presets: [std-error-handling] # Close, Flush and Remove on the way out
    rules:
      - path-except: ^(chord|store|store/mvcc|compute|compute/window)/[^/]*\.go$
        linters: [forbidigo]
      - path: _test\.go$
        linters: [errcheck, errorlint, exhaustive, forbidigo, funlen, misspell, unparam]
      # A constant of an enumeration may be explained without repeating its name.
      - linters: [revive]
        text: comment on exported const .* should be of the form

formatters:
  enable:
    - gofumpt
  settings:
    gofumpt:
      module-path: github.com/chorus-net/chorus
      extra-rules: false
  exclusions:
    generated: strict

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
