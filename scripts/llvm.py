"""Installs LLVM programs that have the same profile format as rustc."""

import os
import subprocess
import sys
from pathlib import Path


def llvm_tool(name: str, package: str = "llvm-tools") -> str:
    """The path of a program from a conda-forge package."""
    major = subprocess.check_output(["rustc", "-vV"], text=True).split("LLVM version: ")[1].split(".")[0]
    install = [str(Path(__file__).with_name("prebuilt.sh")), f"{package}-{major}={major}"]
    directory = subprocess.check_output(install, env=os.environ | {"PREBUILT": "yes"}, text=True).strip()
    if not directory:
        sys.exit(f"cannot install {package} {major} from conda-forge, which needs micromamba and x86-64 Linux")
    return f"{directory}/bin/{name}-{major}"
