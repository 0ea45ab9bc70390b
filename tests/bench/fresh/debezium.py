"""Builds and runs tests/bench/debezium, and reads the events that it has written."""

import contextlib
import gzip
import json
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from .application import Application
from .processes import running, wait_until

SOURCES = Path(__file__).resolve().parents[1] / "debezium"


class Engine:
    def __init__(self, work: Path) -> None:
        work.mkdir()
        self.work = work
        self.events = work / "events"
        fetch = ["dependency:build-classpath", f"-Dmdep.outputFile={work / 'classpath'}"]
        subprocess.run(["mvn", "-B", "-q", "-f", SOURCES / "pom.xml", *fetch], stdout=sys.stderr, check=True)
        self.classpath = f"{work}:{(work / 'classpath').read_text()}"
        subprocess.run(["javac", "-proc:none", "-cp", self.classpath, "-d", work, SOURCES / "Follow.java"], check=True)

    @contextlib.contextmanager
    def following(self, database: Application) -> Iterator[int]:
        """Yields the id of the process, once it reads from its slot."""
        # Without a limit, the heap grows with the memory of the machine.
        command = ["java", "-Xmx256m", "-cp", self.classpath, "Follow", str(database.port), str(self.events)]
        streams = "SELECT pid FROM pg_stat_replication WHERE state = 'streaming'"
        with running(command, self.work / "debezium.log") as process:
            wait_until("Debezium", lambda: process.poll() is not None or database.query(streams))
            if process.returncode is not None:
                sys.exit("Debezium has ended")
            yield process.pid

    def wait_for(self, count: int) -> None:
        wait_until("the events of Debezium", lambda: self.events.read_bytes().count(b"\n") >= count)

    def read(self, first: int) -> tuple[dict[int, float], int, int]:
        """Returns the time at which each inserted key has arrived, and the bytes of the events without and with gzip."""
        lines = [line.split(b" ", 1) for line in self.events.read_bytes().splitlines()[first:]]
        events = ((int(time_ms) / 1000, json.loads(text)) for time_ms, text in lines)
        plain = b"\n".join(text for _, text in lines)
        return {event["after"]["id"]: at for at, event in events if event["op"] == "c"}, len(plain), len(gzip.compress(plain))
