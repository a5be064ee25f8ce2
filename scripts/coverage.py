#!/usr/bin/env python3
"""Prints line coverage under the whole-node simulator, by crate: `coverage.py [CRATE...]`.

For each named crate, also lists the files with the most lines that did not run. Run `make coverage`, which sets CARGO_TARGET_DIR.
Cargo calls this script as a compiler wrapper for workspace crates only, so that dependencies are not rebuilt.
"""

import json
import os
import subprocess
import sys
import tempfile
from collections import Counter
from pathlib import Path

from llvm import llvm_tool

SCRIPT = Path(__file__).resolve()
ROOT = SCRIPT.parent.parent
SCENARIOS = [["features"], ["seeded", "--schedules", "20"], ["absence", "--schedules", "20"]]
FILES_LISTED = 15


def main(detailed_crates: list[str]) -> None:
    simulator = f"{os.environ['CARGO_TARGET_DIR']}/debug/atoll-sim"
    profdata, cov = llvm_tool("llvm-profdata"), llvm_tool("llvm-cov")
    with tempfile.TemporaryDirectory() as directory:
        os.environ |= {"RUSTC_WORKSPACE_WRAPPER": str(SCRIPT), "LLVM_PROFILE_FILE": f"{directory}/%2m.profraw"}
        output("cargo", "build", "--locked", "--package", "atoll-sim", "--package", "atoll-features", "--bin", "atoll-sim")
        for scenario in SCENARIOS:
            subprocess.run([simulator, "--whole", "--scenario", *scenario], check=True)
        profile = f"{directory}/merged.profdata"
        output(profdata, "merge", "--sparse", "--output", profile, *map(str, Path(directory).glob("*.profraw")))
        summary = json.loads(output(cov, "export", "--summary-only", "--instr-profile", profile, simulator))
    total: Counter[str] = Counter()
    missed: dict[str, Counter[str]] = {}
    for file in summary["data"][0]["files"]:
        path, lines = Path(file["filename"]), file["summary"]["lines"]
        if path.is_relative_to(ROOT / "crates"):
            crate, name = str(path.relative_to(ROOT / "crates")).split("/", 1)
            total[crate] += lines["count"]
            missed.setdefault(crate, Counter())[name] = lines["count"] - lines["covered"]
    for crate, count in sorted(total.items()):
        print(f"{crate:20} {1 - missed[crate].total() / count:6.1%} of {count} lines")
        for name, uncovered in missed[crate].most_common(FILES_LISTED if crate in detailed_crates else 0):
            print(f"    {uncovered:5} not run in {name}")


def output(*command: str) -> str:
    return subprocess.check_output(command, cwd=ROOT, text=True).strip()


if __name__ == "__main__":
    if os.environ.get("RUSTC_WORKSPACE_WRAPPER") == str(SCRIPT):
        os.execvp(sys.argv[1], [*sys.argv[1:], "-Cinstrument-coverage", "-Copt-level=1"])
    main(sys.argv[1:])
