#!/usr/bin/env python3
"""Measures how many bytes nightly exports write: souverain, restic, rustic and borg on the same data.

    apt-get install restic borgbackup postgresql faketime age zstd
    cargo install rustic-rs --locked
    cargo build --profile dist --locked -p souverain
    python3 tests/bench/nights.py [files|table|year]… [--nights N] [--binary PATH] [--skip borg,restic,rustic]

Scenarios (default: all of them):

- files: 30 nights, 1,400 files with 50 MB, 15 changes a night.
- table: 5 nights, a PostgreSQL table of 100 MB, 1,000 updates and 500 new rows a night. restic and borg
  back up the output of `pg_dump`.
- year: 365 nights of a tenant with both: the same files, and an SQLite table of 100,000 rows, with 200 random
  updates and 100 new rows a night. `forget --prune` runs after each export. Compares the home with one that contains a
  single export of the same data. restic and borg back up only the nights that Souverain has kept at the end.

Prints Markdown tables. "Written" counts encrypted data and metadata without indexes: the new blocks that Souverain
reports, and the new files in the folder `data` of a restic or borg repository. "Growth" counts all files in the home or
repository, including the index. borg runs twice: with its defaults, and with `--chunker-params 10,16,12,4095`.
"""

import argparse
import contextlib
import datetime
import glob
import json
import os
import random
import re
import shutil
import signal
import socket
import sqlite3
import statistics
import subprocess
import sys
import tempfile
import time

from compare import du, peak_mib
from environment import clear_server_variables

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "../.."))
KEEP = ("--keep-daily", "7", "--keep-weekly", "4", "--keep-monthly", "12")
MB = 1e6


def run(argv, **kwargs):
    done = subprocess.run(argv, capture_output=True, text=True, check=False, **kwargs)
    if done.returncode != 0:
        sys.exit(f"failed ({done.returncode}): {argv}\n{done.stdout}\n{done.stderr}")
    return done.stdout


def date(day):
    """Returns the date of a day in the simulated calendar, which begins on 2030-01-01."""
    return str(datetime.date(2030, 1, 1) + datetime.timedelta(days=day))


def progress(text):
    print(f"  {text}", file=sys.stderr, flush=True)


# tools ----------------------------------------------------------------------


class Souverain:
    """A new home. With a `day`, commands run at that day of a simulated calendar."""

    name = "souverain"

    def __init__(self, binary, home, sources):
        self.binary, self.path, self.sources = binary, home, sources
        self.day = None
        self.cid = None

    def command(self, *argv):
        clock = []
        if self.day is not None:
            clock = ["faketime", "-m", "--exclude-monotonic", "-f", f"@{date(self.day)} 02:00:00"]
        return [*clock, self.binary, "--home", self.path, *argv]

    def run(self, *argv):
        return run(self.command(*argv), env={**os.environ, "TZ": "UTC"})

    def init(self):
        self.run("init")

    def back_up(self):
        """Exports the sources, and returns the bytes written."""
        exported = json.loads(self.run("export", *self.sources, "--json").splitlines()[0])
        self.cid = exported["cid"]
        return exported["bytes_written"]


class Repository:
    """A new repository of restic, rustic or borg."""

    def __init__(self, name, path, init, back_up):
        self.name, self.path = name, path
        self.commands = {"init": init, "back_up": back_up}
        self.night = 0
        cache = path + "-cache"
        self.env = {
            **os.environ, "RESTIC_PASSWORD": "benchmark", "RESTIC_CACHE_DIR": cache,
            "RUSTIC_PASSWORD": "benchmark", "RUSTIC_CACHE_DIR": cache,
            "BORG_PASSPHRASE": "benchmark", "BORG_BASE_DIR": cache,
        }

    def init(self):
        run(self.commands["init"], env=self.env)

    def back_up(self):
        """Backs up the source, and returns the size of the new packs or segments."""
        before = self.files()
        self.night += 1
        run([argument.replace("{night}", str(self.night)) for argument in self.commands["back_up"]], env=self.env)
        return sum(max(0, size - before.get(path, 0)) for path, size in self.files().items())

    def files(self):
        return {
            os.path.join(folder, name): os.path.getsize(os.path.join(folder, name))
            for folder, _, names in os.walk(os.path.join(self.path, "data")) for name in names
        }


def tools(args, work, sources, paths):
    """Returns all tools that are not skipped. restic and borg back up `paths`."""
    found = [Souverain(args.binary, os.path.join(work, "home"), sources)]
    if "restic" not in args.skip:
        path = os.path.join(work, "restic")
        restic = ["restic", "-q", "-r", path]
        found.append(Repository("restic", path, [*restic, "init", "--repository-version", "2"], [*restic, "backup", *paths]))
    if "rustic" not in args.skip:
        path = os.path.join(work, "rustic")
        rustic = ["rustic", "--no-progress", "-r", path]
        found.append(Repository("rustic", path, [*rustic, "init"], [*rustic, "backup", *paths]))
    if "borg" not in args.skip:
        for name, folder, options in (
            ("borg", "borg", []),
            ("borg, small chunks", "borg-small", ["--chunker-params", "10,16,12,4095"]),
        ):
            path = os.path.join(work, folder)
            found.append(Repository(
                name, path, ["borg", "init", "-e", "repokey-blake2", path],
                ["borg", "create", *options, path + "::{night}", *paths]))
    return found


def compare(title, goal, nights, compared, change):
    """Backs up the data with every tool, once before the first change and once after each. Prints two tables.

    `goal` is the name of the scenario, and the maximum of MB that Souverain may write after the first export.
    """
    sizes = {}
    for tool in compared:
        tool.init()
        sizes[tool.name] = [tool.back_up(), du(tool.path), 0]
    for night in range(1, nights + 1):
        change()
        for tool in compared:
            written = tool.back_up()
            sizes[tool.name][2] += written
            progress(f"night {night}, {tool.name}: {written / 1e3:.0f} kB")
    print(f"\n| {title}, MB | first export | written | growth |\n|---|---|---|---|")
    for tool in compared:
        first, disk, written = sizes[tool.name]
        print(f"| {tool.name} | {first / MB:.1f} | {written / MB:.1f} | {(du(tool.path) - disk) / MB:.1f} |")
    scenario, limit_mb = goal
    goals([(f"{scenario}: written after the first export", sizes["souverain"][2] / MB, "<=", limit_mb, " MB")])


def goals(rows):
    print("\n| goal | measured | required |\n|---|---|---|")
    for name, value, relation, limit, unit in rows:
        reached = {"<": value < limit, "<=": value <= limit, ">=": value >= limit}[relation]
        print(f"| {name} | {value:.2f}{unit}{'' if reached else ' (**not reached**)'} | {relation} {limit}{unit} |", flush=True)


# files ----------------------------------------------------------------------


class Files:
    """1,400 files in 40 directories. Half of them are text, the others random bytes."""

    def __init__(self, folder):
        self.random = random.Random(1)
        letters = b"abcdefghijklmnopqrstuvwxyz"
        self.words = [bytes(self.random.choices(letters, k=self.random.randint(2, 9))) for _ in range(3000)]
        self.paths = []
        for n in range(1400):
            parent = os.path.join(folder, f"d{n % 40:02}")
            os.makedirs(parent, exist_ok=True)
            self.paths.append(os.path.join(parent, f"f{n:05}"))
            with open(self.paths[-1], "wb") as file:
                file.write(self.content(2_000, 70_000))

    def content(self, least, most):
        size = self.random.randint(least, most)
        if self.random.random() < 0.5:
            return self.random.randbytes(size)
        text = b""
        while len(text) < size:
            text += b" ".join(self.random.choices(self.words, k=200))
        return text[:size]

    def change(self):
        """Changes 15 files: 40 % in the middle, 30 % at the end, 20 % at the start, and 10 % completely."""
        for _ in range(15):
            path = self.random.choice(self.paths)
            with open(path, "rb") as file:
                data = bytearray(file.read())
            kind = self.random.random()
            if kind < 0.4:
                at = self.random.randrange(len(data))
                data[at:at + self.random.randint(1, 200)] = self.random.randbytes(self.random.randint(1, 200))
            elif kind < 0.7:
                data += self.content(10, 3_000)
            elif kind < 0.8:
                data = self.content(2_000, 70_000)
            else:
                data[:50] = self.random.randbytes(50)
            with open(path, "wb") as file:
                file.write(data)


def files(args, work):
    data, nights = os.path.join(work, "data"), args.nights or 30
    changing = Files(data)
    title = f"1,400 files ({du(data) / MB:.0f} MB), {nights} nights with 15 changes"
    compare(title, ("files", 11), nights, tools(args, work, [data], [data]), changing.change)


# table ----------------------------------------------------------------------


@contextlib.contextmanager
def postgres(work):
    """Starts a PostgreSQL server on a free port of 127.0.0.1, and returns the port."""
    programs = max(glob.glob("/usr/lib/postgresql/*/bin"), key=lambda path: int(path.split("/")[-2]))
    folder = os.path.join(work, "postgres")
    os.makedirs(folder)
    as_user = []
    if os.geteuid() == 0:
        # PostgreSQL refuses to run as root.
        os.chmod(work, 0o711)
        shutil.chown(folder, "postgres")
        as_user = ["runuser", "-u", "postgres", "--"]
    data = os.path.join(folder, "data")
    encoding = ["-E", "UTF8", "--locale=C.UTF-8"]
    run([*as_user, f"{programs}/initdb", "-D", data, "-A", "trust", "-U", "postgres", *encoding, "-N"], cwd="/")
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port = probe.getsockname()[1]
    control = [*as_user, f"{programs}/pg_ctl", "-D", data, "-l", os.path.join(folder, "log"), "-w"]
    options = f"-c port={port} -c listen_addresses=127.0.0.1 -c unix_socket_directories= -c fsync=off -c max_wal_size=4GB"
    try:
        run([*control, "-o", options, "start"], cwd="/")
        yield port
    finally:
        subprocess.run([*control, "-m", "immediate", "stop"], cwd="/", capture_output=True, check=False)


class Table:
    """PostgreSQL table with 620,000 orders. Dumps it to a file as well, for restic and borg."""

    rows = 620_000

    def __init__(self, port, dump):
        self.server = ["-h", "127.0.0.1", "-p", str(port), "-U", "postgres"]
        self.dump = dump
        self.night = 0
        self.sql("postgres", "CREATE DATABASE shop")
        self.sql("shop", """CREATE TABLE orders(id bigserial PRIMARY KEY, customer int, email text, note text,
            amount numeric, changed timestamptz DEFAULT now())""")
        self.sql("shop", "SELECT setseed(0.5)", self.insert(self.rows))
        self.write_dump()

    def sql(self, database, *statements):
        commands = [word for statement in statements for word in ("-c", statement)]
        run(["psql", "-X", "-q", "-v", "ON_ERROR_STOP=1", *self.server, "-d", database, *commands])

    @staticmethod
    def insert(rows):
        return f"""INSERT INTO orders(customer, email, note, amount) SELECT (random() * 1e6)::int,
            md5(random()::text) || '@example.org',
            'order of the customer ' || (random() * 1e9)::bigint || ' ' || md5(random()::text),
            (random() * 1e4)::numeric(10, 2) FROM generate_series(1, {rows})"""

    def change(self):
        self.night += 1
        self.sql("shop", f"SELECT setseed({1 / (self.night + 2)})", f"""UPDATE orders SET amount = amount + 1, changed = now()
            WHERE id IN (SELECT (random() * {self.rows})::int FROM generate_series(1, 1000))""", self.insert(500))
        self.write_dump()

    def write_dump(self):
        run(["pg_dump", *self.server, "-f", self.dump, "shop"])


def table(args, work):
    dump, nights = os.path.join(work, "shop.sql"), args.nights or 5
    with postgres(work) as port:
        changing = Table(port, dump)
        url = f"postgres://postgres@127.0.0.1:{port}/shop"
        size = os.path.getsize(dump) / MB
        title = f"PostgreSQL table ({size:.0f} MB), {nights} nights with 1,000 updates and 500 new rows"
        compare(title, ("table", 8), nights, tools(args, work, [url], [dump]), changing.change)


# year -----------------------------------------------------------------------


class Tenant:
    """A folder of uploads, and an SQLite database with 100,000 orders. Dumps the database for restic and borg."""

    def __init__(self, folder):
        self.uploads, self.path, self.dump = (os.path.join(folder, name) for name in ("uploads", "shop.db", "shop.sql"))
        os.makedirs(folder, exist_ok=True)
        self.files = Files(self.uploads)
        self.random = random.Random(3)
        self.database = sqlite3.connect(self.path)
        self.database.execute("PRAGMA synchronous = OFF")
        self.database.execute("""CREATE TABLE orders(id INTEGER PRIMARY KEY, customer INTEGER, email TEXT, note TEXT,
            amount REAL, changed TEXT)""")
        self.rows = 0
        self.insert(100_000)

    def insert(self, count):
        number, noise = self.random.randint, lambda: self.random.randbytes(16).hex()
        rows = [
            (number(1, 10**6), noise() + "@example.org", f"order of the customer {number(1, 10**9)} {noise()}",
             number(1, 10**6) / 100)
            for _ in range(count)
        ]
        self.database.executemany("INSERT INTO orders(customer, email, note, amount) VALUES (?, ?, ?, ?)", rows)
        self.database.commit()
        self.rows += count

    def change(self):
        self.files.change()
        for _ in range(200):
            row = (f"{self.random.randrange(10**9)}", self.random.randint(1, self.rows))
            self.database.execute("UPDATE orders SET amount = amount + 1, changed = ? WHERE id = ?", row)
        self.insert(100)

    def write_dump(self):
        with open(self.dump, "w", encoding="utf-8") as file:
            file.writelines(line + "\n" for line in self.database.iterdump())


def content(path):
    with contextlib.closing(sqlite3.connect(path)) as database:
        return database.execute("SELECT * FROM orders ORDER BY id").fetchall()


def year(args, work):
    nights = args.nights or 365
    tenant = Tenant(os.path.join(work, "tenant"))
    sources = [tenant.uploads, f"sqlite:{tenant.path}"]
    home = Souverain(args.binary, os.path.join(work, "home"), sources)
    home.day = 0
    home.init()
    home.back_up()
    written, restores = 0, {}
    growth = {"souverain": [(0, du(home.path))]}
    for night in range(1, nights + 1):
        tenant.change()
        home.day = night
        written += home.back_up()
        home.run("forget", *KEEP, "--prune", "--yes")
        growth["souverain"].append((night, du(home.path)))
        if night in (100, nights):
            fresh = Souverain(args.binary, os.path.join(work, f"fresh-{night}"), sources)
            fresh.day = night
            fresh.init()
            fresh.back_up()
            restores[night] = restore_costs(work, tenant, [fresh, home])
        if night % 30 == 0:
            progress(f"night {night}: written {written / MB:.1f} MB, home {du(home.path) / MB:.1f} MB")

    sizes = {"souverain": (du(fresh.path), du(home.path))}
    extents_per_minute = recover(work, home, tenant)
    kept = [json.loads(line)["created"][:10] for line in home.run("list", "--json").splitlines()]
    sizes.update(sizes_of_others(args, work, {night for night in range(nights + 1) if date(night) in kept}, growth))

    print(f"\n| size on disk, MB | one export | after {nights} nights | ratio |\n|---|---|---|---|")
    for name, (one, all_kept) in sizes.items():
        print(f"| {name} | {one / MB:.1f} | {all_kept / MB:.1f} | {all_kept / one:.2f} |")
    for night, costs in restores.items():
        print(f"\n| | one export | after {night} nights | ratio |\n|---|---|---|---|")
        for name, (before, after) in costs.items():
            print(f"| {name} | {before:.2f} | {after:.2f} | {after / before:.2f} |")
    print(f"\nAfter the first export, Souverain wrote {written / MB:.1f} MB, and kept {len(kept)} snapshots. "
          "`import` and `recover.sh` restored the same data.")
    one, all_kept = sizes["souverain"]
    night = max(restores)
    goals([
        ("year: size of the home, relative to one export", all_kept / one, "<", 3, ""),
        *((f"{name} after {night} nights, relative to one export", after / before, "<=", 1.3, "")
          for name, (before, after) in restores[night].items() if "import" in name),
        ("`recover.sh`: extents per minute", extents_per_minute, ">=", 10_000, ""),
    ])
    if args.chart:
        with open(args.chart, "w", encoding="utf-8") as file:
            file.write(chart(growth, nights))


def sizes_of_others(args, work, kept, growth):
    """Returns the sizes of restic and borg repositories with the last night, and with all nights in `kept`.

    Creates the same data again, and backs up only these nights: deleting the others would leave the same chunks.
    """
    tenant = Tenant(os.path.join(work, "again"))
    repositories = {}
    for folder in ("one", "all"):
        parent = os.path.join(work, folder)
        os.makedirs(parent)
        repositories[folder] = tools(args, parent, [], [tenant.uploads, tenant.dump])[1:]
        for tool in repositories[folder]:
            tool.init()
            growth[tool.name] = []
    for night in range(max(kept) + 1):
        if night > 0:
            tenant.change()
        if night in kept:
            tenant.write_dump()
            for tool in repositories["all"]:
                tool.back_up()
                growth[tool.name].append((night, du(tool.path)))
    for tool in repositories["one"]:
        tool.back_up()
    return {one.name: (du(one.path), du(every.path)) for one, every in zip(repositories["one"], repositories["all"])}


def chart(growth, nights):
    """Returns an SVG image with the size of each repository over time."""
    width, height, left, bottom = 720, 360, 50, 30
    top_mb = max(size for points in growth.values() for _, size in points) / MB
    step = next(step for step in (1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 2000) if top_mb / step <= 8)
    top = step * (int(top_mb / step) + 1)

    def position(night, size):
        x = left + night / nights * (width - left - 150)
        return f"{x:.1f},{height - bottom - size / MB / top * (height - bottom - 20):.1f}"

    lines = []
    for level in range(0, top + 1, step):
        x, y = position(0, level * MB).split(",")
        lines += [
            f'<path d="M{x},{y}H{width - 150}" stroke="#999" stroke-width="0.5"/>',
            f'<text x="{left - 6}" y="{y}" text-anchor="end" dominant-baseline="middle">{level}</text>',
        ]
    colours = ("#d1495b", "#00798c", "#6a4c93", "#edae49", "#66829a")
    y = 0
    for colour, (name, points) in sorted(zip(colours, growth.items()), key=lambda line: -line[1][1][-1][1]):
        if points:
            x, end = position(*points[-1]).split(",")
            # Labels of lines that end close together must not overlap.
            y = max(float(end), y + 13)
            lines += [
                f'<polyline points="{" ".join(position(*point) for point in points)}" fill="none" stroke="{colour}" '
                'stroke-width="2"/>',
                f'<text x="{float(x) + 6:.1f}" y="{y}" fill="{colour}" dominant-baseline="middle">{name}</text>',
            ]
    x, y = position(nights / 2, 0).split(",")
    lines.append(f'<text x="{x}" y="{float(y) + 20:.1f}" text-anchor="middle">nights (vertical: MB on disk)</text>')
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" font-family="sans-serif" font-size="12">',
        f'<rect width="{width}" height="{height}" fill="#fff"/>', *lines, "</svg>\n",
    ])


def restore_costs(work, tenant, homes):
    """Returns the median time and memory of reading the last snapshot of each home, and compares the imported data."""
    out = os.path.join(work, "imported")
    costs = {name: [[] for _ in homes] for name in ("seconds of `import`", "MiB of `import`", "seconds of `verify`")}
    for _ in range(9):
        for n, home in enumerate(homes):
            for verb, options in (("import", ["--into", out]), ("verify", [])):
                os.sync()
                start = time.monotonic()
                home.run(verb, home.cid, *options)
                costs[f"seconds of `{verb}`"][n].append(time.monotonic() - start)
            check(tenant, os.path.join(out, "uploads"), os.path.join(out, "shop.sqlite"), home.path)
            shutil.rmtree(out)
            costs["MiB of `import`"][n].append(peak_mib(home.command("import", home.cid, "--into", out)))
            shutil.rmtree(out)
    return {name: [statistics.median(values) for values in columns] for name, columns in costs.items()}


def recover(work, home, tenant):
    """Restores the newest snapshot without Souverain, and compares the data. Returns the extents per minute."""
    folder, recovered, uploads, database = (
        os.path.join(work, name) for name in ("folder", "recovered", "recovered-uploads", "recovered.db"))
    home.run("get", home.cid, folder)
    identity, start = os.path.join(home.path, "identity.txt"), time.monotonic()
    commands = run(["sh", "recover.sh", identity, recovered], cwd=folder)
    minutes = (time.monotonic() - start) / 60
    run(["sh", "-ec", commands.replace("NEW_DIRECTORY", uploads).replace("NEW_DATABASE.db", database)], cwd=folder)
    check(tenant, uploads, database, "`recover.sh`")
    manifest = run(["sh", "-c", 'age -d -i "$0" capsule.age | age -d -i - manifest.age | zstd -d', identity], cwd=folder)
    return sum(int(extents) for extents in re.findall(r"^list \S+ \d+ (\d+)", manifest, re.MULTILINE)) / minutes


def check(tenant, uploads, database, origin):
    run(["diff", "-r", tenant.uploads, uploads])
    if content(database) != content(tenant.path):
        sys.exit(f"{origin} gave different data")


def main():
    clear_server_variables()
    scenarios = {"files": files, "table": table, "year": year}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("scenarios", nargs="*", metavar="files|table|year")
    parser.add_argument("--nights", type=int, help="nights of each scenario, after the first export")
    parser.add_argument("--binary", default=os.path.join(ROOT, "target", "dist", "souverain"), help="the souverain binary")
    parser.add_argument("--skip", default="", help="restic, rustic, borg")
    parser.add_argument("--chart", metavar="FILE.svg", help="draw the sizes in the scenario `year`")
    args = parser.parse_args()
    args.binary = os.path.abspath(args.binary)
    args.skip = set(filter(None, args.skip.split(",")))
    for name in args.scenarios:
        if name not in scenarios:
            parser.error(f"unknown scenario: {name}")
    # Without a handler, SIGTERM would leave the server running and the temporary directory in place.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    for name in args.scenarios or scenarios:
        with tempfile.TemporaryDirectory(prefix="souverain-nights-") as work:
            scenarios[name](args, work)


if __name__ == "__main__":
    main()
