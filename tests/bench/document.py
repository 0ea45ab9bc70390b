#!/usr/bin/env python3
"""Compares writing and reading one JSON file with COPY of the same rows.

    apt-get install postgresql
    cargo build --profile dist --locked -p souverain
    python3 tests/bench/document.py target/dist/souverain [--rows 3000000] [--rounds 3]

`psql` copies the table to a file and syncs it, and loads that file into a new table in one transaction. The table has no index,
which would take both sides the same time. The rate is that of COPY's time to ours. Processor time excludes the server.
"""

import argparse
import os
import sys
import tempfile
import time
from pathlib import Path

sys.dont_write_bytecode = True
from tables import Postgres, Program, Usage, median, postgres, run

TABLE = """CREATE TABLE orders (id bigint NOT NULL, tenant_id integer NOT NULL, email text, total numeric(12, 2), weight double precision,
    paid boolean, created timestamptz, note text)"""
ROWS = """INSERT INTO orders SELECT n, n % 100, 'user' || n || '@example.org', n % 100000 / 100.0, n % 9973 / 8.0, n % 3 = 0,
    timestamptz '2024-01-01 00:00Z' + n * interval '7 s', CASE WHEN n % 10 > 0 THEN md5(n::text) END FROM generate_series(1, {rows}) n"""


def seconds_of_copy(server: Postgres, url: str, file: Path, is_reading: bool) -> Usage:
    start, before = time.monotonic(), os.times()
    if is_reading:
        run(server.programs / "psql", "-Xq1", "-v", "ON_ERROR_STOP=1", url, "-c", TABLE, "-c", f"\\copy orders FROM '{file}'")
    else:
        run(server.programs / "psql", "-Xq", "-v", "ON_ERROR_STOP=1", url, "-c", f"\\copy orders TO '{file}'")
        with file.open("rb") as written:
            os.fsync(written.fileno())
    after = os.times()
    return Usage(0, time.monotonic() - start, after.children_user + after.children_system - before.children_user - before.children_system)


def one_round(path: Path, server: Postgres, source: str, work: Path) -> dict[str, Usage]:
    program, text, json = Program(path, work), work / "orders.txt", work / "export.json"
    program.usage["COPY write"] = seconds_of_copy(server, source, text, is_reading=False)
    program.measure("write", "export", source, "--format", "json", "--output", json)
    for name in ("COPY read", "read"):
        target = server.create("target")
        server.execute(target, ["CHECKPOINT"])
        if name == "read":
            program.measure(name, "import", "--input", json, "--into", target)
        else:
            program.usage[name] = seconds_of_copy(server, target, text, is_reading=True)
        server.drop(target)
    print(f"COPY: {text.stat().st_size / 1e6:.0f} MB, JSON: {json.stat().st_size / 1e6:.0f} MB", file=sys.stderr)
    return program.usage


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path)
    parser.add_argument("--rows", type=int, default=3_000_000)
    parser.add_argument("--rounds", type=int, default=3, help="rounds, of which the medians are printed")
    args = parser.parse_args()
    rounds = []
    with tempfile.TemporaryDirectory(prefix="souverain-document-") as folder, postgres(Path(folder), []) as server:
        source = server.create("source")
        server.execute(source, [TABLE, ROWS.format(rows=args.rows), "VACUUM FREEZE", "CHECKPOINT"])
        for _ in range(args.rounds):
            with tempfile.TemporaryDirectory(dir=folder) as work:
                rounds.append(one_round(args.program.resolve(), server, source, Path(work)))
    print(f"| {args.rows:,} rows | COPY, seconds | JSON file, seconds | rate | processor seconds | MiB |\n|---|---|---|---|---|---|")
    for name in ("write", "read"):
        copy, own = median(rounds, f"COPY {name}"), median(rounds, name)
        print(f"| {name} | {copy.seconds:.2f} | {own.seconds:.2f} | {copy.seconds / own.seconds:.2f} | {own.processor_seconds:.2f} | {own.mib:.0f} |")


if __name__ == "__main__":
    main()
