#!/bin/bash
# The same verbs as local.sh, on kind. Where Docker runs, kind takes its own node image. Where none does but could (root
# on Debian 12), a Docker daemon is started in namespaces of its own, with a node image built here: no registry is asked.
#
#   kind.sh needs | build | up CLUSTER INDEX REGION... | load CLUSTER IMAGE.tar | kubeconfig CLUSTER | down CLUSTER
#   kind.sh cut|heal|crash|start CLUSTER NODE | inside CLUSTER NODE CMD... | logs CLUSTER DIRECTORY
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
. "$here/paths.sh"
. "$here/cables.sh"
SOCKET=$STATE/docker/docker.sock
SERVICES=10.213.240.0/20
KIND_SERVICES=10.96.0.0/16   # kind's default

main() {
    local verb=${1:-}
    shift || true
    case $verb in
    needs | build) ;;
    up | load | kubeconfig | cut | heal | crash | start | inside | logs | down)
        cluster=$1
        directory=$STATE/$cluster
        shift
        ;;
    *) sed -n '2,/^set/s/^# \{0,1\}//p' "$0" >&2; exit 2 ;;
    esac
    [ ! -S "$SOCKET" ] || export DOCKER_HOST="unix://$SOCKET"
    "$verb" "$@"
}

needs() {
    command -v go >/dev/null || { echo "needs: Go 1.27 or newer, to build kind: https://go.dev/dl"; return 1; }
    ! docker_answers || return 0
    "$here/local.sh" needs || { echo "needs: or a running Docker daemon"; return 1; }
    local missing
    missing=$(packages)
    if [ -n "$missing" ] && command -v apt-get >/dev/null; then
        # shellcheck disable=SC2086 # one word a package
        { apt-get -q update && DEBIAN_FRONTEND=noninteractive apt-get -q install -y --no-install-recommends $missing; } >&2 || true
        missing=$(packages)
    fi
    [ -z "$missing" ] || { echo "needs: these Debian packages: ${missing//$'\n'/ }"; return 1; }
}

packages() {
    command -v dockerd >/dev/null || echo docker.io
    command -v debootstrap >/dev/null || echo debootstrap
    command -v jq >/dev/null || echo jq
}

docker_answers() { timeout 10 docker info >/dev/null 2>&1; }

build() {
    "$here/build.sh" kind kubectl helm
    ! docker_answers || return 0
    "$here/local.sh" build
    "$here/build.sh" kubeadm
    "$here/kind/docker.sh" start
    DOCKER_HOST="unix://$SOCKET" "$here/kind/node.sh" "$(node_image)"
}

node_image() { echo "e2e.local/node:$(kubeadm version --output short)"; }

up() {
    local role=control-plane region own=""
    shift   # the index keeps clusters of local.sh apart; kind sees to that itself
    mkdir -p "$directory"
    [ -z "${DOCKER_HOST:-}" ] || own=", image: \"$(node_image)\""
    {
        cat "$here/kind/${own:+own-}cluster.yaml"
        echo "nodes:"
        for region in "$@"; do
            echo "- {role: $role$own, labels: {topology.kubernetes.io/region: $region, topology.kubernetes.io/zone: $region-a}}"
            role=worker
        done
    } >"$directory/kind.yaml"
    # kind waits 30 s for its nodes to boot, which is too short when their image is read from a disk for the first time.
    create || create || { rm -rf "$directory"; return 1; }
    # The first machine is a region like the others.
    KUBECONFIG=$directory/kubeconfig kubectl taint nodes --all node-role.kubernetes.io/control-plane- >/dev/null 2>&1 || true
    KUBECONFIG=$directory/kubeconfig kubectl wait --for=condition=Ready nodes --all --timeout=180s >/dev/null
    [ -n "$own" ] || { route_services; return; }
    KUBECONFIG=$directory/kubeconfig kubectl apply -f "$here/manifests/policies.yaml" >/dev/null   # as kind's own network does
    lay_way
}

create() { kind create cluster --name "$cluster" --config "$directory/kind.yaml" --kubeconfig "$directory/kubeconfig" --wait 180s; }

# With the host's Docker on Linux, ROUTE_SERVICES=1 lets tests connect to Services. It is opt-in because it changes the host's routes.
route_services() {
    [ -n "${ROUTE_SERVICES:-}" ] || return 0
    local node
    node=$(docker inspect --format '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' "$cluster-control-plane")
    sudo ip route add "$KIND_SERVICES" via "$node"
    touch "$directory/routed"
}

# Tests dial Services and node ports directly: over the bridge, through the daemon's machine, to the first node's kube-proxy.
lay_way() {
    local node target
    node=$(docker inspect --format '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' "$cluster-control-plane")
    nsenter --net --target "$(cat "$STATE/docker/docker.inner")" sh -c "ip route replace $SERVICES via $node &&
        iptables -I DOCKER-USER -d $SERVICES,$node -j ACCEPT && iptables -I DOCKER-USER -s $node -j ACCEPT"
    for target in "$SERVICES" "$node"; do
        ip -n "$NETWORK" route replace "$target" via 10.211.0.200
        ip route replace "$target" via "$GATEWAY"
    done
    echo "$node" >"$directory/node"
}

load() { kind load image-archive "$1" --name "$cluster"; }

kubeconfig() { echo "$directory/kubeconfig"; }

# Rules rather than a link that is down: routes and addresses stay as they are.
cut() {
    docker exec "$1" iptables -t raw -I PREROUTING -i eth0 -j DROP
    docker exec "$1" iptables -t mangle -I POSTROUTING -o eth0 -j DROP
}

heal() {
    docker exec "$1" iptables -t raw -D PREROUTING -i eth0 -j DROP
    docker exec "$1" iptables -t mangle -D POSTROUTING -o eth0 -j DROP
}

crash() { docker kill "$1" >/dev/null; }

start() { docker start "$1" >/dev/null; }

inside() {
    local name=$1
    shift
    docker exec "$name" "$@"
}

logs() { timeout 120 kind export logs "$1" --name "$cluster" >/dev/null 2>&1 || true; }

down() {
    [ ! -f "$directory/routed" ] || sudo ip route del "$KIND_SERVICES" || true
    kind delete cluster --name "$cluster" --kubeconfig "$directory/kubeconfig" || true
    [ ! -f "$directory/node" ] || ip route del "$(cat "$directory/node")" 2>/dev/null || true
    rm -rf "$directory"
    ip route del "$SERVICES" 2>/dev/null || true
    [ ! -S "$SOCKET" ] || "$here/kind/docker.sh" stop
    drop_cables
}

main "$@"
