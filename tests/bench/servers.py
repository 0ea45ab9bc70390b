#!/usr/bin/env python3
"""Measures rounds of servers with `--state`: against a disk, one against three, with empty caches, after a kill, and with more tenants.

    apt-get install postgresql curl
    cargo build --profile dist --locked -p souverain
    python3 tests/bench/servers.py target/dist/souverain [--tenants 1000] [--many 10000] [--parts disk three fifth cold takeover many]

PostgreSQL has the source and the state, and runs on this machine, as SeaweedFS does. Each tenant has a key, but no node. A round is a
job of the API, before which a row of each tenant changes. Processor time and memory are those of the servers with their children.
Prints each round, and then a Markdown table of ratios.
"""

import argparse
import contextlib
import http.client
import importlib
import json
import os
import secrets
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import astuple, dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

sys.dont_write_bytecode = True
from environment import clear_server_variables
from process_trees import Watcher, processor_seconds, scan, send, tree
from tables import ENVIRONMENT, Postgres, postgres

PARTS = ["disk", "three", "fifth", "cold", "takeover", "many"]
WAIT_SECONDS_MAX = 7200
SETTLE_SECONDS_MAX = 900
# Servers count as idle if they use less than this share of a core for this time.
IDLE_SECONDS = 4
IDLE_SHARE = 0.1
ROWS = """CREATE TABLE tenants (id integer PRIMARY KEY);
    CREATE TABLE orders (id integer PRIMARY KEY, tenant_id integer NOT NULL REFERENCES tenants, item text);
    INSERT INTO tenants SELECT generate_series(0, {tenants} - 1);
    INSERT INTO orders SELECT n, n % {tenants}, md5(n::text) FROM generate_series(1, {rows} * {tenants}) n;
    CREATE INDEX ON orders (tenant_id);
    ANALYZE"""
COMMITS = "SELECT sum(version) FROM souverain.homes"
STATE_BYTES = "SELECT pg_database_size(current_database())"
BUSY_WORKERS = "SELECT name FROM souverain.sessions WHERE id IN (SELECT worker FROM souverain_rounds.batches)"


@dataclass
class Setting:
    args: argparse.Namespace
    work: Path
    database: Postgres
    bucket_variables: dict[str, str]

    def ask(self, url: str, query: str) -> str:
        return subprocess.check_output([self.database.programs / "psql", "-XAtc", query, url], env=ENVIRONMENT, text=True).strip()


@dataclass
class Round:
    seconds: float
    processor_seconds: float
    database_seconds: float
    rows_read: float
    bucket_bytes: float
    wal_bytes: float
    commits: float
    # Growth of the state database.
    state_bytes: float
    mib: float
    # Processor time until the servers are idle again.
    check_seconds: float


class Service:
    """A source with its tenants, which have had their first round, on a disk or in a shared state."""

    def __init__(self, setting: Setting, tenants: int, *, is_shared: bool) -> None:
        self.setting = setting
        self.tenants = tenants
        self.name = f"{'shared' if is_shared else 'disk'}{tenants}"
        self.work = setting.work / self.name
        (self.work / "tenants").mkdir(parents=True)
        self.servers: list[subprocess.Popen[bytes]] = []
        self.addresses: list[str] = []
        self.source = setting.database.create(f"source_{self.name}")
        setting.database.execute(self.source, [ROWS.format(tenants=tenants, rows=setting.args.rows)])
        self.variables = ENVIRONMENT | {"TMPDIR": str(self.work), "SOUVERAIN_LOG": "warn"}
        if is_shared:
            self.variables |= setting.bucket_variables | {
                "SOUVERAIN_STATE": setting.database.create(self.name),
                "SOUVERAIN_STATE_SECRET": secrets.token_hex(32),
                "SOUVERAIN_BLOCKS": f"s3://bench/{self.name}",
            }
        else:
            self.variables |= {"SOUVERAIN_HOME": str(self.work / "home"), "SOUVERAIN_TENANTS": str(self.work / "tenants")}
        recipients = json.loads(self.run("--json", "init"))["recipients"]
        self.token = self.run("token", "create", "--scope", "admin")
        with self.running(1):
            for tenant in range(tenants):
                self.call("tenants", {"name": f"t{tenant}", "tenant_id": str(tenant), "recipients": recipients})
            # With a plan, each new tenant would be looked up in the source.
            self.run("plan", "add", "nightly", self.source, "--each-tenant", "tenants.id")
        with self.running(1):
            self.first = self.measure("first")

    def run(self, *arguments: str) -> str:
        return subprocess.check_output([self.setting.args.program, "--quiet", *arguments], env=self.variables, text=True).strip()

    def call(self, path: str, body: object = None) -> dict[str, Any]:
        address = next(address for server, address in zip(self.servers, self.addresses, strict=True) if server.poll() is None)
        with contextlib.closing(http.client.HTTPConnection(address, timeout=300)) as connection:
            headers = {"Authorization": f"Bearer {self.token}"}
            connection.request("POST" if body else "GET", f"/api/v1/{path}", json.dumps(body) if body else None, headers)
            response = connection.getresponse()
            if response.status >= http.HTTPStatus.MULTIPLE_CHOICES:
                sys.exit(f"{path}: {response.read()!r}")
            return dict(json.load(response))

    @property
    def pids(self) -> list[int]:
        return [server.pid for server in self.servers]

    @contextlib.contextmanager
    def running(self, count: int) -> Iterator[None]:
        """Starts servers with empty caches."""
        command = [self.setting.args.program, "serve", "--listen", "127.0.0.1:0", "--host", "localhost"]
        self.servers = [subprocess.Popen(command, env=self.variables, stdout=subprocess.PIPE) for _ in range(count)]
        try:
            self.addresses = [address_of(server) for server in self.servers]
            yield
        finally:
            for server in self.servers:
                server.terminate()
            for server in self.servers:
                server.wait()

    def start_round(self) -> str:
        return str(self.call("tenants/default/jobs", {"command": "run", "plan": "nightly"})["id"])

    def has_ended(self, job: str) -> bool:
        found = self.call(f"jobs/{job}")
        if found["state"] in ("waiting", "running"):
            return False
        delivered = [result["delivered"] for result in found["results"] or [] if result["type"] == "tenant_deliveries"]
        if found["state"] != "done" or delivered != [self.tenants]:
            sys.exit(f"the round has delivered to {delivered} tenants: {found['failure']}")
        return True

    def settle(self) -> None:
        """Waits for the checks that follow a start or a round."""
        for _ in range(SETTLE_SECONDS_MAX // IDLE_SECONDS):
            before = processor_seconds(self.pids)
            time.sleep(IDLE_SECONDS)
            if processor_seconds(self.pids) - before < IDLE_SECONDS * IDLE_SHARE:
                return
        print("the servers do not become idle", flush=True)

    def counters(self) -> list[float]:
        """Returns the totals behind the fields of a round, from `processor_seconds` to `state_bytes`."""
        setting = self.setting
        postmaster = int((setting.work / "postgres/data/postmaster.pid").read_text().split()[0])
        state = self.variables.get("SOUVERAIN_STATE")
        return [
            processor_seconds(self.pids),
            processor_seconds([postmaster]),
            float(setting.ask(self.source, "SELECT sum(seq_tup_read + idx_tup_fetch) FROM pg_stat_user_tables")),
            sum(volume.stat().st_size for volume in setting.work.glob("s3/bench_*.dat")),
            float(setting.ask(self.source, "SELECT pg_current_wal_insert_lsn() - '0/0'")),
            *(float(setting.ask(state, query)) if state else 0 for query in (COMMITS, STATE_BYTES)),
        ]

    def measure(self, label: str, *, share: float | None = None, has_changes: bool = True) -> Round:
        changes = [f"UPDATE orders SET item = md5(item) WHERE id <= {self.tenants}"] if has_changes else []
        # After a checkpoint, each round writes whole pages to the WAL, as a nightly one does.
        self.setting.database.execute(self.source, [*changes, "CHECKPOINT"])
        self.settle()
        before = self.counters()
        watcher = Watcher(self.pids, share)
        watcher.start()
        try:
            began = time.monotonic()
            job = self.start_round()
            wait_until(lambda: self.has_ended(job))
            seconds = time.monotonic() - began
        finally:
            watcher.finish()
        after = self.counters()
        own, database, rows, bucket, wal, commits, state = (now - earlier for now, earlier in zip(after, before, strict=True))
        self.settle()
        checks = processor_seconds(self.pids) - before[0] - own
        print(
            f"{self.name}, {len(self.servers)} running, {label}: {seconds:.1f} s; processor {own:.1f} s and then {checks:.1f} s, "
            f"PostgreSQL {database:.1f} s; {rows:,.0f} rows read; {watcher.peak_mib:.0f} MiB; "
            f"for each tenant {bucket / self.tenants:,.0f} bytes to the bucket, {wal / self.tenants:,.0f} of WAL, "
            f"{commits / self.tenants:.1f} commits, and {after[-1] / self.tenants:,.0f} bytes of state ({state / self.tenants:+,.0f})",
            flush=True,
        )
        return Round(seconds, own, database, rows, bucket, wal, commits, state, watcher.peak_mib, checks)

    def later_round(self, servers: int, share: float | None = None) -> Round:
        """Starts new servers for each round: with several, a tenant seldom meets the same cache again."""
        rounds = []
        for _ in range(self.setting.args.repeats):
            with self.running(servers):
                rounds.append(self.measure(f"{share} of a core each" if share else "later", share=share))
        return median(rounds)

    def kill_worker(self, delay_seconds: float) -> float | None:
        """Returns the seconds from the kill to the end of the round, unless no worker had a batch."""
        job = self.start_round()
        time.sleep(delay_seconds)
        while not self.has_ended(job):
            names = self.setting.ask(self.variables["SOUVERAIN_STATE"], BUSY_WORKERS)
            if victim := next((server for server in self.servers if f"(process {server.pid})" in names), None):
                send(tree(victim.pid, scan()), signal.SIGKILL)
                victim.wait()
                began = time.monotonic()
                wait_until(lambda: self.has_ended(job))
                return time.monotonic() - began
            time.sleep(0.1)
        return None


class Benchmark:
    """Has a method for each part, which yields rows of the table."""

    def __init__(self, setting: Setting) -> None:
        self.setting = setting
        self.shared = Service(setting, setting.args.tenants, is_shared=True)

    @cached_property
    def on_one(self) -> Round:
        return self.shared.later_round(1)

    @cached_property
    def on_three(self) -> Round:
        return self.shared.later_round(3)

    def disk(self) -> Iterator[str]:
        disk = Service(self.setting, self.shared.tenants, is_shared=False)
        yield ratio("first round, relative to a disk: seconds", self.shared.first.seconds, disk.first.seconds)
        yield ratio("later round with an empty cache, relative to a disk: seconds", self.on_one.seconds, disk.later_round(1).seconds)
        warm = []
        for service in (self.shared, disk):
            with service.running(1):
                service.measure("warming up")
                warm.append(median([service.measure("warm") for _ in range(self.setting.args.repeats)]).seconds)
        yield ratio("later round with a warm cache, relative to a disk: seconds", *warm)

    def three(self) -> Iterator[str]:
        yield ratio("three servers, relative to one: processor seconds", self.on_three.processor_seconds, self.on_one.processor_seconds)
        totals = [one.processor_seconds + one.check_seconds for one in (self.on_three, self.on_one)]
        yield ratio("three servers, relative to one: processor seconds with the checks after the round", *totals)
        yield ratio("three servers, relative to one: rows read", self.on_three.rows_read, self.on_one.rows_read)

    def fifth(self) -> Iterator[str]:
        seconds = [self.shared.later_round(servers, share=0.2).seconds for servers in (1, 3)]
        yield ratio("one server, relative to three, with a fifth of a core each: seconds", *seconds)

    def cold(self) -> Iterator[str]:
        pairs = []
        for _ in range(self.setting.args.repeats):
            with self.shared.running(1):
                pairs.append([self.shared.measure(f"unchanged, {cache}", has_changes=False) for cache in ("empty cache", "warm")])
        cold, warm = (median(list(rounds)) for rounds in zip(*pairs, strict=True))
        label = "unchanged tenant, empty cache relative to a warm one"
        tenants = self.shared.tenants
        yield ratio(f"{label}: bytes to the bucket", cold.bucket_bytes / tenants, warm.bucket_bytes / tenants)
        yield ratio(f"{label}: bytes of WAL", cold.wal_bytes / tenants, warm.wal_bytes / tenants)

    def takeover(self) -> Iterator[str]:
        # After a late kill, little else than the tenants of the dead worker remains.
        for delay in [self.on_three.seconds * part for part in (0.75, 0.4, 0)]:
            with self.shared.running(3):
                seconds = self.shared.kill_worker(delay)
            if seconds is not None:
                yield f"| from the kill of a worker after {delay:.0f} s to the end of the round: seconds | {seconds:.1f} | | |"
                return
        sys.exit("no worker has claimed a batch: use more tenants")

    def many(self) -> Iterator[str]:
        service = Service(self.setting, self.setting.args.many, is_shared=True)
        later = service.later_round(3)
        for name, many, few in [
            ("first round on one server", service.first, self.shared.first),
            ("later round on three", later, self.on_three),
        ]:
            label = f"{service.tenants:,} tenants, relative to {self.shared.tenants:,}, {name}"
            yield ratio(f"{label}: seconds", many.seconds, few.seconds)
            yield ratio(f"{label}: MiB of the largest server", many.mib, few.mib)


def address_of(server: subprocess.Popen[bytes]) -> str:
    for line in server.stdout or []:
        if line.startswith(b"http "):
            return str(line, "utf-8").strip().removeprefix("http http://")
    sys.exit("the server does not start")


def wait_until(is_done: Callable[[], bool]) -> None:
    began = time.monotonic()
    while not is_done():
        elapsed = time.monotonic() - began
        if elapsed > WAIT_SECONDS_MAX:
            sys.exit("the round does not end")
        time.sleep(max(0.1, elapsed / 100))


def median(rounds: list[Round]) -> Round:
    return Round(*(statistics.median(values) for values in zip(*map(astuple, rounds), strict=True)))


def ratio(label: str, measured: float, base: float) -> str:
    return f"| {label} | {measured:,.1f} | {base:,.1f} | {measured / base:.2f} |"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=lambda text: Path(text).resolve())
    parser.add_argument("--tenants", type=int, default=1000, help="servers share a round from 32 tenants on")
    parser.add_argument("--many", type=int, default=10_000, help="tenants of the part `many`")
    parser.add_argument("--rows", type=int, default=100, help="rows of each tenant")
    parser.add_argument("--repeats", type=int, default=1, help="later rounds of each kind, of which the median counts")
    parser.add_argument("--parts", nargs="+", choices=PARTS, default=PARTS)
    args = parser.parse_args()
    clear_server_variables()
    weed = subprocess.check_output([Path(__file__).resolve().parent.parent / "tools/run", "--path", "weed"], text=True)
    os.environ["PATH"] = f"{Path(weed).parent}:{os.environ['PATH']}"
    # That script has no types.
    copies = importlib.import_module("copies")
    with (
        tempfile.TemporaryDirectory(prefix="souverain-servers-") as work,
        postgres(Path(work), ["max_wal_size=8GB", "checkpoint_timeout=1h"]) as database,
        copies.seaweedfs(work) as port,
    ):
        bucket = {"AWS_ACCESS_KEY_ID": copies.KEY, "AWS_SECRET_ACCESS_KEY": copies.SECRET, "AWS_ENDPOINT_URL": f"http://127.0.0.1:{port}"}
        benchmark = Benchmark(Setting(args, Path(work), database, bucket))
        rows: list[str] = []
        try:
            for part in args.parts:
                rows.extend(getattr(benchmark, part)())
        finally:
            print(f"\n| {args.tenants:,} tenants | measured | base | ratio |\n|---|---|---|---|", *rows, sep="\n")


if __name__ == "__main__":
    main()
