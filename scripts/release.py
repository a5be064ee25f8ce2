#!/usr/bin/env python3
"""Makes the files of a release in a folder, without network. docs/develop/releasing.md has the whole way.

    release.py program FOLDER FILE              what is built for this machine: an archive of the program, and on Linux an image
    release.py finish FOLDER --image --url      what is the same for all: charts, manifests, SBOM; and checksums of all in the folder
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
VERSION = re.findall(r'^version = "(.*)"', Path("Cargo.toml").read_text(encoding="utf-8"), re.MULTILINE)[0]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("step", choices=["program", "finish"])
    parser.add_argument("folder", type=Path)
    parser.add_argument("file", type=Path, nargs="?")
    parser.add_argument("--image", default="atoll", help="the repository that clusters pull from")
    parser.add_argument("--url", help="where the files will be; default: the folder itself")
    given = parser.parse_args()
    folder: Path = given.folder
    if stale := [file.name for file in folder.glob("atoll-*") if VERSION not in file.name]:
        sys.exit(f"release: {folder} has files of another version, such as {stale[0]}: remove them")
    folder.mkdir(parents=True, exist_ok=True)
    if given.step == "program":
        pack_program(folder, given.file or sys.exit("release: name the program's file"), given.image)
        return
    pack_charts(folder, given.image)
    write(folder / "install.yaml", installation(given.image))
    write(folder / "krew.yaml", json.dumps(krew(folder, given.url or folder.resolve().as_uri()), indent=2))
    write(folder / f"atoll-{VERSION}.cdx.json", json.dumps(bill_of_materials(), indent=1))
    shutil.copy("manifests/samples/three-regions.yaml", folder / "sample.yaml")
    files = sorted(file for file in folder.iterdir() if not file.name.startswith("SHA256SUMS"))
    write(folder / "SHA256SUMS", "\n".join(f"{sha256(file)}  {file.name}" for file in files))
    print(f"release: {len(files) + 1} files in {folder}")


def pack_program(folder: Path, program: Path, image: str) -> None:
    """The same program gives the same bytes."""
    system = f"{platform.system().lower()}-{PROCESSORS.get(platform.machine(), platform.machine())}"
    with gzip.GzipFile(folder / f"atoll-{VERSION}-{system}.tar.gz", "wb", 6, mtime=0) as packed, tarfile.open(fileobj=packed, mode="w") as tar:
        for name, file, mode in (("atoll", program, 0o755), ("LICENSE", Path("LICENSE"), 0o644)):
            info, data = tarfile.TarInfo(name), file.read_bytes()
            info.size, info.mode = len(data), mode
            tar.addfile(info, io.BytesIO(data))
        link = tarfile.TarInfo("kubectl-atoll")
        link.type, link.linkname, link.mode = tarfile.LNKTYPE, "atoll", 0o755
        tar.addfile(link)
    if system.startswith("linux"):
        archive = folder / f"atoll-{VERSION}-{system}.image.tar"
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


def installation(image: str) -> str:
    text = Path("manifests/install.yaml").read_text(encoding="utf-8")
    text = re.sub(r"^# Its image is on no registry.*\n", "", text, flags=re.MULTILINE)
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
    about = {"shortDescription": "Read, write and look after Atoll's stores", "description": "The commands of atoll, for a GeoStore of a cluster."}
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
