#!/usr/bin/env python3
"""Measures exports and imports of PostgreSQL side by side with pg_dump, COPY and pg_restore, each on two connections.

    apt-get install postgresql
    cargo build --profile dist --locked -p souverain
    python3 tests/bench/postgres.py target/dist/souverain [--rows 3000000] [--rounds 3] [--databases shop single] [--alone]

`shop` has five tables with primary keys, four foreign keys and four more indexes. `single` has one table with a primary key and one
more index, of which each COPY reads half. Memory is that of the largest process, and neither it nor processor time includes the server.
The server has default settings but for max_wal_size, and listens only on a Unix socket.
"""

import argparse
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from compare import du
from convert import TOOLS, Command, Comparison
from tables import ENVIRONMENT, Postgres, postgres, run

DUMP, COPY, RESTORE = "pg_dump -Fd -j2 -Z1", "COPY on two connections", "pg_restore -j2"
GOALS = {("export", DUMP): 1.3, ("unchanged export", COPY): 0.9, ("import", RESTORE): 1.1}
# Share of the rows that each table has.
DATABASES = {"shop": {"customers": 0.08, "products": 0.02, "orders": 0.25, "items": 0.45, "events": 0.2}, "single": {"orders": 1.0}}
TIME = "timestamptz '2020-01-01 00:00+00' + n * interval '61 s'"
# Columns after the primary key in row `n`. The name of a table stands for its number of rows.
COLUMNS = {
    "customers": f"'Customer ' || n % 50021 AS name, 'user' || n * 31 % 1000003 || '@example.test' AS email, {TIME} AS created",
    "products": "'Product ' || n AS name, md5(n::text) AS code, (n * 37 % 100000 / 100.0)::numeric(10, 2) AS price",
    "orders": f"""1 + n * 7919 % {{customers}} AS customer, (ARRAY['new', 'paid', 'sent'])[1 + n % 3] AS state, {TIME} AS created,
        (n * 37 % 100000 / 100.0)::numeric(10, 2) AS total, CASE WHEN n % 5 > 0 THEN 'parcel ' || md5(n::text) END AS note""",
    "items": """1 + n * 5 / 9 % {orders} AS order_id, 1 + n * 104729 % {products} AS product, (1 + n % 7)::int AS quantity,
        (n * 53 % 50000 / 100.0)::numeric(10, 2) AS price""",
    "events": f"""1 + n * 6007 % {{customers}} AS customer, {TIME} AS created, md5((-n)::text)::uuid AS token,
        jsonb_build_object('page', '/products/' || n % 997, 'ms', n * 13 % 2000) AS details""",
}
REFERENCES = [("orders", "customer", "customers"), ("items", "order_id", "orders"), ("items", "product", "products"),
              ("events", "customer", "customers")]
INDEXES = [("customers", "email"), ("orders", "customer"), ("items", "order_id"), ("events", "created")]


def statements(database: str, rows: int) -> Iterator[str]:
    tables = DATABASES[database]
    counts = {table: max(1, round(rows * share)) for table, share in (DATABASES["shop"] | tables).items()}
    for table in tables:
        yield f"CREATE TABLE {table} AS SELECT n AS id, {COLUMNS[table].format(**counts)} FROM generate_series(1::int8, {counts[table]}) n"
        yield f"ALTER TABLE {table} ADD PRIMARY KEY (id)"
    yield from (f"CREATE INDEX ON {table} ({column})" for table, column in INDEXES if table in tables)
    for table, column, parent in REFERENCES:
        if table in tables and parent in tables:
            yield f"ALTER TABLE {table} ADD FOREIGN KEY ({column}) REFERENCES {parent}"
    yield from ("VACUUM ANALYZE", "CHECKPOINT")


class Bench(Comparison):
    def __init__(self, args: argparse.Namespace, server: Postgres, work: Path) -> None:
        super().__init__(args, work)
        self.server = server
        self.sizes: dict[str, int] = {}

    def psql(self, url: str, *queries: str) -> list[str]:
        return [str(self.server.programs / "psql"), "-XqAt", "-v", "ON_ERROR_STOP=1", url, *(f"--command={query}" for query in queries)]

    def query(self, url: str, *queries: str) -> str:
        return subprocess.check_output(self.psql(url, *queries), env=ENVIRONMENT, text=True)

    def copy_command(self, database: str) -> Command:
        """Returns a command that receives all rows on two connections, with about the same work for each."""
        url = self.server.url(database)
        halves = [["items", "orders"], ["events", "customers", "products"]]
        if database == "single":
            middle = int(self.query(url, "SELECT relpages / 2 FROM pg_class WHERE relname = 'orders'"))
            halves = [[f"(SELECT * FROM orders WHERE ctid {side} '({middle},0)')"] for side in ("<", ">=")]
        first, second = (
            shlex.join(self.psql(url, "SET enable_seqscan = off", *(f"COPY {part} TO STDOUT" for part in half))) for half in halves
        )
        return ["sh", "-ec", f"exec > /dev/null; {first} & {second}; wait $!"]

    def export(self, database: str) -> None:
        url, dump = self.server.url(database), self.work / "dump"
        for folder in (self.work / "home", dump):
            shutil.rmtree(folder, ignore_errors=True)
        run(*self.souverain("home", "init"))
        self.measure(f"{database}: export", "souverain", self.souverain("home", "export", url))
        self.sizes[f"{database}: souverain"] = du(self.work / "home/packs")
        self.measure(f"{database}: unchanged export", "souverain", self.souverain("home", "export", url))
        if not self.args.alone:
            self.measure(f"{database}: export", DUMP, [self.server.programs / "pg_dump", "-Fd", "-j2", "-Z1", "-f", dump, url])
            self.sizes[f"{database}: {DUMP}"] = du(dump)
            self.measure(f"{database}: unchanged export", COPY, self.copy_command(database))

    def restore(self, database: str) -> None:
        url = self.server.url("copy")
        tools = {"souverain": self.souverain("home", "import", "latest", "--into", url)}
        if not self.args.alone:
            tools[RESTORE] = [self.server.programs / "pg_restore", "-j2", "-d", url, self.work / "dump"]
        counts = [f"SELECT count(*) FROM {rows}" for rows in [*DATABASES[database], "pg_index", "pg_constraint WHERE convalidated"]]
        expected = self.query(self.server.url(database), *counts)
        for tool, command in tools.items():
            self.server.execute(self.server.create("copy"), ["CHECKPOINT"])
            self.measure(f"{database}: import", tool, command)
            if self.query(url, *counts) != expected:
                sys.exit(f"{tool} has not restored all rows, indexes and constraints")
            self.server.drop(url)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path)
    parser.add_argument("--rows", type=int, default=3_000_000)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--databases", nargs="+", choices=DATABASES, default=list(DATABASES))
    parser.add_argument("--alone", action="store_true", help="measure only souverain")
    parser.add_argument("--setting", action="append", default=[], metavar="NAME=VALUE", help="setting of the server")
    parser.set_defaults(tools=TOOLS)
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as work, postgres(Path(work), ["max_wal_size=4GB", *args.setting]) as server:
        bench = Bench(args, server, Path(work))
        for database in args.databases:
            server.execute(server.create(database), statements(database, args.rows))
            for _ in range(args.rounds):
                bench.export(database)
                bench.restore(database)
            server.drop(server.url(database))
    bench.print({(f"{database}: {task}", tool): goal for (task, tool), goal in GOALS.items() for database in DATABASES})
    print("\n| first export | MB |\n|---|---|")
    for name, size in bench.sizes.items():
        print(f"| {name} | {size / 1e6:.1f} |")


if __name__ == "__main__":
    main()
