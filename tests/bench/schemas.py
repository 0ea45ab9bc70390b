#!/usr/bin/env python3
"""Measures how the time to draft rules and maps grows with the number of tables, in PostgreSQL.

    apt-get install postgresql
    cargo build --profile dist --locked -p souverain
    python3 tests/bench/schemas.py target/dist/souverain [--tables 1000] [--rows 20]

The schema has accounts, their users, and modules of seven tables. These have foreign keys, a reference without a constraint,
a polymorphic pair, personal data, secrets and JSON. Each command runs in a new home.
"""

import argparse
import statistics
import tempfile
from collections.abc import Iterator
from pathlib import Path

from tables import Program, postgres

# Definitions of columns, with their values in row `n`. `{m}` stands for the name of the module.
Columns = dict[str, str]
ACCOUNT = {"account_id bigint NOT NULL REFERENCES accounts": "n"}
CREATED = {"created_at timestamptz NOT NULL": "timestamptz '2024-01-01' + n * interval '31 hours'"}
PERSON = {
    "email text NOT NULL UNIQUE": "'person' || n || '{m}@corp.test'",
    "last_name text": "'Vexmoor' || chr(97 + n % 26)",
    "phone text": "'+3363998' || 1000 + n",
}
BASE: dict[str, Columns] = {
    "accounts": {"name text NOT NULL": "'Firm ' || n"},
    "users": ACCOUNT | PERSON | {"password_digest text": "md5(n::text)"},
}
MODULE: dict[str, Columns] = {
    "categories": {"code text UNIQUE": "'C' || n", "position integer": "n"},
    "projects": ACCOUNT | {"category_id bigint REFERENCES {m}_categories": "n", "title text": "'Plan ' || n"},
    "contacts": ACCOUNT | PERSON,
    "tasks": {
        "project_id bigint NOT NULL REFERENCES {m}_projects": "n",
        "assignee_id bigint REFERENCES users": "n",
        "status text CHECK (status IN ('open', 'done'))": "'open'",
        "total numeric(10, 2)": "n * 1.5",
    },
    "comments": {"task_id bigint NOT NULL REFERENCES {m}_tasks": "n", "user_id bigint": "n", "body text": "'This is ready for review.'"},
    "events": {"record_type text": "'User'", "record_id bigint": "n", "payload jsonb": "jsonb_build_object('ip', '100.83.0.' || n % 250)"},
    "webhooks": ACCOUNT | {"url text": "'https://corp.test/hooks/' || n", "secret text": "md5(n || '{m}')"},
}
COMMANDS = {
    "export": ["export"],
    "anonymize --draft": ["anonymize", "--draft"],
    "export --tenant --draft": ["export", "--tenant", "accounts.id=1", "--draft"],
    "subject map": ["subject", "map"],
}


def create_schema(tables: int, rows: int) -> Iterator[str]:
    layout = [(name, "", columns) for name, columns in BASE.items()]
    layout += [(f"m{m}_{name}", f"m{m}", columns) for m in range(tables) for name, columns in MODULE.items()]
    for name, module, columns in layout[:tables]:
        definitions, values = ", ".join(columns | CREATED), ", ".join((columns | CREATED).values())
        yield f"CREATE TABLE {name} (id bigserial PRIMARY KEY, {definitions.format(m=module)})"
        yield f"INSERT INTO {name} SELECT n, {values.format(m=module)} FROM generate_series(1, {rows}) n"
    yield "ANALYZE"


def seconds(path: Path, work: Path, name: str, url: str) -> float:
    with tempfile.TemporaryDirectory(dir=work) as folder:
        program = Program(path, Path(folder))
        program.measure(name, *COMMANDS[name], url)
        return program.usage[name].seconds


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path)
    parser.add_argument("--tables", type=int, default=1000, help="tables of the larger database; the smaller one has a tenth")
    parser.add_argument("--rows", type=int, default=20, help="rows of each table")
    parser.add_argument("--rounds", type=int, default=5, help="rounds, of which the medians are printed")
    args = parser.parse_args()
    few, many = args.tables // 10, args.tables
    times: dict[tuple[str, int], list[float]] = {(name, tables): [] for name in COMMANDS for tables in (few, many)}
    with tempfile.TemporaryDirectory(prefix="souverain-schemas-") as folder, postgres(Path(folder), []) as server:
        urls = {tables: server.create(f"tables{tables}") for tables in (few, many)}
        for tables, url in urls.items():
            server.execute(url, create_schema(tables, args.rows))
        for name, tables in list(times) * args.rounds:
            times[name, tables].append(seconds(args.program.resolve(), Path(folder), name, urls[tables]))
    median = {key: statistics.median(measured) for key, measured in times.items()}
    print(
        f"| command | seconds, {few:,} tables | seconds, {many:,} tables | ratio | ratio to the export of {many:,} |\n|---|---|---|---|---|"
    )
    for name in COMMANDS:
        short, long = median[name, few], median[name, many]
        print(f"| `{name}` | {short:.2f} | {long:.2f} | {long / short:.1f} | {long / median['export', many]:.1f} |")


if __name__ == "__main__":
    main()
