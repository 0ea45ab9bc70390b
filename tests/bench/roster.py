#!/usr/bin/env python3
"""Measures a server with many tenants: `status`, a scrape, the console's table, and its idle load. Compares a round with another build, or with its root.

    apt-get install sqlite3
    cargo build --profile dist --locked -p souverain
    python3 tests/bench/roster.py target/dist/souverain [--tenants 10000] [--other OLDER_PROGRAM] [--root]

Each tenant has a key, 100 rows and one delivery, but no node. Times are medians. The rounds of the two builds take turns.
"""

import argparse
import http.client
import json
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import closing
from functools import partial
from pathlib import Path

sys.dont_write_bytecode = True
from subscribers import Machine, mib, processor_seconds

REPEATS = 5
SETTLE_SECONDS_MAX = 3600
ROWS = """CREATE TABLE tenants (id INTEGER PRIMARY KEY);
    CREATE TABLE orders (id INTEGER PRIMARY KEY, tenant_id INTEGER REFERENCES tenants, item TEXT);
    INSERT INTO tenants SELECT value FROM generate_series(0, {tenants} - 1);
    INSERT INTO orders SELECT value, value % {tenants}, 'item ' || value FROM generate_series(1, 100 * {tenants})"""


def timed(work: Callable[[], object]) -> float:
    began = time.monotonic()
    work()
    return time.monotonic() - began


def report(name: str, work: Callable[[], object]) -> None:
    times = [timed(work) for _ in range(REPEATS)]
    print(f"{name}: {statistics.median(times):.2f} s, at most {max(times):.2f} s", flush=True)


def populate(program: Path, work: Path, tenants: int) -> Machine:
    """Makes a server whose tenants have had one round, unless `work` has one."""
    machine = Machine(program.resolve(), work)
    if work.exists():
        return machine
    (work / "tenants").mkdir(parents=True)
    subprocess.run(["sqlite3", work / "app.db", ROWS.format(tenants=tenants)], check=True)
    recipients = json.loads(machine.run("home", "--json", "init"))["recipients"]
    (work / "home/serve.toml").write_text("tenants = '../tenants'\nlisten = '127.0.0.1:0'\n")
    token = machine.run("home", "token", "create", "--scope", "admin").strip()
    with machine.start("home", "serve"):
        for tenant in range(tenants):
            body = json.dumps({"name": f"t{tenant}", "tenant_id": str(tenant), "recipients": recipients})
            fetch(machine, token, "/api/v1/tenants", body=body)
    machine.run("home", "plan", "add", "nightly", "sqlite:app.db", "--each-tenant", "tenants.id")
    seconds = timed(partial(machine.run, "home", "run", "nightly"))
    print(f"first round of {tenants:,} tenants with {program}: {seconds:.1f} s", flush=True)
    return machine


def fetch(machine: Machine, token: str, *paths: str, body: str | None = None) -> bytes:
    url = (machine.work / "home/serve/last-start.toml").read_text().partition('url = "')[2].partition('"')[0]
    bodies = []
    with closing(http.client.HTTPConnection(url.removeprefix("http://"), timeout=300)) as connection:
        for path in paths:
            connection.request("POST" if body else "GET", path, body, {"Authorization": f"Bearer {token}"})
            response = connection.getresponse()
            bodies.append(response.read())
            if response.status >= http.HTTPStatus.MULTIPLE_CHOICES:
                raise RuntimeError(f"{path}: {bodies[-1]!r}")
    return b"".join(bodies)


def load(pid: int, seconds: int) -> float:
    """Returns the share of a core that a process takes from now on."""
    before = processor_seconds(pid)
    time.sleep(seconds)
    return (processor_seconds(pid) - before) / seconds


def measure_server(machine: Machine, tenants: int, idle_seconds: int) -> None:
    get = partial(fetch, machine, machine.run("home", "token", "create", "--scope", "admin", "metrics").strip())
    with machine.start("home", "serve") as server:
        began = time.monotonic()
        while load(server, 5) > 0.05 or get("/metrics").count(b"\nsouverain_store_bytes{") <= tenants:
            if time.monotonic() - began > SETTLE_SECONDS_MAX:
                raise RuntimeError("the server does not become idle")
        print(f"from the start until the server is idle: {time.monotonic() - began:.0f} s")
        report("status", partial(machine.run, "home", "status"))
        report("scrape", partial(get, "/metrics"))
        report("table of the console", partial(get, "/api/v1/roster/summary", "/api/v1/roster?limit=50"))
        share = load(server, idle_seconds)
        print(f"idle: {mib(server):.0f} MiB, {share:.2%} of a core", flush=True)


def compare_rounds(own: Machine, other: Machine) -> None:
    pairs = [[timed(partial(machine.run, "home", "run", "nightly")) for machine in (own, other)] for _ in range(REPEATS)]
    ours, theirs = (statistics.median(times) for times in zip(*pairs, strict=True))
    print(f"later round: {ours:.2f} s, with the other build {theirs:.2f} s, ratio {ours / theirs:.2f}")


def shares_of_root(machine: Machine) -> tuple[float, float]:
    """Returns the times of a round before its first delivery and after its last, relative to the time between. All work for the root is in them."""
    command = [str(machine.program), "--quiet", "--home", "home", "--json", "run", "nightly"]
    began = time.monotonic()
    with subprocess.Popen(command, cwd=machine.work, stdout=subprocess.PIPE) as run:
        first, *_, last = (time.monotonic() for line in run.stdout or [] if json.loads(line)["type"] == "tenant_delivery")
    if run.returncode:
        raise subprocess.CalledProcessError(run.returncode, command)
    return (first - began) / (last - first), (time.monotonic() - last) / (last - first)


def measure_root(machine: Machine) -> None:
    rounds = [shares_of_root(machine) for _ in range(REPEATS)]
    before, after = (statistics.median(shares) for shares in zip(*rounds, strict=True))
    print(f"the root adds {after:.1%}; promises, the check of each log for its key, and reading the database add {before:.1%}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path)
    parser.add_argument("--tenants", type=int, default=10_000, help="0 measures only the rounds")
    parser.add_argument("--idle-seconds", type=int, default=300, help="the server looks at 10,000 homes once in 100 s")
    parser.add_argument("--other", type=Path, help="build with which to compare a round")
    parser.add_argument("--root", action="store_true", help="measure what the root over all tenants adds to a round")
    parser.add_argument("--round-tenants", type=int, default=300)
    parser.add_argument("--keep", type=Path, help="folder in which the large server stays for the next measurement")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="souverain-roster-") as folder:
        work = Path(folder)
        if args.tenants:
            machine = populate(args.program, (args.keep or work) / str(args.tenants), args.tenants)
            measure_server(machine, args.tenants, args.idle_seconds)
        if args.root:
            measure_root(populate(args.program, (args.keep or work) / str(args.round_tenants), args.round_tenants))
        if args.other:
            compare_rounds(populate(args.program, work / "own", args.round_tenants), populate(args.other, work / "other", args.round_tenants))


if __name__ == "__main__":
    main()
