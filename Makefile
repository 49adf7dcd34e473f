# `make verify` is what CI runs, `make verify-all` adds the long checks; neither writes to a tracked file.
# The former needs the Swift toolchain, make, bash, awk, curl, git and jq. Results go to .build.

SWIFT ?= swift
# Package.swift makes warnings errors if this is 1.
export SWIFT_RAFT_STRICT ?= 1
# How long `make soak` goes on.
SOAK_MINUTES ?= 60
# How long `make endurance` goes on, and where its servers keep their data: in memory, if possible.
ENDURANCE_MINUTES ?= 60
ENDURANCE_DIRECTORY ?= $(firstword $(wildcard /dev/shm) .build)
# How long `make fuzz` tries each decoder, and which; all if none is named.
FUZZ_SECONDS ?= 60
DECODERS ?=
# The package traits of `make dist`, separated by commas, and the version if git does not know it.
TRAITS ?=
VERSION ?=
JOBS ?= $(shell getconf _NPROCESSORS_ONLN)
SWIFT_SOURCES := Package.swift Sources Tools Tests Mutants Examples Fuzzing .ci/programs
# The releases before the newest one, which .ci/build-released names.
OLDER_RELEASES := 791091de ebed33e3 dbaefe8 9d37ca0 7dc0d24 971217d
# Options of `make build`; .ci/run sets them.
BUILD_FLAGS ?=
MUTANTS = $(SWIFT) run --package-path Mutants --scratch-path .build/mutants-tool mutants

# The parts of the tests: their test targets, and the programs that these start.
PART_engine := RaftEngineTests
PART_core := RaftTests RaftPlatformTests RaftCollectionsTests RaftCodecTests RaftJSONTests
PART_core += RaftSessionsTests RaftCoordinationTests
PART_storage := RaftFilesTests RaftStoreCodingTests RaftMemoryStoreTests RaftFileStoreTests
PART_storage += RaftRocksDBStoreTests
PART_network := RaftSocketsTests RaftHTTPTests RaftTLSTests RaftHTTPTransportTests RaftTCPTransportTests
PART_network += RaftTransportTestingTests
PART_server := RaftServiceTests RaftSQLiteTests RaftServingTests RaftTestingTests raft-aging
PART_server += RaftRemedyTests RaftReleaseTests
PART_simulator := RaftSimulatorTests
PART_programs := RaftCommandLineTests RaftKVTests RaftControlTests RaftBenchTests RaftChaosTests
PART_programs += RaftEnduranceTests raft-sim sensor-fleet CRaftFaults
PART_fleet := SensorFleetModelTests SensorFleetTests CRaftFaults
PART_library := $(PART_engine) $(PART_core) $(PART_storage) $(PART_network) $(PART_server)
PARTS := $(addprefix test-,library engine core storage network server simulator programs fleet)
comma := ,
space := $() $()

# These have the traits whose libraries are installed, unless the variable names others, or none.
WITH_TRAITS := verify older-releases monitoring dashboard build released test test-times examples interface upgrade $(PARTS)
$(WITH_TRAITS): export SWIFT_RAFT_TRAITS ?= $(shell .ci/installed-traits)
verify-all crash-suite: export SWIFT_RAFT_TEST_DEPTH ?= full
fuzz fuzz-smoke simulate: export SWIFT_RAFT_TRAITS ?= $(findstring SQLite,$(shell .ci/installed-traits))

# Commands for .ci/together. The upgrades use different ports; the other two use the same.
UPGRADES = $(foreach name,upgrade fleet-upgrade machine-upgrade application-upgrade, \
  "BIN=.build/debug .ci/timed $(name) .ci/check-$(name)") \
  $(if $(findstring SQLite,$(SWIFT_RAFT_TRAITS)),"PORT=23610 .ci/timed sqlite-upgrade .ci/check-application-upgrade sqlite")
INTERFACES := ".ci/timed examples .ci/check-examples && .ci/timed interface .ci/check-interface"

.PHONY: $(PARTS) endurance prove prove-mutants alerts monitoring dashboard released plain-test test-times install-packages
.PHONY: help help-all verify verify-all older-releases demos chaos-smoke fuzz-smoke memory lint manifest scripts links build test release crash-suite examples outside dependency dist dist-check docs interface kqueue cross traits simulate soak fuzz mutants mutants-check bench-smoke bench-check bench-costs bench bench-curves bench-embedded fix demo rehearse chaos upgrade clean
.NOTPARALLEL:

help:
	@echo "make demo          a cluster that loses its leader and no data"
	@echo "make build         everything, with the traits whose libraries are installed"
	@echo "make test          all tests, with those traits"
	@echo "make test-engine   the tests of the protocol and of the style, which are the quickest"
	@echo "make fix           format the Swift sources"
	@echo "make verify        what CI checks"
	@echo "make docs          the API reference, in .build/docs; installs the libraries of the traits"
	@echo "make dist          stripped programs, such as raftctl: .build/dist"
	@echo "make clean         remove everything that was built"
	@echo "make help-all      all targets: parts of the tests, long checks, benchmarks"

help-all:
	@echo "make test-library  builds and runs the tests of the library, without programs and simulator"
	@echo "make test-engine  builds and runs a part of the tests; so do test-core, test-storage, test-network,"
	@echo "               test-server, test-simulator, test-programs and test-fleet"
	@echo "make test-times  the CPU time and the duration of each suite, or of those that match FILTER"
	@echo "make verify    what CI checks, with the traits whose libraries are installed, or SWIFT_RAFT_TRAITS:"
	@echo "  make lint      the layout of the Swift sources"
	@echo "  make manifest  no pinned dependencies; every test target is in a part"
	@echo "  make scripts   the syntax of the shell scripts"
	@echo "  make links     files, headings, paths and symbols that the documents name"
	@echo "  make build     everything, warnings being errors"
	@echo "  make test      all tests; verify-all sets SWIFT_RAFT_TEST_DEPTH=full"
	@echo "  make examples  the programs in the documents compile, and the first one runs"
	@echo "  make interface  programs written for the newest release, or RELEASED, still compile"
	@echo "  make upgrade   rolling upgrades under load: of programs and an application from that release, and of a machine"
	@echo "  make mutants-check  every known bug has its place in the sources, and its row"
	@echo "make verify-all  the above, and the long checks:"
	@echo "  make plain-test  swift test, without traits and on the sample; a missing trait is named"
	@echo "  make release   everything, as a release build"
	@echo "  make older-releases  interface and upgrade for the other releases"
	@echo "  make outside   packages outside of this one pass their tests and run clusters"
	@echo "  make dependency  the last commit as a dependency: by version and from an archive, both build systems"
	@echo "  make dist-check  a cluster of the programs of make dist, without the toolchain"
	@echo "  make docs      the API reference with all traits, warnings being errors: .build/docs; installs their libraries"
	@echo "  make simulate  fixed seeds of simulated clusters, in a release build"
	@echo "  make prove     TLC checks the specification and traces of the engine; exhaustive searches; needs a JDK"
	@echo "  make demos     the demos of the programs, and the example cluster"
	@echo "  make chaos-smoke fuzz-smoke bench-smoke  short runs of faults, fuzzers and benchmarks"
	@echo "  make bench-check  instructions, allocations and memory of fixed workloads; installs valgrind"
	@echo "  make kqueue    the event loop with kqueue instead of epoll, as on macOS"
	@echo "  make cross     what has changed, or TARGETS, type-checks for macOS and musl; installs their headers"
	@echo "  make traits    faults and benchmarks with RocksDB, SQLite and TLS; installs their libraries"
	@echo "  make memory    the servers under 512 MiB, with the largest requests"
	@echo "  make alerts    the alert rules for Prometheus; fetches promtool"
	@echo "  make monitoring  faults of real servers and hosts fire those rules; fetches Prometheus"
	@echo "  make dashboard  the page of raftctl dashboard through a failover; installs Chromium"
	@echo "make dist      stripped programs with a static Swift runtime, and TRAITS such as TLS: .build/dist"
	@echo "make crash-suite  the file store, crashed before each file operation, in every manner"
	@echo "make bench     what a write costs: the whole table, with both executors"
	@echo "make bench-embedded  the calls of a RaftServer, beside libraft if it is installed"
	@echo "make bench-curves  what it costs as members, commands, logs and delays grow"
	@echo "make bench-costs  write the table anew that bench-check compares with: .ci/bench-costs"
	@echo "make soak      new seeds of simulated clusters for SOAK_MINUTES (60)"
	@echo "make endurance  real servers and hosts grow old for ENDURANCE_MINUTES (60): .build/endurance.svg"
	@echo "make fuzz      every decoder, each for FUZZ_SECONDS (60), or only DECODERS"
	@echo "make mutants   do the simulator's checkers find known bugs? takes many minutes"
	@echo "make prove-mutants  does TLC reject the traces of known bugs?"
	@echo "make fix       lay out the Swift sources anew"
	@echo "make demo      a cluster that loses its leader and no data: swift run raft-kv demo"
	@echo "make rehearse  a sharded store under 20 runs of faults: swift run sensor-fleet verify"
	@echo "make chaos     100 rounds of real servers under faults, 300 flipped bits, and 40 rounds of an orchestrator"
	@echo "make clean     remove everything that was built"

# Nothing runs beside the tests, many of which need real time.
verify: lint manifest scripts links
	@.ci/timed builds .ci/together "$(MAKE) build" "nice $(MAKE) released mutants-check"
	@.ci/timed test $(SWIFT) test --skip-build
	@.ci/timed compatibility .ci/together $(UPGRADES) $(INTERFACES)
	@echo "verified"

# The parts with traits come first, since a change of traits rebuilds everything.
verify-all: install-packages verify monitoring dashboard older-releases traits docs plain-test release outside dependency dist-check simulate prove demos chaos-smoke fuzz-smoke bench-smoke bench-check kqueue cross memory alerts
	@echo "verified, with the long checks"

older-releases:
	@for release in $(OLDER_RELEASES); do RELEASED=$$release $(MAKE) interface upgrade || exit; done

demos:
	@.ci/timed demo $(SWIFT) run raft-kv demo
	@.ci/timed fleet $(SWIFT) run sensor-fleet demo
	@.ci/timed rehearsal $(SWIFT) run sensor-fleet verify --runs 2
	@.ci/timed cluster Examples/test-cluster.sh

chaos-smoke:
	@.ci/timed chaos-smoke .ci/check-chaos

fuzz-smoke:
	@.ci/timed fuzz-smoke .ci/fuzz

memory: release
	@BIN=.build/release .ci/timed kv-memory .ci/check-kv-memory
	@BIN=.build/release .ci/timed fleet-memory .ci/check-fleet-memory

alerts:
	@.ci/timed alerts .ci/check-alerts

monitoring: build
	@.ci/timed monitoring .ci/check-monitoring

dashboard: build
	@.ci/timed dashboard .ci/check-dashboard

lint:
	@.ci/timed lint $(SWIFT) format lint --recursive --strict --parallel $(SWIFT_SOURCES)

manifest:
	@.ci/timed manifest .ci/check-manifest

scripts:
	@.ci/timed scripts .ci/check-scripts

links:
	@.ci/timed links .ci/check-links

install-packages:
	@.ci/timed system .ci/install-packages

# With random hashing, SwiftPM passes the traits in a new order each time, and builds whole modules again.
build:
	@SWIFT_DETERMINISTIC_HASHING=1 .ci/timed build $(SWIFT) build --build-tests $(BUILD_FLAGS)

released:
	@.ci/timed released .ci/build-released

test: BUILD_FLAGS = $(shell .ci/clean-build-flags)
test: build
	@.ci/timed test $(SWIFT) test --skip-build

test-times: build
	@.ci/test-times '$(FILTER)'

plain-test:
	@SWIFT_RAFT_TRAITS= SWIFT_RAFT_TEST_DEPTH=sample .ci/timed plain-test $(SWIFT) test
	@.ci/timed missing-traits .ci/check-missing-traits

# The parts share a build directory, which has no debug information. FILTER selects tests.
$(PARTS): test-%:
	@SWIFT_RAFT_ONLY=$(subst $(space),$(comma),$(PART_$*)) .ci/timed $@ $(SWIFT) test --scratch-path .build/parts \
	  -debug-info-format none -Xswiftc -index-ignore-system-modules $(if $(FILTER),--filter '$(FILTER)')

# Before the parts that run release builds, which find theirs made.
release:
	@.ci/timed release $(SWIFT) build -c release

crash-suite:
	@.ci/timed crash-suite .ci/crash-suite

examples: build
	@.ci/timed examples .ci/check-examples

outside:
	@.ci/timed outside .ci/check-outside-package
	@.ci/timed tutorial .ci/check-tutorial

dependency:
	@.ci/timed dependency .ci/check-dependency

dist:
	@SWIFT="$(SWIFT)" TRAITS="$(TRAITS)" VERSION="$(VERSION)" .ci/timed dist .ci/build-dist

dist-check: dist
	@.ci/timed dist-check .ci/check-dist

docs: export SWIFT_RAFT_TRAITS = RocksDB,SQLite,TLS
docs: install-packages
	@.ci/timed docs .ci/build-docs

interface: build
	@.ci/timed interface .ci/check-interface

kqueue:
	@.ci/timed kqueue .ci/check-kqueue

cross:
	@.ci/timed cross .ci/check-cross $(TARGETS)

traits: install-packages
	@$(MAKE) build SWIFT_RAFT_TRAITS=RocksDB,SQLite,TLS
	@.ci/timed traits .ci/check-traits

simulate:
	@.ci/timed simulate .ci/simulate $(JOBS)

soak:
	$(SWIFT) build -c release --product raft-sim
	.build/release/raft-sim soak --minutes $(SOAK_MINUTES) --jobs $(JOBS) $(if $(FIRST),--first $(FIRST))

endurance: export SWIFT_RAFT_TRAITS ?= SQLite
endurance:
	$(SWIFT) build -c release --product raft-endurance
	.build/release/raft-endurance run --minutes $(ENDURANCE_MINUTES) --directory $(ENDURANCE_DIRECTORY) \
	  --plot .build/endurance.svg --samples .build/endurance.csv

fuzz:
	@.ci/timed fuzz .ci/fuzz $(FUZZ_SECONDS) $(DECODERS)

mutants: install-packages
	@.ci/timed mutants $(MUTANTS)

prove:
	@SWIFT="$(SWIFT)" .ci/timed prove .ci/prove $(JOBS)

prove-mutants: install-packages
	@.ci/timed prove-mutants $(MUTANTS) --traces --jobs $(JOBS)

mutants-check:
	@.ci/timed mutants-check $(MUTANTS) --check

bench-smoke:
	@.ci/timed bench-smoke .ci/check-bench

bench-check:
	@.ci/timed bench-check .ci/check-bench-costs

bench-costs:
	@.ci/timed bench-costs .ci/check-bench-costs --renew

bench-embedded: export SWIFT_RAFT_TRAITS ?= SQLite
bench-embedded:
	$(SWIFT) build -c release --product raft-bench
	rm -f .build/libraft
	$(CC) -O2 .ci/programs/libraft.c -o .build/libraft -lraft -luv || echo "libraft needs libraft-dev and libuv1-dev"
	.build/release/raft-bench embedded --clients 1,4,64,256 --groups 100 --directory .build --plot .build/embedded.svg \
	  $$([ ! -e .build/libraft ] || echo --libraft .build/libraft)

bench-curves:
	$(SWIFT) build -c release --product raft-bench
	.build/release/raft-bench curves --plot .build/curves.svg

bench:
	$(SWIFT) build -c release --product raft-bench
	.build/release/raft-bench in-process --sweep --plot .build/bench.svg

fix:
	$(SWIFT) format format --in-place --recursive --parallel $(SWIFT_SOURCES)

demo:
	$(SWIFT) run raft-kv demo

rehearse:
	$(SWIFT) run sensor-fleet verify --runs 20

chaos:
	$(SWIFT) build -c release --product raft-kv
	$(SWIFT) build -c release --product raft-faults
	$(SWIFT) build -c release --product raft-chaos
	.build/release/raft-chaos run --rounds 50
	.build/release/raft-chaos run --self-healing --rounds 30
	.build/release/raft-chaos run --application --rounds 20
	.build/release/raft-chaos flips --count 100
	$(SWIFT) build -c release --product raftctl
	for blocks in 1 3; do for servers in "" --application "--groups 5"; do \
	  .build/release/raft-chaos flips --blocks $$blocks --count 50 $$servers || exit 1; done; done
	.build/release/raft-chaos orchestrate
	.build/release/raft-chaos orchestrate --groups 50
	.build/release/raft-chaos orchestrate --autopilot
	.build/release/raft-chaos orchestrate --autopilot --groups 50

upgrade: build released
	@.ci/together $(UPGRADES)

clean:
	$(SWIFT) package clean
