"""Finds and builds the test programs of the workspace."""

import json
import os
import re
import subprocess
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from results import Job

# The build of `cargo dev`. Other packages add no features to it, so Cargo compiles no library twice.
SHARED_BUILD = ["--locked", "--package", "souverain", "--features", "souverain/dev"]


@dataclass(frozen=True)
class Suite:
    """A program of Rust's test harness."""

    package: str
    folder: Path
    root_file: Path
    # Options of Cargo that select it.
    target: tuple[str, ...]

    @property
    def name(self) -> str:
        """The folder of its sources, such as `store/owners/src`."""
        return os.path.relpath(self.root_file.parent)

    @property
    def runs_program(self) -> bool:
        return self.name in ("cli/tests", "tests/tests")

    @cached_property
    def source(self) -> str:
        return "".join(file.read_text() for file in self.root_file.parent.rglob("*.rs"))

    def declares(self, test: str) -> bool:
        """Returns true if the sources have a module or a function for each part of a test's name."""
        *modules, last = map(re.escape, test.split("::"))
        return all(re.search(pattern, self.source) for pattern in [*(rf"mod \w*{module}\b" for module in modules), rf"(fn|mod) \w*{last}"])


def find() -> list[Suite]:
    """Returns the targets that have tests."""
    metadata = json.loads(subprocess.check_output(["cargo", "metadata", "--no-deps", "--format-version", "1"]))
    suites = []
    for package in metadata["packages"]:
        for target in package["targets"]:
            kind = target["kind"][0]
            options = ("--lib",) if kind == "lib" else (f"--{kind}", target["name"])
            suite = Suite(package["name"], Path(package["manifest_path"]).parent, Path(target["src_path"]), options)
            if target["test"] and (kind == "test" or re.search(r"#\[.*\btest\b", suite.source)):
                suites.append(suite)
    return sorted(suites, key=lambda suite: suite.name)


def build_command(suites: list[Suite]) -> list[str]:
    options = {option for suite in suites for option in [("--package", suite.package), suite.target]}
    command = ["test", "--no-run"]
    if all(suite.runs_program for suite in suites):
        command = ["build", "--bin", "souverain", "--package", "souverain-operations", "--examples"]
    return ["cargo", *command, *SHARED_BUILD, *(word for option in sorted(options) for word in option)]


def programs(suites: list[Suite], build: Job) -> list[Job]:
    """Returns the programs of a finished build, to be run as Cargo would run them. With fewer packages, Cargo would compile them again."""
    output = subprocess.check_output([*build.command, "--quiet", "--message-format=json"], text=True)
    built = [message for message in map(json.loads, output.splitlines()) if message.get("executable") and message["profile"]["test"]]
    paths = {Path(message["target"]["src_path"]): message["executable"] for message in built}
    return [Job(suite.name, [paths[suite.root_file]], suite.folder, {"CARGO_MANIFEST_DIR": str(suite.folder)}) for suite in suites]


def tests(program: Job, *options: str) -> list[str]:
    listing = subprocess.check_output([*program.command, "--list", "--format=terse", *options], text=True)
    return [line.removesuffix(": test") for line in listing.splitlines()]
