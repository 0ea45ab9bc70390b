#!/usr/bin/env python3
"""Measures an idle server whose tenants are connected, and the time from a delivery to its receipt.

    apt-get install sqlite3
    cargo build --profile dist --locked -p souverain
    python3 tests/bench/subscribers.py target/dist/souverain [--tenants 1000] [--connected 100]

Each connected tenant runs an agent on this machine. The other tenants have a key, and no node.
"""

import argparse
import json
import os
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

IDLE_SECONDS = 60


class Machine:
    def __init__(self, program: Path, work: Path) -> None:
        self.program, self.work = program, work

    def run(self, home: str, *arguments: str, text: str = "") -> str:
        command = [str(self.program), "--quiet", "--home", home, *arguments]
        return subprocess.run(command, cwd=self.work, input=text, check=True, stdout=subprocess.PIPE, text=True).stdout

    @contextmanager
    def start(self, home: str, *arguments: str) -> Iterator[int]:
        """Runs a server or an agent, and yields its process id when it is ready."""
        command = [str(self.program), "--quiet", "--home", home, *arguments]
        with subprocess.Popen(command, cwd=self.work, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as process:
            try:
                if process.stdout is None or "ready\n" not in process.stdout:
                    raise RuntimeError(f"{command} did not start")
                yield process.pid
            finally:
                process.terminate()

    def wait_for_receipts(self, tenant: str, count: int) -> None:
        while json.loads(self.run(f"tenants/{tenant}", "log", "deliveries", "--json").splitlines()[-1])["confirmed"] < count:
            time.sleep(0.1)


def processor_seconds(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def mib(pid: int) -> float:
    return int(Path(f"/proc/{pid}/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE") / 2**20


def measure(machine: Machine, stack: ExitStack, tenants: int, connected: int) -> None:
    rows = f"CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants SELECT value FROM generate_series(0, {tenants - 1})"
    subprocess.run(["sqlite3", machine.work / "app.db", rows], check=True)
    (machine.work / "tenants").mkdir()
    machine.run("home", "init")
    machine.run("home", "plan", "add", "nightly", "sqlite:app.db", "--each-tenant", "tenants.id")
    for tenant in range(connected, tenants):
        machine.run("home", "tenant", "add", f"t{tenant}", "--id", str(tenant), "--to", "home/recipients.txt", "--tenants", "tenants")
    listen = ["--listen", "127.0.0.1:0", "--p2p", "/ip4/127.0.0.1/tcp/0"]
    server = stack.enter_context(machine.start("home", "serve", "--tenants", "tenants", *listen))
    for tenant in range(connected):
        ticket = machine.run("home", "tenant", "invite", f"t{tenant}", "--id", str(tenant))
        machine.run(f"node{tenant}", "subscribe", "-", text=ticket)
        stack.enter_context(machine.start(f"node{tenant}", "agent", "run"))
    machine.run("home", "run", "nightly")
    for tenant in range(connected):
        machine.wait_for_receipts(f"t{tenant}", 1)
    time.sleep(IDLE_SECONDS / 2)
    before = processor_seconds(server)
    time.sleep(IDLE_SECONDS)
    share = (processor_seconds(server) - before) / IDLE_SECONDS
    print(f"Idle with {tenants:,} tenants, of which {connected:,} are connected: {mib(server):.0f} MiB, {share:.1%} of a core.")
    machine.run("home", "run", "nightly", "--only", "t0")
    began = time.monotonic()
    machine.wait_for_receipts("t0", 2)
    print(f"From the end of a run for one tenant to its receipt: {time.monotonic() - began:.1f} s.")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path)
    parser.add_argument("--tenants", type=int, default=1000)
    parser.add_argument("--connected", type=int, default=100)
    args = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="souverain-subscribers-") as folder, ExitStack() as stack:
        measure(Machine(args.program.resolve(), Path(folder)), stack, args.tenants, args.connected)


if __name__ == "__main__":
    main()
