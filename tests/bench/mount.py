#!/usr/bin/env python3
"""Measures `souverain mount` against `restic mount`, both on local storage.

    python3 tests/bench/mount.py target/dist/souverain [--restic PATH] [--rounds 3] [--mib 1024] [--files 10000]

Each measurement has a new mount, so that the kernel has cached only encrypted data. Half of the large file can be compressed.
Prints a Markdown table with the medians. A ratio of 2 means that Souverain is twice as fast.
"""

import argparse
import os
import random
import signal
import statistics
import subprocess
import sys
import tempfile
import time
import zlib
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from environment import clear_server_variables

MIB = 1 << 20
RANDOM_READS = 300
MOUNT_TIMEOUT_S = 60

# Reads a directory, and returns a checksum.
Task = Callable[[Path], int]


@dataclass
class Tool:
    command: list[str]
    # Path of the data in the mount.
    latest: str

    def run(self, work: Path, *arguments: str) -> None:
        subprocess.run([*self.command, *arguments], cwd=work, stdout=subprocess.DEVNULL, check=True)

    def measure(self, work: Path, task: Task, expected: int) -> tuple[float, float]:
        """Returns the seconds of a task, and the peak memory of the mount in MiB."""
        with subprocess.Popen([*self.command, "mount", "mnt"], cwd=work, stdout=subprocess.DEVNULL) as mount:
            try:
                deadline = time.monotonic() + MOUNT_TIMEOUT_S
                while not (work / "mnt/ids").exists():
                    if mount.poll() is not None or time.monotonic() > deadline:
                        sys.exit(f"{self.command[0]} does not mount")
                    time.sleep(0.05)
                start = time.monotonic()
                if task((work / "mnt" / self.latest).resolve()) != expected:
                    sys.exit(f"{self.command[0]} returns wrong bytes")
                seconds = time.monotonic() - start
                status = Path(f"/proc/{mount.pid}/status").read_text().split()
                return seconds, int(status[status.index("VmHWM:") + 1]) / 1024
            finally:
                mount.send_signal(signal.SIGINT)


def read_large(data: Path) -> int:
    checksum = 0
    with open(data / "large", "rb", buffering=0) as file:
        while part := file.read(128 << 10):
            checksum = zlib.crc32(part, checksum)
    return checksum


def read_randomly(data: Path) -> int:
    offsets = random.Random(1).sample(range((data / "large").stat().st_size), RANDOM_READS)
    with open(data / "large", "rb", buffering=0) as file:
        return sum(zlib.crc32(os.pread(file.fileno(), 4096, offset)) for offset in offsets)


def read_small(data: Path) -> int:
    return sum(zlib.crc32(path.read_bytes()) for path in sorted(data.glob("small/*/*")))


def write_data(data: Path, mib: int, files: int) -> None:
    data.mkdir()
    with open(data / "large", "wb") as file:
        file.writelines(os.urandom(MIB) if number < mib // 2 else os.urandom(MIB // 2).hex().encode() for number in range(mib))
    for number in range(files):
        folder = data / "small" / str(number // 100)
        folder.mkdir(parents=True, exist_ok=True)
        (folder / str(number)).write_text(os.urandom(2048).hex())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=os.path.abspath)
    parser.add_argument("--restic", default="restic", help="name or absolute path")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--mib", type=int, default=1024, help="size of the large file")
    parser.add_argument("--files", type=int, default=10_000, help="number of small files")
    args = parser.parse_args()
    clear_server_variables()
    os.environ["RESTIC_PASSWORD"] = "benchmark"
    souverain = Tool([args.program, "--quiet", "--home", "home"], "latest/data")
    restic = Tool([args.restic, "--quiet", "--repo", "restic", "--cache-dir", "cache"], "snapshots/latest/data")
    tasks = {
        f"one file of {args.mib} MiB": read_large,
        f"{RANDOM_READS} random reads of 4 KiB": read_randomly,
        f"{args.files} files of 4 KiB": read_small,
    }
    with tempfile.TemporaryDirectory() as folder:
        work = Path(folder)
        (work / "mnt").mkdir()
        write_data(work / "data", args.mib, args.files)
        for tool, verb in ((souverain, "export"), (restic, "backup")):
            tool.run(work, "init")
            tool.run(work, verb, "data")
        os.sync()
        lines = ["| | Souverain | restic | ratio | peak memory: Souverain | restic |", "|---|---|---|---|---|---|"]
        for name, task in tasks.items():
            expected = task(work / "data")
            rounds = [[tool.measure(work, task, expected) for tool in (souverain, restic)] for _ in range(args.rounds)]
            own, other = (statistics.median(seconds for seconds, _ in runs) for runs in zip(*rounds, strict=True))
            memory = " | ".join(f"{max(mib for _, mib in runs):.0f} MiB" for runs in zip(*rounds, strict=True))
            lines.append(f"| {name} | {own:.2f} s | {other:.2f} s | {other / own:.2f} | {memory} |")
        print("\n".join(lines))


if __name__ == "__main__":
    main()
