# Builds and smoke-tests the release files of each platform, for nightly.yml and release.yml. Publishes nothing.
name: build

on:
  workflow_call:

permissions:
  contents: read

jobs:
  binary:
    strategy:
      fail-fast: false
      matrix:
        # The Linux runners determine the minimum glibc version: docs/develop/releasing.md.
        machine: [ubuntu-22.04, ubuntu-22.04-arm, macos-15]
    runs-on: ${{ matrix.machine }}
    # PGO compiles twice, for about 75 CPU-minutes each, and its training may take up to an hour.
    timeout-minutes: 300
    env:
      CARGO_TARGET_DIR: ${{ github.workspace }}/target
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
      - uses: ./.github/actions/rust
      - uses: ./.github/actions/python
      - name: Enable profile-guided optimisation
        if: runner.os == 'Linux' && runner.arch == 'X64'
        run: echo PGO=1 >> "$GITHUB_ENV"
      - if: env.PGO == '1'
        uses: ./.github/actions/tools
      - name: Build and package
        shell: bash
        run: |
          binary=$(make -s binary | tail -n 1)
          python3 scripts/release.py program dist "$binary" --max-glibc 2.35
      - name: Run the demo from the archive
        run: |
          tar -xf dist/atoll-*.tar.gz -C "$RUNNER_TEMP"
          cd "$RUNNER_TEMP"
          ./atoll demo
      - uses: actions/upload-artifact@b7c566a772e6b6bfb58ed0dc250532a479d7789f # v6
        with:
          name: dist-${{ matrix.machine }}
          path: dist
          retention-days: 30
