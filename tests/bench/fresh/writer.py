"""Changes the rows of the active tenants at a steady rate. Each run makes the same changes, apart from new keys and texts."""

import random
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass

from .application import Application

UPDATES_PER_TABLE = 4
TABLES = ("items", "events")
# Each transaction also inserts an event, and deletes the one that the tenant's last transaction has inserted.
CHANGES_PER_COMMIT = UPDATES_PER_TABLE * len(TABLES) + 2


@dataclass
class Commit:
    tenant: int
    # Key of the inserted event. One session commits in the order of these keys.
    key: int
    # Seconds since 1970, at the last statement.
    time: float


class Writer:
    def __init__(self, database: Application, tenants: list[int], rate: int) -> None:
        self.database = database
        self.tenants = tenants
        self.interval = CHANGES_PER_COMMIT / rate
        self.keys = {(table, tenant): database.keys(table, tenant) for table in TABLES for tenant in tenants}
        self.newest = {tenant: self.keys["events", tenant].pop() for tenant in tenants}
        self.last_key = database.query("SELECT max(id) FROM events")[0]

    def run(self, seconds: float) -> list[Commit]:
        chance = random.Random(0)
        with tempfile.TemporaryFile("w+") as output:
            with subprocess.Popen(self.database.psql, stdin=subprocess.PIPE, stdout=output, text=True) as psql:
                began = time.monotonic()
                for n in range(max(1, round(seconds / self.interval))):
                    time.sleep(max(0, began + n * self.interval - time.monotonic()))
                    print(self.transaction(chance), file=psql.stdin, flush=True)
            if psql.returncode:
                sys.exit("the writer has failed")
            output.seek(0)
            return [Commit(int(tenant), int(key), float(at)) for tenant, key, at in (line.split("|") for line in output)]

    def transaction(self, chance: random.Random) -> str:
        tenant = chance.choice(self.tenants)
        self.last_key += 1
        note = f"'Entry {self.last_key} was changed and passed on to team {chance.randrange(9973)}'"
        statements = ["BEGIN"]
        for table in TABLES:
            keys = chance.sample(self.keys[table, tenant], UPDATES_PER_TABLE)
            statements.append(f"UPDATE {table} SET note = {note} WHERE id = ANY (ARRAY{keys})")
        statements += [
            f"DELETE FROM events WHERE id = {self.newest[tenant]}",
            f"INSERT INTO events VALUES ({self.last_key}, {tenant}, {note}) RETURNING tenant_id, id, extract(epoch FROM clock_timestamp())",
            "COMMIT;",
        ]
        self.newest[tenant] = self.last_key
        return "; ".join(statements)
