#!/usr/bin/env python3
"""Measures what the state of a server costs, and the time from an empty machine until a node has a delivery from the recovered server.

    cargo build --profile dist --locked -p souverain
    python3 tests/bench/lost_server.py target/dist/souverain [--tenants 1000] [--nights 2]

The holder is a directory on the same disk.
"""

import argparse
import contextlib
import shutil
import sqlite3
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path


class Machine:
    def __init__(self, program: Path, work: Path) -> None:
        self.program = program
        self.work = work

    def run(self, line: str, home: str = "server", stdin: str = "") -> str:
        command = [str(self.program), "--quiet", "--home", home, *line.split()]
        return subprocess.run(command, cwd=self.work, input=stdin, stdout=subprocess.PIPE, text=True, check=True).stdout

    @contextlib.contextmanager
    def serving(self) -> Iterator[str]:
        """Yields the URL of the running server."""
        command = [str(self.program), "--home", "server", "serve", "--listen", "127.0.0.1:0"]
        with subprocess.Popen(command, cwd=self.work, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as server:
            try:
                assert server.stdout
                yield server.stdout.readline().split()[1]
            finally:
                server.kill()

    @contextlib.contextmanager
    def row(self, name: str) -> Iterator[None]:
        before = set(self.work.glob("vault/*/state/*"))
        began = time.monotonic()
        yield
        seconds = time.monotonic() - began
        sent = sum(part.stat().st_size for part in set(self.work.glob("vault/*/state/*")) - before)
        print(f"| {name} | {seconds:.1f} | {sent / 1024:,.0f} |", flush=True)


def prepare(machine: Machine, tenants: int) -> None:
    with contextlib.closing(sqlite3.connect(machine.work / "app.db")) as database:
        database.execute("CREATE TABLE tenants (id INTEGER PRIMARY KEY, name TEXT)")
        database.executemany("INSERT INTO tenants VALUES (?, ?)", [(n, f"Firm {n}") for n in range(tenants)])
        database.commit()
    machine.run("init")
    machine.run("init", home="node")
    shutil.copy(machine.work / "server/identity.txt", machine.work)
    for n in range(tenants):
        machine.run(f"tenant add t{n} --id {n} --to node/recipients.txt --tenants tenants")
    machine.run("copy add vault ./vault")


def measure(machine: Machine, nights: int) -> None:
    with machine.row("`plan add`, which sends the first state"):
        machine.run("plan add nightly sqlite:app.db --each-tenant tenants.id --copy-to vault --keep-last 7")
    for night in range(1, nights + 1):
        with machine.row(f"night {night}"):
            machine.run("run nightly")
    with machine.serving(), machine.row("a ticket and its subscription"):
        machine.run("subscribe -", home="node", stdin=machine.run("tenant invite t0"))
    for name in ["server", "tenants"]:
        shutil.rmtree(machine.work / name)
    with contextlib.ExitStack() as stack:
        with machine.row("`recover`, `serve`, and the first `sync` of a node"):
            machine.run("recover --from ./vault -i identity.txt --new-home --tenants tenants")
            machine.run(f"subscribe --address {stack.enter_context(machine.serving())}", home="node")
            machine.run("sync", home="node")
        assert "Firm 0" in machine.run("dump latest tenants", home="node")
        with machine.row("`tenant confirm-restore`"):
            machine.run("tenant confirm-restore --yes")
        with machine.row("the next night"):
            machine.run("run nightly")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path)
    parser.add_argument("--tenants", type=int, default=1000)
    parser.add_argument("--nights", type=int, default=2, help="runs before the loss")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="souverain-lost-") as folder:
        machine = Machine(args.program.resolve(), Path(folder))
        prepare(machine, args.tenants)
        print(f"| {args.tenants:,} tenants | seconds | KiB of state sent |\n|---|---|---|")
        measure(machine, args.nights)


if __name__ == "__main__":
    main()
