#!/usr/bin/env python3
"""Measures a bucket as a source and a target of files: time, peak memory, and the objects that each command fetches.

    micromamba create -y -p target/tools/bench -c conda-forge seaweedfs=4.18
    PATH=$PWD/target/tools/bench/bin:$PATH python3 tests/bench/buckets.py PROGRAM [--objects N] [--large-mib N]

Prints a Markdown table. Fails if the second export fetches an object.
"""

import argparse
import contextlib
import importlib
import os
import re
import socket
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

from environment import clear_server_variables

MIB = 1 << 20
OBJECT_SIZE = 2000
FETCH = re.compile(rb"GET /bench/\S+ HTTP/1\.1\r\n")


class CountingRelay:
    """Forwards connections on loopback, and counts the requests for the content of objects."""

    def __init__(self, target: int) -> None:
        self.target = target
        self.fetches: list[bytes] = []
        self.listener = socket.create_server(("127.0.0.1", 0))
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        while True:
            client, server = self.listener.accept()[0], socket.create_connection(("127.0.0.1", self.target))
            for source, sink in ((client, server), (server, client)):
                sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                threading.Thread(target=self.forward, args=(source, sink), daemon=True).start()

    def forward(self, source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(MIB):
                # A client sends the next request only after an answer, so each request begins a part.
                if request := FETCH.match(data):
                    self.fetches.append(request[0])
                sink.sendall(data)
            sink.shutdown(socket.SHUT_WR)


def write_files(folder: Path, objects: int, large_mib: int) -> None:
    for number in range(objects):
        path = folder / "small" / str(number % 100) / str(number)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(os.urandom(OBJECT_SIZE))
    (folder / "large").mkdir()
    with (folder / "large" / "file").open("wb") as file:
        file.writelines(os.urandom(MIB) for _ in range(large_mib))


def measure(label: str, command: list[str], relay: CountingRelay) -> int:
    """Runs a command, prints its row, and returns the number of its GETs of objects."""
    relay.fetches.clear()
    start = time.monotonic()
    _, status, usage = os.wait4(subprocess.Popen(command, stdout=subprocess.DEVNULL).pid, 0)
    if status:
        sys.exit(f"{label} has failed")
    seconds, processor = time.monotonic() - start, usage.ru_utime + usage.ru_stime
    print(f"| {label} | {seconds:.1f} | {processor:.1f} | {usage.ru_maxrss >> 10} | {len(relay.fetches)} |", flush=True)
    return len(relay.fetches)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program")
    parser.add_argument("--objects", type=int, default=10_000)
    parser.add_argument("--large-mib", type=int, default=1024)
    args = parser.parse_args()
    clear_server_variables()
    # That script has no types.
    copies = importlib.import_module("copies")
    with tempfile.TemporaryDirectory() as work, copies.seaweedfs(work) as port:
        relay = CountingRelay(port)
        endpoint = f"http://127.0.0.1:{relay.listener.getsockname()[1]}"
        os.environ.update(AWS_ACCESS_KEY_ID=copies.KEY, AWS_SECRET_ACCESS_KEY=copies.SECRET, AWS_ENDPOINT_URL=endpoint)
        write_files(Path(work), args.objects, args.large_mib)
        print("| command | seconds | processor seconds | peak MiB | GETs of objects |\n|---|---|---|---|---|")
        for name, what in (("small", f"{args.objects:,} objects"), ("large", f"one object of {args.large_mib} MiB")):
            writer, reader = ([args.program, "--quiet", "--home", f"{work}/{name}-{role}"] for role in ("writer", "reader"))
            for command in ([*writer, "init"], [*reader, "init"], [*writer, "export", f"{work}/{name}"]):
                subprocess.run(command, check=True, capture_output=True)
            address = f"s3://bench/{name}"
            measure(f"import of {what}", [*writer, "import", "latest", "--into", address], relay)
            measure(f"first export of {what}", [*reader, "export", address], relay)
            if measure(f"second export of {what}", [*reader, "export", address], relay):
                sys.exit("the second export has fetched unchanged objects")
            subprocess.run([*reader, "import", "latest", "--into", f"{work}/{name}-back"], check=True, capture_output=True)
            subprocess.run(["diff", "-r", f"{work}/{name}", f"{work}/{name}-back"], check=True)


if __name__ == "__main__":
    main()
