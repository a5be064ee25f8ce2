#!/usr/bin/env python3
"""The rooms keep to their arrows, and core and replication stay pure.

Three facts, each from cargo or from the sources themselves:
1. a room uses only the rooms that ARCHITECTURE.md draws an arrow to, and some crates have one owner;
2. core and replication reach only the crates named here: no runtime, no I/O, no randomness;
3. their sources name no part of the standard library that does I/O, and never silence the bans of
   their clippy.toml (clocks, randomness and more), which clippy itself enforces.
Dev-dependencies are free: they are not in what ships.
"""

import json
import pathlib
import re
import subprocess
import sys

# A protocol has neither the region nor Raft, so it cannot pass `Data` by.
PROTOCOL = {"core", "api", "node-access", "node-data", "node-http"}

# a: what a may use. A new arrow is a design decision: draw it in ARCHITECTURE.md in the same commit.
ARROWS = {
    "core": set(),
    "replication": {"core"},
    "store": {"core"},
    "api": {"core"},
    "telemetry": {"core"},
    "client": {"core", "api", "telemetry"},
    "archive": {"core", "store", "api", "client"},
    "node-host": {"core", "replication", "store", "api", "client"},
    "node-raft": {"core", "replication", "store", "api", "client", "node-host"},
    "node-access": {"core", "api", "client", "node-host"},
    "node-region": {"core", "replication", "store", "api", "client", "archive", "node-host", "node-raft"},
    "node-data": {"core", "store", "api", "client", "archive", "functions", "isolation", "node-access", "node-host", "node-raft", "node-region"},
    "node-http": {"core", "api", "client", "node-host", "node-access", "node-data"},
    "node-couch": PROTOCOL | {"store", "functions"},
    "node-live": PROTOCOL,
    "node-redis": PROTOCOL - {"node-http"} | {"isolation", "node-host"},
    # It administers the region, and has the routes among nodes.
    "node-v1": PROTOCOL | {"store", "client", "node-host", "node-raft", "node-region"},
    "console": set(),
    "node": PROTOCOL | {"console", "isolation", "store", "client", "node-host", "node-raft", "node-region", "node-couch", "node-live", "node-redis", "node-v1"},
    "operator": {"api", "client"},
    "cli": {"api", "client", "archive", "console", "node", "operator"},
    "sim": {"core", "replication", "store", "api", "node", "node-access", "client", "archive", "dice"},
    "torture": {"core", "api", "client", "dice", "testkit"},
    "testkit": {"api", "client", "dice"},
    "features": {"api"},
    "dice": set(),
    "functions": {"isolation", "pow"},
    "isolation": set(),
    "pow": set(),
}

# Crates that one room alone may name, beside `features`, which has no code.
OWNERS = {
    "rocksdb": {"store"},
    "reqwest": {"client"},
    "object_store": {"archive"},
    "axum": {"cli", "node", "node-raft", "node-region", "node-http", "node-couch", "node-live", "node-v1"},
    "openraft": {"node-raft"},
    "rquickjs": {"functions"},
    "mlua": {"node-redis"},
    "yrs": {"node-data"},
    # Its client speaks to the API server and to nobody else.
    "kube": {"api", "operator"},
}

# All that the pure rooms may reach, themselves and through others. Whoever adds a name has looked
# whether that crate does I/O, reads a clock or draws random numbers.
PURE = {
    "core": {
        "atoll-core", "base64", "bytes", "crc32c", "equivalent", "foldhash", "hashbrown", "indexmap",
        "itoa", "memchr", "prost", "serde", "serde_core", "serde_json", "thiserror", "twox-hash", "zmij",
        "aho-corasick", "regex", "regex-automata", "regex-syntax",
    },
}  # fmt: skip
PURE["replication"] = PURE["core"] | {"atoll-replication", "zstd", "zstd-safe", "zstd-sys"}

IMPURE_SOURCE = re.compile(r"\bstd::(?:fs|net|os|process|thread|env)\b|\bclippy::disallowed_\w+")


def main():
    faults = [*arrows_not_drawn(), *crates_out_of_reach(), *impure_sources()]
    for fault in faults:
        print(f"purity: {fault}")
    if faults:
        sys.exit(1)
    print("purity: all crate dependencies are allowed; core and replication use no I/O, clock or randomness")


def arrows_not_drawn():
    metadata = cargo("metadata", "--no-deps", "--offline", "--format-version", "1")
    packages = json.loads(metadata)["packages"]
    # What stands in for a crate of others (patches/) is no room.
    packages = [package for package in packages if pathlib.Path(package["manifest_path"]).parents[1].name == "crates"]
    room_of = {package["name"]: pathlib.Path(package["manifest_path"]).parent.name for package in packages}
    for package in packages:
        room = room_of[package["name"]]
        if room not in ARROWS:
            yield f"crates/{room} is not listed in scripts/purity.py"
            continue
        for used in sorted({d["name"] for d in package["dependencies"] if d["kind"] != "dev"}):
            if used in room_of and room_of[used] not in ARROWS[room]:
                yield f"{room} may not depend on {room_of[used]}"
            if room != "features" and room not in OWNERS.get(used, {room}):
                yield f"{room} depends on {used}, which is reserved for {', '.join(OWNERS[used])}"


def crates_out_of_reach():
    for room, allowed in PURE.items():
        # Procedural macros run in the compiler, not in the crate.
        tree = cargo("tree", "--locked", "-p", f"atoll-{room}", "-e", "normal,no-proc-macro", "--prefix", "none")
        reached = {line.split()[0] for line in tree.splitlines() if line.strip()}
        for name in sorted(reached - allowed):
            yield f"{room} may not depend on {name} (`cargo tree -p atoll-{room} -e normal --invert {name}` shows how)"


def impure_sources():
    bans = {room: pathlib.Path(f"crates/{room}/clippy.toml").read_text(encoding="utf-8") for room in PURE}
    if len(set(bans.values())) != 1:
        yield "the clippy.toml of " + " and ".join(bans) + " differ: keep them identical"
    for room in PURE:
        for path in sorted(pathlib.Path(f"crates/{room}/src").rglob("*.rs")):
            for number, line in enumerate(path.read_text(encoding="utf-8").splitlines(), 1):
                found = IMPURE_SOURCE.search(line.split("//")[0])
                if found:
                    yield f"{path}:{number}: {found.group()}"


def cargo(*arguments):
    answer = subprocess.run(["cargo", *arguments], stdout=subprocess.PIPE, text=True)
    if answer.returncode != 0:
        sys.exit("purity: cargo " + " ".join(arguments) + " failed, see above")
    return answer.stdout


main()
