# The same make targets that people run, on a clean machine.
name: ci

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    env:
      # The tests run with the RocksDB that is shipped.
      PREBUILT: "no"
    steps:
      - uses: actions/checkout@v4

      - uses: ./.github/actions/rust

      # RocksDB is the long part of a cold build, and changes only with Cargo.lock and the compiler.
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache/atoll
            ~/.cargo/registry/cache
            ~/.cargo/registry/index
          key: atoll-${{ runner.os }}-${{ env.RUST_VERSION }}-${{ hashFiles('Cargo.lock') }}
          restore-keys: atoll-${{ runner.os }}-${{ env.RUST_VERSION }}-

      - run: make setup
      - run: make verify
      - run: make test
      - run: make demo

  dockerfile:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
      - run: docker build --tag atoll:test .
      - run: docker run --rm --read-only atoll:test version

  advisories:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/rust
      - run: cargo install --locked cargo-audit
      - run: cargo audit
