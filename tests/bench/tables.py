#!/usr/bin/env python3
"""Measures the peak memory and the time of commands on databases with 500 and with 5,000 tables.

    apt-get install postgresql
    cargo build --profile dist --locked -p souverain
    python3 tests/bench/tables.py target/dist/souverain [--engines sqlite,postgres] [--rows 20] [--all]

Each table has a primary key, a foreign key and an index. Memory is that of the largest process, which can be `pg_dump`.
Processor time includes `pg_dump`, but not the server. The server has default settings, and listens only on a Unix socket.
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
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith(("PG", "MYSQL_", "AWS_", "SOUVERAIN_"))}
# Columns after the keys, with their values in row `n` of table `{t}`. Wider tables repeat the last column.
COLUMNS = [
    ("tenant_id integer NOT NULL", "n % 4"),
    ("email text", "'user' || n || '.{t}@corp.test'"),
    ("total numeric", "n * 1.5"),
    ("quantity{c} integer", "n * {c} % 97"),
]


@dataclass
class Usage:
    mib: float
    seconds: float
    processor_seconds: float


def run(*command: str | Path, text: str = "") -> None:
    done = subprocess.run(command, input=text, env=ENVIRONMENT, cwd="/", capture_output=True, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"failed ({done.returncode}): {command}\n{done.stderr}")


class Program:
    """Runs the program in a new home, and records what each command used."""

    def __init__(self, path: Path, work: Path) -> None:
        self.command = [str(path), "--home", str(work / "home")]
        self.work = work
        self.usage: dict[str, Usage] = {}
        run(*self.command, "init")

    def measure(self, name: str, *arguments: str | Path) -> str:
        """Returns what the command printed."""
        out, err = self.work / "out", self.work / "err"
        with out.open("w") as stdout, err.open("w") as stderr:
            start = time.monotonic()
            child = subprocess.Popen([*self.command, *arguments], env=ENVIRONMENT, stdin=subprocess.DEVNULL, stdout=stdout, stderr=stderr)
            _, status, used = os.wait4(child.pid, 0)
            seconds = time.monotonic() - start
        child.returncode = os.waitstatus_to_exitcode(status)
        if child.returncode != 0:
            sys.exit(f"{name} failed ({child.returncode}):\n{err.read_text()[-2000:]}")
        self.usage[name] = Usage(used.ru_maxrss / 1024, seconds, used.ru_utime + used.ru_stime)
        return out.read_text().strip()


class Sqlite:
    def __init__(self, work: Path) -> None:
        self.work = work

    def create(self, name: str) -> str:
        return f"sqlite:{self.work / name}.db"

    def execute(self, url: str, statements: Iterable[str]) -> None:
        with contextlib.closing(sqlite3.connect(url.removeprefix("sqlite:"), isolation_level=None)) as database:
            database.execute("BEGIN")
            for statement in statements:
                database.execute(statement)
            database.execute("COMMIT")

    def drop(self, url: str) -> None:
        Path(url.removeprefix("sqlite:")).unlink()


class Postgres:
    def __init__(self, programs: Path, socket: Path) -> None:
        self.programs = programs
        self.socket = socket

    def url(self, name: str) -> str:
        return f"postgres:///{name}?host={self.socket}&user=postgres"

    def create(self, name: str) -> str:
        self.execute(self.url("postgres"), [f"CREATE DATABASE {name}"])
        return self.url(name)

    def execute(self, url: str, statements: Iterable[str]) -> None:
        script = ";\n".join(["SET synchronous_commit = off", *statements])
        run(self.programs / "psql", "-Xq", "-v", "ON_ERROR_STOP=1", url, text=script)

    def drop(self, url: str) -> None:
        name = url.removeprefix("postgres:///").partition("?")[0]
        self.execute(self.url("postgres"), [f"DROP DATABASE {name}"])


@contextlib.contextmanager
def postgres(work: Path, settings: list[str]) -> Iterator[Postgres]:
    programs = max(Path("/usr/lib/postgresql").glob("*/bin"), key=lambda path: int(path.parent.name))
    folder = work / "postgres"
    folder.mkdir()
    as_user: list[str] = []
    if os.geteuid() == 0:
        # PostgreSQL refuses to run as root.
        work.chmod(0o711)
        shutil.chown(folder, "postgres")
        as_user = ["runuser", "-u", "postgres", "--"]
    run(*as_user, programs / "initdb", "-D", folder / "data", "-A", "trust", "-U", "postgres", "-E", "UTF8", "--locale=C.UTF-8", "-N")
    options = " ".join(f"-c {setting}" for setting in ["listen_addresses=", f"unix_socket_directories={folder}", *settings])
    control: list[str | Path] = [*as_user, programs / "pg_ctl", "-D", folder / "data", "-l", folder / "log", "-w"]
    run(*control, "-o", options, "start")
    try:
        yield Postgres(programs, folder)
    finally:
        run(*control, "-m", "immediate", "stop")


def create_tables(tables: int, rows: int, width: int) -> Iterator[str]:
    columns = [COLUMNS[min(c, len(COLUMNS) - 1)] for c in range(width - 2)]
    definitions = ", ".join(definition.format(c=c) for c, (definition, _) in enumerate(columns))
    for t in range(tables):
        values = ", ".join(value.format(t=t, c=c) for c, (_, value) in enumerate(columns))
        numbers = f"WITH RECURSIVE s (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < {rows})"
        yield f"CREATE TABLE t{t} (id integer PRIMARY KEY, parent integer REFERENCES t{t // 2}, {definitions})"
        yield f"CREATE INDEX i{t} ON t{t} (parent)"
        yield f"{numbers} INSERT INTO t{t} SELECT n, n, {values} FROM s WHERE n <= {rows}"


def scenario(args: argparse.Namespace, engine: Sqlite | Postgres, work: Path, tables: int) -> dict[str, Usage]:
    program, rules = Program(args.program.resolve(), work), work / "rules.toml"
    source, target = engine.create("source"), engine.create("target")
    engine.execute(source, create_tables(tables, args.rows, args.columns))
    first = program.measure("export", "export", source)
    program.measure("import", "import", first, "--into", target)
    engine.drop(target)
    rules.write_text(program.measure("anonymize --draft", "anonymize", source, "--draft"))
    program.measure("anonymize", "anonymize", source, "--rules", rules)
    if args.all:
        program.measure("anonymize a snapshot", "anonymize", first, "--rules", rules)
        program.measure("export, unchanged", "export", source)
        engine.execute(source, (f"UPDATE t{t} SET total = 0 WHERE id = 1" for t in range(tables)))
        second = program.measure("export, each table changed", "export", source)
        program.measure("verify", "verify", second)
        program.measure("show", "show", second)
        program.measure("diff", "diff", first, second)
        program.measure("import as CSV", "import", second, "--into", work / "csv", "--format", "csv")
        if args.rows > 0:
            program.measure("export --tenant", "export", source, "--tenant", "tenant_id=1")
            program.measure("export --from --tenant", "export", "--from", second, "--tenant", "tenant_id=1")
    engine.drop(source)
    return program.usage


def median(rounds: list[dict[str, Usage]], name: str) -> Usage:
    used = [usage[name] for usage in rounds]
    return Usage(
        statistics.median(usage.mib for usage in used),
        statistics.median(usage.seconds for usage in used),
        statistics.median(usage.processor_seconds for usage in used),
    )


def compare(args: argparse.Namespace, title: str, engine: Sqlite | Postgres, work: Path) -> None:
    few, many = args.tables // 10, args.tables
    rounds: dict[int, list[dict[str, Usage]]] = {few: [], many: []}
    for tables in [few, many] * args.rounds:
        with tempfile.TemporaryDirectory(dir=work) as folder:
            rounds[tables].append(scenario(args, engine, Path(folder), tables))
    print(f"| {title}, {few:,} and {many:,} tables | MiB | seconds | ratio | processor seconds | ratio |\n|---|---|---|---|---|---|")
    for name in rounds[few][0]:
        small, large = median(rounds[few], name), median(rounds[many], name)
        times = (small.seconds, large.seconds), (small.processor_seconds, large.processor_seconds)
        cells = " | ".join(f"{short:.2f}; {long:.2f} | {long / short:.1f}" for short, long in times)
        print(f"| {name} | {small.mib:.0f}; {large.mib:.0f} | {cells} |")
    print(flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path)
    parser.add_argument("--engines", default="sqlite,postgres", choices=["sqlite", "postgres", "sqlite,postgres"])
    parser.add_argument("--tables", type=int, default=5000, help="tables of the larger database; the smaller one has a tenth")
    parser.add_argument("--rows", type=int, default=20, help="rows of each table")
    parser.add_argument("--columns", type=int, default=8, help="columns of each table, at least 5")
    parser.add_argument("--rounds", type=int, default=3, help="rounds, of which the medians are printed")
    parser.add_argument("--all", action="store_true", help="also measure repeated exports, and the other commands that read tables")
    parser.add_argument("--setting", action="append", default=[], metavar="NAME=VALUE", help="setting of the server; can be repeated")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="souverain-tables-") as folder:
        work = Path(folder)
        if "sqlite" in args.engines:
            compare(args, "SQLite", Sqlite(work), work)
        if "postgres" in args.engines:
            with postgres(work, args.setting) as server:
                compare(args, "PostgreSQL", server, work)


if __name__ == "__main__":
    main()
