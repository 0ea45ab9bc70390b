"""Measures how much a server with a slot slows down an application whose few active tenants write as fast as they can.

pgbench runs with and without the server in turn, and always with `wal_level = logical`. A transaction updates an order, reads its
items, and updates an event. All programs share the processors of this machine.
"""

import argparse
import statistics
import subprocess
import sys
from pathlib import Path

from . import application
from .application import Application
from .processes import sample
from .service import Service

# Row `n` of each large table belongs to the user `n % users`, who has 20 orders and 30 events.
SCRIPT = r"""\set user random({first}, {last})
\set order :user + {users} * random(0, 19)
\set event :user + {users} * random(0, 29)
BEGIN;
UPDATE orders SET note = 'Order was checked at ' || now() WHERE id = :order;
SELECT note FROM items WHERE order_id = :order;
UPDATE events SET note = 'Entry was checked at ' || now() WHERE id = :event;
COMMIT;
"""


def add_options(parser: argparse.ArgumentParser) -> None:
    application.add_options(parser, tenants=100, every=30)
    parser.add_argument("--active", type=int, default=5, help="tenants whose rows change, at most 128")
    parser.add_argument("--clients", type=int, default=2, help="sessions of pgbench")
    parser.add_argument("--seconds", type=int, default=120, help="duration of each run, which should span several rounds")
    parser.add_argument("--repeats", type=int, default=2, help="runs with the server, each between two without")


def measure(args: argparse.Namespace, work: Path) -> None:
    active = application.active_tenants(args)
    with application.start(args, work) as database:
        service = Service(args.program, work / "service")
        service.add_tenants(range(args.tenants))
        service.add_plan(database.url, args.every, "slot")
        service.run("home", "run", "live")
        scripts = [f"--file={write_script(database, work, tenant)}" for tenant in active]

        def rate(seconds: int) -> float:
            database.execute("CHECKPOINT")
            options = ["--no-vacuum", f"--client={args.clients}", f"--time={seconds}", *scripts]
            output = subprocess.check_output([database.server.programs / "pgbench", *options, database.url], text=True)
            return float(output.partition("\ntps = ")[2].split()[0])

        print("| transactions a second: before | with the server | after | slowdown | rounds | its cores | MiB |")
        print("|---|---|---|---|---|---|---|")
        # The first updates move rows out of full pages.
        rate(max(1, args.seconds // 4))
        before = rate(args.seconds)
        slowdowns = []
        for _ in range(args.repeats):
            with service.serving() as (server, usage):
                slots = database.slots()
                rounds = service.count_rounds()
                used = sample(server.pid)[1]
                # The first round after a pause has few changes.
                rate(args.every)
                during = rate(args.seconds)
                cores = (sample(server.pid)[1] - used) / (args.every + args.seconds)
                rounds = service.count_rounds() - rounds
                if not slots or database.slots() != slots or not rounds:
                    sys.exit("the server has not made its rounds with one slot")
            after = rate(args.seconds)
            slowdowns.append(1 - during / statistics.mean([before, after]))
            cells = f"{before:.0f} | {during:.0f} | {after:.0f} | {slowdowns[-1]:.1%} | {rounds} | {cores:.2f} | {usage.mib:.0f}"
            print(f"| {cells} |", flush=True)
            before = after
        print(f"\nWith {args.active} active tenants, the application is {statistics.mean(slowdowns):.1%} slower (goal: 10%).")


def write_script(database: Application, work: Path, tenant: int) -> Path:
    own = database.keys("users", tenant)
    path = work / f"tenant{tenant}.sql"
    path.write_text(SCRIPT.format(first=own[0], last=own[-1], users=database.query("SELECT count(*) FROM users")[0]))
    return path
