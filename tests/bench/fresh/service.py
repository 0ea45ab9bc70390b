"""An operator with the plan `live`, and the nodes of its tenants."""

import contextlib
import json
import subprocess
import sys
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

from roster import fetch
from subscribers import Machine
from tables import Usage

from .processes import cores, free_port, running, wait_until, watch

IDLE_CORES_MAX = 0.1


class Service(Machine):
    def __init__(self, program: Path, work: Path) -> None:
        super().__init__(program.resolve(), work)
        (work / "tenants").mkdir(parents=True)
        self.recipients = json.loads(self.run("home", "--json", "init"))["recipients"]
        (work / "home/serve.toml").write_text("tenants = '../tenants'\nlisten = '127.0.0.1:0'\n")
        # The nodes find a restarted server at the same address.
        self.serve = ["serve", "--p2p", f"/ip4/127.0.0.1/tcp/{free_port()}"]

    def add_tenants(self, tenants: Iterable[int], subscribers: Sequence[int] = (), has_live_copies: bool = False) -> None:
        """Gives each subscriber N the home `nodeN`. The other tenants have only a key."""
        token = self.run("home", "token", "create", "--scope", "admin").strip()
        with self.start("home", *self.serve):
            for tenant in tenants:
                if tenant in subscribers:
                    ticket = self.run("home", "tenant", "invite", f"t{tenant}", "--id", str(tenant))
                    target = ["--into", f"sqlite:{self.live_copy(tenant)}"] if has_live_copies else []
                    self.run(f"node{tenant}", "subscribe", "-", *target, text=ticket)
                else:
                    body = json.dumps({"name": f"t{tenant}", "tenant_id": str(tenant), "recipients": self.recipients})
                    fetch(self, token, "/api/v1/tenants", body=body)

    def live_copy(self, tenant: int) -> Path:
        return self.work / f"live{tenant}.db"

    def add_plan(self, url: str, every: int, changes: str) -> None:
        self.run("home", "plan", "add", "live", url, "--each-tenant", "tenants.id", "--every", f"{every}s", "--changes", changes)

    def spawn(self, home: str, *arguments: str) -> contextlib.AbstractContextManager[subprocess.Popen[str]]:
        return running([self.program, "--home", home, *arguments], self.work / f"{home}-{arguments[0]}.log")

    def measure(self, home: str, *arguments: str) -> tuple[Usage, list[str]]:
        """Returns what a command has used, and its lines of JSON."""
        with self.spawn(home, *arguments, "--json") as process:
            with watch(process.pid) as usage:
                lines = list(process.stdout or [])
            if process.wait():
                sys.exit(f"{arguments[0]} failed ({process.returncode}):\n{''.join(lines[-5:])}")
        return usage, lines

    def count_rounds(self) -> int:
        return int((self.work / "home/delivery/rounds/log/own/checkpoint").read_text().splitlines()[1]) - 1

    def wait_for_rounds(self, server: subprocess.Popen[str], count: int) -> None:
        """Waits for more rounds, and then until the server pauses."""
        goal = self.count_rounds() + count
        wait_until("a round", lambda: server.poll() is not None or self.count_rounds() >= goal)
        if server.returncode is not None:
            sys.exit("the server has ended")
        wait_until("a pause between two rounds", lambda: cores(server.pid, 1) < IDLE_CORES_MAX)

    @contextlib.contextmanager
    def serving(self) -> Iterator[tuple[subprocess.Popen[str], Usage]]:
        """Yields a server that has compared all tenants, and its usage since its start."""
        with self.spawn("home", *self.serve) as server, watch(server.pid) as usage:
            self.wait_for_rounds(server, 1)
            yield server, usage
