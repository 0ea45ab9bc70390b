"""Measures `sync` of one new delivery after a year of minutes, relative to the rounds around the tenth.

One round of each day is real, under a false clock, so both homes hold the deliveries that the default rules keep. For each other round,
`fill_log` adds an entry to the tenant's log, the log of rounds, and the node's log. The tenant is tiny, so the history weighs most.
"""

import argparse
import contextlib
import json
import os
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from unittest.mock import patch

from deliveries import create_rows, size
from tables import Sqlite

from .service import Service


class Subscription(Service):
    def __init__(self, program: Path, work: Path) -> None:
        super().__init__(program, work)
        self.database = Sqlite(work)
        self.url = self.database.create("app")
        self.database.execute(self.url, create_rows(1000, 1))
        self.add_tenants([0], subscribers=[0])
        # The server's own rounds must be rare.
        self.add_plan(self.url, 3600, "sums")

    def deliver(self) -> None:
        self.database.execute(self.url, ["UPDATE events SET note = hex(randomblob(8)) WHERE id = 0"])
        self.run("home", "run", "live")

    def time_syncs(self, count: int) -> list[float]:
        times = []
        for _ in range(count):
            self.deliver()
            began = time.monotonic()
            lines = self.run("node0", "sync", "--json").splitlines()
            times.append(time.monotonic() - began)
            if all(json.loads(line)["type"] != "delivery" for line in lines):
                sys.exit("sync has brought no delivery")
        return times


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--rounds", type=int, default=500_000, help="rounds before the measurement")
    parser.add_argument("--days", type=int, default=347, help="days over which they are spread; 1 needs no false clock")
    parser.add_argument("--repeats", type=int, default=10, help="turns of one early and three late syncs; one in 30 thins")
    parser.add_argument("--fill-log", type=Path, default=Path("target/dist/fill_log"), help="build of tests/bench/src/bin/fill_log.rs")


def measure(args: argparse.Namespace, work: Path) -> None:
    if not 0 < args.days <= args.rounds:
        sys.exit("--days must be between 1 and --rounds")
    each_day = (args.rounds - 1) // args.days
    if each_day and not args.fill_log.exists():
        sys.exit("first run: cargo build --profile dist --locked -p souverain-bench --bin fill_log")

    def fill(kind: str, home: str, count: int) -> None:
        if count:
            subprocess.run([args.fill_log.resolve(), kind, work / "old" / home, str(count)], check=True)

    with days_ago(args.days - 1):
        old = Subscription(args.program, work / "old")
    for day in reversed(range(args.days)):
        with days_ago(day):
            old.deliver()
            fill("deliveries", "tenants/t0", each_day)
    fill("rounds", "home", each_day * args.days)
    old.deliver()
    young = Subscription(args.program, work / "young")
    young.deliver()
    with old.serving() as (_, server), young.serving():
        missed, _ = old.measure("node0", "sync")
        fill("received", "node0", each_day * args.days)
        old.time_syncs(1)
        young.time_syncs(max(1, 10 - args.repeats // 2 - young.count_rounds()))
        early, late = [], []
        # Both take turns, so that they meet the same machine.
        for _ in range(args.repeats):
            early += young.time_syncs(1)
            late += old.time_syncs(3)
    tenth = statistics.median(early)
    kept = [json.loads(line)["type"] for line in old.run("node0", "list", "--json").splitlines()].count("snapshot")
    if kept < args.days:
        sys.exit(f"the node has only {kept} deliveries of {args.days} days; a static program ignores the false clock")
    print(f"| sync | seconds | ratio (goal: 1.5) |\n|---|---|---|\n| around the tenth round | {tenth:.3f} | 1 |")
    for name, seconds in {"median": statistics.median(late), "mean": statistics.mean(late), "most": max(late)}.items():
        print(f"| after {old.count_rounds():,} rounds, {name} | {seconds:.3f} | {seconds / tenth:.2f} |")
    print(f"\nThe server takes {server.mib:.0f} MiB. The first sync of the node takes {missed.seconds:.1f} s and {missed.mib:.0f} MiB.")
    print(f"The node keeps {kept} deliveries, and its home has {size(old.work / 'node0') / 2**20:.0f} MiB.")


@contextlib.contextmanager
def days_ago(days: int) -> Iterator[None]:
    """Sets back the clock of new processes. The command `faketime` would keep signals from a server."""
    clock = {}
    if days:
        library = subprocess.check_output(["faketime", "-m", "-f", "+0", "printenv", "LD_PRELOAD"], text=True).strip()
        clock = {"LD_PRELOAD": library, "FAKETIME": f"-{days}d", "FAKETIME_DONT_FAKE_MONOTONIC": "1", "NO_FAKE_STAT": "1"}
        # Otherwise the program starts itself again, and libfaketime leaves its shared memory behind.
        clock["MALLOC_ARENA_MAX"] = "1"
    with patch.dict(os.environ, clock):
        yield
