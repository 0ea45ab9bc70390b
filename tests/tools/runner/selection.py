"""Decides which tests and checks a run has."""

from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from functools import cache
from pathlib import Path

from suites import Suite

# Groups of the checks in `more`.
CHECKS = ["format", "lints", "dependencies", "docs", "site", "packages"]
# End of the name of a test that runs at its full size.
LONG = " (long)"
FAILURES = Path("target/failed-tests.txt")


@dataclass
class Selection:
    # Some of `main`, `more` and `long`.
    parts: set[str] = field(default_factory=set)
    checks: set[str] = field(default_factory=set)
    # Texts of which a test's name must contain one.
    filters: list[str] = field(default_factory=list)
    # Whole names of tests, suites and checks.
    names: set[str] = field(default_factory=set)

    @staticmethod
    def parse(words: list[str]) -> "Selection":
        selection = Selection()
        for word in words or ["main"]:
            if word in ("main", "more", "long"):
                selection.parts.add(word)
            elif word == "tests":
                selection.parts |= {"main", "more"}
            elif word == "failed":
                selection.names = failures()
            elif word in CHECKS:
                selection.checks.add(word)
            else:
                selection.filters.append(word)
        if selection.filters:
            selection.parts = selection.parts or {"main", "more"}
        elif "more" in words:
            selection.checks.update(CHECKS)
        return selection

    def has_whole(self, part: str) -> bool:
        return part in self.parts and not self.filters

    def has_check(self, group: str, name: str) -> bool:
        return group in self.checks or name in self.names

    def has_test(self, part: str, name: str) -> bool:
        if name in self.names or (part != "long" and name.partition(":")[0] in self.names):
            return True
        return part in self.parts and any(text in name for text in self.filters or [""])

    def suites(self, known: list[Suite]) -> list[Suite]:
        """Returns the suites that can have a selected test. The others need no build."""
        names = {name.partition(":")[0] for name in self.names}
        for part in filter(self.has_whole, self.parts):
            names.update([suite.name for suite in known] if part == "main" else [line.partition(":")[0] for line in patterns(part)])
        for text in self.filters:
            if "/" in text:
                names.update(suite.name for suite in known if text.partition(":")[0] in suite.name)
            else:
                names.update(suite.name for suite in known if suite.declares(text))
        return [suite for suite in known if suite.name in names]


@cache
def patterns(part: str) -> list[str]:
    lines = Path(f"tests/parts/{part}.txt").read_text().splitlines()
    return [line for line in lines if line and not line.startswith("#")]


def parts_of(test: str, is_ignored: bool) -> list[str]:
    """Returns the parts that run a test. A test that no list names is in `main`, so none is forgotten."""
    more, long = (any(fnmatchcase(test, pattern) for pattern in patterns(part)) for part in ("more", "long"))
    return ([] if is_ignored else ["more" if more else "main"]) + (["long"] if long else [])


def stale_patterns(suite: str, tests: list[str]) -> list[str]:
    """Returns the lines of the lists that name no test of their suite."""
    lines = [line for line in patterns("more") + patterns("long") if line.startswith(f"{suite}:")]
    return [line for line in lines if not any(fnmatchcase(f"{suite}:{test}", line) for test in tests)]


def failures() -> set[str]:
    return set(FAILURES.read_text().splitlines()) if FAILURES.exists() else set()


def save_failures(names: set[str]) -> None:
    FAILURES.parent.mkdir(exist_ok=True)
    FAILURES.write_text("".join(f"{name}\n" for name in sorted(names)))
