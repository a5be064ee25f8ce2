#!/bin/sh
# Builds a released commit from this repository's history, once, and prints the path of its program.
# usage: CARGO_TARGET_DIR=… build.sh COMMIT [thin]
#
# The release's own crates are not optimised, except with `thin`, which builds like `make binary PROFILE=thin`.
#
# The old commit shares the current build directory and the prebuilt RocksDB, so it gets today's profiles. Its own
# crates may have the names and versions of today's, and get settings of their own: cargo then keeps their artifacts apart.
set -eu
cd "$(dirname "$0")/../.."
commit=$1
profile=${2:-dev}
cache=$HOME/.cache/atoll/release-$commit
profiles='/^\[profile\./,$'
if [ "$profile" = dev ]; then
    packages=--workspace output=debug level='opt-level = 0'
else
    packages=--package=atoll output=$profile level=
    # Measurements are comparable only with the same compiler, libraries and settings.
    cache=$cache-$profile-$({ rustc --version && echo "${ROCKSDB_LIB_DIR:-}" && sed -n "${profiles}p" Cargo.toml; } | cksum | cut -d ' ' -f 1)
fi

if [ ! -x "$cache/atoll" ]; then
    git cat-file -e "$commit^{commit}" || {
        echo "this clone lacks commit $commit: run \`git fetch --unshallow\`" >&2
        exit 1
    }
    mkdir -p "$cache/source"
    git archive "$commit" | tar -x -C "$cache/source"
    # With today's compiler, the futures of some releases exceed the default limit.
    for root in "$cache/source/crates"/*/src/lib.rs "$cache/source/crates"/*/src/main.rs; do
        { echo '#![recursion_limit = "256"]' && grep -v '^#!\[recursion_limit' "$root"; } >"$root.new" && mv "$root.new" "$root"
    done
    # 0.1.0 and 0.2.0 both call their crates 0.1.0. With the times of its commit, cargo would take those of the other for these.
    find "$cache/source/crates" -type f -exec touch {} +
    { git show "$commit:Cargo.toml" | sed "${profiles}d" && sed -n "${profiles}p" Cargo.toml; } >"$cache/source/Cargo.toml"
    for manifest in "$cache/source/crates"/*/Cargo.toml; do
        name=$(sed -n 's/^name = "\(.*\)"/\1/p' "$manifest" | head -n 1)
        printf '[profile.%s.package.%s]\ncodegen-units = 15\nincremental = false\n%s\n' "$profile" "$name" "$level"
    done >"$cache/source/apart.toml"
    CARGO_BUILD_BUILD_DIR=$CARGO_TARGET_DIR cargo build --locked "$packages" --profile "$profile" --bin atoll \
        --manifest-path "$cache/source/Cargo.toml" --config "$cache/source/apart.toml" --target-dir "$cache/source/target" >&2
    mv "$cache/source/target/$output/atoll" "$cache/atoll"
    rm -r "$cache/source"
fi
echo "$cache/atoll"
