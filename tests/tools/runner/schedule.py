"""usage: tests/run [--no-install] [--times] [WHAT…]

  main (default)  the main job and every crate, with SQLite, PostgreSQL and age
  more            the other tests, with their real components, and all checks
  long            the tests at their full size
  failed          the tests and checks that failed when they last ran
  NAME            the tests whose names contain it, such as clock::works_with or store/owners/src; with a part, only those in it
  tests           the tests of main and more, without the checks
  format, lints, dependencies, docs, site, packages
                  one group of the checks

  --no-install    installs no Debian packages
  --times         prints the time of each test
"""

import math
import os
import sys
import tempfile
import time
import traceback
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from pathlib import Path
from threading import Thread

import checks
import components
import suites
from results import Job, Results
from selection import LONG, Selection, failures, parts_of, save_failures, stale_patterns

OPTIONS = {"--no-install", "--times"}
ONLY_COMPUTING = ("tests/fuzz/", "protocol/")
PROCESSORS = len(os.sched_getaffinity(0))
# Seconds in which some test of a suite must end. Otherwise a test that hangs would use up the time of CI, and stay unnamed.
SILENCE_MAX = float(os.environ.get("SOUVERAIN_TEST_SILENCE_MAX", "1200"))
# A suite with the lowest priority gets a hundredth of a busy processor, so it may be silent for longer.
IDLE_PATIENCE = 3


class Run:
    """Builds, and then runs tests and checks side by side, so that the processors work while tests wait."""

    def __init__(self, selection: Selection, options: set[str], stand_ins: Path) -> None:
        self.selection = selection
        self.may_install = "--no-install" not in options
        self.prints_times = "--times" in options
        self.stand_ins = stand_ins
        self.results = Results()
        self.suites = selection.suites(suites.find())
        self.program_checks = self.selected(checks.of_program())
        self.end_to_end: list[Job] = []
        self.unit_tests: list[Job] = []

    def all(self) -> None:
        # The program contains the pages.
        if self.suites or self.selection.names or self.selection.checks - {"format", "dependencies"}:
            components.build_pages(self.results, self.may_install)
        # Tests have timeouts, so the compilers finish first.
        self.together(self.build, self.install)
        computing = [idle(program) for program in self.unit_tests if program.name.startswith(ONLY_COMPUTING)]
        waiting = [program for program in self.unit_tests if not program.name.startswith(ONLY_COMPUTING)]
        self.together(*(partial(self.test, programs) for programs in (self.end_to_end, waiting, computing)), self.check_products)
        ran = self.results.names()
        for text in self.selection.filters:
            if self.results.is_prepared and not any(text in name for name in ran):
                self.results.abort(f"the search for {text}", "No test has this name. See `tests/run --help`.")

    def build(self) -> None:
        units = [suite for suite in self.suites if not suite.runs_program]
        others = [suite for suite in self.suites if suite.runs_program]
        # One build of all suites keeps all processors busy.
        tests = Job("build of the tests", suites.build_command(self.suites))
        if units and self.results.prepare(tests):
            self.unit_tests = suites.programs(units, tests)
        if others or self.program_checks:
            program = Job("build of the program", suites.build_command(others))
            if self.results.prepare(program):
                self.end_to_end = suites.programs(others, program)
            else:
                self.program_checks = []
        self.check(checks.of_rust())

    def install(self) -> None:
        if self.selection.has_whole("more") or self.selection.has_whole("long") or "packages" in self.selection.checks:
            self.results.debian_part = "more"
        if self.may_install:
            self.results.prepare(components.debian(self.results.debian_part))
        components.hide_further_programs(self.stand_ins)
        if self.selection.has_whole("more"):
            self.results.prepare(Job("Go programs", ["tests/go/build"]))
        self.check(checks.of_files())

    def check(self, candidates: checks.Checks) -> None:
        for job in self.selected(candidates):
            self.results.check(job)

    def check_products(self) -> None:
        for job in self.program_checks:
            self.results.check(job)
        self.check(checks.of_documentation())
        if "docs" in self.selection.checks or any(name.startswith(checks.DOC_TESTS.name) for name in self.selection.names):
            self.results.suite(checks.DOC_TESTS)

    def test(self, programs: list[Job]) -> None:
        for program in programs:
            tests = suites.tests(program)
            ignored = suites.tests(program, "--ignored")
            for line in stale_patterns(program.name, tests):
                self.results.abort("tests/parts", f"No test matches the line {line}")
            parts = {test: parts_of(f"{program.name}:{test}", test in ignored) for test in tests}
            for part, suffix in [("main", ""), ("more", ""), ("long", LONG)]:
                chosen = [test for test in tests if part in parts[test] and self.selection.has_test(part, f"{program.name}:{test}{suffix}")]
                if chosen:
                    self.results.suite(self.prepare_part(program, part), chosen, suffix)

    def prepare_part(self, program: Job, part: str) -> Job:
        # Tests often wait for other programs, so more of them run than there are processors.
        variables = {"SOUVERAIN_TEST_PART": part, "RUST_TEST_THREADS": os.environ.get("RUST_TEST_THREADS", str(2 * PROCESSORS))}
        command = [*program.command, "--include-ignored"]
        if part == "main":
            variables["PATH"] = f"{self.stand_ins}:{os.environ['PATH']}"
        elif self.results.debian_part == "main":
            self.results.debian_part = "more"
            if self.may_install:
                self.results.prepare(components.debian("more"))
        if self.prints_times:
            variables["RUSTC_BOOTSTRAP"] = "1"
            command += ["-Zunstable-options", "--report-time"]
        silence_max = math.inf if part == "long" else SILENCE_MAX
        if program.name.startswith(ONLY_COMPUTING):
            silence_max *= IDLE_PATIENCE
        return replace(program, command=command, variables=program.variables | variables, silence_max=silence_max)

    def selected(self, candidates: checks.Checks) -> list[Job]:
        return [job for group, job in candidates if self.selection.has_check(group, job.name)]

    def together(self, *sequences: Callable[[], None]) -> None:
        def guarded(sequence: Callable[[], None]) -> None:
            try:
                sequence()
            except Exception:  # noqa: BLE001
                self.results.abort("the runner", traceback.format_exc())

        threads = [Thread(target=guarded, args=[sequence], daemon=True) for sequence in sequences]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()


def idle(job: Job) -> Job:
    """Lets a job take only the time that the end-to-end tests leave, because those have timeouts."""
    return replace(job, command=["nice", "-n", "19", *job.command])


def main(arguments: list[str]) -> int:
    options = {argument for argument in arguments if argument.startswith("-")}
    if options & {"-h", "--help"}:
        print(__doc__, end="")
        return 0
    if not options <= OPTIONS:
        print(__doc__, end="", file=sys.stderr)
        return 2
    selection = Selection.parse([argument for argument in arguments if argument not in options])
    if selection == Selection():
        print("No failed test is on record.")
        return 0
    os.environ["CARGO_TERM_COLOR"] = "never"
    os.environ.setdefault("PROPTEST_RNG_SEED", "1")
    # Packages for the tests are installed without bytecode, and each start would compile them again.
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    # The harness must capture what each test prints, to show which test was skipped.
    os.environ.pop("RUST_TEST_NOCAPTURE", None)
    began = time.monotonic()
    with tempfile.TemporaryDirectory() as stand_ins:
        # Some tests change their user, who must be able to search PATH.
        Path(stand_ins).chmod(0o755)
        run = Run(selection, options, Path(stand_ins))
        run.all()
    results = run.results
    # A name that did not run is that of a removed test, unless the run broke off.
    settled = results.names() | (selection.names if results.is_prepared else set())
    save_failures((failures() - settled) | (set(results.failed) - results.failed_steps))
    is_ci = os.environ.get("CI", "").lower() not in ("", "false", "0")
    return 0 if results.report(time.monotonic() - began, is_ci) else 1


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except KeyboardInterrupt:
        sys.exit(130)
