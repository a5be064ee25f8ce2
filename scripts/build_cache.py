#!/usr/bin/env python3
"""Lets a fresh clone reuse the compiled crates of an earlier one: `build_cache.py restore|save BUILD_DIRECTORY`.

Cargo compares modification times, so it recompiles every crate of a fresh clone. `restore` gives each file with unchanged content
its earlier time. `save` records the builds since then. A build outside that interval may come from other sources, and is never reused.
"""

import hashlib
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path
from typing import TypedDict

RECORD = "build-cache.json"
FINGERPRINTS = ["debug/build/atoll*/*/fingerprint", "bench/debug/build/atoll*/*/fingerprint"]
# Cargo does not notice that this path has changed.
CLONE_PATH = b'env!("CARGO_MANIFEST_DIR")'


class Source(TypedDict):
    sha256: str
    modified_ns: int


class Record(TypedDict):
    clone: str
    sources: dict[str, Source]
    # The last change to each of Cargo's fingerprint directories.
    built_ns: dict[str, int]


def restore(directory: Path, record: Record) -> Record:
    # Clippy tracks only the configuration file that it found.
    has_new_lints = any(path.name == "clippy.toml" and str(path) not in record["sources"] for path in files())
    for fingerprint, built_ns in builds(directory).items():
        if has_new_lints or record["built_ns"].get(fingerprint) != built_ns or tracks_other_clone(directory / fingerprint, record.get("clone", "")):
            shutil.rmtree(directory / fingerprint)
    sources: dict[str, Source] = {}
    for path in files():
        content = path.read_bytes()
        sha256, earlier = hashlib.sha256(content).hexdigest(), record["sources"].get(str(path))
        if earlier and earlier["sha256"] == sha256 and not (path.suffix == ".rs" and CLONE_PATH in content):
            os.utime(path, ns=(earlier["modified_ns"], earlier["modified_ns"]))
        else:
            path.touch()
        sources[str(path)] = {"sha256": sha256, "modified_ns": path.stat().st_mtime_ns}
    unchanged = sum(source == record["sources"].get(name) for name, source in sources.items())
    print(f"build cache: {unchanged} of {len(sources)} files are unchanged")
    return {"clone": str(Path.cwd()), "sources": sources, "built_ns": builds(directory)}


def save(directory: Path, record: Record) -> Record:
    """Omits files that were edited since `restore`, because a build may have read either version."""
    modified_ns = {str(path): path.stat().st_mtime_ns for path in files()}
    sources = {name: source for name, source in record["sources"].items() if modified_ns.get(name) == source["modified_ns"]}
    return {"clone": str(Path.cwd()), "sources": sources, "built_ns": builds(directory)}


def tracks_other_clone(fingerprint: Path, clone: str) -> bool:
    """Cargo tracks a file outside its crate by absolute path, so it would check the earlier clone's copy for changes."""
    return Path(clone) != Path.cwd() and any(os.fsencode(f"{clone}/") in file.read_bytes() for file in fingerprint.glob("dep-*"))


def files() -> list[Path]:
    listed = subprocess.check_output(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], text=True)
    return [path for path in map(Path, listed.split("\0")) if path.is_file() and not path.is_symlink()]


def builds(directory: Path) -> dict[str, int]:
    return {
        str(fingerprint.relative_to(directory)): max((file.stat().st_mtime_ns for file in fingerprint.iterdir()), default=0)
        for pattern in FINGERPRINTS
        for fingerprint in directory.glob(pattern)
    }


def main() -> None:
    steps = {"restore": restore, "save": save}
    if len(sys.argv) != 3 or sys.argv[1] not in steps:
        sys.exit(__doc__)
    directory = Path(sys.argv[2])
    directory.mkdir(parents=True, exist_ok=True)
    try:
        record: Record = json.loads((directory / RECORD).read_bytes())
    except (FileNotFoundError, ValueError):
        record = {"clone": "", "sources": {}, "built_ns": {}}
    (directory / RECORD).write_text(json.dumps(steps[sys.argv[1]](directory, record)), encoding="utf-8")


if __name__ == "__main__":
    main()
