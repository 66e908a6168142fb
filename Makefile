# A target needs only Go, unless its comment says more. `make race` needs a C compiler.
#
#   make test                 the first tier: no process, no real clock      make test PKG=./store TESTFLAGS=-count=1
#   make e2e                  the second tier: processes, the real clock, and models at full size      make e2e PKG=./cmd/peer
#   make cover                both tiers, and the share of each package's statements that they run
#   make cross                compile for macOS and FreeBSD
#   make lint                 linters, pinned in internal/dev/tools/go.mod
#   make race bench
#   make fuzz                 fuzz targets and property tests with new inputs
#   make soak                 hours of tests with a new seed       make soak PIECES='ring disk' SCALE=10    a tenth of two pieces
#   make kills                kill -9 a ring of processes, KILLS times, and JOBKILLS times one that has jobs
#   make doctor               put FAULTS into rings of processes, and ask peer doctor for them; needs root for most
#   make upgrade              replace the peers of a ring of each earlier release, RELEASES, one by one, and open their stored homes
#   make api                  compare the Go API and the JSON keys with those of RELEASES, by apidiff
#   make bench-peers          beside etcd, NATS and kad-dht      make powerloss            cut the power under a store
#   make etcd                 an ordered namespace beside etcd        make robustness           and under its own tests
#   make programs             Kubernetes, Patroni, ClickHouse and others on a ring whose peers are killed; needs root      make programs PROGRAMS=patroni
#   make packages             archives for SYSTEMS, debs and rpms, in bin/packages       make install-test      installs them
#   make page                 test `peer page` in Chromium with axe-core, from npm, and take the README's picture of it
#   make build                bin/peer            make demo                     five peers in one process
#   make peer-sql             bin/peer-sql, the engine of `peer sql`: needs a C++ compiler      make sql lint-sql      check it
#   make bench-data           datasets, MapReduce, SQL and sorting beside Spark, Dask, Ray, DuckDB and plain Go
#   make bench-programs       programs over lists beside GNU parallel, Ray and Dask; needs root
#   make bench-failover       how long puts fail when a leader is lost, beside etcd

GO        ?= go
PKG       ?= ./...
TESTFLAGS ?=
FUZZTIME  ?= 10s
BENCH     ?= .
BENCHTIME ?= 1s
LOSSES    ?= 6
KILLS     ?= 50
JOBKILLS  ?= 20
RELEASES  ?= ab00735 a2b18ca 64f910b6
FAULTS    ?= .
PEERSFLAGS ?=
SYSTEMS   ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
# The packages that take longest begin first.
LONGEST   ?= ./overlay ./cmd/peer ./store/disk ./netsim/cluster
ORDERED    = $(if $(filter ./...,$(PKG)),$(LONGEST)) $(PKG)
# The test programs stay here, so that both tiers and later runs need not link them again. They take 2.5 GB; `make clean` removes them.
KEEP      ?= bin/tests/plain
# Modules of their own, so that the product does not carry what they need. cmd/peer-sql is one too, and has its own targets.
MODULES   ?= internal/dev/apicheck internal/dev/powerloss internal/dev/packages internal/dev/benchpeers internal/dev/benchdata overlay/internal/serve/etcd/compare overlay/internal/serve/etcd/robustness
# What `make race` runs: the packages that own goroutines, those that take longest first. The cores and the model have none, as internal/dev/archtest sees to.
RACEPKG   ?= ./overlay ./store/disk/... ./store/mvcc/mvcctest ./overlay/... ./compute/wasm/... ./compute/worker/... ./internal/... ./bootstrap/... ./netsim/ahead/... ./netsim/cluster/...
# Of these it also runs the short real tests, which have their sockets and processes.
RACEREAL  ?= ./overlay/... ./store/disk ./compute/wasm ./internal/p2p/... ./internal/rpc ./internal/program/... ./bootstrap ./netsim/cluster

GOLANGCI   = $(GO) tool -modfile=internal/dev/tools/go.mod golangci-lint
# No build has flags for the compiler, so all share what plain `go build`, `go run` and `go test` have compiled. Builds for the
# race detector and for other systems can share none of that. They take -trimpath, by which all checkouts share them.
TESTRUN    = $(GO) run github.com/chorus-net/chorus/internal/dev/testrun
GOTEST     = $(GO) test -json -vet=off
# These run tests of both tiers: without and with a summary.
E2ETEST    = CHORUS_E2E=1 $(GO) test
ALLTESTS   = CHORUS_E2E=1 $(TESTRUN) $(GOTEST) -count=1 -parallel 1

# These are empty where the machine lacks a C++ compiler for cgo, or the commits of RELEASES.
HAS_CXX     = $(shell [ "$$($(GO) env CGO_ENABLED)" = 1 ] && set -- $$($(GO) env CXX) && command -v "$$1")
HAS_HISTORY = $(shell git rev-parse $(RELEASES:%='%^{commit}') >/dev/null 2>&1 && echo yes)

STATIC     = -tags osusergo,netgo -ldflags '-linkmode external -extldflags "-static"'

.PHONY: build doctor page packages install-test peer-sql sql test e2e cover cross race bench fuzz properties soak releases upgrade api kills powerloss etcd robustness zookeeper programs bench-zookeeper bench-peers bench-failover bench-data bench-programs fmt fmt-check vet vet-modules lint lint-sql tidy-check proto demo clean

# As in the packages, without tables for debuggers, which are more than a quarter of the program.
build:
	$(GO) build $(BUILDFLAGS) -ldflags='-s -w' -o $(or $(BUILDTO),bin/peer) ./cmd/peer

# Of one commit and the same compilers they are always the same, byte for byte. Those for Linux include peer-sql where there is a
# C++ compiler for their architecture.
packages:
	cd internal/dev/packages && $(GO) run . -o ../../../bin/packages $(SYSTEMS)

page:
	dir=$$(mktemp -d) && trap 'rm -rf "$$dir"' EXIT && (cd "$$dir" && npm pack --silent axe-core@4.14.1 && tar xzf axe-core-*.tgz package/axe.min.js) && \
	$(E2ETEST) ./cmd/peer -run TestPage -count=1 -v -page.axe "$$dir/package/axe.min.js" -page.picture "$$PWD/docs/page.png"

# Builds the packages twice, installs the deb on two hosts that are made for it, and runs go install without a network.
# It says what is missing where it skips a part. INSTALLFLAGS='-system FOLDER' takes another system, such as one that debootstrap made,
# and boots it, too, to try the service under its systemd.
install-test:
	cd internal/dev/packages && $(E2ETEST) -count=1 -timeout 0 -v . $(INSTALLFLAGS)

# Without shared libraries the engine starts faster, and runs on any Linux. Where the static ones are missing it needs the shared ones.
# With STATIC= the build shares what the tests have compiled.
peer-sql:
	cd cmd/peer-sql && { test "$$(uname)" = Linux && $(GO) build $(STATIC) -o ../../bin/peer-sql . 2>/dev/null || $(GO) build -o ../../bin/peer-sql .; }

# Each processor tests one package. A ring in virtual time is quickest on one thread.
test:
	@$(TESTRUN) -keep $(KEEP) -packages '$(ORDERED)' $(GOTEST) -timeout 30m -cpu 1 -parallel 1 $(TESTFLAGS)

# With these variables a test that misses its program fails, and is not skipped.
E2EENV = CHORUS_PEER="$(CURDIR)/bin/tests/peer" $(if $(HAS_CXX),CHORUS_SQL="$(CURDIR)/bin/peer-sql") \
	$(if $(HAS_HISTORY),CHORUS_RELEASES="$(CURDIR)/bin/releases" CHORUS_COMMITS='$(RELEASES)')
# The targets of the modules of their own that belong to the second tier.
E2EMORE = $(if $(filter ./...,$(PKG)),powerloss etcd $(if $(HAS_CXX),sql))
e2e:
	@$(MAKE) --no-print-directory build $(if $(HAS_CXX),peer-sql) $(if $(HAS_HISTORY),releases) DEPS=today STATIC= BUILDTO=bin/tests/peer
	@$(E2EENV) $(TESTRUN) -keep $(KEEP) -packages '$(ORDERED)' -e2e $(GOTEST) -count=1 -timeout 40m $(TESTFLAGS)
	@$(if $(E2EMORE),$(E2EENV) $(MAKE) --no-print-directory -j1 $(E2EMORE))
	@$(if $(HAS_CXX),,echo 'LEFT OUT: peer-sql, and the tests that need it: there is no C++ compiler, or cgo is off')
	@$(if $(HAS_HISTORY),,echo 'LEFT OUT: the tests with earlier releases: this checkout lacks their commits')

# Processes of peer count too, unless a test kills them.
COVERED = -cover -coverpkg=$(shell $(GO) list ./... | grep -v -e /internal/dev/ -e /wire/pb -e /example | paste -sd, -)
cover:
	rm -rf bin/cover && mkdir -p bin/cover
	@CHORUS_COVER="$(CURDIR)/bin/cover" $(MAKE) -s -k -j1 test e2e E2EMORE= KEEP=bin/tests/covered BUILDFLAGS='$(COVERED)' \
		TESTFLAGS='-count=1 $(TESTFLAGS) $(COVERED) -args -test.gocoverdir="$(CURDIR)/bin/cover"'; \
	status=$$?; $(GO) tool covdata percent -i bin/cover; exit $$status

# One thread for each package: internal/dev/bubble says why. The arithmetic of the standard ciphers is not instrumented, since
# each handshake of two peers runs it.
RACE = -race -trimpath -gcflags=crypto/internal/...=-race=false
race:
	@$(TESTRUN) -keep bin/tests/race -packages '$(RACEPKG)' $(GOTEST) $(RACE) -short -timeout 30m -cpu 1 -parallel 1 $(TESTFLAGS)
	@$(if $(RACEREAL),$(TESTRUN) -keep bin/tests/race -packages '$(RACEREAL)' -e2e $(GOTEST) $(RACE) -short -count=1 -timeout 10m $(TESTFLAGS))

# Without optimisation, which finds no further errors and takes time.
CROSS = -trimpath -gcflags='all=-N -l -dwarf=false'
cross:
	@for system in darwin/arm64 freebsd/amd64; do echo "compile for $$system"; \
		export CGO_ENABLED=0 GOOS=$${system%/*} GOARCH=$${system#*/}; \
		$(GO) build $(CROSS) -ldflags='-s -w' ./cmd/peer ./overlay/... || exit 1; \
	done

# Benchmarks report beside ns/op what their package cares for: hops/op, msgs/op.
bench:
	$(E2ETEST) -run '^$$' -bench '$(BENCH)' -benchtime $(BENCHTIME) -benchmem -timeout 60m $(PKG)

# The seed of `make fuzz` and `make soak` is new each time. Each command that they print begins with it, and can be run again as it stands.
SEED := $(or $(CHORUS_SEED),$(shell echo $$(($$(od -An -N4 -tu4 /dev/urandom) + 1))))
SOAK  = CHORUS_SEED=$(SEED) $(E2ETEST) -count=1 -timeout 0
# SCALE is the percentage of the counts and times below that is run. Each stays at least 1.
SCALE ?= 100
scaled = $(shell echo $$((($(1) * $(SCALE) + 99) / 100)))

# Every fuzz target of the module, FUZZTIME each; targets are found, not listed. Go's fuzzer takes no seed. It prints the file
# in testdata/fuzz in which it saves an input that fails. Commit that file: `make test` runs the saved inputs.
fuzz: properties
	@GO='$(GO)' internal/dev/tools/fuzz.sh $(FUZZTIME)

# The packages that have property tests.
CHECKS ?= 100
properties:
	RAPID_CHECKS=$(CHECKS) $(SOAK) ./bootstrap/pass ./chord ./store ./store/disk ./store/mvcc ./compute/shuffle ./internal/codec ./overlay/internal/serve/etcd ./overlay/internal/serve/zookeeper

# The tests with random inputs and faults, at length. `make soak-NAME` runs one piece. The others go on when one has failed.
PIECES ?= properties ring store tasks mutants disk cluster ordered backups jobs floods datastore manual spellings damages kills powerloss drills
.PHONY: $(PIECES:%=soak-%)
soak:
	CHORUS_SEED=$(SEED) $(MAKE) -k $(PIECES:%=soak-%)

soak-properties:
	CHORUS_SEED=$(SEED) $(MAKE) properties CHECKS=$(call scaled,1000)

SCHEDULES ?= $(call scaled,10000)
soak-ring:
	$(SOAK) ./netsim/model -schedules $(SCHEDULES)

soak-store:
	$(SOAK) ./store -model.schedules $(SCHEDULES) -model.deletes $(SCHEDULES) -model.hints $(SCHEDULES) -model.forces $(SCHEDULES) -seats.seeds $(SCHEDULES)

soak-tasks:
	$(SOAK) ./compute -run TestSoak -v -soak $(call scaled,5000)

soak-mutants:
	CHORUS_MUTANTS=1 $(E2ETEST) -count=1 -timeout 0 ./compute -run TestMutants -v

soak-disk:
	CHORUS_SOAK=1 $(SOAK) ./store/disk -run TestSoak -v
	$(SOAK) ./store/disk -run 'TestHarmed|TestMend|TestEachByteOfTable' -harms $(call scaled,1000)

soak-cluster:
	$(SOAK) ./netsim/cluster -run TestSoak -soak $(call scaled,1500)s
	$(SOAK) ./netsim/cluster -run TestRegisters -soak $(call scaled,300)s
	$(SOAK) ./netsim/cluster -run TestReunion -split 1m

soak-ordered:
	$(SOAK) ./store/raftlog -schedules $(SCHEDULES)
	$(SOAK) ./netsim/cluster -run TestOrderedHistories -histories $(call scaled,1000)
	$(SOAK) ./overlay -run TestYoungRings -young.rings $(call scaled,1000)
	$(SOAK) ./overlay -run 'TestPausedHolders|TestLocksUnderFaults' -holders $(call scaled,1000) -lock.rings $(call scaled,20)

soak-backups:
	$(SOAK) ./overlay -run TestBackupsUnderLoad -v -backup.count $(call scaled,100)

soak-jobs:
	$(SOAK) ./cmd/peer -run TestListSurvivesKills -list.kills $(call scaled,20)
	$(SOAK) ./overlay -run TestMapReduceLostWork -mapreduce.kills $(call scaled,100)
	$(SOAK) ./overlay/internal/work/steps -run 'TestLostWork|TestPlansAgainstTwin' -kills $(call scaled,50) -plans $(call scaled,200)
	$(SOAK) ./overlay/data -run TestPeerDiesInARound -kills $(call scaled,50)
	$(SOAK) ./netsim/cluster -run TestDurableKills -kills $(call scaled,1000)

soak-floods:
	$(SOAK) ./overlay -run TestFloods -v -floods 1s -floods.rounds $(call scaled,11)

soak-datastore:
	$(SOAK) ./overlay -run TestDatastoreSuite -datastore.all

soak-manual:
	$(SOAK) ./cmd/peer -run 'TestExamples/(peer-sql|measure)' -v -examples.long

# Needs a C++ compiler.
soak-spellings: peer-sql
	$(SOAK) ./cmd/peer -run TestSpellings -v -spellings $(call scaled,10000)

soak-damages:
	$(SOAK) ./cmd/peer -run TestDamages -v -damages $(call scaled,200)
	$(SOAK) ./overlay -run 'TestDamageTrials$$' -v -damage.trials $(call scaled,1000)

soak-kills:
	CHORUS_SEED=$(SEED) $(MAKE) kills KILLS=$(call scaled,500) JOBKILLS=$(call scaled,1000)

# Needs a C++ compiler, and root for the drills with full disks.
soak-drills: peer-sql
	$(SOAK) ./internal/dev/drills -v -parallel 2 -drills . -rounds $(call scaled,10)

soak-powerloss:
	CHORUS_SEED=$(SEED) $(MAKE) powerloss LOSSES=$(call scaled,200)
	cd internal/dev/powerloss && $(SOAK) -v . -run TestOrderedPowerLoss -peers 3 -losses $(call scaled,100)

# Kills processes of a ring with -9, under load, and looks for what was acknowledged;
# and others that own or run tasks, and looks for the results.
kills:
	$(ALLTESTS) ./cmd/peer -run 'TestKills|TestJobKills|TestRegistersOfProcesses' -timeout 0 -v -kills $(KILLS) -jobkills $(JOBKILLS)

# Each fault is put into a ring of five processes under load. FAULTS is a pattern of their names, HEALTHY how long so many RINGS
# without one are watched.
HEALTHY ?= 10m
RINGS   ?= 1
doctor:
	$(E2ETEST) ./cmd/peer -run 'TestFaults|TestSlowDisk|TestHealthyRings|TestDoctorOfMany' -count=1 -parallel 2 -timeout 0 -v -faults '$(FAULTS)' -healthy $(HEALTHY) -healthy.rings $(RINGS)

# The program peer of each of RELEASES, for the tests with earlier peers and clients. Needs git and the history.
# DEPS=today builds them with the present versions of the modules that they import. Those are compiled already, which saves most of the time.
releases: $(RELEASES:%=bin/releases/%/peer)

bin/releases/%/peer:
	@git cat-file -e '$*^{commit}' || { echo "the history here does not have $*: try git fetch --unshallow" >&2; exit 1; }
	old="$(CURDIR)/$(@D)/source" && mkdir -p "$$old" && trap 'rm -rf "$$old"' EXIT && git archive $* | tar -x -C "$$old" && \
	{ [ "$(DEPS)" != today ] || cp go.mod go.sum "$$old"; } && \
	cd "$$old" && $(GO) build -ldflags='-s -w' -o "$(CURDIR)/$@" ./cmd/peer

upgrade: releases
	CHORUS_RELEASES="$(CURDIR)/bin/releases" $(ALLTESTS) ./cmd/peer -run 'TestUpgrade|TestHomesOf' -timeout 0 -releases '$(RELEASES)'

# Needs git and the history.
api:
	cd internal/dev/apicheck && $(GO) test -count=1 . -releases '$(RELEASES)'

# Chorus beside etcd, NATS JetStream, kad-dht and the floor of a synced put, in one
# run, with the ratios. PEERSFLAGS: --rounds 5 --duration 2s --only floor,chorus
# With --work all it runs Kubernetes' update, YCSB and overwrites instead.
bench-peers:
	cd internal/dev/benchpeers && $(GO) run . $(PEERSFLAGS)

# Takes the power away under a store and under an ordered namespace, LOSSES times each. Needs Linux and
# the right to mount; says so where it is skipped.
powerloss:
	cd internal/dev/powerloss && $(ALLTESTS) -timeout 0 . -losses $(LOSSES)

# The traffic and the validators by which etcd is tested, at an ordered namespace of which peers are killed, KILLS of each run.
robustness: KILLS = 5
robustness:
	cd overlay/internal/serve/etcd/robustness && $(E2ETEST) -count=1 -timeout 0 -v . -kills $(KILLS)

# The same calls to an ordered namespace and to a real server of etcd must have the same answers.
etcd:
	cd overlay/internal/serve/etcd/compare && $(ALLTESTS) -timeout 20m .

# ZooKeeper's command line, Curator and kazoo against peers that are killed, and a real server beside ours. Needs
# Debian's packages of them; says which are not installed, and skips those tests.
zookeeper:
	$(E2ETEST) ./overlay/internal/serve/zookeeper/compare -count=1 -timeout 0 -v -installed

# Real programs against three servers that are killed in turn, in network namespaces. PROGRAMS is a pattern of their names.
# Needs Linux and root; says which programs are not installed and how to get them, and skips those.
PROGRAMS ?= .
programs:
	$(E2ETEST) ./internal/dev/compat -count=1 -timeout 0 -v -programs '$(PROGRAMS)'

# Three peers beside three synced servers of ZooKeeper, with ZooKeeper's Java client, in turns. For a quiet machine.
bench-zookeeper:
	$(E2ETEST) ./overlay/internal/serve/zookeeper/compare -run TestSpeed -count=1 -timeout 0 -v -installed -rounds 5

# Runs SQL queries on files, with the real programs.
sql:
	cd cmd/peer-sql && $(ALLTESTS) -timeout 20m .

# Three processes of etcd and of Chorus in turns, of which the leader is killed, paused, shut down, or leaves.
# With TRIPS=1ms,30ms,150ms,300ms the servers are that far apart, and the leader is cut off. That needs Linux and root.
FAILOVERS ?= 5
bench-failover:
	cd overlay/internal/serve/etcd/compare && $(E2ETEST) -run $(if $(TRIPS),TestFarFailover,TestFailover) -count=1 -timeout 0 -v . -failover $(FAILOVERS) $(if $(TRIPS),-trips $(TRIPS))

# In turns, for a quiet machine; needs a C++ compiler. DATAFLAGS: --rounds 5 --only words --scale 0.1 --python PATH --systems spark
# SPEED is the size of the tables for SQL, in thousandths: with 1000 those of TPC-H have its smallest size.
SPEED ?= 1000
bench-data: peer-sql
	cd internal/dev/benchdata && PATH="$(CURDIR)/bin:$$PATH" $(GO) run -tags duckdb . $(DATAFLAGS)
	cd cmd/peer-sql && $(E2ETEST) -run TestSpeed -count=1 -timeout 0 -v . -speed $(SPEED)

# In turns, for a quiet machine. PROGRAMSFLAGS: -rounds 5 -scale 0.1 -run Speed/warm
bench-programs:
	$(E2ETEST) ./internal/dev/benchprograms -count=1 -timeout 0 -v -rounds 3 $(PROGRAMSFLAGS)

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

lint:
	$(GOLANGCI) run $(PKG)

# Needs a C++ compiler.
lint-sql:
	cd cmd/peer-sql && $(GO) tool -modfile=../../internal/dev/tools/go.mod golangci-lint run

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
