name: Tools
description: Rust, Python, Node.js, Go and micromamba. The project's scripts install everything else with these.
runs:
  using: composite
  steps:
    - uses: ./.github/actions/rust
    - uses: ./.github/actions/python
    - uses: actions/setup-node@48b55a011bda9f5d6aeb4c2d9c7362e8dae4041e # v6.4.0
      with:
        node-version: "26"
        package-manager-cache: false
    - uses: actions/setup-go@4a3601121dd01d1626a1e23e37211e3254c1c06c # v6.4.0
      with:
        go-version: "1.27"
        cache: false
    - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476
      with:
        init-shell: none
