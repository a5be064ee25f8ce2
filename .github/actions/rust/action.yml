name: Rust
description: The compiler that the Dockerfile has.
runs:
  using: composite
  steps:
    - shell: bash
      run: |
        version=$(sed -n 's/^FROM rust:\([0-9.]*\)-.*/\1/p' Dockerfile)
        rustup toolchain install "$version" --profile minimal --component clippy,rustfmt
        rustup default "$version"
        echo "RUST_VERSION=$version" >> "$GITHUB_ENV"
