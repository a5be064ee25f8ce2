#!/usr/bin/env python3
"""Writes the files of a release to a folder, without network access. See docs/develop/releasing.md.

    release.py program FOLDER FILE              this platform's files: an archive of the binary, and on Linux a debug file and an image
    release.py finish FOLDER --image --url      the shared files: charts, manifests, Go SDK, SBOM, and checksums of everything in the folder
"""

import argparse
import gzip
import hashlib
import io
import json
import platform
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

CHARTS = ["atoll", "atoll-store"]
HELM = shutil.which("helm") or str(Path.home() / ".cache/atoll/kubernetes/bin/helm")
PROCESSORS = {"x86_64": "amd64", "aarch64": "arm64"}
SYSTEM = f"{platform.system().lower()}-{PROCESSORS.get(platform.machine(), platform.machine())}"
VERSION = re.findall(r'^version = "(.*)"', Path("Cargo.toml").read_text(encoding="utf-8"), re.MULTILINE)[0]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("step", choices=["program", "finish"])
    parser.add_argument("folder", type=Path)
    parser.add_argument("file", type=Path, nargs="?")
    parser.add_argument("--image", default="atoll", help="the repository that clusters pull from")
    parser.add_argument("--url", help="download URL of the files; default: the folder itself")
    parser.add_argument("--max-glibc", metavar="VERSION", help="fail if a Linux binary requires a newer glibc")
    given = parser.parse_args()
    folder: Path = given.folder
    if stale := [file.name for file in folder.glob("atoll-*") if VERSION not in file.name]:
        sys.exit(f"release: {folder} has files of another version, such as {stale[0]}: remove them")
    folder.mkdir(parents=True, exist_ok=True)
    if given.step == "program":
        program = given.file or sys.exit("release: the path of the binary is missing. Usage: release.py program FOLDER FILE")
        with tempfile.TemporaryDirectory() as scratch:
            if SYSTEM.startswith("linux"):
                check_glibc(program, given.max_glibc)
                program = split_debug(folder, program, Path(scratch))
            pack_program(folder, program, given.image)
        return
    pack_charts(folder, given.image)
    pack_go_sdk(folder)
    write(folder / "install.yaml", installation(given.image))
    write(folder / "krew.yaml", json.dumps(krew(folder, given.url or folder.resolve().as_uri()), indent=2))
    write(folder / f"atoll-{VERSION}.cdx.json", json.dumps(bill_of_materials(), indent=1))
    shutil.copy("manifests/samples/three-regions.yaml", folder / "sample.yaml")
    files = sorted(file for file in folder.iterdir() if not file.name.startswith("SHA256SUMS"))
    write(folder / "SHA256SUMS", "\n".join(f"{sha256(file)}  {file.name}" for file in files))
    print(f"release: {len(files) + 1} files in {folder}")


def check_glibc(program: Path, limit: str | None) -> None:
    """Prints the oldest glibc that can run the binary, and exits if that is newer than `limit`."""

    def numbers(version: str) -> list[int]:
        return [int(part) for part in version.split(".")]

    versions = re.findall(r"GLIBC_([\d.]+)", run("objdump", "--private-headers", str(program)))
    if not versions:
        return
    required = max(versions, key=numbers)
    if limit and numbers(required) > numbers(limit):
        sys.exit(f"release: {program} requires glibc {required}, but must run with {limit}. Build it on an older distribution.")
    print(f"release: the binary requires glibc {required} or newer")


def split_debug(folder: Path, program: Path, scratch: Path) -> Path:
    """Writes the debug sections to `folder`, and returns a binary without them. It keeps its symbols, so backtraces still name functions."""
    debug, stripped = scratch / f"atoll-{VERSION}-{SYSTEM}.debug", scratch / "atoll"
    run("objcopy", "--only-keep-debug", str(program), str(debug))
    run("objcopy", "--strip-debug", f"--add-gnu-debuglink={debug}", str(program), str(stripped))
    with gzip.GzipFile(folder / f"{debug.name}.gz", "wb", 6, mtime=0) as packed:
        packed.write(debug.read_bytes())
    return stripped


def pack_program(folder: Path, program: Path, image: str) -> None:
    """The same program gives the same bytes."""
    with gzip.GzipFile(folder / f"atoll-{VERSION}-{SYSTEM}.tar.gz", "wb", 6, mtime=0) as packed, tarfile.open(fileobj=packed, mode="w") as tar:
        for name, file, mode in (("atoll", program, 0o755), ("LICENSE", Path("LICENSE"), 0o644)):
            info, data = tarfile.TarInfo(name), file.read_bytes()
            info.size, info.mode = len(data), mode
            tar.addfile(info, io.BytesIO(data))
        link = tarfile.TarInfo("kubectl-atoll")
        link.type, link.linkname, link.mode = tarfile.LNKTYPE, "atoll", 0o755
        tar.addfile(link)
    if SYSTEM.startswith("linux"):
        archive = folder / f"atoll-{VERSION}-{SYSTEM}.image.tar"
        run(sys.executable, "scripts/image.py", f"{image}:{VERSION}", str(archive), "--program", f"{program}=/usr/local/bin/atoll")


def pack_charts(folder: Path, image: str) -> None:
    with tempfile.TemporaryDirectory() as copies:
        for chart in CHARTS:
            copy = Path(shutil.copytree(Path("charts", chart), Path(copies, chart)))
            values = (copy / "values.yaml").read_text(encoding="utf-8").replace("repository: atoll\n", f"repository: {image}\n")
            if len(list(folder.glob("*.image.tar"))) > 1:
                values = values.replace('architecture: ""', "architecture: any")
            (copy / "values.yaml").write_text(values, encoding="utf-8")
            run(HELM, "package", str(copy), "--destination", str(folder))
            if not (folder / f"{chart}-{VERSION}.tgz").exists():
                sys.exit(f"release: the version of charts/{chart} is not {VERSION}")


def pack_go_sdk(folder: Path) -> None:
    """The module's source, in the directory that docs/go.md installs from. The same source gives the same bytes."""
    module = Path("clients/go")
    with gzip.GzipFile(folder / f"atoll-go-{VERSION}.tar.gz", "wb", 6, mtime=0) as packed, tarfile.open(fileobj=packed, mode="w") as tar:
        for file in [Path("LICENSE"), module / "README.md", module / "go.mod", *sorted(module.glob("*.go"))]:
            info, data = tarfile.TarInfo(f"atoll-go/{file.name}"), file.read_bytes()
            info.size = len(data)
            tar.addfile(info, io.BytesIO(data))


def installation(image: str) -> str:
    text = Path("manifests/install.yaml").read_text(encoding="utf-8")
    text = re.sub(r"^# The image is not published.*\n", "", text, flags=re.MULTILINE)
    return re.sub(r'(image: "?|- --image=)atoll\b', lambda found: found[1] + image, text).rstrip()


def krew(folder: Path, url: str) -> dict[str, object]:
    """As JSON, which is YAML."""
    platforms = []
    for archive in sorted(folder.glob(f"atoll-{VERSION}-*.tar.gz")):
        system, processor = archive.name.removesuffix(".tar.gz").split("-")[-2:]
        platforms.append({
            "selector": {"matchLabels": {"os": system, "arch": processor}},
            "uri": f"{url}/{archive.name}",
            "sha256": sha256(archive),
            "bin": "atoll",
        })
    about = {"shortDescription": "Read, write and manage Atoll stores", "description": "Runs atoll commands against a GeoStore in the cluster."}
    spec = {"version": f"v{VERSION}", **about, "platforms": platforms}
    return {"apiVersion": "krew.googlecontainertools.github.com/v1alpha2", "kind": "Plugin", "metadata": {"name": "atoll"}, "spec": spec}


def bill_of_materials() -> dict[str, object]:
    """CycloneDX: the crates that are linked into the program."""
    listed = run("cargo", "tree", "--locked", "--offline", "--package", "atoll", "--edges", "normal,no-proc-macro", "--prefix", "none", "--format", "{p}|{l}")
    components = [
        {"type": "library", "name": name, "version": version, "purl": f"pkg:cargo/{name}@{version.replace('+', '%2B')}",
         "licenses": [{"expression": licence.replace("/", " OR ")}] if licence else []}
        for name, version, licence in sorted(set(re.findall(r"^(\S+) v([^ |]+)[^|\n]*\|(.*?)(?: \(\*\))?$", listed, re.MULTILINE)))
    ]
    program = {"type": "application", "name": "atoll", "version": VERSION}
    return {"bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1, "metadata": {"component": program}, "components": components}


def sha256(file: Path) -> str:
    return hashlib.sha256(file.read_bytes()).hexdigest()


def write(file: Path, text: str) -> None:
    file.write_text(text + "\n", encoding="utf-8")


def run(*command: str) -> str:
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout


if __name__ == "__main__":
    main()
