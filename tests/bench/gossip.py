#!/usr/bin/env python3
"""Measures the time until all nodes have the proof that a log of rounds is forked.

    apt-get install iproute2 sqlite3
    cargo build --profile dist --locked -p souverain
    python3 tests/bench/gossip.py target/dist/souverain [--nodes 30]

Each node is an agent in a network namespace of its own, and a bridge in a further one connects them. Each half of the nodes has one
history, and is a tree in which a node names only its parent. The operator is gone. The clock starts when a leaf of one tree names one of the other.
"""

import argparse
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

INSIDE = "SOUVERAIN_BENCH_ISOLATED"
BRIDGE = "10.77.0.1"
TIMEOUT_SECONDS = 120


class Node:
    def __init__(self, program: Path, folder: Path) -> None:
        folder.mkdir(exist_ok=True)
        self.folder = folder
        self.command = [str(program), "--quiet", "--home", "home"]
        self.address = ""

    def isolate(self, stack: ExitStack, number: int) -> str:
        """Moves later commands into a new namespace, and returns its IP address."""
        holder = stack.enter_context(subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        if holder.stdout is None or not holder.stdout.readline():
            raise RuntimeError("cannot make a namespace")
        enter = ["nsenter", f"--net=/proc/{holder.pid}/ns/net"]
        address = f"10.77.1.{number + 1}"
        ip([], f"link add v{number} type veth peer name eth0 netns {holder.pid}", f"link set v{number} master hub up")
        ip(enter, "link set lo up", f"address add {address}/16 dev eth0", "link set eth0 up")
        self.command = enter + self.command
        return address

    def run(self, line: str, code: int = 0) -> str:
        done = subprocess.run(self.command + line.split(), cwd=self.folder, check=False, capture_output=True, text=True)
        if done.returncode != code:
            raise RuntimeError(f"{line}: exit code {done.returncode}: {done.stderr}")
        return done.stdout.strip()

    def start(self, stack: ExitStack, line: str) -> None:
        process = subprocess.Popen(self.command + line.split(), cwd=self.folder, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        stack.enter_context(process)
        stack.callback(process.terminate)
        for printed in process.stdout or []:
            if printed == "ready\n":
                return
            self.address = next((word for word in printed.split() if word.startswith("/ip4/")), self.address)
        raise RuntimeError(f"{line} did not start")

    def has_proof(self) -> bool:
        return any(self.folder.glob("home/log/*/forks/*.txt"))


def ip(enter: list[str], *lines: str) -> None:
    subprocess.run([*enter, "ip", "-batch", "-"], input="\n".join(lines) + "\n", check=True, text=True)


def wait_until(is_done: Callable[[], bool]) -> None:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not is_done():
        if time.monotonic() > deadline:
            raise TimeoutError("not all nodes have the proof")
        time.sleep(0.05)


def fork(program: Path, work: Path) -> list[Node]:
    """Returns two servers with different rounds in the same log."""
    servers = [Node(program, work / name) for name in ("first", "second")]
    for server in servers:
        subprocess.run(["sqlite3", server.folder / "app.db", "CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1)"], check=True)
        (server.folder / "tenants").mkdir()
        server.run("init")
        server.run("plan add nightly sqlite:app.db --each-tenant tenants.id")
        server.run("tenant add acme --id 1 --to home/recipients.txt --tenants tenants")
    servers[0].run("log vkey --all-tenants")
    original, copy = (server.folder / "home/delivery/rounds" for server in servers)
    shutil.rmtree(copy, ignore_errors=True)
    shutil.copytree(original, copy)
    for server in servers:
        server.run("run nightly")
    return servers


def measure(program: Path, work: Path, stack: ExitStack, count: int) -> None:
    ip([], "link set lo up", "link add hub type bridge", f"address add {BRIDGE}/16 dev hub", "link set hub up")
    servers = fork(program, work)
    key = servers[0].run("log vkey --all-tenants")
    trees: list[list[Node]] = [[], []]
    with ExitStack() as serving:
        for server in servers:
            server.start(serving, f"serve --tenants tenants --listen 127.0.0.1:0 --p2p /ip4/{BRIDGE}/tcp/0")
        for number in range(count):
            tree = trees[number % 2]
            parent = tree[(len(tree) - 1) // 2] if tree else servers[number % 2]
            node = Node(program, work / f"node{number}")
            address = node.isolate(stack, number)
            node.run("init")
            node.run(f"log follow {key} --peer {parent.address}")
            node.start(stack, f"agent run --listen /ip4/{address}/tcp/4001")
            tree.append(node)
    nodes = trees[0] + trees[1]
    if any(node.has_proof() for node in nodes):
        raise RuntimeError("the histories have met too early")
    began = time.monotonic()
    trees[0][-1].run(f"log follow {key} --peer {trees[1][-1].address}", code=3)
    wait_until(lambda: all(node.has_proof() for node in nodes))
    seconds = time.monotonic() - began
    for node in nodes:
        if "against the log" not in node.run("log fork"):
            raise RuntimeError(f"the proof of {node.folder.name} does not accuse the log")
    print(f"A fork is proven to all {count} nodes {seconds:.1f} s after its histories meet.")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path)
    parser.add_argument("--nodes", type=int, default=30, choices=range(2, 251), metavar="N")
    args = parser.parse_args()
    if INSIDE not in os.environ:
        variables = {**os.environ, INSIDE: "1", "PATH": os.environ["PATH"] + ":/usr/sbin:/sbin"}
        os.execvpe("unshare", ["unshare", "--net", "--map-root-user", sys.executable, *sys.argv], variables)
    with tempfile.TemporaryDirectory(prefix="souverain-gossip-") as folder, ExitStack() as stack:
        measure(args.program.resolve(), Path(folder), stack, args.nodes)


if __name__ == "__main__":
    main()
