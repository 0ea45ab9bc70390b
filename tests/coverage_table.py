"""Prints the table of `tests/coverage` from an LCOV file. Fails if a part is below its goal."""

import re
import sys
from collections import Counter
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
LOG, ALL = "the log (`agent/log`, `*/src/log/`)", "all"
GOALS = {"`protocol`": 90, "`store/blocks`": 90, "`store/snapshot`": 90, LOG: 90, ALL: 90}
UNIT_TESTS = re.compile(r"^#\[cfg\(test\)\]\n(pub\(crate\) )?mod tests \{", re.MULTILINE)


def parts_of(path):
    crate, _, inside = path.relative_to(ROOT).as_posix().partition("/src/")
    return [f"`{crate}`", ALL] + [LOG] * (crate == "agent/log" or inside.startswith("log/"))


def last_line(path):
    """Returns the number of the last line before the unit tests, which do not count."""
    return UNIT_TESTS.split(path.read_text())[0].count("\n")


def main():
    lines, covered = Counter(), Counter()
    for record in Path(sys.argv[1]).read_text().split("end_of_record")[:-1]:
        path = Path(re.search(r"^SF:(.*)", record, re.MULTILINE)[1])
        last = last_line(path)
        counts = [int(count) for line, count in re.findall(r"^DA:(\d+),(\d+)", record, re.MULTILINE) if int(line) <= last]
        for part in parts_of(path):
            lines[part] += len(counts)
            covered[part] += sum(count > 0 for count in counts)
    percent = {part: 100 * covered[part] / lines[part] for part in lines}
    print("| part | lines | run by tests | goal |\n|---|---|---|---|")
    for part in sorted(lines, key=lambda part: (part == ALL, part)):
        goal = f"{GOALS[part]} %" if part in GOALS else ""
        print(f"| {part} | {lines[part]:,} | {percent[part]:.1f} % | {goal} |")
    missed = [part for part, goal in GOALS.items() if percent.get(part, 0) < goal]
    if missed:
        sys.exit(f"tests/coverage: below the goal: {', '.join(missed)}")


if __name__ == "__main__":
    main()
