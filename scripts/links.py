#!/usr/bin/env python3
"""Links between pages lead to files and headings that exist, and the README lists every page of the manual."""

import re
import sys
from collections.abc import Iterator
from pathlib import Path

PAGES = ["*.md", "docs/**/*.md", "charts/*/README.md", "e2e/**/*.md"]
# The README links the runbooks as one directory.
LISTED = ["docs/*.md", "docs/develop/*.md"]
CODE_BLOCK = re.compile(r"^ *```.*?^ *```", re.MULTILINE | re.DOTALL)


def main() -> None:
    pages = matching(PAGES)
    faults = [fault for page in pages for fault in broken_links(page)]
    listed = {file for file, _ in links(Path("README.md"))}
    faults += [f"README.md does not list {page}" for page in matching(LISTED) if page not in listed]
    if faults:
        sys.exit("\n".join(f"links: {fault}" for fault in faults))
    print(f"links: no broken link in {len(pages)} pages")


def broken_links(page: Path) -> Iterator[str]:
    for file, anchor in links(page):
        if not file.exists():
            yield f"{page}: {file} does not exist"
        elif anchor and file.suffix == ".md" and anchor not in anchors(file):
            yield f"{page}: {file} has no heading #{anchor}"


def links(page: Path) -> Iterator[tuple[Path, str]]:
    """The file and the anchor of each link within the repository."""
    text = re.sub(r"`[^`]*`", "", prose(page))
    for target in re.findall(r"\]\(([^)\s]+)\)", text):
        if not re.match(r"[a-z]+:", target):
            file, _, anchor = target.partition("#")
            yield (page.parent / file if file else page), anchor


def anchors(page: Path) -> set[str]:
    """The anchors that GitHub derives from the page's headings."""
    headings = re.findall(r"^#+ (.+)$", prose(page), re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


def prose(page: Path) -> str:
    return CODE_BLOCK.sub("", page.read_text(encoding="utf-8"))


def matching(patterns: list[str]) -> list[Path]:
    return sorted(page for pattern in patterns for page in Path().glob(pattern) if "node_modules" not in page.parts)


if __name__ == "__main__":
    main()
