#!/usr/bin/env python3
"""Measures exports and imports of MySQL side by side with mysqldump, mydumper, pgloader and sling, and the bytes that nights write.

    apt-get install mariadb-server mydumper pgloader postgresql zstd
    cargo build --profile dist --locked -p souverain
    python3 tests/bench/mysql.py target/dist/souverain [--rows 3000000] [--rounds 3] [--parts export import convert nights] [--mariadb]

The table has a primary key and one index, which sling does not copy. Memory is that of the largest process, and neither it nor
processor time includes the servers. MySQL has 1 GiB each of buffer pool and redo log, no binary log and no TLS. Conversions read it
through loopback, and all others through a Unix socket. The first run installs MySQL and sling below target/tools.

pgloader runs only with --mariadb: version 3.6.7 cannot log in to MySQL 8.4, even with mysql_native_password.
"""

import argparse
import contextlib
import getpass
import random
import shlex
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from convert import SLING, TOOLS, Command, Comparison, install
from tables import ENVIRONMENT, Postgres, postgres, run

PARTS = ["export", "import", "convert", "nights"]
EXPORT, IMPORT, CONVERT = "export", "import", "to PostgreSQL"
MYSQLDUMP, MYSQL = r"mysqldump \| zstd", "mysql < dump.sql"
GOALS = {
    (EXPORT, MYSQLDUMP): 1.5, (EXPORT, "mydumper"): 1.0, (EXPORT, "mydumper --compress"): 1.0,
    (IMPORT, MYSQL): 1.5, (IMPORT, "myloader"): 1.0, (CONVERT, "pgloader"): 1.5, (CONVERT, "sling"): 1.5,
}
SCHEMA = """CREATE TABLE orders (id INT PRIMARY KEY, customer INT NOT NULL, email VARCHAR(60) NOT NULL, note TEXT,
    total DECIMAL(10,2) NOT NULL, weight DOUBLE, is_paid BOOLEAN NOT NULL, created DATETIME NOT NULL)"""
VALUES = """n, n * 7919 % 100003, concat('user', n * 31 % 1000003, '@example.test'),
    CASE WHEN n % 5 THEN concat('parcel ', hex(hex(n * 2654435761 % 4294967296))) END, n * 37 % 100000 / 100, n % 9973 / 8, n % 3 = 0,
    TIMESTAMP '2017-07-14 02:40:00' + INTERVAL n * 61 SECOND"""
BATCH_ROWS = 20_000
# As in nights.py, the values of the table have about 100 MB as text.
NIGHTS, NIGHT_ROWS, UPDATED_ROWS, NEW_ROWS = 5, 1_100_000, 1000, 500
START_TIMEOUT_S = 300


class Mysql:
    def __init__(self, programs: Path, folder: Path) -> None:
        self.programs, self.socket = programs, folder / "socket"
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.port = free.getsockname()[1]

    def client(self, program: str, *arguments: str) -> list[str]:
        return [str(self.programs / program), "--no-defaults", "--user=root", f"--socket={self.socket}", *arguments]

    def url(self, name: str) -> str:
        return f"mysql://root@localhost/{name}?socket={self.socket}&no-defaults=1"

    def execute(self, *statements: str) -> str:
        return subprocess.check_output(self.client("mysql", "-N"), input=";\n".join(statements), env=ENVIRONMENT, text=True).strip()

    def fill(self, name: str, rows: int) -> None:
        numbers = ",".join(f"({n + 1})" for n in range(BATCH_ROWS))
        insert = f"INSERT INTO orders SELECT {VALUES} FROM (SELECT i + {{}} AS n FROM numbers) s WHERE n <= {rows}"
        self.execute(
            f"CREATE DATABASE {name} CHARACTER SET utf8mb4", f"USE {name}", SCHEMA,
            "CREATE TEMPORARY TABLE numbers (i BIGINT) ENGINE=MEMORY", f"INSERT INTO numbers VALUES {numbers}",
            *map(insert.format, range(0, rows, BATCH_ROWS)), "CREATE INDEX by_customer ON orders (customer)", "ANALYZE TABLE orders",
        )


@contextlib.contextmanager
def mysql(args: argparse.Namespace, folder: Path) -> Iterator[Mysql]:
    folder.mkdir(mode=0o700)
    options = ["--no-defaults", f"--datadir={folder / 'data'}", f"--user={getpass.getuser()}", "--skip-name-resolve"]
    if args.mariadb:
        program, server = Path("/usr/sbin/mariadbd"), Mysql(Path("/usr/bin"), folder)
        run("mariadb-install-db", *options, "--auth-root-authentication-method=normal", "--skip-test-db")
        options += ["--innodb-log-file-size=1G"]
    else:
        tools = Path(__file__).parent.parent / "tools/run"
        program = (args.mysqld or Path(subprocess.check_output([tools, "--path", "mysqld"], text=True).strip())).resolve()
        server = Mysql(program.parent, folder)
        run(program, *options, "--initialize-insecure")
        options += ["--innodb-redo-log-capacity=1G", "--mysqlx=0", "--tls-version="]
    options += ["--innodb-buffer-pool-size=1G", "--skip-log-bin", *(f"--{setting}" for setting in args.setting)]
    options += [f"--socket={server.socket}", "--bind-address=127.0.0.1", f"--port={server.port}"]
    with (folder / "log").open("w") as log, subprocess.Popen([program, *options], env=ENVIRONMENT, stdout=log, stderr=log) as child:
        try:
            deadline = time.monotonic() + START_TIMEOUT_S
            while "ready for connections" not in (text := (folder / "log").read_text()):
                if child.poll() is not None or time.monotonic() > deadline:
                    sys.exit(f"the server did not start:\n{text}")
                time.sleep(0.1)
            server.execute("DROP USER IF EXISTS root@'127.0.0.1'", "CREATE USER app", "GRANT ALL ON shop.* TO app")
            yield server
        finally:
            child.kill()


class Bench(Comparison):
    def __init__(self, args: argparse.Namespace, server: Mysql, work: Path) -> None:
        super().__init__(args, work)
        self.server = server
        (work / "empty.cnf").touch()
        self.dumper_options: Command = ["--defaults-file", work / "empty.cnf", "--user=root", "--socket", server.socket, "--threads=2"]

    def new_home(self, name: str) -> None:
        shutil.rmtree(self.work / name, ignore_errors=True)
        run(*self.souverain(name, "init"))

    def export(self) -> None:
        self.new_home("stored")
        self.measure(EXPORT, "souverain", self.souverain("stored", "export", self.server.url("shop")))
        dump = shlex.join(self.server.client("mysqldump", "--single-transaction", "shop"))
        self.measure(EXPORT, MYSQLDUMP, ["bash", "-o", "pipefail", "-c", f"{dump} | zstd -q > dump.sql.zst"])
        # Without chunks, mydumper and myloader use one thread for a table.
        mydumper: Command = ["mydumper", *self.dumper_options, "--database=shop", f"--rows={self.args.rows // 12}"]
        for folder, options in {"plain": [], "compressed": ["--compress"]}.items():
            shutil.rmtree(self.work / folder, ignore_errors=True)
            self.measure(EXPORT, " ".join(["mydumper", *options]), [*mydumper, "--outputdir", folder, *options])

    def load(self) -> None:
        run("zstd", "-dqf", self.work / "dump.sql.zst")
        tools: dict[str, Command] = {
            "souverain": self.souverain("stored", "import", "latest", "--into", self.server.url("copy"), "--trust-snapshot"),
            MYSQL: ["sh", "-c", f"{shlex.join(self.server.client('mysql', 'copy'))} < dump.sql"],
            "myloader": ["myloader", *self.dumper_options, "--database=copy", "--directory=plain", "--enable-binlog"],
        }
        for tool, command in tools.items():
            self.server.execute("CREATE DATABASE copy")
            self.measure(IMPORT, tool, command)
            if (rows := int(self.server.execute("SELECT count(*) FROM copy.orders", "DROP DATABASE copy"))) != self.args.rows:
                sys.exit(f"{tool} loaded {rows} rows")

    def convert(self, target: Postgres) -> None:
        self.new_home("new")
        source, url = f"mysql://app@127.0.0.1:{self.server.port}/shop", target.url("copy")
        sling: Command = [self.args.tools / SLING, "run", "--src-conn", source, "--src-stream", "shop.orders", "--tgt-object", "public.orders"]
        tools: dict[str, list[Command]] = {
            "souverain": [self.souverain("new", "export", f"{source}?no-defaults=1"), self.souverain("new", "import", "latest", "--into", url)],
            "pgloader": [["pgloader", "-D", self.work / "pgloader", source, f"postgresql://postgres@unix:{target.socket}:5432/copy"]],
            "sling": [[*sling, "--tgt-conn", f"postgresql://postgres@/copy?host={target.socket}&sslmode=disable", "--mode", "full-refresh"]],
        }
        if not self.args.mariadb:
            del tools["pgloader"]
        for tool, commands in tools.items():
            target.execute(target.create("copy"), ["CHECKPOINT"])
            self.measure(CONVERT, tool, *commands)
            # The division fails if rows are missing.
            target.execute(url, ["SET search_path = public, shop", f"SELECT 1 / (count(*) = {self.args.rows})::int FROM orders"])
            target.drop(url)

    def nights(self) -> None:
        rows, seeded, before = min(NIGHT_ROWS, self.args.rows), random.Random(1), 0
        self.server.fill("nights", rows)
        self.new_home("nights")
        size = self.server.execute("SELECT data_length FROM information_schema.tables WHERE table_schema = 'nights'")
        print(f"| {rows:,} rows, {int(size) / 1e6:.0f} MB in InnoDB | MB written | seconds | MiB |\n|{'---|' * 4}")
        written = []
        for night in range(NIGHTS + 1):
            name = f"night {night}" if night else "first export"
            if night:
                ids = ",".join(map(str, seeded.sample(range(1, rows + 1), min(rows, UPDATED_ROWS))))
                self.server.execute(
                    "USE nights", f"UPDATE orders SET total = total + 1, created = now() WHERE id IN ({ids})",
                    f"INSERT INTO orders SELECT {VALUES} FROM (SELECT id + {NEW_ROWS} AS n FROM orders ORDER BY id DESC LIMIT {NEW_ROWS}) s",
                )
            self.measure(name, "souverain", self.souverain("nights", "export", self.server.url("nights")))
            [used] = self.results.pop(name)["souverain"]
            stored = sum(file.stat().st_size for file in (self.work / "nights/packs").rglob("*") if file.is_file())
            written.append((stored - before) / 1e6)
            before = stored
            print(f"| {name} | {written[-1]:.2f} | {used.seconds:.2f} | {used.mib:.0f} |")
        print(f"| {NIGHTS} nights, each with {UPDATED_ROWS + NEW_ROWS:,} changed rows (goal: 8 MB) | {sum(written[1:]):.2f} | | |\n", flush=True)
        self.server.execute("DROP DATABASE nights")

    def compare(self) -> None:
        parts, rounds = self.args.parts, range(self.args.rounds)
        self.server.fill("shop", self.args.rows)
        for _ in rounds:
            if "export" in parts or "import" in parts:
                self.export()
            if "import" in parts:
                self.load()
        if "convert" in parts:
            with postgres(self.work, []) as target:
                for _ in rounds:
                    self.convert(target)
        self.print(GOALS)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path)
    parser.add_argument("--rows", type=int, default=3_000_000)
    parser.add_argument("--rounds", type=int, default=3, help="rounds, of which the medians are printed")
    parser.add_argument("--parts", nargs="+", choices=PARTS, default=PARTS, help="parts to measure; import includes export")
    parser.add_argument("--mariadb", action="store_true", help="measure the installed MariaDB instead of MySQL")
    parser.add_argument("--mysqld", type=Path, help="server of MySQL 8.4, with its clients beside it")
    parser.add_argument("--setting", action="append", default=[], metavar="NAME=VALUE", help="setting of the server; can be repeated")
    parser.add_argument("--tools", type=Path, default=TOOLS)
    args = parser.parse_args()
    if missing := [program for program in ("mydumper", "pgloader", "zstd") if not shutil.which(program)]:
        sys.exit(f"first run: apt-get install {' '.join(missing)}")
    args.tools = args.tools.resolve()
    if "convert" in args.parts:
        install(args.tools)
    with tempfile.TemporaryDirectory(prefix="souverain-mysql-") as scratch, mysql(args, Path(scratch) / "mysql") as server:
        bench = Bench(args, server, Path(scratch))
        print(f"Server {server.execute('SELECT version()')}\n")
        if "nights" in args.parts:
            bench.nights()
        if args.parts != ["nights"]:
            bench.compare()


if __name__ == "__main__":
    main()
