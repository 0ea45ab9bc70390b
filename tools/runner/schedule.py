"""Runs the parts of `tests/run` side by side, so that the processors work while tests wait."""

import json
import os
import re
import subprocess
import sys
import time
import traceback
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from threading import Thread

from results import DEBIAN, Job, Results

PARTS = ["format", "lints", "dependencies", "docs", "tests", "site", "packages"]
# With other packages or features, Cargo would compile dependencies a second time. The feature makes chosen writes fail.
WORKSPACE = ["--workspace", "--features", "souverain-tests/fault", "--locked"]
PROGRAM = "target/debug/souverain"
# Compilers, and tests that only compute, take the time that the other tests leave, because those have timeouts.
IDLE = ["nice", "-n", "19"]
ONLY_COMPUTING = ("fuzz/", "protocol/")
PROCESSORS = len(os.sched_getaffinity(0))


class Run:
    def __init__(self, parts: list[str], may_install: bool) -> None:
        self.parts, self.may_install = parts, may_install
        self.results = Results()
        self.is_built = False
        self.suites: list[Job] = []

    def all(self) -> None:
        if {"lints", "tests", "site", "packages"} & set(self.parts):
            self.build_pages()
        self.together(self.build, self.install_and_check_files)
        self.together(self.test_waiting, self.check_products, self.use_idle_time)

    def build_pages(self) -> None:
        """Runs first, because the program contains the pages."""
        if self.may_install and not has_node() and not has_pip():
            self.results.prepare(Job("Debian packages", [DEBIAN, "install"]))
        self.provide_node()
        self.results.prepare(Job("pages", ["web/build"]))

    def build(self) -> None:
        if not {"tests", "site", "packages"} & set(self.parts):
            return
        command = ["cargo", "test", *WORKSPACE, "--no-run", *([] if "tests" in self.parts else ["--test", "cli"])]
        self.is_built = self.results.prepare(Job("build", command))
        if self.is_built and "tests" in self.parts:
            self.suites = test_programs(command)

    def install_and_check_files(self) -> None:
        if self.may_install:
            self.results.prepare(Job("Debian packages", [DEBIAN, "install"]))
        if "tests" in self.parts:
            self.results.prepare(Job("Go programs", ["tests/go/build"]))
            self.results.prepare(Job("MySQL", ["tools/run", "--path", "mysqld"]))
        self.check("format", Job("formatting", ["cargo", "fmt", "--all", "--check"]))
        self.check("lints", Job("workflow", ["tools/run", "actionlint"]))
        self.check("lints", Job("structure", ["python3", "-B", "tools/structure.py"]))
        for linter in ("ruff", "mypy", "eslint", "tsc", "shellcheck"):
            self.check("lints", Job(linter, ["tools/lint", linter]))
        self.check("dependencies", Job("dependencies", ["tools/run", "cargo-deny", "--locked", "check", "licenses", "bans", "sources"]))

    def provide_node(self) -> None:
        """Puts Node 20 into PATH if the system has none or, like Debian 12, an older one."""
        job = Job("Node", ["tools/run", "--path", "node"])
        if not has_node() and self.results.prepare(job):
            os.environ["PATH"] = f"{Path(job.run()[1].strip()).parent}:{os.environ['PATH']}"

    def test_waiting(self) -> None:
        # Tests often wait for other programs, so more of them run than there are processors. With still more, they time out.
        self.test([suite for suite in self.suites if not suite.name.startswith(ONLY_COMPUTING)], 2 * PROCESSORS)

    def check_products(self) -> None:
        if self.is_built:
            self.check("packages", Job("packages", ["tests/packages", PROGRAM]))
            self.check("site", Job("site", ["docs/site/build", PROGRAM]))

    def use_idle_time(self) -> None:
        self.check_rust()
        computing = [suite for suite in self.suites if suite.name.startswith(ONLY_COMPUTING)]
        self.test([replace(suite, command=[*IDLE, *suite.command]) for suite in computing], PROCESSORS)

    def check_rust(self) -> None:
        self.check("lints", Job("clippy", [*IDLE, "cargo", "clippy", "--quiet", *WORKSPACE, "--all-targets", "--", "-Dwarnings"]))
        # With `--examples` and the variables that `cargo clippy` sets, Cargo does not check any crate again.
        sysroot = subprocess.check_output(["rustc", "--print", "sysroot"], text=True).strip()
        driver = Path(sysroot, "bin/clippy-driver")
        as_clippy = {"RUSTC_WORKSPACE_WRAPPER": str(driver), "CLIPPY_ARGS": "-Dwarnings__CLIPPY_HACKERY__"} if driver.exists() else {}
        document = [*IDLE, "cargo", "doc", "--quiet", *WORKSPACE, "--no-deps", "--lib", "--bins", "--examples"]
        self.check("docs", Job("documentation", document, variables={"RUSTDOCFLAGS": "-Dwarnings", **as_clippy}))
        self.check("site", Job("picture of the layout", ["docs/site/pictures", "layout", "--check"]))
        if self.suites:
            self.results.suite(Job("examples in the documentation", [*IDLE, "cargo", "test", *WORKSPACE, "--doc", "--no-fail-fast", "--"]))

    def test(self, suites: list[Job], threads: int) -> None:
        for suite in suites:
            suite.variables["RUST_TEST_THREADS"] = os.environ.get("RUST_TEST_THREADS", str(threads))
            self.results.suite(suite)

    def check(self, part: str, job: Job) -> None:
        if part in self.parts:
            self.results.check(job)

    def together(self, *sequences: Callable[[], None]) -> None:
        def guarded(sequence: Callable[[], None]) -> None:
            try:
                sequence()
            except Exception:  # noqa: BLE001
                self.results.fail(sequence.__name__, traceback.format_exc())

        threads = [Thread(target=guarded, args=[sequence], daemon=True) for sequence in sequences]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()


def has_node() -> bool:
    version = re.match(r"v(\d+)", subprocess.getoutput("command -v npm >/dev/null && node --version"))
    return version is not None and int(version[1]) >= 20


def has_pip() -> bool:
    return subprocess.getstatusoutput("python3 -m pip --version")[0] == 0


def test_programs(build: list[str]) -> list[Job]:
    """Returns the programs that a finished `cargo test --no-run` has built, to be run as Cargo would run them."""
    suites = []
    for line in subprocess.check_output([*build, "--quiet", "--message-format=json"], text=True).splitlines():
        message = json.loads(line)
        if message.get("executable") and message["profile"]["test"]:
            folder = Path(message["manifest_path"]).parent
            name = os.path.relpath(message["target"]["src_path"])
            suites.append(Job(name, [message["executable"]], folder, {"CARGO_MANIFEST_DIR": str(folder)}))
    if not any(map(is_end_to_end, suites)):
        raise RuntimeError("Cargo has not built the end-to-end tests")
    return sorted(suites, key=lambda suite: suite.name)


def is_end_to_end(suite: Job) -> bool:
    return suite.name == "tests/tests/main.rs"


def main(arguments: list[str]) -> int:
    parts = [argument for argument in arguments if argument != "--no-install"]
    if not set(parts) <= set(PARTS):
        print(f"usage: tests/run [--no-install] [{'|'.join(PARTS)}]…", file=sys.stderr)
        return 2
    is_ci = os.environ.get("CI", "").lower() not in ("", "false", "0")
    if is_ci:
        # Nobody builds a second time.
        os.environ["CARGO_INCREMENTAL"] = "0"
    os.environ["CARGO_TERM_COLOR"] = "never"
    # The harness must capture what each test prints, to show which test was skipped.
    os.environ.pop("RUST_TEST_NOCAPTURE", None)
    began = time.monotonic()
    run = Run(parts or PARTS, may_install="--no-install" not in arguments)
    run.all()
    return 0 if run.results.report(time.monotonic() - began, is_ci) else 1


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except KeyboardInterrupt:
        sys.exit(130)
