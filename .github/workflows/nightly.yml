# The parts of `make nightly`, one job each, and a build for every platform.
name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        target: [mixed, guard, residency, torture, telemetry-test, nightly-clients, nightly-frameworks, nightly-keycloak, nightly-large-keys, nightly-properties, nightly-sim, e2e-chart]
    runs-on: ubuntu-latest
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          fetch-depth: 0 # `make mixed` builds earlier releases
      - uses: ./.github/actions/tools
      - if: matrix.target == 'nightly-frameworks' || matrix.target == 'nightly-keycloak'
        uses: ./.github/actions/java
      - run: make nightly NIGHTLY=${{ matrix.target }}
      - if: failure() || cancelled()
        uses: ./.github/actions/logs
        with:
          name: ${{ matrix.target }}

  # Creating control groups needs root.
  memory:
    runs-on: ubuntu-latest
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
      - uses: ./.github/actions/tools
      - run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" make memory-test CGROUP=/sys/fs/cgroup
      - if: always()
        run: sudo chown -R "$USER" ~/.cache ~/.cargo

  e2e:
    uses: ./.github/workflows/e2e.yml

  # kind skips the tests that need a bucket, a second cluster or the audit log. The local cluster has all of them, and needs root.
  e2e-local:
    runs-on: ubuntu-latest
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          fetch-depth: 0 # upgrade tests build earlier releases
      - uses: ./.github/actions/tools
      - run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" make nightly-e2e
      - if: always()
        run: sudo chown -R "$USER" ~/.cache ~/.cargo
      - if: failure() || cancelled()
        uses: ./.github/actions/logs
        with:
          name: e2e-local

  build:
    uses: ./.github/workflows/build.yml
