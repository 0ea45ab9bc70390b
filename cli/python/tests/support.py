"""Runs the server, and a relay that breaks connections to it."""

import os
import re
import secrets
import socket
import socketserver
import subprocess
import threading
from contextlib import contextmanager, suppress
from pathlib import Path
from urllib.parse import urlsplit

from sqlalchemy import NullPool, create_engine, make_url

PROJECT = Path(__file__).resolve().parents[3]
TIMEOUT_S = 300


def documented(language, word):
    """Returns the block of code in the manual that contains a word."""
    blocks = re.findall(rf"```{language}\n(.*?)```", (PROJECT / "docs/python.md").read_text(encoding="utf-8"), re.DOTALL)
    [block] = [block for block in blocks if word in block]
    return block


def create_database(variable):
    """Returns the URL of a new database on the server that a variable names."""
    url, name = make_url(os.environ[variable]).difference_update_query(["no-defaults"]), f"db_{secrets.token_hex(4)}"
    driver = "postgresql+psycopg" if variable == "POSTGRES_URL" else "mysql+pymysql"
    with create_engine(url.set(drivername=driver), isolation_level="AUTOCOMMIT", poolclass=NullPool).connect() as connection:
        connection.exec_driver_sql(f"CREATE DATABASE {name}")
    return url.set(database=name).render_as_string(hide_password=False)


class Server:
    def __init__(self, folder, **variables):
        self.folder = folder
        (folder / "souverain").symlink_to(Path(os.environ["SOUVERAIN"]).resolve())
        self.variables = {"PATH": f"{folder}:{os.environ['PATH']}", "HOME": str(folder), "SOUVERAIN_HOME": f"{folder}/home", **variables}

    def shell(self, script):
        options = {"cwd": self.folder, "env": self.variables, "timeout": TIMEOUT_S}
        return subprocess.check_output(["sh", "-ec", script], text=True, stdin=subprocess.DEVNULL, **options).strip()

    @contextmanager
    def running(self):
        self.token = self.shell("souverain token create --scope admin")
        (self.folder / "home/serve.toml").write_text("min-free-space = '1K'")
        command = ["souverain", "serve", "--tenants", "tenants", "--listen", "127.0.0.1:0"]
        with subprocess.Popen(command, cwd=self.folder, env=self.variables, stdout=subprocess.PIPE, text=True) as process:
            try:
                self.url = process.stdout.readline().removeprefix("http ").strip()
                assert "ready\n" in process.stdout
                yield
            finally:
                process.kill()


class Relay(socketserver.ThreadingTCPServer):
    """Passes requests on, and records them. Each entry of `faults` changes one answer: a number cuts it off, and bytes replace it."""

    daemon_threads = True

    def __init__(self, url):
        super().__init__(("127.0.0.1", 0), Connection)
        self.target = (urlsplit(url).hostname, urlsplit(url).port)
        self.url = f"http://127.0.0.1:{self.server_address[1]}"
        self.faults = []
        self.requests = []
        threading.Thread(target=self.serve_forever, args=[0.01], daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class Connection(socketserver.StreamRequestHandler):
    def handle(self):
        head = b""
        while (line := self.rfile.readline()).strip():
            head += line
        length = re.search(rb"(?i)content-length: (\d+)", head)
        body = self.rfile.read(int(length[1]) if length else 0)
        self.server.requests.append(head.decode())
        fault = self.server.faults.pop(0) if self.server.faults else None
        if isinstance(fault, bytes):
            self.wfile.write(fault)
            return
        with socket.create_connection(self.server.target, TIMEOUT_S) as server, server.makefile("rb") as answer, suppress(ConnectionError):
            server.sendall(head + b"\r\n" + body)
            self.wfile.write(answer.read()[:fault])


@contextmanager
def closed_port():
    """Yields a URL that refuses connections, and whose port no other program can take."""
    with socket.socket() as holder:
        holder.bind(("127.0.0.1", 0))
        yield f"http://127.0.0.1:{holder.getsockname()[1]}"
