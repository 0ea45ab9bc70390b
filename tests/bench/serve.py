#!/usr/bin/env python3
"""Measures `souverain serve` with 200 tenants and 1,000 plans: idle, under load, under attack, and with kills.

    apt-get install wrk
    cargo build --profile dist --locked -p souverain
    python3 tests/bench/serve.py [idle] [reads] [lists] [floods] [kills]

All traffic stays on 127.0.0.1. The clients run on the same cores as the server.
"""

import argparse
import collections
import contextlib
import http.client
import json
import os
import pathlib
import random
import re
import resource
import signal
import socket
import statistics
import subprocess
import tempfile
import threading
import time

from compare import BIN
from environment import clear_server_variables
from nights import run

PLANS_PER_TENANT = 5


class Server:
    def __init__(self, binary, work):
        self.binary, self.work, self.port = binary, work, 0
        self.recipient = json.loads(self.cli("home", "--json", "init"))["recipients"][0]
        self.token = self.cli("home", "token", "create", "--scope", "admin", "metrics").strip()
        self.start()

    def cli(self, home, *arguments):
        return run([self.binary, "--home", self.work / home, *arguments])

    def start(self):
        command = [self.binary, "--home", self.work / "home", "serve", "--tenants", self.work / "tenants", f"--listen={self.port}"]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        self.port = int(self.process.stdout.readline().rsplit(":")[-1])
        self.process.stdout.readline()

    def call(self, path, body=None, method="POST", key=""):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=120)) as connection:
            headers = {"Authorization": f"Bearer {self.token}", "Idempotency-Key": key}
            connection.request(method if body else "GET", os.path.join("/api/v1", path), body and json.dumps(body), headers)
            response = connection.getresponse()
            text = response.read()
        assert response.status < 300, text
        return json.loads(text) if text.startswith(b"{") else text

    def wrk(self, path, token, seconds):
        """Returns the numbers of all and of failed requests."""
        url = f"http://127.0.0.1:{self.port}/api/v1/{path}"
        output = run(["wrk", "-t1", "-c16", f"-d{seconds}", "-H", f"Authorization: Bearer {token}", url])
        return [int((re.search(pattern, output) or "00")[1]) for pattern in (r"(\d+) requests in", r"responses: (\d+)")]

    def usage(self):
        """Returns the processor time in seconds, and the memory in MiB."""
        fields = pathlib.Path(f"/proc/{self.process.pid}/stat").read_text().split()
        return (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK"), int(fields[23]) * resource.getpagesize() / 2**20

    def children(self, pattern):
        found = subprocess.run(["pgrep", "-f", f"{self.work}/tenants/.* {pattern}"], capture_output=True, check=False)
        return [int(pid) for pid in found.stdout.split()]


def populate(server, tenants):
    """Adds the tenants, and runs one plan of each."""
    data, jobs = server.work / "data", []
    data.mkdir()
    (data / "file").write_text("text")
    hour = (time.gmtime().tm_hour + 12) % 24
    plan = f"sources = ['{data}']\nschedule = '0 {hour} * * *'\nmax-age = '26h'\n"
    for number in range(tenants):
        server.call("tenants", {"name": f"t{number}", "recipients": [server.recipient]})
        (server.work / f"tenants/t{number}/plans.toml").write_text("".join(f"[p{n}]\n{plan}" for n in range(PLANS_PER_TENANT)))
        jobs.append(server.call(f"tenants/t{number}/jobs", {"command": "run", "plan": "p0"}))
    assert all(b"event: done" in server.call(f"jobs/{job['id']}/events") for job in jobs)


def timed(work):
    began = time.monotonic()
    work()
    return time.monotonic() - began


def idle(server, args):
    time.sleep(10)
    before, _ = server.usage()
    time.sleep(args.idle_seconds)
    after, memory = server.usage()
    print(f"idle: {memory:.0f} MiB, {100 * (after - before) / args.idle_seconds:.2f} % of a core")


def measure(server, path, remark=""):
    before, _ = server.usage()
    rounds = [server.wrk(path, server.token, 2) for _ in range(3)]
    assert not any(failed for _, failed in rounds)
    counts = [count for count, _ in rounds]
    microseconds = 1e6 * (server.usage()[0] - before) / sum(counts)
    print(f"{path}{remark}: {statistics.median(counts) / 2:,.0f} reads per second, {microseconds:,.0f} µs of processor time each")


def lists(server, _):
    """Reads pages of up to 100 items: first while nothing changes, and then while a job runs each second."""
    paths = ["jobs", "snapshots", "incidents", "plans", "tenants", "usage", "snapshots?tenant=t7", "plans?tenant=t7"]
    for path in paths:
        measure(server, path)
    stop = threading.Event()

    def start_jobs():
        while not stop.wait(1):
            server.call("tenants/t8/jobs", {"command": "run", "plan": "p0"})

    client = threading.Thread(target=start_jobs)
    client.start()
    try:
        for path in paths:
            measure(server, path, " beside jobs")
    finally:
        stop.set()
        client.join()


def reads(server, _):
    job = server.call("jobs?limit=1")["items"][0]["id"]
    for path in f"jobs/{job}", "tenants/t7", "tenants/t7/plans/p0":
        measure(server, path)
    print(f"/metrics: {statistics.median(timed(lambda: server.call('/metrics')) for _ in range(3)):.2f} s")


def floods(server, args):
    def connect(text):
        connection = socket.create_connection(("127.0.0.1", server.port))
        connection.sendall(text.encode())
        return connection

    def slow_connections():
        connections = [connect("GET / HTTP/1.1\r\nX: ") for _ in range(10_000)]
        for _ in range(5):
            time.sleep(1)
            for connection in connections:
                with contextlib.suppress(OSError):
                    connection.send(b"x")

    def endless_bodies():
        for length in ["Transfer-Encoding: chunked", f"Content-Length: {2**60}"] * 500:
            head = f"POST /api/v1/tokens HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {server.token}\r\n{length}\r\n\r\n"
            with contextlib.suppress(OSError), connect(head) as connection:
                for _ in range(10_000):
                    connection.sendall(b"10000\r\n" + bytes(1 << 16) + b"\r\n")

    def failed_logins():
        count, deadline = 0, time.monotonic() + 900
        while count < args.logins and time.monotonic() < deadline:
            count += server.wrk("session", "svt_" + "0" * 64, 5)[1]
        print(f"wrong tokens: {count:,}")

    resource.setrlimit(resource.RLIMIT_NOFILE, (11_000, max(11_000, resource.getrlimit(resource.RLIMIT_NOFILE)[1])))
    for flood in slow_connections, endless_bodies, failed_logins:
        attacker, times = threading.Thread(target=flood), []
        attacker.start()
        while attacker.is_alive():
            times.append(1000 * timed(lambda: server.call("tenants/t7")))
            time.sleep(0.05)
        answers = f"{len(times)} honest requests, median {statistics.median(times):.0f} ms, at most {max(times):.0f} ms"
        print(f"{flood.__name__}: {answers}, {server.usage()[1]:.0f} MiB")


def kills(server, args):
    sources, jobs, outages = [str(server.work / "data")], [], collections.defaultdict(list)
    server.call("tenants/t0/plans/p1", {"sources": sources, "agent": True}, "PUT")

    def wait_for_agent(old=()):
        while server.children("agent run") in ([], old) or not server.call("tenants/t0")["addresses"]:
            time.sleep(0.05)

    def submit(number):
        for _ in range(1000):
            with contextlib.suppress(OSError, http.client.HTTPException):
                body = {"command": "export", "sources": sources, "options": {"tag": [f"kill{number}"]}}
                return jobs.append(server.call(f"tenants/t{number % 4}/jobs", body, key=f"kill{number}")["id"])
            time.sleep(0.05)

    wait_for_agent()
    while sum(map(len, outages.values())) < args.kills:
        client = threading.Thread(target=submit, args=[len(jobs)])
        client.start()
        time.sleep(random.uniform(0, 0.2))
        victim = random.choice(["server", "server", "export", "export", "export", "agent run"])
        pids = [server.process.pid] if victim == "server" else server.children(victim)
        with contextlib.suppress(ProcessLookupError, IndexError):
            os.kill(pids[0], signal.SIGKILL)
            recover = {
                "server": lambda: (server.process.wait(), server.start(), server.call("tenants/t7")),
                "export": lambda: (client.join(), server.call(f"jobs/{jobs[-1]}/events")),
                "agent run": lambda: wait_for_agent(pids),
            }
            outages[victim].append(timed(recover[victim]))
        client.join()
        server.call(f"jobs/{jobs[-1]}/events")
    listed = [line for number in range(4) for line in server.cli(f"tenants/t{number}", "--json", "list").splitlines()]
    tags = collections.Counter(tag for line in listed for tag in json.loads(line)["tags"] if tag.startswith("kill"))
    ends = collections.Counter((server.call(f"jobs/{job}")["failure"] or {"error": "done"})["error"] for job in jobs)
    print(f"jobs: {len(jobs)}, without a snapshot: {len(jobs) - len(tags)}, run twice: {tags.total() - len(tags)}; {dict(ends)}")
    for victim, times in outages.items():
        print(f"{len(times)} kills of `{victim}`: back after {statistics.median(times):.1f} s, at most {max(times):.1f} s")


def main():
    clear_server_variables()
    scenarios = {function.__name__: function for function in (idle, reads, lists, floods, kills)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("scenarios", nargs="*", metavar="|".join(scenarios))
    parser.add_argument("--binary", default=f"{BIN}/souverain")
    parser.add_argument("--tenants", type=int, default=200)
    parser.add_argument("--idle-seconds", type=int, default=300, help="the server checks each home once in 300 s")
    parser.add_argument("--logins", type=int, default=1_000_000)
    parser.add_argument("--kills", type=int, default=100)
    args = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="souverain-serve-", ignore_cleanup_errors=True) as work:
        server = Server(args.binary, pathlib.Path(work))
        try:
            populate(server, args.tenants)
            for name in args.scenarios or scenarios:
                scenarios[name](server, args)
        finally:
            server.process.terminate()
            server.process.wait()


if __name__ == "__main__":
    main()
