"""Runs the runner in a tiny workspace, whose tests record that they ran."""

import os
import runpy
import shutil
import subprocess
import tempfile
import unittest
from contextlib import suppress
from pathlib import Path
from unittest.mock import patch

ROOT = Path(__file__).resolve().parents[4]
FILES = {
    "Cargo.toml": '[workspace]\nresolver = "3"\nmembers = ["one"]',
    "one/Cargo.toml": '[package]\nname = "souverain"\nedition = "2024"\n[features]\ndev = []',
    "one/src/lib.rs": """#![cfg(test)]
        fn run(name: &str) {
            std::fs::write(format!("../ran/{name} in {}", std::env::var("SOUVERAIN_TEST_PART").unwrap()), "").unwrap();
            match std::fs::read_to_string(format!("../{name}")).as_deref() {
                Ok("fail") => panic!(),
                Ok("exit") => std::process::exit(0),
                Ok("skip") => panic!("NOT TESTED: no right"),
                Ok("hang") => loop { std::thread::park() },
                _ => {}
            }
        }
        #[test] fn quick() { run("quick") }
        #[test] fn sized() { run("sized") }
        #[test] fn further() { run("further") }
        #[test] #[ignore] fn slow() { run("slow") }
        #[test] #[ignore] fn child() { run("child") }""",
    "tests/parts/more.txt": "# Comment\none/src:fur*",
    "tests/parts/long.txt": "one/src:sized\none/src:slow",
    "tests/tools/runner/debian.txt": "# None",
    "agent/web/build": "#!/bin/sh",
    "tests/go/build": "#!/bin/sh",
}


class Runner(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(ROOT / "tests/tools/runner", self.folder / "tests/tools/runner")
        for name, text in FILES.items():
            self.write(name, text)
        shutil.copy(ROOT / "tests/run", self.folder / "tests")
        subprocess.run(["cargo", "generate-lockfile", "--quiet", "--offline"], cwd=self.folder, check=True)

    def write(self, name, text):
        file = self.folder / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        file.chmod(0o755)

    def expect(self, words, code, tests, ci=""):
        ran = self.folder / "ran"
        ran.mkdir()
        command = [self.folder / "tests/run", "--no-install", *words.split()]
        result = subprocess.run(command, env=os.environ | {"CI": ci}, capture_output=True, text=True, check=False)
        assert (result.returncode, sorted(file.name for file in ran.iterdir())) == (code, tests), result
        shutil.rmtree(ran)
        return result.stdout

    def test_each_test_runs_in_its_parts(self):
        self.expect("", 0, ["quick in main", "sized in main"])
        self.expect("tests", 0, ["further in more", "quick in main", "sized in main"])
        self.expect("long", 0, ["sized in long", "slow in long"])
        self.expect("more one/src", 0, ["further in more"])
        self.expect("furth one/src:quick", 0, ["further in more", "quick in main"])

    def test_failure_stays_on_record_until_its_test_passes(self):
        self.write("sized", "fail")
        self.expect("long sized", 1, ["sized in long"])
        self.expect("quick", 0, ["quick in main"])
        self.expect("failed", 1, ["sized in long"])
        self.write("one/src/lib.rs", "#[test] broken")
        self.expect("failed", 1, [])
        self.write("one/src/lib.rs", FILES["one/src/lib.rs"])
        self.write("sized", "")
        self.expect("failed", 0, ["sized in long"])
        self.expect("failed", 0, [])

    def test_hanging_test_fails_by_name(self):
        self.write("quick", "hang")
        with patch.dict(os.environ, SOUVERAIN_TEST_SILENCE_MAX="10", RUST_TEST_THREADS="2"):
            output = self.expect("", 1, ["quick in main", "sized in main"])
        assert "These did not end: quick\n" in output, output

    def test_failure_counts_if_it_cannot_be_printed(self):
        results = runpy.run_path(str(ROOT / "tests/tools/runner/results.py"))["Results"]()
        with patch("builtins.print", side_effect=OSError), suppress(OSError):
            results.fail("quick", "panicked")
        assert results.failed == ["quick"]

    def test_nothing_passes_because_it_did_not_run(self):
        self.expect("misspelt", 1, [])
        self.expect("--misspelt", 2, [])
        self.write("quick", "exit")
        self.expect("quick", 1, ["quick in main"])
        self.write("quick", "skip")
        self.expect("quick", 0, ["quick in main"])
        self.expect("quick", 1, ["quick in main"], ci="true")
        self.write("tests/parts/long.txt", "one/src:renamed")
        self.expect("long", 1, [])


if __name__ == "__main__":
    unittest.main()
