"""Starts processes, waits for them, and measures each together with its descendants."""

import contextlib
import os
import socket
import subprocess
import sys
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from tables import ENVIRONMENT, Usage

SAMPLE_SECONDS = 0.25
WAIT_SECONDS_MAX = 1800


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return int(listener.getsockname()[1])


def wait_until(name: str, is_done: Callable[[], object]) -> None:
    deadline = time.monotonic() + WAIT_SECONDS_MAX
    while not is_done():
        if time.monotonic() > deadline:
            sys.exit(f"timed out waiting for {name}")
        time.sleep(SAMPLE_SECONDS)


@contextlib.contextmanager
def running(command: Sequence[str | Path], log: Path) -> Iterator[subprocess.Popen[str]]:
    """Runs a command in the folder of `log`, which gets its standard error. Shows the last problems in it afterwards."""
    with (
        log.open("w") as errors,
        subprocess.Popen(command, cwd=log.parent, env=ENVIRONMENT, stdout=subprocess.PIPE, stderr=errors, text=True) as process,
    ):
        try:
            yield process
        finally:
            lines = log.read_text().splitlines()
            process.terminate()
            for line in [line for line in lines if any(word in line.lower() for word in ("warn", "error", "exception"))][-5:]:
                print(f"{log.name}: {line}", file=sys.stderr)


def sample(*roots: int) -> tuple[float, float]:
    """Returns the MiB of some processes and their descendants, and their processor seconds, with those of ended children."""
    fields: dict[int, list[str]] = {}
    children: dict[int, list[int]] = defaultdict(list)
    for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
        with contextlib.suppress(OSError):
            fields[pid] = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
            children[int(fields[pid][1])].append(pid)
    pages = ticks = 0
    pending = [pid for pid in roots if pid in fields]
    while pending:
        pid = pending.pop()
        pages += int(fields[pid][21])
        ticks += sum(map(int, fields[pid][11:15]))
        # A child that has not yet started its program shows the memory of its parent, with the same stack.
        if fields.get(int(fields[pid][1]), [])[25:26] == fields[pid][25:26] != ["0"]:
            pages -= int(fields[pid][21])
        pending += children[pid]
    return pages * os.sysconf("SC_PAGE_SIZE") / 2**20, ticks / os.sysconf("SC_CLK_TCK")


@contextlib.contextmanager
def watch(pid: int) -> Iterator[Usage]:
    """Yields the usage of a process and its descendants during the block. It is complete after the block."""
    mib, before = sample(pid)
    usage = Usage(mib, 0, 0)
    began = time.monotonic()
    ended = threading.Event()

    def follow() -> None:
        while not ended.wait(SAMPLE_SECONDS):
            usage.mib = max(usage.mib, sample(pid)[0])

    thread = threading.Thread(target=follow)
    thread.start()
    try:
        yield usage
    finally:
        usage.seconds = time.monotonic() - began
        usage.processor_seconds = sample(pid)[1] - before
        ended.set()
        thread.join()


def cores(pid: int, seconds: float) -> float:
    """Returns the number of cores that a process and its descendants take from now on."""
    before = sample(pid)[1]
    time.sleep(seconds)
    return (sample(pid)[1] - before) / seconds
