"""Runs gs:// against fake-gcs-server and az:// against Azurite: copies, checks, a recovery, and a release.

usage: python3 tests/clouds.py PROGRAM

`tests/run` leaves this out, because installing the two emulators below target/tools takes minutes.
"""

import base64
import contextlib
import email.utils
import hmac
import http.client
import http.server
import json
import os
import socket
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

TOOLS = Path(__file__).resolve().parent.parent / "target/tools"
GCS_VERSION = "1.56.1"
AZURITE_VERSION = "3.35.0"
ACCOUNT, KEY = "souverain", base64.b64encode(b"a key only for this test").decode()
START_TIMEOUT_S = 120


def install():
    gcs = TOOLS / f"fake-gcs-server-{GCS_VERSION}/fake-gcs-server"
    if not gcs.exists():
        module = f"github.com/fsouza/fake-gcs-server@v{GCS_VERSION}"
        subprocess.run(["go", "install", module], env=os.environ | {"GOBIN": str(gcs.parent)}, check=True)
    folder = TOOLS / f"azurite-{AZURITE_VERSION}"
    azurite = folder / "node_modules/.bin/azurite-blob"
    if not azurite.exists():
        npm = ["npm", "install", "--no-audit", "--no-fund", "--ignore-scripts", "--prefix", folder]
        subprocess.run([*npm, f"azurite@{AZURITE_VERSION}"], check=True)
    return gcs, azurite


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


@contextlib.contextmanager
def running(command, port, directory, variables):
    with subprocess.Popen(command, cwd=directory, env=os.environ | variables, stdout=subprocess.DEVNULL) as server:
        try:
            deadline = time.monotonic() + START_TIMEOUT_S
            while True:
                with contextlib.suppress(ConnectionRefusedError), socket.create_connection(("127.0.0.1", port)):
                    break
                assert server.poll() is None, f"{command[0]} has ended"
                assert time.monotonic() < deadline, f"{command[0]} does not listen"
                time.sleep(0.05)
            yield
        finally:
            server.kill()


def request(port, method, target, body=None, headers=None):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)) as connection:
        connection.request(method, target, body, headers or {})
        answer = connection.getresponse()
        return answer.status, dict(answer.getheaders()), answer.read()


def google_proxy(port):
    """Adds what Google's XML API has and the emulator lacks: uploads without a signed URL, with an ETag in the answer."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def forward(self):
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            headers = {name: value for name, value in self.headers.items() if name.lower() != "host"}
            target = self.path + ("?X-Goog-Algorithm=none" if self.command == "PUT" else "")
            status, headers, body = request(port, self.command, target, body, headers)
            if self.command == "PUT" and status == 200:
                headers, body = {"ETag": '"{}"'.format(json.loads(body)["etag"].strip('"'))}, b""
            headers.pop("Transfer-Encoding", None)
            self.send_response(status)
            for name, value in ({"Content-Length": len(body)} | headers).items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body)

        do_GET = do_HEAD = do_PUT = do_DELETE = forward

        def log_message(self, *_):
            pass

    proxy = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=proxy.serve_forever, daemon=True).start()
    return proxy.server_port


def azure_request(port, method, path, query, more=None):
    """Sends a request without a body, signed with the key of the account."""
    headers = {"x-ms-date": email.utils.formatdate(usegmt=True), "x-ms-version": "2023-11-03"} | (more or {})
    lines = [method, *[""] * 11, *(f"{name}:{value}" for name, value in sorted(headers.items()))]
    lines += [f"/{ACCOUNT}/{ACCOUNT}/{path}", *(f"{name}:{value}" for name, value in sorted(query.items()))]
    signature = hmac.digest(base64.b64decode(KEY), "\n".join(lines).encode(), "sha256")
    headers["Authorization"] = f"SharedKey {ACCOUNT}:{base64.b64encode(signature).decode()}"
    target = f"/{ACCOUNT}/{path}?" + "&".join(f"{name}={value}" for name, value in query.items())
    status, _, body = request(port, method, target, None, headers)
    assert status < 300, body
    return body.decode()


def try_holder(program, directory, address, endpoint, credentials, listing, archive=None):
    def run(*arguments, home="home"):
        variables = {"PATH": os.environ["PATH"], "HOME": str(directory), "SOUVERAIN_HOME": str(directory / home)}
        done = subprocess.run([program, *arguments], cwd=directory, env=variables, capture_output=True, text=True, check=False)
        assert done.returncode == 0, (arguments, done.stdout, done.stderr)
        return done

    (directory / "credentials").touch(0o600)
    (directory / "credentials").write_text(credentials)
    (directory / "data").mkdir()
    access = ["--endpoint", endpoint, "--credentials", "credentials"]
    run("init")
    assert "Warning" not in run("copy", "add", "vault", address, *access).stderr
    roots = []
    for name, size in [("large", 20 << 20), ("small", 100)]:
        (directory / "data" / name).write_bytes(os.urandom(size))
        roots.append(run("export", "data").stdout.strip())
        sent = json.loads(run("--json", "copy", roots[-1], "--to", "vault").stdout)["bytes"]
        assert size < sent < size + (1 << 20)
    run("copy", "test", "--all")
    run("drill", "latest", "--from", "vault")
    recover = ["recover", "--from", address, "-i", "home/identity.txt", *access]
    if archive:
        archive(roots[1])
    restored = run(*recover, "--into", "restored", home="none")
    assert ("is archived" in restored.stderr) == bool(archive), restored.stderr
    subprocess.run(["diff", "-r", "data", "restored"], cwd=directory, check=True)
    run(*recover, "--new-home", home="new")
    run("copy", "test", "--all", home="new")
    assert ".car" in listing()
    run("forget", *roots, "--all", "--yes", home="new")
    assert ".car" not in listing(), listing()
    assert ".json" not in listing(), listing()
    print(f"{address} works")


def try_google(program, server, directory):
    port = free_port()
    (directory / "buckets/backups").mkdir(parents=True)
    options = f"-scheme http -host 127.0.0.1 -port {port} -public-host 127.0.0.1:{port} -backend memory -data buckets -log-level error"
    with running([server, *options.split()], port, directory, {}):
        endpoint = f"http://127.0.0.1:{google_proxy(port)}"

        def listing():
            return request(port, "GET", "/backups")[2].decode()

        try_holder(program, directory, "gs://backups/shop", endpoint, "GOOGLE_BEARER_TOKEN=made-up\n", listing)


def try_azure(program, server, directory):
    port = free_port()
    options = f"--blobHost 127.0.0.1 --blobPort {port} --inMemoryPersistence --disableTelemetry --silent"
    with running([server, *options.split()], port, directory, {"AZURITE_ACCOUNTS": f"{ACCOUNT}:{KEY}"}):
        azure_request(port, "PUT", "backups", {"restype": "container"})

        def listing():
            return azure_request(port, "GET", "backups", {"restype": "container", "comp": "list"})

        def archive(root):
            names = [part.split("<")[0] for part in listing().split("<Name>")[1:]]
            record = next(name for name in names if root in name)
            azure_request(port, "PUT", f"backups/{record}", {"comp": "tier"}, {"x-ms-access-tier": "Archive"})

        credentials = f"AZURE_STORAGE_ACCOUNT_NAME={ACCOUNT}\nAZURE_STORAGE_ACCOUNT_KEY={KEY}\n"
        try_holder(program, directory, "az://backups/shop", f"http://127.0.0.1:{port}/{ACCOUNT}", credentials, listing, archive)


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    for attempt, server in zip([try_google, try_azure], install(), strict=True):
        with tempfile.TemporaryDirectory() as directory:
            attempt(Path(sys.argv[1]).resolve(), server, Path(directory))


if __name__ == "__main__":
    main()
