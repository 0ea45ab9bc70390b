"""The client against the real server, also through broken connections."""

import fcntl
import pickle
import random
import subprocess
import sys
import traceback

import psycopg
import pytest
from support import TIMEOUT_S, Relay, closed_port, documented

from souverain import Client, Error, JobFailed, Unreachable

BUSY = b"HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\n\r\n"
CUT = 200_000


@pytest.fixture(scope="module")
def snapshot(server):
    """Adds the tenant acme with a plan. Returns the CID of a snapshot, and its CAR file."""
    (server.folder / "acme").mkdir()
    (server.folder / "acme/noise").write_bytes(random.Random(1).randbytes(1 << 20))
    client = Client(server.url, server.token, timeout=TIMEOUT_S)
    recipient = server.shell("grep ^age home/recipients.txt")
    client.add_tenant({"name": "acme", "recipients": [recipient], "settings": {"roots": [f"{server.folder}/acme"]}})
    client.set_plan("acme", "files", {"sources": [f"{server.folder}/acme"]})
    cid = client.wait_for_job(client.start_job("acme", {"command": "run", "plan": "files"}))["snapshot"]
    return cid, b"".join(client.download_snapshot("acme", cid))


def through(relay, server, **options):
    return Client(relay.url, server.token, timeout=TIMEOUT_S, **options)


def test_example_of_the_manual_saves_a_snapshot_that_restores(server, snapshot):
    variables = {"SOUVERAIN_URL": server.url, "SOUVERAIN_TOKEN": server.token, "PYTHONPATH": ":".join(sys.path)}
    code = documented("python", "list_plans").replace("Client()", f"Client(timeout={TIMEOUT_S})")
    subprocess.run([sys.executable, "-B", "-c", code], cwd=server.folder, env=variables, check=True)
    server.shell("souverain --home elsewhere import files.car -i home/identity.txt --into restored; cmp restored/noise acme/noise")


def test_iterating_follows_the_cursors(operator):
    ids = {operator.create_token({"scopes": ["read"]})["token"]["id"] for _ in range(5)}
    page = operator.list_tokens(limit=2)
    assert len(page.items) == 2 and ids <= {token["id"] for token in page}
    assert [token["id"] for token in page] == [token["id"] for token in operator.list_tokens()]
    assert operator.list_tokens(cursor=page.next, limit=2).items[0]["id"] == list(page)[2]["id"]
    assert not any(incident.get("ended") for incident in operator.list_incidents(open=True))
    assert [operator.revoke_token(id) for id in ids] == [None] * 5


def test_error_has_status_detail_and_hint(server):
    with pytest.raises(Error) as caught:
        Client(server.url, server.application_token, timeout=TIMEOUT_S).list_tenants()
    error = pickle.loads(pickle.dumps(caught.value))
    assert error.status == 403 and "read" in error.detail and error.hint in str(error)
    assert (error.code, error.retryable) == ("permission-denied", False)


def test_failed_job_raises_its_failure(server, operator, snapshot):
    job = operator.start_job("acme", {"command": "export", "sources": [f"{server.folder}/acme/missing"]})
    assert [change["state"] for change in operator.follow_job(job["id"])][-1] == "failed"
    with pytest.raises(JobFailed, match="missing") as caught:
        operator.wait_for_job(job["id"])
    assert caught.value.job["state"] == "failed"
    assert (caught.value.code, caught.value.retryable) == ("no-such-file", False)


def test_waiting_ends_after_its_timeout_and_following_survives_a_broken_stream(server, operator, relay, database_url, add_member):
    member = add_member()
    with psycopg.connect(database_url) as blocker:
        blocker.execute("LOCK TABLE orders")
        job = operator.erase_person({"who": {"identifier": member.email}, "dry_run": True})
        with pytest.raises(TimeoutError):
            operator.wait_for_job(job, timeout=0.1)
    relay.faults = [200]
    assert [change["state"] for change in through(relay, server).follow_job(job["id"])][-1] == "done"
    assert len(relay.requests) == 2


def test_post_whose_answer_is_lost_happens_once(server, operator, relay):
    relay.faults = [0, BUSY, -10]
    token = through(relay, server).create_token({"name": "once", "scopes": ["read"]})["token"]
    assert len(relay.requests) == 4
    assert [other["id"] for other in operator.list_tokens() if other["name"] == "once"] == [token["id"]]


def test_delete_that_may_have_arrived_is_not_repeated(server, operator, relay):
    relay.faults = [0]
    with pytest.raises(Unreachable):
        through(relay, server).revoke_token(operator.create_token({"scopes": ["read"]})["token"]["id"])
    assert len(relay.requests) == 1


@pytest.mark.parametrize(
    ("answer", "status", "requests"),
    [
        (BUSY, 503, 2),
        (b"HTTP/1.1 429 Too Many Requests\r\nRetry-After: 60\r\n\r\n", 429, 1),
        (b"HTTP/1.1 404 Not Found\r\n\r\n[]", 404, 1),
        (b"HTTP/1.1 200 OK\r\n\r\n<html>", 200, 1),
        (b"SSH-2.0\r\n", None, 2),
    ],
)
def test_answer_of_something_else_is_an_error(server, relay, answer, status, requests):
    relay.faults = [answer] * 3
    with pytest.raises(Error) as caught:
        through(relay, server, retries=1).read_session()
    assert (caught.value.status, len(relay.requests)) == (status, requests) and caught.value.hint
    assert caught.value.code == ("unexpected-answer" if status else "unreachable")
    assert caught.value.retryable == (status in (503, 429, None))


def test_token_follows_no_redirect_and_takes_no_proxy(server, relay, monkeypatch):
    with Relay(server.url) as trap:
        for name in ("http_proxy", "https_proxy", "all_proxy"):
            monkeypatch.setenv(name, trap.url)
        monkeypatch.setenv("no_proxy", "")
        relay.faults = [f"HTTP/1.1 302 Found\r\nLocation: {trap.url}/\r\n\r\n".encode()]
        with pytest.raises(Error, match="redirect"):
            through(relay, server).read_session()
        with closed_port() as url, pytest.raises(Unreachable):
            Client(url.replace("http", "https"), server.token, retries=0).read_session()
        assert not trap.requests


def test_token_is_in_no_text():
    secret = "svt_" + "madeup"
    with closed_port() as url:
        client = Client(url, secret + "\n", retries=0)
        for fail in (client.read_session, lambda: Client(url, f"{secret}\nx"), lambda: Client(f"http://me:{secret}@localhost", "x")):
            with pytest.raises((Unreachable, ValueError)) as caught:
                fail()
            assert secret not in "".join(traceback.format_exception(caught.value)) + repr(caught.value) + repr(client) + repr(vars(client))


def test_value_stays_in_its_segment_of_the_path(server, relay):
    client = through(relay, server)
    with pytest.raises(Error):
        client.read_tenant("../tokens?é #")
    for name in ("", ".", "..", None):
        with pytest.raises(ValueError, match="path"):
            client.remove_plan("acme", name)
    assert [request.split()[1] for request in relay.requests] == ["/api/v1/tenants/..%2Ftokens%3F%C3%A9%20%23"]


def test_download_resumes_after_each_interruption(server, relay, snapshot, tmp_path):
    cid, content = snapshot
    relay.faults = [CUT] * 3
    assert through(relay, server, retries=1).download_snapshot("acme", cid).save(tmp_path / "a.car").read_bytes() == content
    assert ["Range: bytes=" in request for request in relay.requests] == [False, True, True, True]
    assert [file.name for file in tmp_path.iterdir()] == ["a.car"]


@pytest.mark.parametrize("has_changed", [False, True])
def test_failed_download_keeps_the_old_file_and_the_next_continues(server, relay, snapshot, tmp_path, has_changed):
    cid, content = snapshot
    file, origin = tmp_path / "a.car", tmp_path / "a.car.part.etag"
    file.write_text("old")
    relay.faults = [CUT]
    download = through(relay, server, retries=0).download_snapshot("acme", cid)
    with pytest.raises(Unreachable):
        download.save(file)
    assert file.read_text() == "old"
    if has_changed:
        (tmp_path / "a.car.part").write_bytes(bytes(2 << 20))
        origin.write_text(origin.read_text().replace(' "', ' "other'))
    assert download.save(file).read_bytes() == content
    assert "Range: bytes=" in relay.requests[1] and not origin.exists()


def test_download_without_room_leaves_no_file_under_its_name(server, operator, snapshot, tmp_path):
    cid, content = snapshot
    limit = f"import resource; resource.setrlimit(resource.RLIMIT_FSIZE, ({CUT}, {CUT}))"
    code = f"{limit}; import souverain; souverain.Client(timeout={TIMEOUT_S}).download_snapshot('acme', '{cid}').save('a.car')"
    variables = {"SOUVERAIN_URL": server.url, "SOUVERAIN_TOKEN": server.token, "PYTHONPATH": ":".join(sys.path)}
    ran = subprocess.run([sys.executable, "-B", "-c", code], cwd=tmp_path, env=variables, capture_output=True, text=True, check=False)
    assert "OSError: [Errno 27]" in ran.stderr and not (tmp_path / "a.car").exists()
    assert operator.download_snapshot("acme", cid).save(tmp_path / "a.car").read_bytes() == content


def test_refused_download_leaves_nothing_and_two_never_share_a_file(operator, snapshot, tmp_path):
    with pytest.raises(Error):
        operator.download_snapshot("nobody", snapshot[0]).save(tmp_path / "a.car")
    assert not list(tmp_path.iterdir())
    with (tmp_path / "a.car.part").open("w") as other, pytest.raises(Error, match="another download"):
        fcntl.flock(other, fcntl.LOCK_EX)
        operator.download_snapshot("acme", snapshot[0]).save(tmp_path / "a.car")
