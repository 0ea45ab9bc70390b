"""Compares listings. Each line of a listing is a fact on which a program can rely.

Most facts must stay as they are. A limit, such as the required fields of a type, can also lose members, but cannot gain any.
"""

from collections.abc import Iterable, Iterator

AT_MOST = " at most:"


def limit(subject: str, members: Iterable[str]) -> str:
    return f"{subject}{AT_MOST} {' | '.join(sorted(set(members)))}".rstrip()


def limits(lines: set[str]) -> dict[str, set[str]]:
    parts = (line.split(AT_MOST) for line in lines if AT_MOST in line)
    return {subject: set(members.strip().split(" | ")) - {""} for subject, members in parts}


def breaks(recorded: set[str], current: set[str]) -> Iterator[str]:
    """Describes each recorded fact that is no longer true."""
    old, new = limits(recorded), limits(current)
    for line in sorted(recorded - current):
        subject = line.partition(AT_MOST)[0]
        if subject not in old or subject not in new:
            yield f"no longer true: {line}"
        elif added := new[subject] - old[subject]:
            yield f"new: {subject} {', '.join(sorted(added))}"
