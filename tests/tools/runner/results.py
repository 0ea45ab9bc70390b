"""Runs checks and test programs, and counts what passed, failed and was skipped."""

import math
import os
import re
import subprocess
import tempfile
import threading
import time
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

DEBIAN = "tests/tools/runner/debian"
# A test or a check prints this line if it lacks a privilege. If it cannot go on, it panics with this message.
NOT_TESTED = re.compile(r"^NOT TESTED: (.*)", re.MULTILINE)
CANNOT_GO_ON = re.compile(r"panicked at .*\nNOT TESTED: (.*)")
CAPTURED = re.compile(r"^---- ([^\n]+) stdout ----\n(.*?)(?=^---- [^\n]+ stdout ----$|^(?:successes|failures):$)", re.MULTILINE | re.DOTALL)
PROGRESS = re.compile(r"test .*( \.\.\. \w+( <.*>)?|for over \d+ seconds)$| +Compiling |To install what")
BACKTRACE = re.compile(r"^stack backtrace:\n(?: +\S.*\n?)*(?:note: Some details are omitted.*)?", re.MULTILINE)
# Size of the end of a failure's output that the summary repeats. Logs of CI are often cut to their last lines.
EXCERPT_LINES = 15
EXCERPT_LINE_LENGTH = 300
PRINTING = threading.Lock()


@dataclass
class Job:
    name: str
    command: Sequence[str]
    folder: Path = Path()
    variables: dict[str, str] = field(default_factory=dict)
    # Seconds without output after which the command is killed.
    silence_max: float = math.inf

    def run(self, *arguments: str, path: str = "", quiet: bool = False) -> tuple[bool, str]:
        """Returns true if the command succeeded, and its output. `path` is appended to PATH."""
        variables = os.environ | self.variables
        variables["PATH"] += path
        lines = []
        # A pipe would stay open as long as a server that a test left behind.
        with tempfile.NamedTemporaryFile("ab") as log, open(log.name, errors="replace") as reader:
            command = [*self.command, *arguments]
            process = subprocess.Popen(command, cwd=self.folder, env=variables, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
            line, has_ended = "", False
            last_output = time.monotonic()
            while not has_ended:
                time.sleep(0.1)
                has_ended = process.poll() is not None
                *complete, line = (line + reader.read()).split("\n")
                lines += complete
                for progress in filter(PROGRESS.match, [] if quiet else complete):
                    say(progress)
                if complete:
                    last_output = time.monotonic()
                elif time.monotonic() - last_output > self.silence_max:
                    process.kill()
                    process.wait()
                    return False, "\n".join([*lines, line, f"The program was killed after {self.silence_max:.0f} s without output."])
        return process.returncode == 0, "\n".join([*lines, line])


@dataclass
class Results:
    passed: list[str] = field(default_factory=list)
    failed: list[str] = field(default_factory=list)
    excerpts: dict[str, str] = field(default_factory=dict)
    skipped: list[tuple[str, str]] = field(default_factory=list)
    seconds: list[tuple[str, float]] = field(default_factory=list)
    # Failures that are neither tests nor checks, such as that of a build.
    failed_steps: set[str] = field(default_factory=set)
    # The part whose Debian packages this run needs.
    debian_part: str = "main"

    @property
    def is_prepared(self) -> bool:
        return not self.failed_steps

    def names(self) -> set[str]:
        return {*self.passed, *self.failed, *(name for name, _ in self.skipped)}

    def prepare(self, job: Job) -> bool:
        """Runs a step that counts only if it fails."""
        succeeded, output = self.timed(job)
        if not succeeded:
            self.abort(job.name, output, missing_package(self.debian_part, job, output))
        return succeeded

    def abort(self, step: str, output: str, excuse: str | None = None) -> None:
        self.failed_steps.add(step)
        self.fail(step, output, excuse)

    def check(self, job: Job) -> None:
        """Runs a command that passes or fails as a whole."""
        succeeded, output = self.timed(job)
        if succeeded:
            self.succeed(job.name, output)
        else:
            self.fail(job.name, output, missing_package(self.debian_part, job, output))

    def suite(self, job: Job, tests: Sequence[str] = (), suffix: str = "") -> None:
        """Runs a program of Rust's test harness, and counts each test. Without `tests`, it runs all. `suffix` ends their names."""
        succeeded, output = self.timed(job, "--show-output", "--exact", *tests)
        outputs = dict(CAPTURED.findall(output))
        # A test may print the output of another harness.
        summary = CAPTURED.sub("", output)
        passed, failed = listed(summary, "successes"), listed(summary, "failures")
        for test in passed:
            self.succeed(f"{job.name}:{test}{suffix}", outputs.get(test, ""))
        for test in failed:
            text = outputs.get(test, "")
            refusal = CANNOT_GO_ON.search(text)
            excuse = refusal[1] if refusal else missing_package(self.debian_part, job, text, "--exact", test)
            self.fail(f"{job.name}:{test}{suffix}", text, excuse)
        totals = re.findall(r"^test result: \w+\. (\d+) passed; (\d+) failed", summary, re.MULTILINE)
        is_complete = totals and sum(int(count) for total in totals for count in total) == len(passed) + len(failed)
        if not is_complete or not (succeeded or failed) or len(passed) + len(failed) < len(tests):
            ended = set(re.findall(r"^test (\S+) .*\.\.\. \w", output, re.MULTILINE))
            unfinished = [test for test in tests if test not in ended]
            self.fail(job.name, f"{output}\nThe program did not report all its tests. These did not end: {', '.join(unfinished)}")

    def timed(self, job: Job, *arguments: str) -> tuple[bool, str]:
        say(f"== {job.name}")
        began = time.monotonic()
        result = job.run(*arguments)
        self.seconds.append((job.name, time.monotonic() - began))
        return result

    def succeed(self, name: str, output: str) -> None:
        if refusal := NOT_TESTED.search(output):
            self.skipped.append((name, refusal[1]))
        else:
            self.passed.append(name)

    def fail(self, name: str, output: str, excuse: str | None = None) -> None:
        if excuse:
            self.skipped.append((name, excuse))
        else:
            self.failed.append(name)
            self.excerpts[name] = excerpt(output)
            # Printing can fail on a full disk, so it comes last.
            say(f"\n== failed: {name}\n{output}")

    def report(self, seconds: float, is_ci: bool) -> bool:
        """Prints the summary. Returns true if the run passes."""
        say("\nTimes of the parts, which overlap:")
        for name, took in [*sorted(self.seconds, key=lambda part: part[1]), ("all", seconds)]:
            say(f"{int(took) // 60:4}:{int(took) % 60:02}  {name}")
        usage = os.times()
        say(f"The processors worked for {(usage.children_user + usage.children_system) / 60:.1f} minutes.\n")
        for name, reason in sorted(self.skipped):
            say(f"skipped: {name}: {reason}")
        for name, text in sorted(self.excerpts.items()):
            say(f"== end of the output of {name}\n{text}\n")
        for name in sorted(self.failed):
            say(f"failed: {name}")
        if set(self.failed) - self.failed_steps:
            say("`tests/run failed` runs these again.")
        subprocess.run([DEBIAN, "command", self.debian_part], check=False)
        if is_ci and self.skipped:
            say("Under CI=true, a skipped test fails the run.")
        say(f"{len(self.passed)} passed, {len(self.failed)} failed, {len(self.skipped)} skipped")
        return not self.failed and not (is_ci and self.skipped)


def say(text: str) -> None:
    with PRINTING:
        print(text, flush=True)


def excerpt(output: str) -> str:
    """Returns the last lines of an output, without backtraces. The start of a long panic message is kept too."""
    lines = [line[:EXCERPT_LINE_LENGTH] for line in BACKTRACE.sub("", output).splitlines() if line.strip()]
    earlier, last = lines[:-EXCERPT_LINES], lines[-EXCERPT_LINES:]
    panics = [number for number, line in enumerate(earlier) if " panicked at " in line]
    start = [*earlier[panics[0] :][:3], "…"] if panics else []
    return "\n".join(f"    {line}" for line in [*start, *last])


def listed(output: str, heading: str) -> list[str]:
    """Returns the tests that the harness lists below `successes:` or `failures:`."""
    lists = re.findall(rf"^{heading}:\n((?:    .+\n)+)\n(?=failures:|test result: )", output, re.MULTILINE)
    return [line.strip() for names in lists for line in names.splitlines()]


def missing_package(part: str, job: Job, output: str, *arguments: str) -> str | None:
    """Returns the reason to skip a job that failed because a Debian package is missing.

    The job runs again with a stand-in for each missing program, which records that it was called. That also finds
    the programs that a shell starts, and the cause of a failure that an earlier test left in a shared server.
    """
    rows = [line.split(" ", 2) for line in subprocess.check_output([DEBIAN, "missing", part], text=True).splitlines()]
    if not rows:
        return None
    with tempfile.TemporaryDirectory() as folder:
        called = Path(folder, "called")
        called.touch()
        for package, program, _ in rows:
            if not program.startswith("/"):
                Path(folder, program).write_text(f"#!/bin/sh\necho {package} >>'{called}'\nexit 127\n")
                Path(folder, program).chmod(0o755)
        output += job.run(*arguments, path=f":{folder}", quiet=True)[1]
        causes = called.read_text().split() + [package for package, _, symptom in rows if symptom and symptom in output]
    return f"the Debian package {causes[0]} is missing" if causes else None
