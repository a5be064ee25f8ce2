#!/usr/bin/env python3
"""Lints the project's Python, shell, JavaScript and Go, and checks the types of the console and of Python that is no test.

Every such file is checked, known by its name or its first line, unless scripts/lint/exempt.txt has it. The Python and JavaScript
linters come from their package registries into ~/.cache/atoll/lint, in the versions that are named here.
"""

import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

# The Python package's types depend on httpx's.
PYTHON_TOOLS = ["ruff==0.17.8", "mypy==2.5.0", "httpx==0.29.0"]
OXLINT = "oxlint@1.101.0"
TYPESCRIPT = "typescript@7.1.2"
SETTINGS = Path("scripts/lint")
CACHE = Path.home() / ".cache/atoll/lint"
# The other Go modules have dependencies to download, so only their formatting is checked.
VETTED_MODULES = ["clients/go", "tests/sdk/drivers/go"]
GO_CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "atoll/go/build")
NOT_OURS = {".git", "node_modules", "target", "dist", "__pycache__"}
TESTS = ("e2e/", "tests/", "crates/")
BY_SUFFIX = {".go": "go", ".py": "python", ".sh": "shell", ".js": "javascript", ".mjs": "javascript", ".cjs": "javascript", ".ts": "javascript"}
BY_INTERPRETER = {"python3": "python", "sh": "shell", "bash": "shell", "node": "javascript"}


def main() -> None:
    exempt = {line for line in (SETTINGS / "exempt.txt").read_text(encoding="utf-8").splitlines() if not line.startswith("#")}
    if gone := sorted(name for name in exempt if not Path(name).exists()):
        sys.exit(f"lint: {SETTINGS}/exempt.txt lists files that no longer exist. Remove them: {', '.join(gone)}")
    languages = {str(path): language_of(path) for path in files() if str(path) not in exempt}
    python, shell, javascript, go = (
        sorted(name for name, its in languages.items() if its == language) for language in ("python", "shell", "javascript", "go")
    )
    typed = [name for name in python if not name.startswith(TESTS)]
    tools = python_tools()
    passed = [
        check([tools / "ruff", "check", "--quiet", "--no-cache", "--config", SETTINGS / "ruff.toml"], python),
        check([tools / "mypy", "--config-file", SETTINGS / "mypy.ini", "--cache-dir", CACHE / "mypy"], typed),
        check(["shellcheck", "--external-sources", "--source-path=SCRIPTDIR"], shell),
        check(["npx", "--yes", "--cache", CACHE / "npm", OXLINT, "--deny-warnings"], javascript),
        check(["npx", "--yes", "--cache", CACHE / "npm", "--package", TYPESCRIPT, "tsc", "--project"], ["crates/console"]),
        check_go(go),
    ]
    if not all(passed):
        sys.exit(1)
    print(f"lint: no problems in {len(python)} Python files ({len(typed)} type-checked), {len(shell)} shell scripts, {len(javascript)} JavaScript files")


def files() -> Iterator[Path]:
    for directory, below, names in os.walk("."):
        below[:] = [name for name in below if name not in NOT_OURS and not Path(directory, name, "pyvenv.cfg").exists()]
        yield from (Path(directory, name) for name in names)


def language_of(path: Path) -> str | None:
    if path.suffix or not path.is_file():
        return BY_SUFFIX.get(path.suffix)
    with path.open(errors="replace") as file:
        first = file.readline(200)
    words = first.replace("/", " ").split() if first.startswith("#!") else []
    return next((BY_INTERPRETER[word] for word in words if word in BY_INTERPRETER), None)


def python_tools() -> Path:
    """The directory that has their programs."""
    environment = CACHE / "-".join([sys.implementation.cache_tag, *PYTHON_TOOLS]).replace("==", "-")
    if not (environment / ".complete").exists():
        subprocess.run([sys.executable, "-m", "venv", "--clear", environment], check=True)
        subprocess.run([environment / "bin/pip", "install", "--quiet", "--disable-pip-version-check", *PYTHON_TOOLS], check=True)
        (environment / ".complete").touch()
    return environment / "bin"


def check_go(names: list[str]) -> bool:
    if not (shutil.which("go") and shutil.which("gofmt")):
        return check(["scripts/skip.sh"], ["gofmt and go vet", "Go is missing: see https://go.dev/doc/install"])
    gofmt = subprocess.run(["gofmt", "-l", *names], stdout=subprocess.PIPE, text=True, check=False)
    for name in gofmt.stdout.splitlines():
        print(f"lint: {name} is not formatted: run `gofmt -w {name}`")
    vetted = [check(["env", f"GOCACHE={GO_CACHE}", "go", "vet", "-C", module, "-buildvcs=false"], ["./..."]) for module in VETTED_MODULES]
    return gofmt.returncode == 0 and not gofmt.stdout and all(vetted)


def check(command: list[str | Path], names: list[str]) -> bool:
    if not names:
        return True
    if not shutil.which(command[0]):
        print(f"lint: {command[0]} is missing: `make setup` installs it on Debian and Ubuntu")
        return False
    return subprocess.run([*command, *names], check=False).returncode == 0


if __name__ == "__main__":
    main()
