"""Measures the first round and idle rounds in whole exports, and the bytes of idle tenants and of scattered updates.

Each whole export goes into a new home. Idle rounds are those of `run --continuous`, whose memory includes its start. Times are medians.
Bytes are the mean growth of the files; for an idle tenant, its share of all homes. The updates are in three tables of one tenant.
"""

import argparse
import json
import random
import shutil
import statistics
import sys
import time
from collections.abc import Iterable, Iterator
from pathlib import Path

from deliveries import size

from . import application
from .application import Application
from .processes import WAIT_SECONDS_MAX, watch
from .service import Service


def add_options(parser: argparse.ArgumentParser) -> None:
    application.add_options(parser, tenants=100, every=5)
    parts = ["sums", "slot", "updates"]
    parser.add_argument("--only", nargs="*", choices=parts, default=parts, help="measurements after the first round")
    parser.add_argument("--repeats", type=int, default=5, help="whole exports, and idle rounds of each kind")
    parser.add_argument("--deliveries", type=int, default=40, help="rounds with updates; the first ones write less than later ones")
    parser.add_argument("--updates", type=int, default=100, help="rows that change between two deliveries")
    parser.add_argument("--tenant-rows", type=int, default=100_000, help="the tenant nearest to this size gets the updates")


def measure(args: argparse.Namespace, work: Path) -> None:
    with application.start(args, work) as database:
        service = Service(args.program, work / "service")
        service.add_tenants(range(args.tenants))
        service.add_plan(database.url, args.every, "sums")
        whole = statistics.median(export_all(service, database) for _ in range(args.repeats))
        print("| what | seconds | whole exports | goal | MiB | bytes for each tenant |\n|---|---|---|---|---|---|")
        print(f"| whole export | {whole:.2f} | 1 | | | |")

        def report(name: str, goal: float, seconds: float, mib: float, grown: float) -> None:
            print(f"| {name} | {seconds:.2f} | {seconds / whole:.3f} | {goal} | {mib:.0f} | {grown / args.tenants:,.0f} |", flush=True)

        before = size(service.work)
        first, lines = service.measure("home", "run", "live")
        rows = delivered(lines, "rows")
        if len(rows) != args.tenants:
            sys.exit(f"the first round has delivered to {len(rows)} tenants")
        report("first round", 3, first.seconds, first.mib, size(service.work) - before)
        for changes, goal in {"sums": 1, "slot": 0.1}.items():
            if changes in args.only:
                report(f"idle round, {changes}", goal, *measure_idle(args, service, database, changes))
        if "updates" in args.only:
            tenant = min(rows, key=lambda tenant: abs(rows[tenant] - args.tenant_rows))
            print(f"\n{args.updates} updates of a tenant with {rows[tenant]:,} rows (goal: 100 KiB):")
            measure_updates(args, service, database, tenant)


def export_all(service: Service, database: Application) -> float:
    service.run("whole", "init")
    usage, _ = service.measure("whole", "export", database.url)
    shutil.rmtree(service.work / "whole")
    return usage.seconds


def delivered(lines: list[str], field: str) -> dict[int, int]:
    """Returns a number from the report of each tenant that has got a delivery."""
    return {int(one["tenant"][1:]): one[field] for one in map(json.loads, lines) if one.get("outcome") == "delivered"}


def measure_idle(args: argparse.Namespace, service: Service, database: Application, changes: str) -> tuple[float, float, float]:
    """Returns the seconds of a round, the MiB of the run, and the bytes of a round, with those of stopping."""
    service.run("home", "plan", "set", "live", f"changes={changes}")
    # A changed plan can cause work in each home.
    service.run("home", "run", "live")
    with service.spawn("home", "run", "live", "--continuous", "--json") as process, watch(process.pid) as usage:
        idle = idle_rounds(process.stdout or [], args.tenants)
        # The first one can include the comparison of all tenants, which gives each a new stamp.
        next(idle)
        rounds = service.count_rounds()
        before = lasting_size(service)
        seconds = statistics.median(next(idle) for _ in range(args.repeats))
        if bool(database.slots()) != (changes == "slot"):
            sys.exit(f"the run has not used the method {changes}")
    return seconds, usage.mib, (lasting_size(service) - before) / (service.count_rounds() - rounds)


def lasting_size(service: Service) -> int:
    """Leaves out the files that SQLite has only while the roster is open."""
    return sum(path.stat().st_size for path in service.work.rglob("*") if not path.name.endswith(("-wal", "-shm")) and path.is_file())


def idle_rounds(lines: Iterable[str], tenants: int) -> Iterator[float]:
    """Yields the seconds of each round that has found all tenants current."""
    deadline = time.monotonic() + WAIT_SECONDS_MAX
    current = 0
    for one in map(json.loads, lines):
        if one["type"] == "tenant_deliveries":
            current = one.get("current", 0)
        elif one["type"] == "warning":
            print(one, file=sys.stderr)
        elif one["type"] == "run":
            if not one["ok"] or time.monotonic() > deadline:
                sys.exit(f"the rounds do not become idle: {one}")
            if current == tenants:
                yield one["seconds"]
    sys.exit("the run has ended")


def measure_updates(args: argparse.Namespace, service: Service, database: Application, tenant: int) -> None:
    home = service.work / f"tenants/t{tenant}"
    keys = [(table, key) for table in ("orders", "items", "events") for key in database.keys(table, tenant)]
    before = size(home)
    written = []
    for seed in range(args.deliveries):
        chosen = random.Random(seed).sample(keys, args.updates)
        database.execute(*(f"UPDATE {table} SET note = note || '!' WHERE id = {key}" for table, key in chosen))
        sizes = delivered(service.measure("home", "run", "live")[1], "bytes_written")
        if list(sizes) != [tenant]:
            sys.exit(f"tenant {tenant} has changed, but the round has delivered to {list(sizes)}")
        written.append(sizes[tenant] / 1024)
    grown = (size(home) - before) / args.deliveries / 1024
    print(f"a delivery writes {statistics.mean(written):.1f} KiB, at most {max(written):.1f} KiB; the home grows by {grown:.1f} KiB")
