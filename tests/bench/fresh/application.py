"""The database of the application: the five tables of tests/bench/deliveries.py, and small ones that share a tenth of the rows."""

import argparse
import contextlib
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from deliveries import TENANT, TEXT, create_rows, numbers
from tables import Postgres, postgres

from .processes import free_port

LARGE_TABLES = 5


class Application:
    def __init__(self, server: Postgres, port: int) -> None:
        self.server = server
        self.port = port
        self.url = f"{server.url('postgres')}&port={port}"
        self.pid = int((server.socket / "data/postmaster.pid").read_text().split()[0])
        self.psql = [str(server.programs / "psql"), "-XAtq", "-v", "ON_ERROR_STOP=1", self.url]

    def execute(self, *statements: str) -> None:
        self.server.execute(self.url, statements)

    def query(self, sql: str) -> list[int]:
        return [int(line) for line in subprocess.check_output([*self.psql, "-c", sql], text=True).split()]

    def keys(self, table: str, tenant: int) -> list[int]:
        source = "items JOIN orders ON orders.id = order_id" if table == "items" else table
        return self.query(f"SELECT {table}.id FROM {source} WHERE tenant_id = {tenant} ORDER BY 1")

    def slots(self) -> list[int]:
        """Returns the sessions that have a usable replication slot."""
        return self.query("SELECT active_pid FROM pg_replication_slots WHERE active AND confirmed_flush_lsn IS NOT NULL")

    def tidy(self) -> None:
        """Does the work that the server would otherwise do during a measurement."""
        self.execute("VACUUM ANALYZE", "CHECKPOINT")


def add_options(parser: argparse.ArgumentParser, tenants: int, every: int) -> None:
    parser.add_argument("--tables", type=int, default=155, help=f"tables, at least {LARGE_TABLES}")
    parser.add_argument("--rows", type=int, default=3_000_000, help="rows of all tables")
    parser.add_argument("--tenants", type=int, default=tenants, help="tenants, which have unequal sizes")
    parser.add_argument("--every", type=int, default=every, help="seconds between two rounds")


def active_tenants(args: argparse.Namespace) -> list[int]:
    """Returns tenants of all sizes, beginning with the largest."""
    if not 0 < args.active <= args.tenants:
        sys.exit("--active must be between 1 and --tenants")
    return [n * args.tenants // args.active for n in range(args.active)]


@contextlib.contextmanager
def start(args: argparse.Namespace, work: Path, *settings: str) -> Iterator[Application]:
    if args.tables < LARGE_TABLES or args.rows < 250 * args.tenants:
        sys.exit(f"the database needs at least {LARGE_TABLES} tables, and 250 rows for each tenant")
    port = free_port()
    with postgres(work, ["wal_level=logical", f"port={port}", *settings]) as server:
        application = Application(server, port)
        application.execute(*create_tables(args.tables, args.rows, args.tenants))
        application.tidy()
        print(f"{args.tables} tables, {args.rows:,} rows, {args.tenants:,} tenants, a round every {args.every} s\n", flush=True)
        yield application


def create_tables(tables: int, rows: int, tenants: int) -> Iterator[str]:
    small = tables - LARGE_TABLES
    count = max(1, rows // 10 // max(1, small))
    yield from create_rows(rows - small * count, tenants)
    for t in range(small):
        yield f"CREATE TABLE t{t} (id integer PRIMARY KEY, {TENANT}, note text, total numeric, is_open boolean, created timestamptz)"
        values = f"n, n * n * {tenants} / {count * count}, {TEXT}, n * 1.5 + {t}, n % 3 = 0, to_timestamp(1500000000 + n * 61)"
        yield f"{numbers(count)} INSERT INTO t{t} SELECT {values} FROM s"
        yield f"CREATE INDEX ON t{t} (tenant_id)"
