#!/usr/bin/env python3
"""Measures the deliveries to all tenants, and the export of one, against one export of the whole database.

    apt-get install postgresql age
    cargo build --profile dist --locked -p souverain
    python3 tests/bench/deliveries.py target/dist/souverain [--rows 3000000] [--tenants 100] [--engine sqlite]

The rows are in five tables, of which one has no tenant column. The tenants have unequal sizes, and their rows are mixed. The
second database has the same number of rows, and ten times as many tenants.
"""

import argparse
import contextlib
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

from tables import Postgres, Program, Sqlite, Usage, postgres

Engine = Postgres | Sqlite
TENANT = "tenant_id integer NOT NULL REFERENCES tenants"
TEXT = "'Entry ' || (n * 7919 % 1000003) || ' was checked and passed on to team ' || (n * 104729 % 9973)"


def numbers(count: int) -> str:
    return f"WITH RECURSIVE s (n) AS (SELECT CAST(0 AS bigint) UNION ALL SELECT n + 1 FROM s WHERE n + 1 < {count})"


def create_rows(rows: int, tenants: int) -> Iterator[str]:
    users = rows // 100
    # Row `n` of each table belongs to the user `n % users`.
    # Of 100 tenants, the first has 10 % of the rows, tenant 25 has 1 %, and the last has 0.5 %.
    tenant = f"(n % {users}) * (n % {users}) * {tenants} / {users * users}"
    tables = {
        "tenants": (tenants, "name text", "'Firm ' || n"),
        "users": (users, f"{TENANT}, email text", f"{tenant}, 'person' || n || '@corp.test'"),
        "orders": (users * 20, f"{TENANT}, user_id bigint NOT NULL REFERENCES users, note text", f"{tenant}, n % {users}, {TEXT}"),
        "items": (users * 49, "order_id bigint NOT NULL REFERENCES orders, note text", f"n % {users * 20}, {TEXT}"),
        "events": (users * 30, f"{TENANT}, note text", f"{tenant}, {TEXT}"),
    }
    for name, (count, columns, values) in tables.items():
        yield f"CREATE TABLE {name} (id integer PRIMARY KEY, {columns})"
        yield f"{numbers(count)} INSERT INTO {name} SELECT n, {values} FROM s"
    for table, column in [("users", "tenant_id"), ("orders", "tenant_id"), ("items", "order_id"), ("events", "tenant_id")]:
        yield f"CREATE INDEX {table}_{column} ON {table} ({column})"
    yield "ANALYZE"


def size(folder: Path) -> int:
    return sum(path.stat().st_size for path in folder.rglob("*") if path.is_file())


def scenario(args: argparse.Namespace, engine: Engine, work: Path, tenants: int) -> tuple[dict[str, Usage], list[int]]:
    """Returns what each command used, and the bytes by which the homes grew in each night."""
    work.mkdir()
    program, homes, url = Program(args.program.resolve(), work), work / "tenants", engine.create(f"tenants{tenants}")
    engine.execute(url, create_rows(args.rows, tenants))
    subprocess.run(["age-keygen", "-o", work / "key"], check=True, capture_output=True)
    recipient = subprocess.run(["age-keygen", "-y", work / "key"], check=True, capture_output=True, text=True).stdout.strip()
    for tenant in range(tenants):
        program.measure("add", "tenant", "add", f"t{tenant}", "--id", str(tenant), "--to", recipient, "--tenants", homes)
    program.measure("plan", "plan", "add", "nightly", url, "--each-tenant", "tenants.id", "--schedule", "15 3 * * *")
    program.measure("whole", "export", url)
    # Without a map, each export would draft one first.
    program.measure("one", "export", url, "--tenant", f"tenants.id={tenants // 4}", "--map", next(work.rglob("nightly.map.toml")))
    grown = []
    for night in ["first", "later"]:
        before = size(homes)
        program.measure(night, "run", "nightly", "--tenants", homes)
        grown.append(size(homes) - before)
        engine.execute(url, ["UPDATE events SET note = 'changed' WHERE id < 10"])
    engine.drop(url)
    return program.usage, grown


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path)
    parser.add_argument("--rows", type=int, default=3_000_000, help="rows of each database")
    parser.add_argument("--tenants", type=int, default=100, help="tenants of the first database")
    parser.add_argument("--engine", choices=["postgres", "sqlite"], default="postgres")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="souverain-deliveries-") as folder, contextlib.ExitStack() as stack:
        work = Path(folder)
        engine = stack.enter_context(postgres(work, [])) if args.engine == "postgres" else Sqlite(work)
        few, grown = scenario(args, engine, work / "few", args.tenants)
        many, _ = scenario(args, engine, work / "many", args.tenants * 10)
    rows = [
        ("export of the whole database", few["whole"], "itself", few["whole"]),
        (f"first night of {args.tenants:,} tenants", few["first"], "the whole export", few["whole"]),
        ("a later night", few["later"], "the first night", few["first"]),
        (f"first night of {args.tenants * 10:,} tenants", many["first"], f"that of {args.tenants:,}", few["first"]),
        (f"one tenant with about 1/{args.tenants} of the rows", few["one"], "the whole export", few["whole"]),
    ]
    print(f"| {args.rows:,} rows | seconds | processor seconds | MiB | ratio | relative to |\n|---|---|---|---|---|---|")
    for name, used, other, base in rows:
        print(
            f"| {name} | {used.seconds:.2f} | {used.processor_seconds:.2f} | {used.mib:.0f} | {used.seconds / base.seconds:.2f} | {other} |"
        )
    print(
        f"\nThe homes grew by {grown[0] / 2**20:.1f} MiB in the first night, and by {grown[1] / 2**20:.1f} MiB after 10 rows had changed."
    )


if __name__ == "__main__":
    main()
