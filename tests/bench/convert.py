#!/usr/bin/env python3
"""Measures conversions between SQLite and PostgreSQL, side by side with pgloader, sling and DuckDB.

    apt-get install postgresql pgloader sqlite3
    cargo build --profile dist --locked -p souverain
    python3 tests/bench/convert.py target/dist/souverain [--rows 3000000] [--rounds 3] [--tools FOLDER]

The first run installs sling and DuckDB from PyPI below target/tools. DuckDB checks the signature of its extension for SQLite.
Processor time does not include the server, which has default settings and listens only on a Unix socket.
"""

import argparse
import contextlib
import os
import shutil
import sqlite3
import statistics
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from pathlib import Path

from tables import ENVIRONMENT, Postgres, Usage, postgres, run

PACKAGES = ["duckdb==1.5.5", "duckdb-extension-sqlite==1.5.5", "sling-linux-amd64==1.4.11"]
SCHEMA = """CREATE TABLE orders (id INTEGER PRIMARY KEY, customer INTEGER NOT NULL, email VARCHAR(60) NOT NULL, note TEXT,
    total DECIMAL(10,2) NOT NULL, weight REAL, is_paid BOOLEAN NOT NULL, created DATETIME NOT NULL)"""
ROWS = """WITH RECURSIVE s (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < ?)
    INSERT INTO orders SELECT n, n * 7919 % 100003, 'user' || (n * 31 % 1000003) || '@example.test',
    CASE WHEN n % 5 THEN 'parcel ' || hex(n * 2654435761 % 4294967296) END, n * 37 % 100000 / 100.0, n % 9973 / 8.0, n % 3 = 0,
    datetime(1500000000 + n * 61, 'unixepoch') FROM s"""
DUCKDB = """import sys, duckdb
duckdb.connect(config={"autoinstall_known_extensions": False}).execute(sys.argv[1])"""
TO_POSTGRES, TO_SQLITE, TO_PARQUET = "SQLite to PostgreSQL", "PostgreSQL to SQLite", "PostgreSQL to Parquet"
GOALS = {(TO_POSTGRES, "pgloader"): 1.5, (TO_POSTGRES, "sling"): 1.5, (TO_SQLITE, "DuckDB"): 1.0, (TO_PARQUET, "DuckDB"): 1.0}
TOOLS = Path(__file__).resolve().parents[2] / "target/tools/bench-convert"
SLING = "sling_linux_amd64/bin/sling-linux-amd64"
Command = list[str | Path]


class Comparison:
    """Times tools on the same tasks."""

    def __init__(self, args: argparse.Namespace, work: Path) -> None:
        self.args, self.work = args, work
        self.results: dict[str, dict[str, list[Usage]]] = defaultdict(lambda: defaultdict(list))

    def souverain(self, home: str, *arguments: str | Path) -> Command:
        return [self.args.program.resolve(), "--quiet", "--home", self.work / home, *arguments]

    def measure(self, task: str, tool: str, *commands: Command) -> None:
        total, log = Usage(0, 0, 0), self.work / "log"
        sling = {"SLING_DISABLE_TELEMETRY": "true", "SLING_HOME_DIR": str(self.work / "sling")}
        environment = {**ENVIRONMENT, **sling, "PYTHONPATH": str(self.args.tools)}
        for command in commands:
            with log.open("w") as out:
                start = time.monotonic()
                child = subprocess.Popen(command, env=environment, cwd=self.work, stdin=subprocess.DEVNULL, stdout=out, stderr=out)
                _, status, used = os.wait4(child.pid, 0)
                total.seconds += time.monotonic() - start
            child.returncode = os.waitstatus_to_exitcode(status)
            if child.returncode != 0:
                sys.exit(f"{tool} failed ({child.returncode}):\n{log.read_text()[-2000:]}")
            total.mib = max(total.mib, used.ru_maxrss / 1024)
            total.processor_seconds += used.ru_utime + used.ru_stime
        self.results[task][tool].append(total)
        print(f"{task}, {tool}: {total.seconds:.2f} s, {total.mib:.0f} MiB", file=sys.stderr)

    def print(self, goals: dict[tuple[str, str], float]) -> None:
        print(f"| {self.args.rows:,} rows | tool | seconds | processor seconds | MiB | speed of souverain against it | goal |\n|{'---|' * 7}")
        for task, tools in self.results.items():
            own = statistics.median(used.seconds for used in tools["souverain"])
            for tool, runs in tools.items():
                seconds = statistics.median(used.seconds for used in runs)
                processor = statistics.median(used.processor_seconds for used in runs)
                ratio = "" if tool == "souverain" else f"{seconds / own:.2f}"
                goal = goals.get((task, tool), "")
                print(f"| {task} | {tool} | {seconds:.2f} | {processor:.2f} | {max(used.mib for used in runs):.0f} | {ratio} | {goal} |")


class Bench(Comparison):
    def __init__(self, args: argparse.Namespace, server: Postgres, work: Path) -> None:
        super().__init__(args, work)
        self.server, self.source = server, work / "shop.sqlite"

    def prepare(self) -> None:
        """Makes the same rows as a SQLite database, as a snapshot of PostgreSQL in the home `stored`, and as a CSV file."""
        with contextlib.closing(sqlite3.connect(self.source)) as database, database:
            database.execute(SCHEMA)
            database.execute(ROWS, [self.args.rows])
        url = self.server.create("shop")
        for arguments in (["init"], ["export", f"sqlite:{self.source}"], ["import", "latest", "--into", url], ["export", url]):
            run(*self.souverain("stored", *arguments))
        self.server.execute(url, [f"\\copy orders TO '{self.work / 'orders.csv'}' CSV HEADER"])
        self.server.drop(url)

    def to_postgres(self) -> None:
        url, socket, source = self.server.url("copy"), self.server.socket, self.source
        run(*self.souverain("new", "init"))
        tools = {"souverain": [self.souverain("new", "export", f"sqlite:{source}"), self.souverain("new", "import", "latest", "--into", url)]}
        tools["pgloader"] = [["pgloader", "-D", self.work / "pgloader", source, f"postgresql://postgres@unix:{socket}:5432/copy"]]
        sling = self.args.tools / SLING
        streams: Command = ["--src-conn", f"sqlite://{source}", "--src-stream", "main.orders", "--tgt-object", "public.orders"]
        target = f"postgresql://postgres@/copy?host={socket}&sslmode=disable"
        tools["sling"] = [[sling, "run", *streams, "--tgt-conn", target, "--mode", "full-refresh"]]
        for tool, commands in tools.items():
            self.server.create("copy")
            self.server.execute(url, ["CHECKPOINT"])
            self.measure(TO_POSTGRES, tool, *commands)
            # The division fails if rows are missing.
            self.server.execute(url, [f"SELECT 1 / (count(*) = {self.args.rows})::int FROM orders"])
            self.server.drop(url)
        shutil.rmtree(self.work / "new")

    def from_snapshot(self) -> None:
        out = self.work / "out"
        out.mkdir()
        restore = self.souverain("stored", "import", "latest", "--into")
        self.measure(TO_SQLITE, "souverain", [*restore, f"sqlite:{out / 'copy.sqlite'}"])
        self.measure(TO_PARQUET, "souverain", [*restore, out / "parquet", "--format", "parquet"])
        duckdb: Command = [sys.executable, "-c", DUCKDB]
        self.measure(TO_PARQUET, "DuckDB", [*duckdb, "COPY (FROM 'orders.csv') TO 'out/duck.parquet'"])
        attach = f"LOAD '{self.args.tools / 'sqlite_scanner.duckdb_extension'}'; ATTACH 'out/duck.sqlite' AS s (TYPE sqlite)"
        self.measure(TO_SQLITE, "DuckDB", [*duckdb, f"{attach}; CREATE TABLE s.orders AS FROM 'orders.csv'"])
        self.measure(TO_SQLITE, "sqlite3 .import", ["sqlite3", out / "stock.sqlite", SCHEMA, ".import --csv --skip 1 orders.csv orders"])
        shutil.rmtree(out)


def install(folder: Path) -> None:
    extension = folder / "sqlite_scanner.duckdb_extension"
    if not extension.exists():
        run(sys.executable, "-m", "pip", "install", "--quiet", "--no-compile", "--upgrade", "--target", folder, *PACKAGES)
        # DuckDB finds the entry point of an extension by the name of its file.
        next(folder.glob("duckdb_extension_sqlite/extensions/*/sqlite.duckdb_extension")).rename(extension)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path)
    parser.add_argument("--rows", type=int, default=3_000_000)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--tools", type=Path, default=TOOLS)
    parser.add_argument("--only-snapshot", action="store_true", help="leave out the conversion to PostgreSQL")
    args = parser.parse_args()
    if missing := [program for program in ("pgloader", "sqlite3") if not shutil.which(program)]:
        sys.exit(f"first run: apt-get install {' '.join(missing)}")
    args.tools = args.tools.resolve()
    install(args.tools)
    with tempfile.TemporaryDirectory() as scratch, postgres(Path(scratch), []) as server:
        bench = Bench(args, server, Path(scratch))
        bench.prepare()
        for _ in range(args.rounds):
            if not args.only_snapshot:
                bench.to_postgres()
            bench.from_snapshot()
        bench.print(GOALS)


if __name__ == "__main__":
    main()
