#!/bin/sh
# Checks that clients/typescript/dist matches its sources. With --write, regenerates it.
# The compiled files are committed, because pnpm 10 rejects a git dependency that has to be built.
set -eu
cd "$(dirname "$0")/../clients/typescript"
../../tests/support/install ../clients/typescript
built=$(mktemp -d)
trap 'rm -r "$built"' EXIT
npm run --silent build -- --outDir "$built/dist"
if [ "${1:-}" = --write ]; then
    rm -rf dist
    mv "$built/dist" dist
elif ! diff -rq "$built/dist" dist >&2; then
    echo "clients/typescript/dist is out of date. Run scripts/typescript.sh --write" >&2
    exit 1
fi
