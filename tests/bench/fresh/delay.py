"""Measures the time from a commit until it can be read in the live copy, with its bytes and load. Compares Debezium's embedded engine.

Each active tenant runs an agent on this machine, with a live copy in SQLite. A transaction has eight updates, an insert and a delete.
Processor time counts until the last change has arrived. Bytes are the growth of the hosted homes, so stay below 30 rounds, after which
deliveries are thinned. The server's memory includes its start.

Debezium gets the same changes afterwards. It does less: it appends JSON without schemas to one file, and makes no first copy. It does
not tell whose a row is, encrypt, sign, send or apply anything. For it, PostgreSQL also listens on 127.0.0.1, without a password.
"""

import argparse
import contextlib
import math
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from deliveries import size
from tables import Usage

from . import application, debezium
from .live_copies import LiveCopies
from .processes import SAMPLE_SECONDS, sample, wait_until, watch
from .service import Service
from .writer import CHANGES_PER_COMMIT, Commit, Writer

HEADER = """| tool | changes a second | delay in s: median | 99 % (goal: 60) | most | bytes a change | processor s | of PostgreSQL | MiB |
|---|---|---|---|---|---|---|---|---|"""


def add_options(parser: argparse.ArgumentParser) -> None:
    application.add_options(parser, tenants=1000, every=30)
    parser.add_argument("--active", type=int, default=50, help="tenants whose rows change")
    parser.add_argument("--rate", type=int, default=500, help="changed rows a second")
    parser.add_argument("--seconds", type=int, default=300, help="duration of the changes")
    parser.add_argument("--changes", choices=["slot", "sums"], default="slot", help="method of the plan")
    parser.add_argument("--debezium", action="store_true", help="also measure Debezium, which Maven fetches")


def measure(args: argparse.Namespace, work: Path) -> None:
    active = application.active_tenants(args)
    engine = debezium.Engine(work / "debezium") if args.debezium else None
    with application.start(args, work, *(["listen_addresses=127.0.0.1"] if engine else [])) as database:
        writer = Writer(database, active, args.rate)
        before = sample(database.pid)[1]
        writer.run(args.seconds / 10)
        notes = [f"The writer alone takes about {(sample(database.pid)[1] - before) * 10:.1f} processor s of PostgreSQL."]
        print(HEADER, flush=True)
        ours = measure_souverain(args, Service(args.program, work / "service"), writer, notes)
        if engine:
            theirs = measure_debezium(args, engine, writer, notes)
            print_row("Souverain / Debezium", [own / other if other else math.inf for own, other in zip(ours, theirs, strict=True)])
        print("", *notes, sep="\n")


def measure_souverain(args: argparse.Namespace, service: Service, writer: Writer, notes: list[str]) -> list[float]:
    database = writer.database
    service.add_tenants(range(args.tenants), writer.tenants, has_live_copies=True)
    service.add_plan(database.url, args.every, args.changes)
    first, _ = service.measure("home", "run", "live")
    copies = LiveCopies({tenant: service.live_copy(tenant) for tenant in writer.tenants})
    database.tidy()
    with service.serving() as (server, usage), contextlib.ExitStack() as stack, ThreadPoolExecutor() as pool:
        agents = []
        for tenant in writer.tenants:
            service.run(f"node{tenant}", "sync")
            agents.append(stack.enter_context(service.spawn(f"node{tenant}", "agent", "run", "--dht", "off")).pid)
        service.wait_for_rounds(server, 1)
        slots = database.slots()
        if bool(slots) != (args.changes == "slot"):
            sys.exit(f"the server does not use the method {args.changes}")
        stored = size(service.work / "tenants")
        groups = [[server.pid], [database.pid], agents]
        before = [sample(*group)[1] for group in groups]
        writing = pool.submit(writer.run, args.seconds)
        while not writing.done():
            copies.poll()
            time.sleep(SAMPLE_SECONDS)
        commits = writing.result()
        wait_until("the live copies", lambda: copies.have(writer.newest))
        own, postgres, nodes = (sample(*group)[1] - start for group, start in zip(groups, before, strict=True))
        copies.compare(database)
        if database.slots() != slots:
            notes.append("The server has given up its slot during the changes.")
    usage.processor_seconds = own
    notes.append(f"The first round takes {first.seconds:.1f} s and {first.mib:.0f} MiB. The agents take {nodes:.1f} processor s in all.")
    return report("Souverain", commits, list(map(copies.delay, commits)), size(service.work / "tenants") - stored, usage, postgres)


def measure_debezium(args: argparse.Namespace, engine: debezium.Engine, writer: Writer, notes: list[str]) -> list[float]:
    database = writer.database
    database.tidy()
    with engine.following(database) as pid:
        # The virtual machine first loads and compiles its code.
        skipped = len(writer.run(args.seconds / 10)) * CHANGES_PER_COMMIT
        engine.wait_for(skipped)
        before = sample(database.pid)[1]
        with watch(pid) as usage:
            commits = writer.run(args.seconds)
            engine.wait_for(skipped + len(commits) * CHANGES_PER_COMMIT)
        postgres = sample(database.pid)[1] - before
    arrivals, plain, packed = engine.read(skipped)
    notes.append(f"With gzip over all its events, Debezium has {packed / len(commits) / CHANGES_PER_COMMIT:.0f} bytes a change.")
    return report("Debezium", commits, [arrivals[one.key] - one.time for one in commits], plain, usage, postgres)


def report(name: str, commits: list[Commit], delays: list[float], written: int, usage: Usage, postgres_seconds: float) -> list[float]:
    rate = (len(commits) - 1) * CHANGES_PER_COMMIT / (commits[-1].time - commits[0].time)
    quantiles = [sorted(delays)[math.ceil(share * len(delays)) - 1] for share in (0.5, 0.99, 1)]
    row = [rate, *quantiles, written / len(commits) / CHANGES_PER_COMMIT, usage.processor_seconds, postgres_seconds, usage.mib]
    print_row(name, row)
    return row


def print_row(name: str, row: list[float]) -> None:
    print(f"| {name} |", *(f"{value:,.{2 if value < 100 else 0}f} |" for value in row), flush=True)
