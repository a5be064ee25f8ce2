#!/bin/bash
# Puts what the clusters are made of into $TOOLS/bin; nothing to do when all is there. What `prebuilt` names is taken from
# conda-forge where that can be had (scripts/prebuilt.sh). The rest is built from the Go modules that `versions` names.
#
#   build.sh [--prebuilt] [NAME...]      all, or only those (`build.sh helm`); with --prebuilt, nothing is compiled
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
. "$here/paths.sh"

main() {
    mkdir -p "$TOOLS/bin"
    exec 9>"$TOOLS/lock"
    flock -n 9 || { echo "build: waiting for another build in $TOOLS"; flock -w 3600 9; }
    local missing compiles=yes
    [ "${1:-}" != --prebuilt ] || { compiles= && shift; }
    missing=$(programs "$@" | while read -r name package module version; do
        take_prebuilt "$name" || is_built "$name" "$module" "$version" || echo "$name $package $module $version"
    done)
    [ -n "$missing" ] && [ -n "$compiles" ] || return 0
    local module version
    while read -r module version; do
        build_module "$module" "$version" "$(awk -v m="$module" '$3 == m' <<<"$missing")"
    done < <(awk '{ print $3, $4 }' <<<"$missing" | sort -u)
}

# The lines of the table, all or those that are asked for.
programs() {
    grep -v '^#' "$here/versions" | awk -v wanted=" $* " 'wanted == "  " || index(wanted, " " $1 " ")'
}

# The programs are static, so a copy needs nothing else of its package.
take_prebuilt() {
    local package directory
    package=$(awk -v name="$1" '$1 == name { print $2 }' "$here/prebuilt")
    [ -n "$package" ] && directory=$("$here/../../scripts/prebuilt.sh" "$package") && [ -n "$directory" ] || return 1
    cmp -s "$directory/bin/$1" "$TOOLS/bin/$1" || install "$directory/bin/$1" "$TOOLS/bin/$1"
}

# A program says itself which version of which module it was made from.
is_built() {
    go version -m "$TOOLS/bin/$1" 2>/dev/null | awk -v m="$2" -v v="$3" '$2 == m && $3 == v { found = 1 } END { exit !found }'
}

# One module for the build of one module: MODULE VERSION LINES
build_module() {
    local module=$1 version=$2 lines=$3 directory="$TOOLS/modules/${1//\//_}@$2"
    echo "build: $module $version: $(awk '{ print $1 }' <<<"$lines" | paste -sd ' ')"
    mkdir -p "$directory"
    cd "$directory"
    [ -f go.mod ] || go mod init tools >/dev/null 2>&1
    if [ "$module" = k8s.io/kubernetes ]; then
        require_kubernetes "$version"
    fi
    local name package
    read -r _ package _ <<<"$lines"
    if [ -f "$here/programs/$package" ]; then
        cp "$here/programs/$package" .
        go get "$module@$version" .
    else
        # shellcheck disable=SC2046 # one word a package
        go get -tool $(awk -v v="$version" '{ print $2 "@" v }' <<<"$lines")
    fi
    while read -r name package _; do
        CGO_ENABLED=0 go build -trimpath -p 2 -gcflags=all=-dwarf=false -ldflags "$(stamps "$module" "$version")" -o "$TOOLS/bin/$name" "$package"
    done <<<"$lines"
}

# Kubernetes' go.mod points at its own ./staging: each of those modules is published by itself, too.
require_kubernetes() {
    local version=$1 source staging
    grep -q "^godebug default" go.mod && return
    source=$(go mod download -json "k8s.io/kubernetes@$version" | sed -n 's/.*"Dir": "\(.*\)".*/\1/p')
    for staging in $(sed -n 's|^\s*\(k8s.io/[a-z0-9-]*\) => ./staging.*|\1|p' "$source/go.mod" | sort -u); do
        go mod edit -replace "$staging=$staging@v0.${version#v1.}"
    done
    go mod edit -godebug "$(sed -n 's/^godebug \(default=go[0-9.]*\)$/\1/p' "$source/go.mod")"
}

# Kubernetes refuses to run without knowing its version.
stamps() {
    local at flags="-s -w"
    if [ "$1" = k8s.io/kubernetes ]; then
        for at in k8s.io/component-base/version k8s.io/client-go/pkg/version; do
            flags+=" -X $at.gitVersion=$2 -X $at.gitMajor=1 -X $at.gitMinor=$(cut -d. -f2 <<<"$2") -X $at.gitTreeState=clean"
            flags+=" -X $at.gitCommit=0000000000000000000000000000000000000000 -X $at.buildDate=2026-01-01T00:00:00Z"
        done
    fi
    echo "$flags"
}

main "$@"
