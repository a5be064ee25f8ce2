#!/bin/sh
# Tests a released version together with a new binary. docs/develop/compatibility.md describes the parts.
# usage: release.sh COMMIT NEW_BINARY [PART...]
#
# Parts can also be named in $PARTS; the default is all parts of that release. Set OLD_ATOLL to skip building the release.
set -eu

usage() {
    echo "mixed: $1" >&2
    exit 2
}

[ $# -ge 2 ] || usage "usage: $0 COMMIT NEW_BINARY [PART...]"
commit=$1
ATOLL=$(realpath "$2")
OLD_ATOLL=${OLD_ATOLL:+$(realpath "$OLD_ATOLL")}
shift 2
cd "$(dirname "$0")/../.."

# The newest feature level of each release, and the parts that apply only to that release.
case $commit in
33ac2a2) level=1 specific="couch-hub text-hub" ;; # 0.1.0
4954846) level=7 specific="level-gates" ;;        # 0.2.0
cccf6d2b) level=9 specific="clients identities joins relay" ;; # 0.3.0
*) usage "$commit is not a released commit. docs/develop/compatibility.md lists the releases" ;;
esac
available="blobs window leaders $specific rolling"
parts=${*:-${PARTS:-$available}}
for part in $parts; do
    case " $available " in
    *" $part "*) ;;
    *) usage "$commit has no part \"$part\". Choose from: $available" ;;
    esac
done

OLD_ATOLL=${OLD_ATOLL:-$(e2e/mixed/build.sh "$commit")}
export ATOLL OLD_ATOLL

# Runs the tests of file $1 whose names match $2. Node.js also succeeds if none matches, so the count is checked.
javascript() {
    tests/support/install compat/yjs
    if report=$(cd "$(dirname "$1")" && node --test-reporter=tap --test-name-pattern="$2" "$(basename "$1")") &&
        printf '%s\n' "$report" | grep -q '^# pass [1-9]'; then
        printf '%s\n' "$report" | grep '^ok' | grep -v '# SKIP'
    else
        printf '%s\nmixed: FAILED: "%s" in %s\n' "$report" "$2" "$1" >&2
        exit 1
    fi
}

for part in $parts; do
    echo "== $commit: $part"
    case $part in
    text-hub) javascript tests/compat/yjs/regions.test.mjs earlier ;;
    level-gates)
        javascript tests/features/access/meetings.test.mjs "not enforce"
        javascript tests/features/majority/majority.test.mjs 0.2.0
        ;;
    clients)
        sdks=$(e2e/mixed/sdks.sh "$commit")
        python3 -u e2e/mixed/run.py "$OLD_ATOLL" "$level" "$ATOLL" clients --sdks "$sdks"
        ;;
    *) python3 -u e2e/mixed/run.py "$OLD_ATOLL" "$level" "$ATOLL" "$part" ;;
    esac
done
echo "mixed: $commit ok"
