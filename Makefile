# Every way to build, run and check Atoll. `make` alone lists them.
# Each target first does what it needs, so each works alone on a fresh machine that has Rust.

.DEFAULT_GOAL := help
.PHONY: help setup env print-bin build demo check test test-programs lane-waits lane-computes clients sim torture
.PHONY: verify fix crds bench image release pictures e2e e2e-kind e2e-short mixed proxies telemetry-test

# One directory outside the tree for every target, keyed by the compiler. Dev builds link RocksDB as conda-forge has it, if that is
# the version of Cargo.lock. They need a flag for it, and so have a directory of their own. RocksDB is compiled where there is no
# micromamba, with PREBUILT=no, and for those who set CARGO_TARGET_DIR or RUSTFLAGS themselves.
ROCKSDB_VERSION := 11.8.1
ROCKSDB_BUILD := h5280e37_1_default
LINK_FLAGS := CARGO_TARGET_X86_64_UNKNOWN_LINUX_GNU_RUSTFLAGS
ifeq ($(strip $(CARGO_TARGET_DIR)),)
CARGO_TARGET_DIR := $(HOME)/.cache/atoll/target-$(word 2,$(shell rustc --version 2>/dev/null))
ifeq ($(RUSTFLAGS)$($(LINK_FLAGS))$(ROCKSDB_LIB_DIR)$(word 2,$(HOME)),)
ROCKSDB := $(shell grep -A1 '^name = "librocksdb-sys"' Cargo.lock | grep -qF '+$(ROCKSDB_VERSION)"' && \
	PREBUILT=$(PREBUILT) scripts/prebuilt.sh rocksdb=$(ROCKSDB_VERSION)=$(ROCKSDB_BUILD))
ifneq ($(ROCKSDB),)
CARGO_TARGET_DIR := $(CARGO_TARGET_DIR)-$(notdir $(ROCKSDB))
export ROCKSDB_LIB_DIR := $(ROCKSDB)/lib
export $(LINK_FLAGS) := -C link-arg=-Wl,-rpath,$(ROCKSDB)/lib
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
PLAIN_CARGO := env -u ROCKSDB_LIB_DIR -u $(LINK_FLAGS) cargo
CARGO_RELEASE := $(PLAIN_CARGO) build --locked --release --package atoll
SCHEDULES := 2000
ACTIONLINT := actionlint=1.7.12
# bench/ is a workspace of its own.
IN_BENCH := --locked --manifest-path bench/Cargo.toml --target-dir "$(CARGO_TARGET_DIR)/bench"

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  make %-14s %s\n", $$1, $$2 }' Makefile
	@echo
	@echo "  Build directory: $(CARGO_TARGET_DIR)"

setup: ## check for system packages; install missing ones on Debian and Ubuntu
	@sh scripts/setup.sh $(if $(filter setup,$(MAKECMDGOALS)),--verbose)

build: setup ## build the atoll binary, also as kubectl's plugin (dev profile)
	$(CARGO_BUILD) --bin atoll
	@ln -sf atoll "$(CARGO_TARGET_DIR)/debug/kubectl-atoll"

print-bin: ## the directory that `make build` puts the binary in
	@echo "$(CARGO_TARGET_DIR)/debug"

env: ## what cargo needs to share these builds: eval "$(make -s env)"
	@$(foreach name,CARGO_TARGET_DIR ROCKSDB_LIB_DIR $(LINK_FLAGS),$(if $($(name)),echo "export $(name)='$($(name))'";))

demo: build ## run a three-region store here and check every claim; DEMO_ARGS="…"
	"$(CARGO_TARGET_DIR)/debug/atoll" demo $(DEMO_ARGS)

# Tests of these packages run real nodes, sockets or deadlines, and fail when they get no CPU for seconds.
WAITING := atoll $(addprefix atoll-,$(notdir $(wildcard crates/node*))) atoll-client atoll-archive atoll-testkit atoll-operator atoll-functions atoll-telemetry

PACKAGE = $(shell sed -n 's/^name = "\(.*\)"/\1/p' crates/$(CRATE)/Cargo.toml 2>/dev/null | head -n 1)
# Tests that start a node are in crates/node, in a module that is named after the crate.
NODE_TESTS = $(filter $(patsubst node-%,%,$(CRATE)),$(basename $(notdir $(wildcard crates/node/tests/it/*))))
check: setup ## lints and tests of one crate, with a tenth of the property tests' cases; CRATE=store ONLY=name
	$(if $(PACKAGE),,$(error say CRATE=…, one of: $(notdir $(wildcard crates/*))))
	cargo clippy --locked --package $(PACKAGE) --package atoll-features --all-targets -- -D warnings
	ATOLL_CASES_PERCENT=10 $(CARGO_TEST) --package $(PACKAGE) --package atoll-features -- $(ONLY)
	$(if $(NODE_TESTS),$(CARGO_TEST) --package atoll-node --package atoll-features --test it -- $(or $(ONLY),$(NODE_TESTS)::))

test: test-programs ## all tests, stock clients and simulated schedules, in two lanes at once
	@python3 scripts/lanes.py $(MAKE) lane-waits lane-computes

test-programs: setup
	$(CARGO_TEST) --workspace --no-run
	$(CARGO_BUILD) --bin atoll --bin atoll-sim
	$(PLAIN_CARGO) test $(IN_BENCH) --no-run

# In either lane, a failure does not keep the rest from running.
lane-waits:
	@failed=0; \
	$(CARGO_TEST) $(addprefix --package ,$(WAITING) atoll-features) || failed=1; \
	clients/run "$(CARGO_TARGET_DIR)/debug/atoll" || failed=1; \
	exit $$failed

# In the time that the other lane leaves.
lane-computes:
	@failed=0; \
	nice -n 19 $(CARGO_TEST) --workspace $(addprefix --exclude ,$(WAITING)) || failed=1; \
	nice -n 19 $(PLAIN_CARGO) test $(IN_BENCH) || failed=1; \
	nice -n 19 "$(CARGO_TARGET_DIR)/debug/atoll-sim" --schedules $(SCHEDULES) || failed=1; \
	exit $$failed

clients: build ## PouchDB, Yjs, Redis' clients and our Python and TypeScript packages against a store on this machine; ONLY=couch|sdks|live|stories|generated|access|console|majority|redis HISTORIES=…
	@clients/run "$(CARGO_TARGET_DIR)/debug/atoll" $(ONLY)

sim: setup ## simulate N=… schedules, or replay one with SEED=…
	$(CARGO_BUILD) --bin atoll-sim
	"$(CARGO_TARGET_DIR)/debug/atoll-sim" $(if $(SEED),--seed $(SEED),--schedules $(or $(N),$(SCHEDULES))) $(SIM_ARGS)

torture: setup ## kill, freeze and cut real nodes for MINUTES=…; SEED=… REGIONS=3 NODES=3
	$(CARGO_BUILD) --bin atoll --bin atoll-torture
	"$(CARGO_TARGET_DIR)/debug/atoll-torture" --program "$(CARGO_TARGET_DIR)/debug/atoll" --minutes $(or $(MINUTES),3) \
		$(if $(SEED),--seed $(SEED)) --regions $(or $(REGIONS),3) --nodes $(or $(NODES),3) $(TORTURE_ARGS)

# The docs are for people who work on Atoll: private items too, and links to them are fine.
verify: setup ## format, lints, docs, purity, licences, crds/, charts, dashboards and alerts; writes nothing
	cargo fmt --all --check
	cargo fmt --manifest-path bench/Cargo.toml --check
	python3 scripts/lint.py
	python3 scripts/forbidden.py
	python3 scripts/purity.py
	python3 scripts/built_once.py
	python3 scripts/licences.py
	python3 scripts/watching.py
	[ "$$(uname)" != Linux ] || e2e/cluster/build.sh --prebuilt helm
	python3 scripts/charts.py
	python3 scripts/argocd.py
	python3 scripts/links.py
	home=$$(scripts/prebuilt.sh $(ACTIONLINT)); if [ -n "$$home" ]; then "$$home/bin/actionlint"; else echo "no actionlint at hand, so workflows were not checked"; fi
	cargo clippy --locked --workspace --all-targets -- -D warnings
	$(PLAIN_CARGO) clippy $(IN_BENCH) --all-targets -- -D warnings
	RUSTDOCFLAGS="-D warnings -A rustdoc::private_intra_doc_links" cargo doc --locked --workspace --no-deps --document-private-items
	$(CARGO_BUILD) --bin atoll
	"$(CARGO_TARGET_DIR)/debug/atoll" crds --directory crds --check
	python3 scripts/reference.py "$(CARGO_TARGET_DIR)/debug/atoll"

fix: setup ## format, and apply the lints' own fixes
	cargo fmt --all
	cargo fmt --manifest-path bench/Cargo.toml
	cargo clippy --locked --workspace --all-targets --fix --allow-dirty --allow-staged
	python3 scripts/watching.py --write
	python3 scripts/charts.py --write

crds: build ## write crds/, docs/manifest.md and docs/commands.md from the code
	"$(CARGO_TARGET_DIR)/debug/atoll" crds --directory crds
	python3 scripts/reference.py "$(CARGO_TARGET_DIR)/debug/atoll" --write
	python3 scripts/charts.py --write

# Alone it runs the suite that is part of `atoll`. PEERS, AGAINST or PART runs bench/, which compares by turns.
WITH_PEERS := $(if $(filter-out 0 no,$(PEERS)),--peers)
bench: setup ## release build, then benchmarks; PEERS=1 AGAINST=program PART=writes|region|large|reads|growth|counts|recovery|rules|couch|views|copies|live|access|majority|redis BENCH_ARGS="…"
	$(CARGO_RELEASE)
ifeq ($(WITH_PEERS)$(AGAINST)$(PART),)
	"$(CARGO_TARGET_DIR)/release/atoll" bench --suite $(BENCH_ARGS)
else ifeq ($(PART),views)
	ATOLL="$(CARGO_TARGET_DIR)/release/atoll" node clients/couch/bench.mjs
else ifeq ($(PART),access)
	ATOLL="$(CARGO_TARGET_DIR)/release/atoll" node clients/access/bench.mjs
else ifeq ($(PART),redis)
	clients/redis/install
	ATOLL="$(CARGO_TARGET_DIR)/release/atoll" node clients/redis/bench.mjs
else ifeq ($(PART),majority)
	@clients/install majority
	ATOLL="$(CARGO_TARGET_DIR)/release/atoll" node clients/majority/bench.mjs
else ifeq ($(PART),live)
	@clients/install live
	ATOLL="$(CARGO_TARGET_DIR)/release/atoll" node --expose-gc clients/live/bench.mjs
else
	$(PLAIN_CARGO) build $(IN_BENCH) --release
	for part in $(or $(PART),writes $(if $(findstring --only,$(BENCH_ARGS)),,$(if $(WITH_PEERS),region large))); do \
		"$(CARGO_TARGET_DIR)/bench/release/atoll-bench" $$part "atoll=$(CARGO_TARGET_DIR)/release/atoll" \
		$(if $(AGAINST),"other=$(AGAINST)") $(WITH_PEERS) $(BENCH_ARGS) || exit; done
endif

# An OCI archive without daemon or registry: the same binary gives the same bytes. `PROFILE=dev` takes the binary of
# `make build`. Its path is the last line of output.
PROFILE ?= release
PROFILE_DIR := $(CARGO_TARGET_DIR)/$(if $(filter dev,$(PROFILE)),debug,release)
VERSION := $(shell sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml | head -n 1)
IMAGE := $(PROFILE_DIR)/atoll-$(VERSION).tar

image: setup ## the container image as an archive; PROFILE=dev for the dev profile
	$(if $(filter dev release,$(PROFILE)),,$(error there is no PROFILE=$(PROFILE): say dev or release))
	$(if $(filter dev,$(PROFILE)),$(CARGO_BUILD) --bin atoll,$(CARGO_RELEASE))
	@python3 scripts/image.py atoll:$(VERSION) "$(IMAGE)" --program "$(PROFILE_DIR)/atoll=/usr/local/bin/atoll"
	@echo "$(IMAGE)"

RELEASE ?= $(CARGO_TARGET_DIR)/release-$(VERSION)
REPOSITORY ?= atoll
release: setup ## program, image, charts, krew manifest, SBOM and checksums in a folder; RELEASE=folder REPOSITORY=… URL=… PROFILE=dev
	$(if $(filter dev,$(PROFILE)),$(CARGO_BUILD) --bin atoll,$(CARGO_RELEASE))
	command -v helm >/dev/null || e2e/cluster/build.sh helm
	python3 scripts/release.py program "$(RELEASE)" "$(PROFILE_DIR)/atoll" --image "$(REPOSITORY)"
	python3 scripts/release.py finish "$(RELEASE)" --image "$(REPOSITORY)" $(if $(URL),--url "$(URL)")

pictures: build ## draw the dashboards while a store is well, cut and dying (Chromium)
	@clients/install ../e2e/pictures
	ATOLL="$(CARGO_TARGET_DIR)/debug/atoll" node e2e/pictures/draw.mjs "$$(scripts/telemetry.sh prometheus)/prometheus" "$(CARGO_TARGET_DIR)/pictures"

e2e: ## user stories on a real Kubernetes on this machine (root, Go); STORIES="…" KEEP=1
	@e2e/run local $(STORIES)

e2e-short: ## the stories that tell most in the least time
	@SHORT=1 e2e/run local $(STORIES)

e2e-kind: ## the same stories on kind
	@e2e/run kind $(STORIES)

# The released commits, with the newest level that each knows.
FROM := 33ac2a2 4954846
LEVEL_33ac2a2 := 1
LEVEL_4954846 := 7
mixed: $(addprefix mixed-,$(FROM)) ## upgrade a store of each release under load, kill leaders, roll back, upgrade again; FROM=commit

mixed-%: build
	$(if $(LEVEL_$*),,$(error $* is no released commit: docs/upgrades.md lists them))
	@old=$$(e2e/mixed/build.sh $*) && python3 e2e/mixed/run.py "$$old" $(LEVEL_$*) "$(CARGO_TARGET_DIR)/debug/atoll" && \
		if [ $(LEVEL_$*) = 1 ]; then clients/install live && OLD_ATOLL="$$old" ATOLL="$(CARGO_TARGET_DIR)/debug/atoll" \
			node --test-reporter=spec --test-name-pattern=earlier clients/live/regions.test.mjs; \
		else clients/install live && cd clients/access && OLD_ATOLL="$$old" ATOLL="$(CARGO_TARGET_DIR)/debug/atoll" \
			node --test-reporter=spec --test-name-pattern="not enforce" meetings.test.mjs && OLD_ATOLL="$$old" ATOLL="$(CARGO_TARGET_DIR)/debug/atoll" \
			node --test-reporter=spec --test-name-pattern="0.2.0" ../majority/majority.test.mjs; fi

proxies: build ## a region behind nginx, Apache and Varnish; what is not installed is left out
	@python3 e2e/proxies/run.py "$(CARGO_TARGET_DIR)/debug/atoll"

telemetry-test: build ## Prometheus and a collector watch a store of three regions: every panel, alert and trace
	@e2e/cluster/build.sh etcd kube-apiserver kubectl
	@python3 e2e/telemetry/run.py "$(CARGO_TARGET_DIR)/debug/atoll" --tools "$$(scripts/telemetry.sh)" $(TELEMETRY_ARGS)
