#!/bin/bash
# Makes the images that the clusters themselves need into $TOOLS/images: pause, CoreDNS, volumes and their shell, policies.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
. "$here/paths.sh"
images=$TOOLS/images

main() {
    mkdir -p "$images"
    [ "$images/pause" -nt "$here/programs/pause.c" ] || cc -std=gnu2x -static -Os -s -o "$images/pause" "$here/programs/pause.c"
    image pause --program "$images/pause=/pause"
    image coredns --program "$TOOLS/bin/coredns=/coredns"
    image volumes --program "$TOOLS/bin/local-path-provisioner=/volumes"
    image shell --program /bin/busybox=/bin/busybox --link busybox=/bin/sh --link busybox=/bin/mkdir \
        --link busybox=/bin/rm --link busybox=/bin/chmod
    local extension extensions=()
    for extension in /usr/lib/*/xtables/libxt_{conntrack,owner,NFQUEUE}.so; do
        extensions+=(--program "$extension=$extension")
    done
    image policies --program "$TOOLS/bin/kube-network-policies=/policies" --program /usr/sbin/xtables-nft-multi=/bin/iptables \
        --program /bin/busybox=/bin/busybox --link busybox=/bin/sh "${extensions[@]}"
}

# NAME WHAT...: made anew when a program of it is newer
image() {
    local name=$1 program=$3 out="$images/$1.tar"
    shift
    [ "$out" -nt "${program%%=*}" ] && [ "$out" -nt "$here/../../scripts/image.py" ] && return
    python3 "$here/../../scripts/image.py" "e2e.local/$name:1" "$out" --root "$@"
}

main
