#!/usr/bin/env python3
"""Measures putting back a tenant with about 1 % of the rows, against a restore of the whole database.

    apt-get install postgresql
    cargo build --profile dist --locked -p souverain
    python3 tests/bench/put_back.py target/dist/souverain [--rows 3000000] [--engine sqlite]

The database is that of deliveries.py. The mistake changes each order of the tenant, and deletes a tenth of its items and events.
"""

import argparse
import contextlib
import json
import sys
import tempfile
from pathlib import Path

from deliveries import Engine, create_rows
from tables import Program, Sqlite, postgres

TENANTS = 100
TENANT = 25
ORDERS = f"SELECT id FROM orders WHERE tenant_id = {TENANT}"
MISTAKE = [
    f"UPDATE orders SET note = 'wrong' WHERE tenant_id = {TENANT}",
    f"DELETE FROM items WHERE id % 10 = 0 AND order_id IN ({ORDERS})",
    f"DELETE FROM events WHERE id % 10 = 0 AND tenant_id = {TENANT}",
]
LOSS = [
    f"DELETE FROM items WHERE order_id IN ({ORDERS})",
    *(f"DELETE FROM {table} WHERE tenant_id = {TENANT}" for table in ["events", "orders"]),
]


def scenario(program: Program, engine: Engine, rows: int) -> dict[str, int]:
    """Returns the number of rows that each command wrote."""
    url, target, tenant = engine.create("live"), engine.create("target"), ["--tenant", f"tenants.id={TENANT}"]
    engine.execute(url, create_rows(rows, TENANTS))
    whole, own = program.measure("export", "export", url), program.measure("export", "export", url, *tenant)
    written = {"restore of the whole database": rows}
    program.measure("restore of the whole database", "import", whole, "--into", target)
    engine.drop(target)
    for name, snapshot, damage in [
        ("put-back after a mistake, from the whole snapshot", whole, MISTAKE),
        ("put-back after a mistake, from the tenant's snapshot", own, MISTAKE),
        ("put-back of nearly all its rows, from the whole snapshot", whole, LOSS),
    ]:
        engine.execute(url, damage)
        command = ["import", snapshot, "--into", url, *tenant, "--put-back", "--json"]
        summary = json.loads(program.measure(name, *command).splitlines()[-1])
        written[name] = summary["inserted"] + summary["changed"] + summary["deleted"]
        if '"tenant_table"' in program.measure("check", *command, "--dry-run"):
            sys.exit(f"{name}: the tenant still differs")
    return written


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path)
    parser.add_argument("--rows", type=int, default=3_000_000, help="rows of the database")
    parser.add_argument("--engine", choices=["postgres", "sqlite"], default="postgres")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="souverain-put-back-") as folder, contextlib.ExitStack() as stack:
        work = Path(folder)
        engine = stack.enter_context(postgres(work, [])) if args.engine == "postgres" else Sqlite(work)
        program = Program(args.program.resolve(), work)
        written = scenario(program, engine, args.rows)
    base = program.usage["restore of the whole database"]
    print(f"| {args.rows:,} rows | rows written | seconds | processor seconds | MiB | ratio |\n|---|---|---|---|---|---|")
    for name, rows in written.items():
        used = program.usage[name]
        print(f"| {name} | {rows:,} | {used.seconds:.2f} | {used.processor_seconds:.2f} | {used.mib:.0f} | {used.seconds / base.seconds:.2f} |")


if __name__ == "__main__":
    main()
