"""Notes when the commits of the writer can be read in the live copies."""

import contextlib
import sqlite3
import sys
import time
from pathlib import Path

from .application import Application
from .writer import Commit

SUM = """SELECT sum(CAST(id AS bigint) * length(note)) FROM (SELECT id, note, tenant_id FROM events
    UNION ALL SELECT items.id, items.note, tenant_id FROM items JOIN orders ON orders.id = order_id) AS notes"""


class LiveCopies:
    def __init__(self, paths: dict[int, Path]) -> None:
        self.paths = paths
        self.connections: dict[int, sqlite3.Connection] = {}
        # For each tenant, the first time at which each key was that of its newest event.
        self.seen: dict[int, dict[int, float]] = {tenant: {} for tenant in paths}

    def poll(self) -> None:
        for tenant, path in self.paths.items():
            # A copy can be missing or locked.
            with contextlib.suppress(sqlite3.OperationalError):
                if tenant not in self.connections:
                    self.connections[tenant] = sqlite3.connect(f"{path.as_uri()}?mode=ro", uri=True, timeout=0)
                [(key,)] = self.connections[tenant].execute("SELECT coalesce(max(id), -1) FROM events").fetchall()
                self.seen[tenant].setdefault(key, time.time())

    def have(self, newest: dict[int, int]) -> bool:
        self.poll()
        return all(key in self.seen[tenant] for tenant, key in newest.items())

    def delay(self, commit: Commit) -> float:
        return min(at for key, at in self.seen[commit.tenant].items() if key >= commit.key) - commit.time

    def compare(self, database: Application) -> None:
        for tenant, connection in self.connections.items():
            connection.execute("PRAGMA busy_timeout = 60000")
            if list(connection.execute(SUM).fetchall()[0]) != database.query(f"{SUM} WHERE tenant_id = {tenant}"):
                sys.exit(f"the live copy of tenant {tenant} differs from its rows")
