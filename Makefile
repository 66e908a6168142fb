# Everything here needs Go and nothing else; `make race` needs a C compiler too.
#
#   make test                 every test, and what took longest          make test TESTFLAGS=-short    the quick ones
#   make lint                 linters, pinned in internal/tools/go.mod
#   make race bench fuzz soak
#   make kills                kill -9 a ring of processes, KILLS times, and JOBKILLS times one that has jobs
#   make doctor               put FAULTS into rings of processes, and ask peer doctor for them; needs root for most
#   make upgrade              replace the peers of a ring of an earlier release, RELEASE, one by one
#   make bench-peers          beside etcd, NATS and kad-dht      make powerloss            cut the power under a store
#   make etcd                 an ordered namespace beside etcd        make robustness           and under its own tests
#   make packages             archives for SYSTEMS, debs and rpms, in bin/packages       make install-test      installs them
#   make page                 test `peer page` in Chromium with axe-core, from npm, and take the README's picture of it
#   make build                bin/peer            make demo                     five peers in one process
#   make peer-sql             bin/peer-sql, the engine of `peer sql`: needs a C++ compiler      make sql      its tests
#   make bench-data           MapReduce, sorting and SQL beside plain Go, DuckDB, GNU sort and Beam
#   make bench-failover       how long puts fail when a leader is lost, beside etcd

GO        ?= go
PKG       ?= ./...
TESTFLAGS ?=
FUZZTIME  ?= 10s
BENCH     ?= .
BENCHTIME ?= 1s
SCHEDULES ?= 10000
LOSSES    ?= 6
KILLS     ?= 50
JOBKILLS  ?= 20
RELEASE   ?= ab00735
FAULTS    ?= .
PEERSFLAGS ?=
SYSTEMS   ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
# Packages that are tested at a time, and tests of each. They wait, for peers to be missed and the like, more than they compute.
# With more of them two processors are so busy that tests meet their time limits.
ATONCE    ?= $(shell n=$$(getconf _NPROCESSORS_ONLN 2>/dev/null || echo 4); echo $$((n < 4 ? 4 : n)))
PARALLEL  ?= $(ATONCE)
# The packages that take longest begin first.
LONGEST   ?= ./cmd/peer ./overlay ./netsim/cluster ./store/disk
# Modules of their own, so that the product does not carry what they need.
MODULES   ?= store/disk/powerloss internal/packages internal/benchpeers internal/benchdata overlay/internal/etcd/compare overlay/internal/etcd/robustness cmd/peer-sql
# What `make race` runs: the packages that own goroutines, those that take longest first. The cores and the model have none, as internal/archtest sees to.
RACEPKG   ?= ./overlay ./store/disk/... ./store/mvcc/mvcctest ./overlay/... ./compute/wasm/... ./compute/worker/... ./internal/... ./bootstrap/... ./netsim/ahead/... ./netsim/cluster/...

GOLANGCI   = $(GO) tool -modfile=internal/tools/go.mod golangci-lint

STATIC     = -tags osusergo,netgo -ldflags '-linkmode external -extldflags "-static"'

.PHONY: build doctor page packages install-test peer-sql sql test race race-build bench fuzz soak upgrade kills powerloss etcd robustness zookeeper bench-zookeeper bench-peers bench-failover bench-data fmt fmt-check vet vet-modules fetch-modules lint tidy-check proto demo clean

# As in the packages, without tables for debuggers, which are more than a quarter of the program.
build:
	$(GO) build -trimpath -ldflags='-s -w' -o bin/peer ./cmd/peer

# Of one commit and one release of Go they are always the same, byte for byte.
packages:
	cd internal/packages && $(GO) run . -o ../../bin/packages $(SYSTEMS)

page:
	dir=$$(mktemp -d) && trap 'rm -rf "$$dir"' EXIT && (cd "$$dir" && npm pack --silent axe-core@4.14.1 && tar xzf axe-core-*.tgz package/axe.min.js) && \
	$(GO) test ./cmd/peer -run TestPage -count=1 -v -page.axe "$$dir/package/axe.min.js" -page.picture "$$PWD/docs/page.png"

# Builds the packages twice, installs the deb on two hosts that are made for it, and runs go install without a network.
# It says what is missing where it skips a part. INSTALLFLAGS='-system FOLDER' takes another system, such as one that debootstrap made,
# and boots it, too, to try the service under its systemd.
install-test:
	cd internal/packages && $(GO) test -count=1 -timeout 0 -v . $(INSTALLFLAGS)

# Without shared libraries the engine starts faster, and runs on any Linux. Where the static ones are missing it needs the shared ones.
peer-sql:
	cd cmd/peer-sql && { test "$$(uname)" = Linux && $(GO) build -trimpath $(STATIC) -o ../../bin/peer-sql . 2>/dev/null || $(GO) build -trimpath -o ../../bin/peer-sql .; }

test:
	@$(GO) run ./internal/testrun $(GO) test -json -timeout 15m -p $(ATONCE) -parallel $(PARALLEL) $(TESTFLAGS) $(if $(filter ./...,$(PKG)),$(LONGEST)) $(PKG)

race:
	@$(GO) run ./internal/testrun $(GO) test -json -race -short -timeout 30m -parallel $(PARALLEL) $(TESTFLAGS) $(RACEPKG)

# Compiles what `make race` links.
race-build:
	@$(GO) list -race -export -test -deps $(RACEPKG) >/dev/null

# Benchmarks report beside ns/op what their package cares for: hops/op, msgs/op.
bench:
	$(GO) test -run '^$$' -bench '$(BENCH)' -benchtime $(BENCHTIME) -benchmem -timeout 60m $(PKG)

# Every fuzz target of the module, FUZZTIME each; targets are found, not listed.
fuzz:
	@GO='$(GO)' internal/tools/fuzz.sh $(FUZZTIME)

# The seeded schedules of `make test`, SCHEDULES of them instead of a few.
soak:
	$(GO) test ./netsim/model -count=1 -timeout 0 -schedules $(SCHEDULES)
	$(GO) test ./store -count=1 -timeout 0 -model.schedules $(SCHEDULES) -model.deletes $(SCHEDULES) -model.hints $(SCHEDULES) -model.forces $(SCHEDULES) -seats.seeds $(SCHEDULES)
	CHORUS_SOAK=1 $(GO) test ./compute -run TestSoak -count=1 -timeout 0 -v
	CHORUS_MUTANTS=1 $(GO) test ./compute -run TestMutants -count=1 -timeout 0 -v
	CHORUS_SOAK=1 $(GO) test ./store/disk -run TestSoak -count=1 -timeout 0 -v
	$(GO) test ./netsim/cluster -run TestSoak -count=1 -timeout 0 -soak 25m
	$(GO) test ./netsim/cluster -run TestRegisters -count=1 -timeout 0 -soak 5m
	$(GO) test ./netsim/cluster -run TestOrderedHistories -count=1 -timeout 0 -histories 1000 -histories.seed $$(date +%s)
	$(GO) test ./overlay -run TestPausedHolders -count=1 -timeout 0 -holders 1000
	$(GO) test ./overlay -run TestMapReduceLostWork -count=1 -timeout 0 -mapreduce.kills 100
	$(GO) test ./netsim/cluster -run TestDurableKills -count=1 -timeout 0 -kills 1000
	$(GO) test ./netsim/cluster -run TestReunion -count=1 -timeout 0 -split 1m
	$(GO) test ./overlay -run TestFloods -count=1 -v -timeout 0 -floods 1s -floods.rounds 11
	$(GO) test ./store/disk -run TestHarmed -count=1 -timeout 0 -harms 1000 -harms.seed $$(date +%s)
	$(GO) test ./cmd/peer -run TestDamages -count=1 -timeout 0 -v -damages 200
	$(GO) test ./overlay -run TestDatastoreSuite -count=1 -timeout 0 -datastore.all
	$(MAKE) kills KILLS=500 JOBKILLS=1000
	$(MAKE) powerloss LOSSES=200

# Kills processes of a ring with -9, under load, and looks for what was acknowledged;
# and others that own or run tasks, and looks for the results.
kills:
	$(GO) test ./cmd/peer -run 'TestKills|TestJobKills|TestRegistersOfProcesses' -count=1 -parallel 6 -timeout 0 -v -kills $(KILLS) -jobkills $(JOBKILLS)

# Each fault is put into a ring of five processes under load. FAULTS is a pattern of their names, HEALTHY how long so many RINGS
# without one are watched.
HEALTHY ?= 10m
RINGS   ?= 1
doctor:
	$(GO) test ./cmd/peer -run 'TestFaults|TestSlowDisk|TestHealthyRings|TestDoctorOfMany' -count=1 -parallel 2 -timeout 0 -v -faults '$(FAULTS)' -healthy $(HEALTHY) -healthy.rings $(RINGS)

# Needs the history, for the earlier release. That is built without -trimpath, so that it shares what the tests have compiled.
# DEPS=today gives it the present versions of the modules that it imports, which are compiled already: then it is built in a quarter of the time.
upgrade:
	@git cat-file -e '$(RELEASE)^{commit}' 2>/dev/null || { echo "skipped: the history here does not have $(RELEASE)"; exit 0; }; \
	old=$$(mktemp -d) && trap 'rm -rf "$$old"' EXIT && git archive $(RELEASE) | tar -x -C "$$old" && \
	{ [ "$(DEPS)" != today ] || cp go.mod go.sum "$$old"; } && \
	(cd "$$old" && $(GO) build -ldflags='-s -w' -o peer ./cmd/peer) && \
	$(GO) test ./cmd/peer -run TestUpgrade -count=1 -timeout 0 -old "$$old/peer"

# Chorus beside etcd, NATS JetStream, kad-dht and the floor of a synced put, in one
# run, with the ratios. PEERSFLAGS: --rounds 5 --duration 2s --only floor,chorus
bench-peers:
	cd internal/benchpeers && $(GO) run . $(PEERSFLAGS)

# Takes the power away under a store, LOSSES times for each engine. Needs Linux and
# the right to mount; says so where it is skipped.
powerloss:
	cd store/disk/powerloss && $(GO) test -count=1 -timeout 0 -v . -losses $(LOSSES)

# The traffic and the validators by which etcd is tested, at an ordered namespace of which peers are killed, KILLS of each run.
robustness: KILLS = 5
robustness:
	cd overlay/internal/etcd/robustness && $(GO) test -count=1 -timeout 0 -v . -kills $(KILLS)

# The same calls to an ordered namespace and to a real server of etcd must have the same answers.
etcd:
	cd overlay/internal/etcd/compare && $(GO) test -count=1 -timeout 0 -v .

# ZooKeeper's command line, Curator and kazoo against peers that are killed, and a real server beside ours. Needs
# Debian's packages of them; says which are not installed, and skips those tests.
zookeeper:
	$(GO) test ./overlay/internal/zookeeper/compare -count=1 -timeout 0 -v -installed

# Three peers beside three synced servers of ZooKeeper, with ZooKeeper's Java client, in turns. For a quiet machine.
bench-zookeeper:
	$(GO) test ./overlay/internal/zookeeper/compare -run TestSpeed -count=1 -timeout 0 -v -installed -rounds 5

# Runs SQL queries on files, with the real programs.
sql:
	cd cmd/peer-sql && $(GO) test -count=1 -timeout 15m .

# Three processes of etcd and of Chorus in turns, of which the leader is killed, paused, shut down, or leaves.
bench-failover:
	cd overlay/internal/etcd/compare && $(GO) test -run TestFailover -count=1 -timeout 0 -v . -failover 5

# In turns, for a quiet machine; needs a C++ compiler. DATAFLAGS: --rounds 5 --only words --scale 0.1
# SPEED is the size of the tables for SQL, in thousandths: with 1000 those of TPC-H have its smallest size.
SPEED ?= 1000
bench-data:
	cd internal/benchdata && $(GO) run -tags beam,duckdb . $(DATAFLAGS)
	cd cmd/peer-sql && $(GO) test -run TestSpeed -count=1 -timeout 0 -v . -speed $(SPEED)

fmt:
	$(GOLANGCI) fmt

fmt-check:
	$(GOLANGCI) fmt --diff

vet:
	$(GO) vet $(PKG)
	@$(MAKE) --no-print-directory vet-modules

# Those of their own alone: `make lint` vets the rest, too.
vet-modules:
	@for m in $(MODULES); do echo "vet $$m"; (cd $$m && $(GO) vet ./...) || exit 1; done

# Downloads what those modules and their tests import.
fetch-modules:
	@for m in $(MODULES); do (cd $$m && $(GO) list -deps -test ./... >/dev/null) || exit 1; done

lint:
	$(GOLANGCI) run $(PKG)

# go.mod and go.sum say what the code imports, no more and no less.
tidy-check:
	$(GO) mod tidy -diff

# Regenerates internal/wire from its .proto files; internal/wire/doc.go says how.
proto:
	$(GO) generate ./internal/wire

demo:
	$(GO) run ./cmd/peer demo

clean:
	rm -rf bin
