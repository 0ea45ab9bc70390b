"""Measures and throttles processes of a benchmark together with their descendants."""

import contextlib
import os
import signal
import threading
import time
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

SCAN_SECONDS = 0.3
THROTTLE_SECONDS = 0.03
# An idle tree saves up its share of this time, as under a limit of Kubernetes.
PERIOD_SECONDS = 0.1


@dataclass
class Process:
    pid: int
    parent: int
    # With those of the children that have ended.
    processor_seconds: float
    mib: float


def read(pids: Iterable[int]) -> Iterator[Process]:
    for pid in pids:
        with contextlib.suppress(OSError):
            fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
            seconds = sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")
            yield Process(pid, int(fields[1]), seconds, int(fields[21]) * os.sysconf("SC_PAGE_SIZE") / 2**20)


def scan() -> list[Process]:
    return list(read(int(path.name) for path in Path("/proc").glob("[0-9]*")))


def tree(root: int, processes: list[Process]) -> list[Process]:
    own = [one for one in processes if one.pid == root]
    return own + [below for child in processes if child.parent == root for below in tree(child.pid, processes)]


def processor_seconds(roots: list[int]) -> float:
    processes = scan()
    return sum(one.processor_seconds for root in roots for one in tree(root, processes))


def send(processes: list[Process], number: signal.Signals) -> None:
    for process in processes:
        with contextlib.suppress(ProcessLookupError):
            os.kill(process.pid, number)


class Watcher(threading.Thread):
    """Records the peak memory of the largest tree. With `share`, it stops each tree that has had more than this share of a core."""

    def __init__(self, roots: list[int], share: float | None) -> None:
        super().__init__()
        self.roots = roots
        self.share = share
        self.peak_mib = 0.0
        self.is_done = threading.Event()
        self.allowed_seconds = {root: processor_seconds([root]) for root in roots}
        self.used_seconds = dict(self.allowed_seconds)
        self.throttled_at = time.monotonic()

    def run(self) -> None:
        while not self.is_done.is_set():
            processes = scan()
            trees = [tree(root, processes) for root in self.roots]
            self.peak_mib = max(self.peak_mib, *(sum(one.mib for one in members) for members in trees))
            if self.share is None:
                self.is_done.wait(SCAN_SECONDS)
                continue
            for _ in range(round(SCAN_SECONDS / THROTTLE_SECONDS)):
                self.throttle(list(read(one.pid for members in trees for one in members)), self.share)
                self.is_done.wait(THROTTLE_SECONDS)

    def throttle(self, processes: list[Process], share: float) -> None:
        elapsed = time.monotonic() - self.throttled_at
        self.throttled_at += elapsed
        for root in self.roots:
            members = tree(root, processes)
            # The sum drops for a moment when a child ends between two reads.
            used = self.used_seconds[root] = max(self.used_seconds[root], sum(one.processor_seconds for one in members))
            self.allowed_seconds[root] = min(self.allowed_seconds[root] + elapsed * share, used + PERIOD_SECONDS * share)
            send(members, signal.SIGSTOP if used > self.allowed_seconds[root] else signal.SIGCONT)

    def finish(self) -> None:
        self.is_done.set()
        self.join()
        for root in self.roots:
            send(tree(root, scan()), signal.SIGCONT)
