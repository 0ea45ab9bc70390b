#!/usr/bin/env python3
"""Runs commands on rows just below and just above their limits, in a limited address space, and prints their peak memory.

    cargo build --profile dist --locked -p souverain
    python3 tests/bench/limits.py target/dist/souverain [--shapes csv-text,json-array] [--commands export,dump-csv] [--limit-kib 2000000]

A command may succeed or refuse. The script fails if one aborts, or if an export above a limit succeeds.
"""

import argparse
import contextlib
import os
import resource
import shutil
import sqlite3
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith(("PG", "AWS_", "SOUVERAIN_", "MALLOC_"))}
MIB = 1 << 20
COMMANDS = {
    "export": "export {source}",
    "verify": "verify latest",
    "dump-csv": "dump latest t --format csv",
    "dump-jsonl": "dump latest t --format jsonl",
    "import-json": "import latest --into out --format json",
    "import": "import latest --into {target}",
    "draft": "anonymize {source} --draft",
    "mask": "anonymize {source} --rules rules.toml",
}


@dataclass
class Shape:
    kind: str
    write: Callable[[Path], None]
    is_above_limit: bool = False


def text(before: bytes, unit: bytes, after: bytes, mib: int = 255, rows: int = 1, head: bytes = b"") -> Callable[[Path], None]:
    def write(path: Path) -> None:
        with path.open("wb") as file:
            file.write(head)
            for _ in range(rows):
                file.write(before)
                file.writelines(unit * (MIB // len(unit)) for _ in range(mib))
                file.write(after)

    return write


def csv(unit: bytes, after: bytes = b'"\n', mib: int = 255, rows: int = 1) -> Callable[[Path], None]:
    return text(b'"', unit, after, mib, rows, head=b"a\n")


def members(path: Path) -> None:
    with path.open("w") as file:
        file.write('{"a":{')
        file.writelines(f'"{number:x}":0,' for number in range(23_000_000))
        file.write('"z":0}}\n')


def sqlite(value: str) -> Callable[[Path], None]:
    def write(path: Path) -> None:
        # A child keeps the peak memory of its parent, so another process builds the value.
        if (child := os.fork()) != 0:
            os.waitpid(child, 0)
            return
        with contextlib.closing(sqlite3.connect(path, isolation_level=None)) as database:
            database.execute(f"CREATE TABLE t AS SELECT {value} AS a")
        os._exit(0)

    return write


SHAPES = {
    "csv-text": Shape("csv", csv(b"x")),
    "csv-words": Shape("csv", csv(b"a b ")),
    "csv-quotes": Shape("csv", csv(b'""')),
    "csv-control": Shape("csv", csv(b"\x01")),
    "csv-three-rows": Shape("csv", csv(b"x", rows=3)),
    "csv-above": Shape("csv", csv(b"x", mib=257), is_above_limit=True),
    "csv-unclosed": Shape("csv", csv(b"x\n", after=b"", mib=600), is_above_limit=True),
    "csv-values": Shape("csv", text(b"", b"a,", b"a\n"), is_above_limit=True),
    "json-text": Shape("jsonl", text(b'{"a":"', b"x", b'"}\n')),
    "json-array": Shape("jsonl", text(b'{"a":[', b"1,", b"1]}\n")),
    "json-members": Shape("jsonl", members),
    "json-above": Shape("jsonl", text(b'{"a":"', b"x", b'"}\n', mib=257), is_above_limit=True),
    "json-unclosed": Shape("jsonl", text(b'{"a":', b"[", b"", mib=600), is_above_limit=True),
    "json-name": Shape("jsonl", text(b'{"', b"x", b'":1}\n'), is_above_limit=True),
    "sqlite-blob": Shape("sqlite", sqlite("zeroblob(499000000)")),
    "sqlite-text": Shape("sqlite", sqlite("printf('%.*c', 999000000, 'x')")),
    "sqlite-above": Shape("sqlite", sqlite("zeroblob(501000000)"), is_above_limit=True),
}


def measure(command: list[str], work: Path, limit_kib: int) -> tuple[int, str]:
    """Returns the exit code, and the cells of a table with the memory, the time and the error."""

    def limit() -> None:
        resource.setrlimit(resource.RLIMIT_AS, (limit_kib << 10, limit_kib << 10))

    with tempfile.TemporaryFile("w+") as errors:
        start = time.monotonic()
        child = subprocess.Popen(command, cwd=work, env=ENVIRONMENT, stdout=subprocess.DEVNULL, stderr=errors, preexec_fn=limit)  # noqa: PLW1509
        _, status, used = os.wait4(child.pid, 0)
        child.returncode = os.waitstatus_to_exitcode(status)
        errors.seek(0)
        result = "ok" if child.returncode == 0 else f"exit {child.returncode}: {' '.join(errors.read().split())[:300]}"
    return child.returncode, f"{used.ru_maxrss >> 10} | {time.monotonic() - start:.1f} | {result}"


def try_shape(args: argparse.Namespace, name: str, work: Path) -> bool:
    """Returns false if a command behaved wrongly."""
    shape, program = SHAPES[name], [str(args.program.resolve()), "--home", "home"]
    subprocess.run([*program, "init"], cwd=work, env=ENVIRONMENT, capture_output=True, check=True)
    shape.write(work / f"t.{shape.kind}")
    (work / "rules.toml").write_text('[tables.t]\na = "keep"\n')
    names = {"source": f"{shape.kind}:t.{shape.kind}", "target": "sqlite:out/t" if shape.kind == "sqlite" else "out"}
    is_right = True
    for command in ["export"] if shape.is_above_limit else args.commands.split(","):
        (work / "out").mkdir()
        code, cells = measure([*program, *COMMANDS[command].format(**names).split()], work, args.limit_kib)
        print(f"| {name} | {command} | {cells} |", flush=True)
        is_right &= code == 1 or (code == 0 and not shape.is_above_limit)
        shutil.rmtree(work / "out")
    return is_right


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path)
    parser.add_argument("--shapes", default=",".join(SHAPES), help="default: %(default)s")
    parser.add_argument("--commands", default=",".join(COMMANDS), help="default: %(default)s")
    parser.add_argument("--limit-kib", type=int, default=2_000_000, help="address space, as for `ulimit -v`")
    args = parser.parse_args()
    print("| shape | command | MiB | seconds | result |\n|---|---|---|---|---|")
    wrong = []
    for name in args.shapes.split(","):
        with tempfile.TemporaryDirectory(prefix="souverain-limits-") as folder:
            if not try_shape(args, name, Path(folder)):
                wrong.append(name)
    if wrong:
        sys.exit(f"aborted, or accepted above a limit: {', '.join(wrong)}")


if __name__ == "__main__":
    main()
