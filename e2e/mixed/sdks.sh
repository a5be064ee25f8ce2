#!/bin/sh
# Installs the Python and TypeScript SDKs of a released commit from git history, once, and prints their directory.
# usage: sdks.sh COMMIT
set -eu
cd "$(dirname "$0")/../.."
cache=$HOME/.cache/atoll
# An environment works only with the Python that created it.
sdks=$cache/release-$1/sdks-$(python3 -c 'import sys; print(sys.implementation.cache_tag)')

if [ ! -e "$sdks/.complete" ]; then
    mkdir -p "$sdks"
    git archive "$1" clients/python clients/typescript | tar -x -C "$sdks"
    python3 -m venv --clear "$sdks/venv"
    "$sdks/venv/bin/pip" install --quiet --disable-pip-version-check --cache-dir "$cache/pip" \
        --constraint tests/sdk/requirements.txt "$sdks/clients/python"
    (cd "$sdks/clients/typescript" && npm ci --ignore-scripts --cache "$cache/npm" --loglevel error && npm run --silent --if-present prepare)
    touch "$sdks/.complete"
fi >&2
echo "$sdks"
