# From a tag such as v0.3.0: docs/develop/releasing.md.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  program:
    strategy:
      matrix:
        # The oldest C library, so that the program runs on the most machines.
        machine: [ubuntu-22.04, ubuntu-22.04-arm, macos-14]
    runs-on: ${{ matrix.machine }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
      - name: The tag is the version
        run: grep -qx "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - uses: ./.github/actions/rust
      - run: make setup
      - run: cargo build --locked --release --package atoll
      - run: python3 scripts/release.py program dist target/release/atoll
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.machine }}
          path: dist

  publish:
    needs: program
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
      id-token: write # signatures name this workflow, and need no key
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/rust
      - uses: azure/setup-helm@v4
      - uses: sigstore/cosign-installer@v3
      - uses: actions/download-artifact@v4
        with:
          path: dist
          merge-multiple: true

      - name: Files
        run: |
          owner="ghcr.io/${GITHUB_REPOSITORY_OWNER,,}"
          printf 'OWNER=%s\nVERSION=%s\n' "$owner" "${GITHUB_REF_NAME#v}" >> "$GITHUB_ENV"
          cargo fetch --locked
          python3 scripts/release.py finish dist --image "$owner/atoll" \
            --url "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/download/$GITHUB_REF_NAME"
          cosign sign-blob --yes --bundle dist/SHA256SUMS.bundle dist/SHA256SUMS

      - name: Images
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
          image="$OWNER/atoll:$VERSION"
          for processor in amd64 arm64; do
            skopeo copy "oci-archive:dist/atoll-$VERSION-linux-$processor.image.tar" "docker://$image-$processor"
          done
          docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
          digest=$(docker buildx imagetools inspect "$image" --format '{{ .Manifest.Digest }}')
          cosign sign --yes --recursive "$OWNER/atoll@$digest"
          cosign attest --yes --type cyclonedx --predicate "dist/atoll-$VERSION.cdx.json" "$OWNER/atoll@$digest"

      - name: Charts
        run: |
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
          for chart in atoll atoll-store; do
            digest=$(helm push "dist/$chart-$VERSION.tgz" "oci://$OWNER/charts" 2>&1 | tee /dev/stderr | sed -n 's/^Digest: //p')
            cosign sign --yes "$OWNER/charts/$chart@$digest"
          done

      - name: A draft, which a person publishes
        run: gh release create "$GITHUB_REF_NAME" dist/* --draft --verify-tag --notes "See CHANGELOG.md."
