# Every way to build, run and check Atoll. `make` alone lists them.
# Each target first does what it needs, so each works alone on a fresh machine that has Rust.

.DEFAULT_GOAL := help
.PHONY: help setup env print-bin build binary demo check test test-programs lane-waits lane-computes clients sim torture
.PHONY: verify fix crds bench guard image release pictures e2e e2e-chart e2e-kind e2e-short mixed proxies residency telemetry-test
.PHONY: memory-test memory-bench test-tools stress coverage docs nightly nightly-clients nightly-frameworks nightly-keycloak nightly-large-keys nightly-properties nightly-sim nightly-e2e

# All targets share one build directory outside the tree, keyed by the compiler. Dev builds link conda-forge's RocksDB and jemalloc
# if those are the versions of Cargo.lock. That needs linker flags, so such builds have their own directory. The libraries are
# compiled instead without micromamba, with PREBUILT=no, or if you set CARGO_TARGET_DIR or RUSTFLAGS.
LINK_FLAGS := CARGO_TARGET_X86_64_UNKNOWN_LINUX_GNU_RUSTFLAGS
PREBUILT_VARIABLES := ROCKSDB_LIB_DIR JEMALLOC_OVERRIDE $(LINK_FLAGS)
# $(call prebuilt,CRATE,PACKAGE,VERSION,BUILD) is the package's directory, or empty.
prebuilt = $(shell grep -A1 '^name = "$(1)"' Cargo.lock | grep -q '+$(3)[-"]' && PREBUILT=$(PREBUILT) scripts/prebuilt.sh $(2)=$(3)=$(4))
ifeq ($(strip $(CARGO_TARGET_DIR)),)
CARGO_TARGET_DIR := $(HOME)/.cache/atoll/target-$(word 2,$(shell rustc --version 2>/dev/null))
ifeq ($(RUSTFLAGS)$($(LINK_FLAGS))$(ROCKSDB_LIB_DIR)$(word 2,$(HOME)),)
ROCKSDB := $(call prebuilt,librocksdb-sys,rocksdb,11.8.1,h5280e37_1_default)
ifneq ($(ROCKSDB),)
JEMALLOC := $(call prebuilt,tikv-jemalloc-sys,libjemalloc,5.3.1,hecca717_0)
CARGO_TARGET_DIR := $(CARGO_TARGET_DIR)-$(notdir $(ROCKSDB))$(addprefix -,$(notdir $(JEMALLOC)))
export ROCKSDB_LIB_DIR := $(ROCKSDB)/lib
export $(LINK_FLAGS) := $(foreach directory,$(ROCKSDB) $(JEMALLOC),-C link-arg=-Wl,-rpath,$(directory)/lib)
ifneq ($(JEMALLOC),)
export JEMALLOC_OVERRIDE := $(JEMALLOC)/lib/libjemalloc.so
endif
endif
endif
endif
export CARGO_TARGET_DIR

# A failing snapshot is shown, not written into the tree; INSTA_UPDATE=auto keeps it for review.
INSTA_UPDATE ?= no
export INSTA_UPDATE

# Dev builds select the workspace, or crates/features beside some crates: both give the same features, so nothing is built twice.
CARGO_BUILD := cargo build --locked --workspace
CARGO_TEST := cargo test --locked --no-fail-fast
# What is shipped or measured has a RocksDB that was compiled for it, and no feature that only tests need.
PLAIN_ENV := env $(addprefix -u ,$(PREBUILT_VARIABLES))
PLAIN_CARGO := $(PLAIN_ENV) cargo
SCHEDULES := 2000
ACTIONLINT := actionlint=1.7.12
CARGO_DENY := cargo-deny=0.19.0
# bench/ is a workspace of its own.
IN_BENCH := --locked --manifest-path bench/Cargo.toml --target-dir "$(CARGO_TARGET_DIR)/bench"

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  make %-14s %s\n", $$1, $$2 }' Makefile
	@echo
	@echo "  Build directory: $(CARGO_TARGET_DIR)"

setup: ## check for system packages; install missing ones on Debian and Ubuntu
	@sh scripts/setup.sh $(if $(filter setup,$(MAKECMDGOALS)),--verbose)

build: setup ## build the atoll binary and the kubectl plugin (dev profile)
	$(CARGO_BUILD) --bin atoll
	@ln -sf atoll "$(CARGO_TARGET_DIR)/debug/kubectl-atoll"

PROFILE ?= release
# `make release` uses PGO by default on the platform that supports it, as .github/workflows/build.yml does.
ifeq ($(filter release,$(MAKECMDGOALS)) $(PROFILE) $(shell uname -sm),release release Linux x86_64)
PGO ?= 1
endif
WITH_PGO := $(filter-out 0 no,$(PGO))
PROFILE_DIR := $(CARGO_TARGET_DIR)/$(if $(WITH_PGO),pgo/)$(patsubst dev,debug,$(PROFILE))
PROFILE_ENV := $(if $(filter release,$(PROFILE)),$(PLAIN_ENV))
BINARY := $(PROFILE_DIR)/atoll

binary: setup ## build the binary that bench, image and release use, and print its path; PROFILE=release|thin|dev PGO=1
	$(if $(filter dev thin release,$(PROFILE)),,$(error unknown PROFILE "$(PROFILE)". Use dev, thin or release))
ifneq ($(WITH_PGO),)
	$(if $(filter dev,$(PROFILE)),$(error PGO needs PROFILE=release or PROFILE=thin))
	$(PROFILE_ENV) python3 scripts/pgo.py $(PROFILE)
else ifeq ($(PROFILE),dev)
	$(CARGO_BUILD) --bin atoll
else
	$(PROFILE_ENV) cargo build --locked --package atoll --profile $(PROFILE)
endif
	@echo "$(BINARY)"

print-bin: ## print the directory of the dev binary
	@echo "$(CARGO_TARGET_DIR)/debug"

env: ## print the variables that let cargo share these builds: eval "$(make -s env)"
	@$(foreach name,CARGO_TARGET_DIR $(PREBUILT_VARIABLES),$(if $($(name)),echo "export $(name)='$($(name))'";))

demo: build ## run a local three-region store and check its guarantees; DEMO_ARGS="…"
	"$(CARGO_TARGET_DIR)/debug/atoll" demo $(DEMO_ARGS)

# Tests of these packages run real nodes, sockets or deadlines, and fail when they get no CPU for seconds.
WAITING := atoll $(addprefix atoll-,$(notdir $(wildcard crates/node*))) atoll-client atoll-archive atoll-testkit atoll-operator atoll-functions atoll-isolation atoll-telemetry

CRATES = $(patsubst crates/%/Cargo.toml,%,$(wildcard crates/*/Cargo.toml))
PACKAGE = $(shell sed -n 's/^name = "\(.*\)"/\1/p' crates/$(CRATE)/Cargo.toml 2>/dev/null | head -n 1)
# Tests that start a node are in crates/node, in a module that is named after the crate.
NODE_TESTS = $(filter $(patsubst node-%,%,$(CRATE)),$(basename $(notdir $(wildcard crates/node/tests/it/*))))
# FAST=1 compiles the workspace's crates without optimisation. Both builds share the dependencies, and neither evicts the other.
check: CARGO_TEST += $(if $(filter-out 0 no,$(FAST)),$(patsubst crates/%/Cargo.toml,--config profile.dev.package.atoll-%.opt-level=0,$(filter-out crates/cli/%,$(wildcard crates/*/Cargo.toml))))
check: setup ## lint and test one crate, with a tenth of the property test cases; CRATE=store ONLY=name FAST=1
	$(if $(PACKAGE),,$(error CRATE is missing or unknown. Choose from: $(CRATES)))
	cargo clippy --locked --package $(PACKAGE) --package atoll-features --all-targets -- -D warnings
	ATOLL_CASES_PERCENT=10 $(CARGO_TEST) --package $(PACKAGE) --package atoll-features -- $(ONLY)
	$(if $(NODE_TESTS),$(CARGO_TEST) --package atoll-node --package atoll-features --test it -- $(or $(ONLY),$(NODE_TESTS)::))

stress: setup ## repeat tests under CPU load to expose flakiness; CRATE=cli ONLY=name RUNS=50
	$(if $(PACKAGE),,$(error CRATE is missing or unknown. Choose from: $(CRATES)))
	$(if $(ONLY),,$(error ONLY is missing. Set it to part of a test name))
	@scripts/stress.sh $(or $(RUNS),50) $(addprefix --package ,$(PACKAGE) $(if $(NODE_TESTS),atoll-node) atoll-features) -- $(ONLY)

test-tools: setup ## install Chromium, Redis, CouchDB and the other programs that tests use (needs Go and micromamba)
	@scripts/tools.sh

test: test-programs ## run the Rust tests, black-box tests and simulation; NEXTEST=no LANE_TIMEOUT=seconds
	@python3 scripts/lanes.py $(MAKE) lane-waits lane-computes

test-programs: setup
	$(CARGO_TEST) --workspace --no-run
	$(CARGO_BUILD) --bin atoll --bin atoll-sim
	$(PLAIN_CARGO) test $(IN_BENCH) --no-run

# In either lane, a failure does not keep the rest from running.
lane-waits:
	@failed=0; \
	scripts/rust-tests.sh $(addprefix --package ,$(WAITING) atoll-features) || failed=1; \
	tests/support/run "$(CARGO_TARGET_DIR)/debug/atoll" || failed=1; \
	exit $$failed

# In the time that the other lane leaves.
lane-computes:
	@failed=0; \
	NEXTEST_PROFILE=background nice -n 19 scripts/rust-tests.sh --workspace $(addprefix --exclude ,$(WAITING)) || failed=1; \
	nice -n 19 scripts/rust-tests.sh --doc || failed=1; \
	nice -n 19 $(PLAIN_CARGO) test $(IN_BENCH) || failed=1; \
	nice -n 19 "$(CARGO_TARGET_DIR)/debug/atoll-sim" --schedules $(SCHEDULES) || failed=1; \
	nice -n 19 "$(CARGO_TARGET_DIR)/debug/atoll-sim" --whole --scenario features || failed=1; \
	exit $$failed

clients: build ## run the black-box tests in tests/; ONLY=couchdb|couchdb-sdks|yjs|redis|redis-frameworks|openapi|access|changes|console|majority|sdk HISTORIES=…
	@tests/support/run "$(CARGO_TARGET_DIR)/debug/atoll" $(ONLY)

sim: setup ## simulate N=… schedules, or replay one with SEED=…
	$(CARGO_BUILD) --bin atoll-sim
	"$(CARGO_TARGET_DIR)/debug/atoll-sim" $(if $(SEED),--seed $(SEED),--schedules $(or $(N),$(SCHEDULES))) $(SIM_ARGS)

coverage: setup ## measure line coverage under the whole-node simulator (needs micromamba)
	python3 scripts/coverage.py node-region node-data

torture: setup ## inject faults into real nodes; MINUTES=3 SEED=… FAULTS=name,… REGIONS=3 NODES=3
	$(CARGO_BUILD) --bin atoll --bin atoll-torture
	"$(CARGO_TARGET_DIR)/debug/atoll-torture" --program "$(CARGO_TARGET_DIR)/debug/atoll" --minutes $(or $(MINUTES),3) \
		$(if $(SEED),--seed $(SEED)) --regions $(or $(REGIONS),3) --nodes $(or $(NODES),3) $(if $(FAULTS),--faults "$(FAULTS)") $(TORTURE_ARGS)

# The docs are for people who work on Atoll: private items too, and links to them are fine.
verify: setup ## check formatting, lints, docs, dependencies, licences and generated files; changes no source file
	[ "$${CI:-}" != true ] || scripts/tools.sh lua promtool helm
	cargo fmt --all --check
	cargo fmt --manifest-path bench/Cargo.toml --check
	python3 scripts/lint.py
	python3 scripts/purity.py
	python3 scripts/built_once.py
	python3 tests/build_cache.py
	home=$$(PREBUILT=yes scripts/prebuilt.sh $(CARGO_DENY)); if deny=$$(command -v "$${home:+$$home/bin/}cargo-deny"); then "$$deny" --locked check licenses bans; \
		else scripts/skip.sh dependencies "cargo-deny is missing: install it, or micromamba (x86-64 Linux)"; fi
	python3 scripts/watching.py
	[ "$$(uname)" != Linux ] || e2e/cluster/build.sh --prebuilt helm
	python3 scripts/charts.py
	python3 scripts/argocd.py
	scripts/typescript.sh
	python3 scripts/links.py
	python3 scripts/terms.py
	python3 scripts/non_exhaustive.py
	scripts/docs.sh "$(CARGO_TARGET_DIR)/site"
	home=$$(PREBUILT=yes scripts/prebuilt.sh $(ACTIONLINT)); if [ -n "$$home" ]; then "$$home/bin/actionlint"; else scripts/skip.sh workflows "actionlint is missing: install micromamba (x86-64 Linux)"; fi
	cargo clippy --locked --workspace --all-targets -- -D warnings
	cargo check --locked --package atoll-api # without its k8s feature
	$(PLAIN_CARGO) clippy $(IN_BENCH) --all-targets -- -D warnings
	RUSTDOCFLAGS="-D warnings -A rustdoc::private_intra_doc_links" cargo doc --locked --workspace --no-deps --document-private-items
	$(CARGO_BUILD) --bin atoll
	"$(CARGO_TARGET_DIR)/debug/atoll" crds --directory crds --check
	python3 scripts/reference.py "$(CARGO_TARGET_DIR)/debug/atoll"

docs: ## build the manual as a website
	@scripts/docs.sh "$(CARGO_TARGET_DIR)/site"

fix: setup ## format, apply lint fixes, and regenerate dashboards, chart files and the TypeScript SDK
	cargo fmt --all
	cargo fmt --manifest-path bench/Cargo.toml
	cargo clippy --locked --workspace --all-targets --fix --allow-dirty --allow-staged
	scripts/typescript.sh --write
	python3 scripts/watching.py --write
	python3 scripts/charts.py --write

crds: build ## write crds/, docs/manifest.md and docs/commands.md from the code
	"$(CARGO_TARGET_DIR)/debug/atoll" crds --directory crds
	python3 scripts/reference.py "$(CARGO_TARGET_DIR)/debug/atoll" --write
	python3 scripts/charts.py --write

# Alone it runs the suite that is part of `atoll`. PEERS, AGAINST or PART runs bench/, which compares by turns.
WITH_PEERS := $(if $(filter-out 0 no,$(PEERS)),--peers)
bench: binary ## make a release build and run the benchmarks; PEERS=1 AGAINST=program PART=writes|paired|region|production|large|reads|growth|counts|recovery|rules|couch|views|copies|live|access|console|majority|sdk|redis|redis-commands|wan|sizing BENCH_ARGS="…"
ifeq ($(WITH_PEERS)$(AGAINST)$(PART),)
	"$(BINARY)" bench --suite $(BENCH_ARGS)
else ifneq ($(filter wan sizing,$(PART)),)
	python3 -m bench.netns $(PART) "atoll=$(BINARY)" $(if $(AGAINST),"other=$(AGAINST)") $(BENCH_ARGS)
else ifeq ($(PART),views)
	ATOLL="$(BINARY)" node tests/compat/couchdb/bench.mjs
else ifeq ($(PART),access)
	ATOLL="$(BINARY)" node tests/features/access/bench.mjs
else ifeq ($(PART),console)
	@tests/support/install features/console
	ATOLL="$(BINARY)" node tests/features/console/bench.mjs $(BENCH_ARGS)
else ifeq ($(PART),redis)
	tests/compat/redis/install
	ATOLL="$(BINARY)" node tests/compat/redis/bench.mjs
else ifeq ($(PART),redis-commands)
	tests/compat/redis/install
	node bench/redis.mjs "atoll=$(BINARY)" $(if $(AGAINST),"other=$(AGAINST)") $(BENCH_ARGS)
else ifeq ($(PART),majority)
	@tests/support/install features/majority
	ATOLL="$(BINARY)" node tests/features/majority/bench.mjs
else ifeq ($(PART),sdk)
	tests/sdk/install
	ATOLL="$(BINARY)" node tests/sdk/bench/run.mjs
else ifeq ($(PART),live)
	@tests/support/install compat/yjs
	ATOLL="$(BINARY)" node --expose-gc tests/compat/yjs/bench.mjs
else
	$(PLAIN_CARGO) build $(IN_BENCH) --release
	for part in $(or $(PART),writes $(if $(findstring --only,$(BENCH_ARGS)),,$(if $(WITH_PEERS),region large))); do \
		"$(CARGO_TARGET_DIR)/bench/release/atoll-bench" $$part "atoll=$(BINARY)" \
		$(if $(AGAINST),"other=$(AGAINST)") $(WITH_PEERS) $(BENCH_ARGS) || exit; done
endif

# An OCI archive without daemon or registry: the same binary gives the same bytes. `PROFILE=dev` takes the binary of
# `make build`. Its path is the last line of output.
VERSION := $(shell sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml | head -n 1)
IMAGE := $(PROFILE_DIR)/atoll-$(VERSION).tar

image: binary ## build the container image as an archive; PROFILE=dev uses the dev binary
	@python3 scripts/image.py atoll:$(VERSION) "$(IMAGE)" --program "$(BINARY)=/usr/local/bin/atoll"
	@echo "$(IMAGE)"

RELEASE ?= $(CARGO_TARGET_DIR)/release-$(VERSION)
REPOSITORY ?= atoll
release: binary ## write the binary, debug file, image, charts, krew manifest, SBOM and checksums to a folder; RELEASE=folder REPOSITORY=… URL=… PROFILE=dev PGO=0
	command -v helm >/dev/null || e2e/cluster/build.sh helm
	python3 scripts/release.py program "$(RELEASE)" "$(BINARY)" --image "$(REPOSITORY)"
	python3 scripts/release.py finish "$(RELEASE)" --image "$(REPOSITORY)" $(if $(URL),--url "$(URL)")

pictures: build ## render the dashboards for a healthy, partitioned and failing store (needs Chromium)
	@tests/support/install ../e2e/pictures
	ATOLL="$(CARGO_TARGET_DIR)/debug/atoll" node e2e/pictures/draw.mjs "$$(scripts/telemetry.sh prometheus)/prometheus" "$(CARGO_TARGET_DIR)/pictures"

e2e: ## run the end-to-end tests on a local Kubernetes cluster (needs root and Go); STORIES="…" KEEP=1
	@e2e/run local $(STORIES)

e2e-short: ## run the short selection of end-to-end tests that CI uses
	@SHORT=1 e2e/run local $(STORIES)

e2e-chart: ## install and upgrade the atoll-store chart against a real API server (needs etcd or Go)
	e2e/cluster/build.sh helm kube-apiserver kubectl
	command -v etcd >/dev/null || e2e/cluster/build.sh etcd
	python3 e2e/store_chart.py

e2e-kind: ## run the end-to-end tests on kind
	@e2e/run kind $(STORIES)

# The commits of 0.1.0, 0.2.0 and 0.3.0.
FROM := 33ac2a2 4954846 cccf6d2b
mixed: $(addprefix mixed-,$(FROM)) ## upgrade a store of each release under load, kill leaders, roll back, upgrade again; FROM=commit

mixed-%: build
	@e2e/mixed/release.sh $* "$(CARGO_TARGET_DIR)/debug/atoll"

guard: ## fail if common operations cost more instructions or stored records than in the last release; AGAINST=program GUARD_ARGS="…"
	command -v valgrind >/dev/null || sh scripts/setup.sh --install valgrind
	$(MAKE) --no-print-directory binary PROFILE=thin PGO=no
	baseline="$(or $(AGAINST),$$(e2e/mixed/build.sh $(lastword $(FROM)) thin))" && \
		python3 bench/guard.py "$$baseline" "$(CARGO_TARGET_DIR)/thin/atoll" $(GUARD_ARGS)

proxies: build ## test a region behind nginx, Apache and Varnish, if they are installed
	@python3 e2e/proxies/run.py "$(CARGO_TARGET_DIR)/debug/atoll"

residency: build ## test that a store's data reaches no file or link of a region outside the store
	@PYTHONPATH=e2e/mixed python3 e2e/residency.py "$(CARGO_TARGET_DIR)/debug/atoll"

telemetry-test: build ## test every dashboard panel, alert and trace with Prometheus and an OpenTelemetry Collector
	@e2e/cluster/build.sh etcd kube-apiserver kubectl
	@python3 e2e/telemetry/run.py "$(CARGO_TARGET_DIR)/debug/atoll" --tools "$$(scripts/telemetry.sh)" $(TELEMETRY_ARGS)

memory-test: build ## send the most expensive request of every route to nodes with memory limits; CGROUP=directory MEMORY_ARGS="…"
	@python3 e2e/memory/slow_disk.py "$(CARGO_TARGET_DIR)/debug/atoll" $(if $(CGROUP),--cgroup "$(CGROUP)")
	@python3 e2e/memory/upgrading.py "$$(e2e/mixed/build.sh cccf6d2b)" "$(CARGO_TARGET_DIR)/debug/atoll" $(if $(CGROUP),--cgroup "$(CGROUP)")
	$(if $(CGROUP),@python3 e2e/memory/crash_loop.py "$(CARGO_TARGET_DIR)/debug/atoll" --cgroup "$(CGROUP)")
	$(if $(CGROUP),@python3 e2e/memory/copying.py "$(CARGO_TARGET_DIR)/debug/atoll" --cgroup "$(CGROUP)")
	$(if $(CGROUP),@for kind in plain escaped mixed map; do python3 e2e/memory/siblings.py "$(CARGO_TARGET_DIR)/debug/atoll" $$kind --cgroup "$(CGROUP)" || exit; done)
	@python3 e2e/memory/deleting.py "$(CARGO_TARGET_DIR)/debug/atoll" --shrink 10 --verify $(if $(CGROUP),--cgroup "$(CGROUP)")
	@python3 e2e/memory/run.py "$(CARGO_TARGET_DIR)/debug/atoll" $(if $(CGROUP),--cgroup "$(CGROUP)") $(MEMORY_ARGS)

memory-bench: binary ## send the same requests to a release build, to measure peak memory and latency under load
	@python3 e2e/memory/run.py "$(BINARY)" $(if $(CGROUP),--cgroup "$(CGROUP)") $(MEMORY_ARGS)

# One target at a time, because each needs the whole machine. A failure does not stop the others.
NIGHTLY := mixed guard residency memory-test torture telemetry-test nightly-clients nightly-frameworks nightly-keycloak nightly-large-keys nightly-properties nightly-sim e2e-chart nightly-e2e
nightly: ## run the slow tests: upgrades, the regression guard, torture, telemetry, long client tests, new seeds for property tests and simulation, all end-to-end tests; NIGHTLY="target …" CLUSTER=kind
	@failed=; \
	for target in $(NIGHTLY); do $(MAKE) --no-print-directory $$target MINUTES=$(or $(MINUTES),15) || failed="$$failed $$target"; done; \
	[ -z "$$failed" ] || { echo "nightly: failed:$$failed" >&2; exit 1; }

# `make test` runs only the first part of these generated workloads.
nightly-clients:
	HISTORIES=200 REQUESTS=1500 COMMANDS=20000 REMOVALS=100 ALL_CONFLICTS=1 $(MAKE) --no-print-directory clients ONLY="changes couchdb yjs redis access console"
	node tests/sdk/installation.mjs

nightly-large-keys:
	LARGE_TYPES=5 $(CARGO_TEST) --package atoll --package atoll-features --test it -- copies::large_keys::
	$(CARGO_TEST) --package atoll-store --package atoll-features --test it -- --ignored

# The seed comes from the clock. The printed command repeats the run.
nightly-properties:
	PROPTEST_RNG_SEED=$(shell date +%s) $(CARGO_TEST) $(addprefix --package atoll-,core features node-couch node-data replication store)

# Needs Go 1.27, Maven 3.10 and Java 25, or newer.
nightly-frameworks:
	FRAMEWORKS="$(or $(FRAMEWORKS),all)" $(MAKE) --no-print-directory clients ONLY=redis-frameworks

# Needs Maven 3.10 and Java 25, or newer.
nightly-keycloak: build
	tests/features/console/keycloak "$(CARGO_TARGET_DIR)/debug/atoll"

# Seeds come from the clock, so each run tries new schedules. A failure prints the command that replays it.
nightly-sim:
	$(MAKE) --no-print-directory sim N=20000 SIM_ARGS="--first-seed $$(date +%s)"
	$(MAKE) --no-print-directory sim N=500 SIM_ARGS="--whole --first-seed $$(date +%s)"
	$(MAKE) --no-print-directory sim N=500 SIM_ARGS="--whole --scenario features --first-seed $$(date +%s)"

# e2e/stories/from_a_release.py upgrades from 0.2.0 and 0.3.0.
nightly-e2e: build
	e2e/mixed/build.sh 4954846
	e2e/mixed/build.sh cccf6d2b
	@e2e/run $(or $(CLUSTER),local)
