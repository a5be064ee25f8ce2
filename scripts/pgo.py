#!/usr/bin/env python3
"""Builds `atoll` with profile-guided optimisation: `pgo.py CARGO_PROFILE`. Run `make binary PGO=1`, which sets the environment.

It builds an instrumented binary, runs bench/training on it, and builds again with the recorded profile. The result is
$CARGO_TARGET_DIR/pgo/CARGO_PROFILE/atoll. The profile is reused until the instrumented binary or the training changes.
RocksDB is included, unless ROCKSDB_LIB_DIR names a prebuilt library.
"""

import hashlib
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from llvm import llvm_tool

TARGET = "x86_64-unknown-linux-gnu"
TRAINING = Path("bench/training")
# conda-forge's clang must use the system's C++ library, which the binary is linked with.
SYSTEM_TOOLCHAIN = ["--no-default-config", f"--target={TARGET}", "--gcc-toolchain=/usr"]


def main(cargo_profile: str) -> None:
    directory = Path(os.environ["CARGO_TARGET_DIR"], "pgo", cargo_profile).resolve()
    directory.mkdir(parents=True, exist_ok=True)
    # Downloads come first, so that none fails after a long build.
    profdata = llvm_tool("llvm-profdata")
    subprocess.run(["tests/support/install", "compat/yjs"], check=True)

    instrumented = build(cargo_profile, "profile-generate", directory / "raw")
    # Cargo notices a new path of the profile, but not new content.
    profile = directory / f"{digest([instrumented, *sorted(TRAINING.glob('*.mjs'))])}.profdata"
    if not profile.exists():
        train(instrumented, profdata, profile)
    optimised = build(cargo_profile, "profile-use", profile)
    (directory / "atoll").unlink(missing_ok=True)
    shutil.copy(optimised, directory / "atoll")


def build(cargo_profile: str, option: str, path: Path) -> Path:
    """Passes `option=path` to both compilers, and returns the binary."""
    inherited = os.environ.get("RUSTFLAGS") or os.environ.get("CARGO_TARGET_X86_64_UNKNOWN_LINUX_GNU_RUSTFLAGS", "")
    environment = os.environ | {"CARGO_ENCODED_RUSTFLAGS": "\x1f".join([*inherited.split(), f"-C{option}={path}"])}
    if not os.environ.get("ROCKSDB_LIB_DIR"):
        # Both languages share one profiling runtime, so clang needs the LLVM version of rustc.
        command = shlex.join([llvm_tool("clang++", "clang"), *SYSTEM_TOOLCHAIN, f"-f{option}={path}"])
        compiler = path.with_name(f"{path.stem}-clang++")
        compiler.write_text(f'#!/bin/sh\nexec {command} "$@"\n')
        compiler.chmod(0o755)
        environment["CXX"] = str(compiler)
    # With --target, the flags do not apply to build scripts and macros.
    subprocess.run(["cargo", "build", "--locked", "--package", "atoll", "--profile", cargo_profile, "--target", TARGET], env=environment, check=True)
    return Path(os.environ["CARGO_TARGET_DIR"], TARGET, cargo_profile, "atoll").resolve()


def train(binary: Path, profdata: str, profile: Path) -> None:
    with tempfile.TemporaryDirectory(dir=profile.parent) as raw:
        environment = os.environ | {"ATOLL": str(binary), "LLVM_PROFILE_FILE": f"{raw}/%p.profraw"}
        subprocess.run(["node", TRAINING / "run.mjs"], env=environment, check=True)
        recorded = [file for file in Path(raw).glob("*.profraw") if file.stat().st_size]
        if not recorded:
            sys.exit("pgo: the training recorded no profile")
        # --sparse omits functions that never ran, which the compilers would otherwise optimise for size.
        # --failure-mode skips the incomplete file of a worker process that its node has killed.
        merged = Path(raw, "merged")
        subprocess.run([profdata, "merge", "--sparse", "--failure-mode=all", "--output", merged, *recorded], check=True)
        merged.rename(profile)


def digest(files: list[Path]) -> str:
    return hashlib.sha256(b"".join(file.read_bytes() for file in files)).hexdigest()[:16]


if __name__ == "__main__":
    if len(sys.argv) != 2 or not os.environ.get("CARGO_TARGET_DIR"):
        sys.exit(__doc__)
    try:
        main(sys.argv[1])
    except subprocess.CalledProcessError as error:
        sys.exit(f"pgo: {error}")
