#!/usr/bin/env python3
"""Tests scripts/build_cache.py with Cargo and a program of one line."""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

SCRIPT = Path(__file__).resolve().parents[1] / "scripts/build_cache.py"


class BuildCache(unittest.TestCase):
    def setUp(self):
        temporary = tempfile.TemporaryDirectory()
        self.addCleanup(temporary.cleanup)
        self.root = Path(temporary.name).resolve()

    def test_an_identical_clone_compiles_nothing(self):
        assert self.cached_build(self.clone("1")) == ("1", True)
        assert self.cached_build(self.clone("1")) == ("1", False)

    def test_a_changed_file_is_compiled_even_if_it_is_older_than_the_build(self):
        older = self.clone("2")
        self.cached_build(self.clone("1"))
        assert self.cached_build(older) == ("2", True)
        assert self.cached_build(self.clone("1")) == ("1", True)

    def test_an_unrecorded_build_is_not_reused(self):
        self.cached_build(self.clone("1"))
        assert self.build(self.clone("2")) == ("2", True)
        assert self.cached_build(self.clone("1")) == ("1", True)

    def test_a_file_that_is_edited_during_a_build_is_compiled_again(self):
        edited = self.clone("1")
        self.cache(edited, "restore")
        write_program(edited, "2")
        self.build(edited)
        self.cache(edited, "save")
        assert self.cached_build(self.clone("1")) == ("1", True)

    def test_no_program_keeps_the_path_of_an_earlier_clone(self):
        for _ in range(2):
            clone = self.clone('env!("CARGO_MANIFEST_DIR")')
            assert self.cached_build(clone) == (str(clone), True)

    def test_an_included_file_outside_the_crate_comes_from_this_clone(self):
        for text in "12":
            clone = self.clone('include_str!("../../page")')
            (clone / "page").write_text(text)
            (clone / "Cargo.toml").write_text('[workspace]\nmembers = ["member"]\n')
            (clone / "member").mkdir()
            (clone / "member/Cargo.toml").write_text('[package]\nname = "atoll"\nedition = "2024"\n')
            (clone / "src").rename(clone / "member/src")
            assert self.cached_build(clone) == (text, True)

    def test_a_new_clippy_configuration_discards_every_build(self):
        clone = self.clone("1")
        self.cached_build(clone)
        (clone / "clippy.toml").touch()
        assert self.cached_build(clone) == ("1", True)

    def clone(self, expression):
        clone = Path(tempfile.mkdtemp(dir=self.root))
        subprocess.run(["git", "init", "--quiet", clone], check=True)
        (clone / "Cargo.toml").write_text('[package]\nname = "atoll"\nedition = "2024"\n[workspace]\n')
        (clone / "src").mkdir()
        write_program(clone, expression)
        return clone

    def cached_build(self, clone):
        self.cache(clone, "restore")
        result = self.build(clone)
        self.cache(clone, "save")
        return result

    def cache(self, clone, step):
        subprocess.run([sys.executable, SCRIPT, step, self.root / "target"], cwd=clone, stdout=subprocess.DEVNULL, check=True)

    def build(self, clone):
        """Returns the program's output, and whether Cargo compiled the program."""
        environment = os.environ | {"CARGO_TARGET_DIR": str(self.root / "target")}
        ran = subprocess.run(["cargo", "run", "--offline"], cwd=clone, env=environment, capture_output=True, text=True, check=True)
        return ran.stdout, "Compiling" in ran.stderr


def write_program(clone, expression):
    (clone / "src/main.rs").write_text(f'fn main() {{ print!("{{}}", {expression}); }}\n')


if __name__ == "__main__":
    unittest.main()
