#!/usr/bin/env python3
"""Measures copies: to S3 against restic and rustic, to a peer against `pull`, and the check of a large copy.

    micromamba create -y -p target/tools/bench -c conda-forge seaweedfs=4.18 restic
    cargo install rustic-rs --locked
    cargo build --profile dist --locked -p souverain
    PATH=$PWD/target/tools/bench/bin:$PATH python3 tests/bench/copies.py [nightly|full|peer|check]… [--binary PATH] [--skip restic,rustic]

Scenarios (default: all of them):

- nightly: the files of tests/bench/nights.py. Each night, each tool backs up to a local repository, and then copies the new
  snapshot to S3. Only the copy is measured. A relay adds a round trip of 50 ms, and counts bytes and requests.
- full: the first copy of a snapshot to S3, against one PUT of the same size by curl; with and without the relay.
- peer: `copy` to a peer against `pull`, on loopback.
- check: `copy test` of a large copy at a peer. Needs twice that size on disk.

Prints Markdown tables.
"""

import argparse
import asyncio
import contextlib
import json
import os
import re
import shutil
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import threading
import time

from environment import clear_server_variables
from nights import MB, ROOT, Files, Souverain, goals, progress, run

MIB = 1 << 20
ROUND_TRIP = 0.05
KEY, SECRET = "benchmark", "benchmark-secret"
REQUEST = re.compile(rb"(?:GET|HEAD|PUT|POST|DELETE) /\S* HTTP/1\.1\r\n")


def timed(action, *argv, **kwargs):
    os.sync()
    start = time.monotonic()
    action(*argv, **kwargs)
    return time.monotonic() - start


def write_noise(folder, mib):
    os.makedirs(folder)
    for number in range(0, mib, 64):
        with open(os.path.join(folder, str(number)), "wb") as file:
            file.write(os.urandom(min(64, mib - number) * MIB))


def new_home(args, work, name, sources=()):
    home = Souverain(args.binary, os.path.join(work, name), list(sources))
    home.init()
    return home


# servers --------------------------------------------------------------------


def curl(port, path, *argv):
    return run([
        "curl", "-q", "-sSf", "--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:s3", "-u", f"{KEY}:{SECRET}",
        "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", *argv, f"http://127.0.0.1:{port}/{path}"])


@contextlib.contextmanager
def seaweedfs(work):
    """Starts an S3 server with the bucket `bench`, and returns its port."""
    names = [f"{part}.port{kind}" for part in ("s3", "master", "volume", "filer") for kind in ("", ".grpc")]
    probes = [socket.create_server(("127.0.0.1", 0)) for _ in names]
    ports = [probe.getsockname()[1] for probe in probes]
    for probe in probes:
        probe.close()
    folder = os.path.join(work, "s3")
    os.makedirs(folder)
    user = {"name": KEY, "credentials": [{"accessKey": KEY, "secretKey": SECRET}], "actions": ["Admin", "Read", "Write", "List"]}
    with open(os.path.join(folder, "users.json"), "w", encoding="utf-8") as file:
        json.dump({"identities": [user]}, file)
    options = "-ip=127.0.0.1 -ip.bind=127.0.0.1 -master.peers=none -master.telemetry=false -volume.max=100 -s3 -s3.port.iceberg=0"
    server = subprocess.Popen(
        ["weed", "-logtostderr", "server", "-dir=.", "-s3.config=users.json",
         *options.split(), *(f"-{name}={port}" for name, port in zip(names, ports))],
        cwd=folder, stderr=subprocess.DEVNULL, env={"PATH": os.environ["PATH"]})
    try:
        while subprocess.run(["curl", "-s", "--noproxy", "*", f"127.0.0.1:{ports[0]}"], capture_output=True, check=False).returncode:
            if server.poll() is not None:
                sys.exit("SeaweedFS does not start")
            time.sleep(0.1)
        curl(ports[0], "bench", "-X", "PUT")
        # The first object creates the volumes.
        curl(ports[0], "bench/first", "-T", __file__)
        yield ports[0]
    finally:
        server.kill()
        server.wait()
        for part, port in zip(("s3", "master", "volume", "filer"), ports[1::2]):
            with contextlib.suppress(FileNotFoundError):
                os.remove(f"/tmp/seaweedfs-{part}-grpc-{port}.sock")


class Relay:
    """Delays connections by a round trip, and data by half of one. Each direction of a connection has 4 MiB in flight."""

    PART, PARTS = 256 << 10, 16

    def __init__(self, target):
        self.target, self.bytes, self.requests = target, 0, 0
        listener = socket.create_server(("127.0.0.1", 0))
        self.port = listener.getsockname()[1]
        threading.Thread(target=asyncio.run, args=[self.serve(listener)], daemon=True).start()

    async def serve(self, listener):
        server = await asyncio.start_server(self.connect, sock=listener, limit=self.PART)
        await server.serve_forever()

    async def connect(self, reader, writer):
        # asyncio does this only for sockets that it has created.
        writer.get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        await asyncio.sleep(ROUND_TRIP)
        answers, requests = await asyncio.open_connection("127.0.0.1", self.target, limit=self.PART)
        await asyncio.gather(self.forward(reader, requests, True), self.forward(answers, writer, False), return_exceptions=True)

    async def forward(self, reader, writer, is_up):
        flying = asyncio.Queue(self.PARTS)

        async def receive():
            with contextlib.suppress(OSError):
                while data := await reader.read(self.PART):
                    self.bytes += len(data)
                    # A client sends the next request only after an answer, so each request begins a part.
                    self.requests += bool(is_up and REQUEST.match(data))
                    await flying.put((time.monotonic() + ROUND_TRIP / 2, data))
            await flying.put(None)

        receiving = asyncio.create_task(receive())
        with contextlib.closing(writer):
            while part := await flying.get():
                await asyncio.sleep(part[0] - time.monotonic())
                writer.write(part[1])
                await writer.drain()
        await receiving


@contextlib.contextmanager
def agent(home):
    """Runs the agent of a home, and returns its process and its address."""
    process = subprocess.Popen(
        home.command("agent", "run", "--listen", "/ip4/127.0.0.1/tcp/0"), stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
    try:
        address = process.stdout.readline().split()[1]
        while process.stdout.readline() not in ("ready\n", ""):
            pass
        yield process, address
    finally:
        process.terminate()
        process.wait()


# S3 -------------------------------------------------------------------------


def add_bucket(home, name, port):
    home.run("copy", "add", name, f"s3://bench/{name}", "--endpoint", f"http://127.0.0.1:{port}")


def souverain_tool(args, work, data, port):
    """Returns the functions that back up and copy, like the next two."""
    home = new_home(args, work, "home", [data])
    add_bucket(home, "souverain", port)
    return home.back_up, lambda: home.run("copy", home.cid, "--to", "souverain")


def restic_tool(_args, work, data, port):
    local, remote = os.path.join(work, "restic"), f"s3:http://127.0.0.1:{port}/bench/restic"
    env = {**os.environ, "RESTIC_PASSWORD": "a", "RESTIC_FROM_PASSWORD": "a", "RESTIC_CACHE_DIR": local + "-cache"}
    to_remote = ["restic", "-q", "-r", remote, "-o", "s3.region=us-east-1"]
    run(["restic", "-q", "-r", local, "init", "--repository-version", "2"], env=env)
    run([*to_remote, "init", "--repository-version", "2", "--from-repo", local, "--copy-chunker-params"], env=env)
    return (
        lambda: run(["restic", "-q", "-r", local, "backup", data], env=env),
        lambda: run([*to_remote, "copy", "--from-repo", local, "latest"], env=env))


def rustic_tool(_args, work, data, port):
    local, profile = os.path.join(work, "rustic"), os.path.join(work, "remote")
    options = {
        "endpoint": f"http://127.0.0.1:{port}", "bucket": "bench", "root": "/rustic", "region": "us-east-1",
        "access_key_id": KEY, "secret_access_key": SECRET}
    with open(profile + ".toml", "w", encoding="utf-8") as file:
        file.write(f'[repository]\nrepository = "opendal:s3"\npassword = "a"\ncache-dir = "{local}-cache"\n[repository.options]\n')
        file.writelines(f'{name} = "{value}"\n' for name, value in options.items())
    rustic = ["rustic", "--no-progress", "-r", local, "--password", "a", "--cache-dir", local + "-cache"]
    run([*rustic, "init"])
    return lambda: run([*rustic, "backup", data]), lambda: run([*rustic, "copy", "--init", "--target", profile, "latest"])


def nightly(args, work):
    data = os.path.join(work, "data")
    changing, makers = Files(data), {"souverain": souverain_tool, "restic": restic_tool, "rustic": rustic_tool}
    with seaweedfs(work) as port:
        relay = Relay(port)
        tools = {name: make(args, work, data, relay.port) for name, make in makers.items() if name not in args.skip}
        nights = {name: [] for name in tools}
        for night in range(args.nights + 1):
            for name, (back_up, copy) in tools.items():
                back_up()
                relay.bytes = relay.requests = 0
                seconds = timed(copy)
                nights[name].append((relay.bytes / 1e3, relay.requests, seconds))
                progress(f"night {night}, {name}: {relay.bytes / 1e3:.0f} kB, {relay.requests} requests, {seconds:.2f} s")
            changing.change()
    print(f"\n| nightly copy to S3 at 50 ms, medians of {args.nights} nights | kB in both directions | requests | seconds |\n|---|---|---|---|")
    medians = {name: [statistics.median(column) for column in zip(*rows[1:])] for name, rows in nights.items()}
    for name, (size, requests, seconds) in medians.items():
        print(f"| {name} | {size:.0f} | {requests:g} | {seconds:.2f} |")
    own = medians.pop("souverain")
    return [
        (f"nightly copy: {what} relative to {name}", own[column] / other[column], "<", 1, "")
        for name, other in medians.items() for column, what in enumerate(("bytes", "requests", "time"))]


def full(args, work):
    data, stream = os.path.join(work, "data"), os.path.join(work, "stream.car")
    write_noise(data, args.size_mib)
    home, rows = new_home(args, work, "home", [data]), []
    size = home.back_up() / MB
    home.run("car", "export", home.cid, stream)
    print(f"\n| first copy of {size:.0f} MB to S3, MB/s, medians of {args.rounds} | souverain | one PUT by curl |\n|---|---|---|")
    with seaweedfs(work) as direct:
        for link, port in (("loopback", direct), ("50 ms", Relay(direct).port)):
            times = []
            for number in range(args.rounds):
                name = f"copy-{port}-{number}"
                add_bucket(home, name, port)
                times.append((timed(home.run, "copy", home.cid, "--to", name), timed(curl, port, f"bench/{name}.car", "-T", stream)))
            own, other = (statistics.median(column) for column in zip(*times))
            print(f"| {link} | {size / own:.0f} | {size / other:.0f} |", flush=True)
            rows.append((f"first copy, {link}: rate relative to one stream", other / own, ">=", 0.8, ""))
    return rows


# peers ----------------------------------------------------------------------


@contextlib.contextmanager
def holding_peer(args, work, owner, name):
    """Runs a new node that holds copies for a running owner, and returns its process."""
    holder = new_home(args, work, name)
    with agent(holder) as (process, _):
        holder.run("peer", "add", owner.run("peer", "invite").strip(), "--hold", "1024GiB")
        owner.run("peer", "add", holder.run("peer", "invite").strip(), "--name", name)
        owner.run("copy", "add", name, f"peer:{name}", "--exports", "named")
        yield process
    shutil.rmtree(holder.path)


def exported_noise(args, work, mib):
    data = os.path.join(work, "data")
    write_noise(data, mib)
    owner = new_home(args, work, "owner", [data])
    size = owner.back_up()
    shutil.rmtree(data)
    return owner, size


def peer(args, work):
    (owner, size), times = exported_noise(args, work, args.size_mib), []
    owner.run("share", owner.cid, "--with", "public")
    with agent(owner) as (_, address):
        for number in range(args.rounds):
            with holding_peer(args, work, owner, f"holder-{number}"):
                copied = timed(owner.run, "copy", owner.cid, "--to", f"holder-{number}")
            puller = new_home(args, work, "puller")
            times.append((copied, timed(puller.run, "pull", owner.cid, "--peer", address)))
            shutil.rmtree(puller.path)
    copied, pulled = (statistics.median(column) for column in zip(*times))
    print(f"\n| {size / MB:.0f} MB to a peer on loopback, medians of {args.rounds} | seconds |\n|---|---|")
    print(f"| `copy`, with its check and the receipt | {copied:.2f} |\n| `pull` | {pulled:.2f} |", flush=True)
    return [("copy to a peer: speed relative to `pull`", pulled / copied, ">=", 1, "")]


def check(args, work):
    (owner, size), times = exported_noise(args, work, args.check_mib), []
    with agent(owner), holding_peer(args, work, owner, "holder") as holder:
        owner.run("copy", owner.cid, "--to", "holder")
        # The id that clock_getcpuclockid(3) returns on Linux.
        processor = (~holder.pid << 3) | 2
        for _ in range(9):
            os.sync()
            before, start = time.clock_gettime(processor), time.monotonic()
            checked = json.loads(owner.run("copy", "test", "holder", "--json").splitlines()[0])
            times.append((time.clock_gettime(processor) - before, time.monotonic() - start))
            if checked["intact"] != 1:
                sys.exit(f"the check failed: {checked}")
    used, whole = (statistics.median(column) * 1e3 for column in zip(*times))
    title = f"check of a copy of {size / (1 << 30):.1f} GiB"
    print(f"\n| {title}, medians of 9 | ms |\n|---|---|")
    print(f"| processor time of the holder | {used:.1f} |\n| whole command `copy test` of the owner | {whole:.1f} |", flush=True)
    return [(f"{title}: processor time of the holder", used, "<=", 50, " ms")]


def main():
    clear_server_variables()
    scenarios = {"nightly": nightly, "full": full, "peer": peer, "check": check}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("scenarios", nargs="*", metavar="|".join(scenarios))
    parser.add_argument("--binary", default=os.path.join(ROOT, "target", "dist", "souverain"), help="the souverain binary")
    parser.add_argument("--skip", default="", help="restic, rustic")
    parser.add_argument("--nights", type=int, default=7, help="nights after the first copy (default: 7)")
    parser.add_argument("--rounds", type=int, default=3, help="rounds of `full` and `peer` (default: 3)")
    parser.add_argument("--size-mib", type=int, default=512, help="data of `full` and `peer` (default: 512)")
    parser.add_argument("--check-mib", type=int, default=10240, help="data of `check` (default: 10240)")
    args = parser.parse_args()
    args.binary = os.path.abspath(args.binary)
    args.skip = set(filter(None, args.skip.split(",")))
    for name in args.scenarios:
        if name not in scenarios:
            parser.error(f"unknown scenario: {name}")
    # Without a handler, SIGTERM would leave the servers running and the temporary directory in place.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    os.environ.update(AWS_ACCESS_KEY_ID=KEY, AWS_SECRET_ACCESS_KEY=SECRET)
    rows = []
    try:
        for name in args.scenarios or scenarios:
            with tempfile.TemporaryDirectory(prefix="souverain-copies-") as work:
                rows += scenarios[name](args, work)
    finally:
        goals(rows)


if __name__ == "__main__":
    main()
