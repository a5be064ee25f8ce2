# From a tag such as v0.3.0: docs/develop/releasing.md.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  preconditions:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    permissions:
      contents: read
      actions: read
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
      - name: Check that the tag matches the version
        run: grep -qx "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      # GitHub creates a missing environment without protection rules, and would then publish without asking.
      - name: Check that publishing requires approval
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          gh api "repos/$GITHUB_REPOSITORY/environments/release" --jq '.protection_rules[].type' | grep -x required_reviewers || {
            echo "::error::Cannot release: the environment 'release' has no required reviewers. Add one in the repository's settings."
            exit 1
          }

  ci:
    needs: preconditions
    uses: ./.github/workflows/ci.yml

  build:
    needs: preconditions
    uses: ./.github/workflows/build.yml

  # The only job with write permissions.
  publish:
    needs: [ci, build]
    environment: release
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
      id-token: write # signatures name this workflow, and need no key
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
      - uses: ./.github/actions/rust
      - uses: ./.github/actions/python
      - uses: azure/setup-helm@dda3372f752e03dde6b3237bc9431cdc2f7a02a2 # v5.0.0
      - uses: sigstore/cosign-installer@faadad0cce49287aee09b3a48701e75088a2c6ad # v4.0.0
      - uses: actions/download-artifact@37930b1c2abaa49bbe596cd826c3c89aef350131 # v7.0.0
        with:
          path: dist
          pattern: dist-*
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

      - name: Draft the release
        run: gh release create "$GITHUB_REF_NAME" dist/* --draft --verify-tag --notes "See CHANGELOG.md."
