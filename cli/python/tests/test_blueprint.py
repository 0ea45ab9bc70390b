"""The blueprint in small applications, against the real server and PostgreSQL."""

import html
import io
import re
import time
import zipfile
from types import SimpleNamespace

import flask_login
import psycopg
import pytest
from flask import Flask, redirect
from flask_wtf import CSRFProtect
from jinja2 import DictLoader
from support import TIMEOUT_S, closed_port, documented

from souverain import Client, JobFailed
from souverain.flask import _views, create_blueprint
from souverain.flask._pages import Pages

POSTS = ["export", "erasure/preview", "erasure", "copies"]
GETS = ["", "export", "export/download", "erasure/preview", "erasure"]


class Browser:
    def __init__(self, app):
        app.config.update(SECRET_KEY="of the test", TESTING=True)
        self.app, self.client = app, app.test_client()

    def get(self, path="", **headers):
        return self.client.get(f"/my-data/{path}", headers=headers, follow_redirects=True)

    def submit(self, path, page=None, **typed):
        """Sends the hidden fields of a page, by default those of the first one."""
        fields = dict(re.findall(r'name="(\w+)" value="([^"]*)"', (page or self.get()).text))
        return self.client.post(f"/my-data/{path}", data=fields | typed, follow_redirects=path != "copies")

    def delete_account(self):
        return self.submit("erasure", self.submit("erasure/preview"))


def verdict(page):
    return page.status_code, html.unescape(re.search("<h1>(.*)</h1>", page.text)[1])


def unzipped(page):
    with zipfile.ZipFile(io.BytesIO(page.data)) as archive:
        return "".join(archive.read(name).decode() for name in archive.namelist())


@pytest.fixture
def visit(server):
    """Returns a browser of a member. Tests change its attributes `user`, `tenant` and `is_admin`."""

    def visit(member, url=server.url, user_column="users.id", **options):
        browser = Browser(Flask("shop"))
        vars(browser).update(user=member.id, tenant=member.tenant_id, is_admin=False)
        functions = {name: lambda name=name: getattr(browser, name) for name in ("user", "tenant", "is_admin")}
        functions["log_out"] = lambda: setattr(browser, "user", None)
        client = Client(url, server.application_token, timeout=TIMEOUT_S, retries=0)
        browser.app.register_blueprint(create_blueprint(client, user_column=user_column, **functions | options))
        return browser

    return visit


@pytest.fixture
def orders(database):
    return lambda member: database.execute("SELECT count(*) FROM orders WHERE user_id = %s", [member.id]).fetchone()[0]


def test_ten_lines_of_the_manual_work_with_flask_login_and_flask_wtf(server, add_member, orders, monkeypatch, tmp_path):
    member, app = add_member(), Flask("new", instance_path=str(tmp_path))
    user = flask_login.UserMixin()
    vars(user).update(vars(member), is_admin=True)
    CSRFProtect(app)
    flask_login.LoginManager(app).user_loader(lambda _: user)
    app.get("/login")(lambda: str(flask_login.login_user(user)))
    monkeypatch.setenv("SOUVERAIN_URL", server.url)
    monkeypatch.setenv("SOUVERAIN_TOKEN", server.application_token)
    code = documented("python", "create_blueprint")
    assert len(code.splitlines()) <= 10
    exec(code.replace("Client()", f"Client(timeout={TIMEOUT_S})"), {"app": app})  # noqa: S102
    browser = Browser(app)
    assert browser.get().status_code == 401
    browser.client.get("/login")
    assert verdict(browser.submit("export")) == (200, "Your data is ready.")
    assert member.email in unzipped(browser.get("export/download"))
    assert browser.submit("copies").location.startswith(f"{server.url}/portal#")
    assert verdict(browser.delete_account()) == (200, "Your account is deleted.")
    assert orders(member) == 0 and browser.get().status_code == 401


def test_trial_of_the_manual_names_a_table_that_would_stay_behind(server, database, add_member):
    command = documented("sh", "--dry-run").replace("id=1", f"id={add_member().tenant_id}")
    server.shell(command)
    database.execute("CREATE TABLE playlists AS SELECT 'jazz' AS name")
    try:
        said = server.shell(f"{command.strip()} 2>&1").splitlines()
        assert any("stay behind" in line and "playlists" in line for line in said)
    finally:
        database.execute("DROP TABLE playlists")


def test_each_route_needs_a_login_a_tenant_and_a_csrf_token(visit, relay, add_member):
    member = add_member()
    browser, other = visit(member, relay.url), visit(member, relay.url)
    rules = {rule.rule for rule in browser.app.url_map.iter_rules() if rule.endpoint.startswith("souverain.")}
    assert rules == {f"/my-data/{path}" for path in GETS + POSTS}
    browser.is_admin = True
    form, foreign = browser.get(), other.get()
    assert (form.headers["Cache-Control"], form.headers["X-Frame-Options"]) == ("no-store", "SAMEORIGIN")
    for page in (foreign, SimpleNamespace(text=""), SimpleNamespace(text='name="souverain_csrf" value="é"')):
        assert {browser.submit(path, page).status_code for path in POSTS} == {400}
    for browser.user, browser.tenant in [(member.id + 1, member.tenant_id), (member.id, member.tenant_id + 1)]:
        assert {browser.submit(path, form).status_code for path in POSTS} == {400}
    for browser.user, browser.tenant, status in [(None, 1, 401), ("", 1, 401), (member.id, None, 403), (member.id, " ", 403)]:
        assert {browser.get(path).status_code for path in GETS} | {browser.submit(path, form).status_code for path in POSTS} == {status}
    assert all(request.startswith("GET /api/v1/erased-accounts") for request in relay.requests)


def test_only_an_administrator_gets_the_portal_of_its_tenant(visit, operator, add_member):
    member = add_member()
    browser = visit(member)
    for browser.is_admin in (False, None, "false", str.upper):
        assert "Our copies" not in browser.get().text and browser.submit("copies").status_code == 403
    assert str(member.tenant_id) not in [tenant.get("id") for tenant in operator.list_tenants()]
    browser.is_admin = True
    assert "Our copies" in browser.get().text and "/portal#link=" in browser.submit("copies").location
    assert str(member.tenant_id) in [tenant.get("id") for tenant in operator.list_tenants()]


def test_download_has_only_this_user_in_this_tenant_and_resumes(visit, relay, operator, add_member, monkeypatch):
    member = add_member()
    colleague, elsewhere = add_member(member.tenant_id), add_member(user=member)
    browser = visit(member, relay.url)
    page = browser.submit("export")
    whole = browser.get("export/download")
    text = unzipped(whole)
    assert f"lamp-{member.tenant_id}-{member.id}." in text
    assert colleague.email not in text and f"lamp-{elsewhere.tenant_id}-" not in text and "hunter2" not in text
    secret = re.search(r"GET /downloads/(\S+)", relay.requests[-1])[1]
    with browser.client.session_transaction() as session:
        assert secret not in page.text + str(dict(session))
    rest = browser.get("export/download", **{"Range": "bytes=100-", "If-Range": whole.headers["ETag"]})
    assert (rest.status_code, rest.data, rest.content_range.start) == (206, whole.data[100:], 100)
    for browser.user, browser.tenant in [(colleague.id, member.tenant_id), (member.id, elsewhere.tenant_id)]:
        assert browser.get("export/download").status_code == 410
    browser.tenant = member.tenant_id
    with monkeypatch.context() as later:
        later.setattr(_views, "time", SimpleNamespace(time=lambda: time.time() + 3601))
        assert verdict(browser.get("export/download")) == (410, "This download has expired.")
    # An erasure by the operator ends the link on the server.
    erasure = {"who": {"identifier": member.email}, "tenant_id": str(member.tenant_id)}
    operator.wait_for_job(operator.erase_person(erasure))
    assert verdict(browser.get("export/download")) == (410, "This download has expired.")


def test_key_that_looks_like_another_row_or_person_names_only_its_user(visit, add_member):
    victim = add_member(login="victim")
    for login in (f"users.id={victim.id}", victim.email):
        member = add_member(victim.tenant_id, login=login)
        browser = visit(member, user_column="users.login")
        browser.user = login
        browser.submit("export")
        text = unzipped(browser.get("export/download"))
        assert member.email in text and f"lamp-{victim.tenant_id}-{victim.id}." not in text
    for browser.user in ("victim ", "victim\n", True, victim):
        with pytest.raises((ValueError, TypeError), match=r"user\(\)"):
            browser.get()


def test_deleting_needs_the_dry_run_and_keeps_what_other_tenants_need(visit, add_member, orders):
    member = add_member()
    elsewhere, browser = add_member(user=member), visit(member)
    assert browser.submit("erasure").status_code == 410
    preview = browser.submit("erasure/preview")
    assert verdict(preview) == (200, "Delete your account?") and "Kept for your other organisations" in preview.text
    assert browser.submit("erasure").status_code == 410 and orders(member) == 2
    assert verdict(browser.submit("erasure", preview)) == (200, "Your data in this organisation is deleted.")
    assert orders(member) == 1 and browser.user is None
    assert verdict(visit(elsewhere).delete_account()) == (200, "Your account is deleted.")
    assert verdict(visit(elsewhere).submit("erasure/preview")) == (200, "No data of yours can be removed here.")


def test_manual_erases_a_person_in_all_tenants(server, database, add_member, orders):
    member, manual = add_member(), {}
    add_member(user=member)
    exec(documented("python", "erase_everywhere"), manual)  # noqa: S102
    result = manual["erase_everywhere"](Client(server.url, server.application_token, timeout=TIMEOUT_S), member.id)
    assert (result["erased"], result["kept"], result["closed"], orders(member)) == (5, 0, True, 0)
    assert not database.execute("SELECT FROM users WHERE id = %s", [member.id]).fetchall()


def test_user_without_rows_in_the_tenant_is_not_told_to_try_again(visit, add_member, caplog):
    browser = visit(add_member())
    browser.tenant = add_member().tenant_id
    page = browser.submit("export")
    assert verdict(page) == (404, "No data of yours was found here, and nothing has changed.") and "Try again" not in page.text
    assert verdict(browser.submit("erasure/preview")) == (200, "No data of yours can be removed here.")
    assert "no database has a row of this person" in caplog.text


def test_row_that_the_user_only_refers_to_is_not_called_the_users(visit, add_member):
    rows = re.findall(r"(?s)<tr>(.*?)</tr>", visit(add_member()).submit("erasure/preview").text)
    assert ["your data only refers to it" in row for row in rows if ">tenants<" in row.replace("public.", "")] == [True]


def test_incomplete_download_says_so_on_the_page_in_the_file_and_in_the_log(visit, database, add_member, caplog):
    browser = visit(add_member())
    browser.submit("export")
    assert "incomplete" not in unzipped(browser.get("export/download")) + caplog.text
    database.execute("CREATE TABLE diaries (user_id int REFERENCES users)")
    try:
        assert verdict(browser.submit("export")) == (200, "Your data is ready, but may be incomplete.")
    finally:
        database.execute("DROP TABLE diaries")
    assert unzipped(browser.get("export/download")).count("This copy may be incomplete") == 2 and "is incomplete" in caplog.text


def test_application_asks_for_the_password_and_vetoes(visit, add_member, orders):
    member, vetoes = add_member(), {"export": redirect("/my-data/"), "copies": True}
    browser = visit(member, check_password=lambda password: password == "right" or "yes", veto=vetoes.get)
    browser.is_admin = True
    assert verdict(browser.submit("export")) == (200, "My data") and browser.submit("copies").status_code == 403
    preview = browser.submit("erasure/preview")
    assert 'type="password"' in preview.text
    for typed in ({}, {"password": "wrong"}):
        assert "The password is wrong" in browser.submit("erasure", preview, **typed).text
    vetoes["erasure"] = "Pay <first>."
    for path in ("erasure/preview", "erasure"):
        assert "Pay &lt;first&gt;." in browser.submit(path, preview, password="right").text
    assert orders(member) == 1
    vetoes.clear()
    assert verdict(browser.submit("erasure", preview, password="right")) == (200, "Your account is deleted.")


def test_client_without_a_token_fails_only_when_it_is_used(server, monkeypatch):
    monkeypatch.delenv("SOUVERAIN_TOKEN", raising=False)
    client = Client(server.url)
    create_blueprint(client, user_column="users.id", user=lambda: 7, tenant=None)
    with pytest.raises(ValueError, match="SOUVERAIN_TOKEN"):
        client.read_session()


def test_request_that_stays_open_is_not_called_deleted(visit, operator, database, add_member):
    member = add_member()
    browser = visit(member)
    database.execute("CREATE TABLE scribbles (text text)")
    try:
        preview = browser.submit("erasure/preview")
        assert "cannot be deleted automatically" in preview.text
        assert verdict(browser.submit("erasure", preview)) == (200, "Your request is not complete.")
    finally:
        database.execute("DROP TABLE scribbles")
    assert str(member.tenant_id) in [request.get("tenant_id") for request in operator.list_requests(open=True)]


def test_failed_erasure_is_not_called_deleted_and_only_the_log_has_its_cause(visit, database, add_member, orders, caplog):
    member = add_member()
    browser = visit(member)
    preview = browser.submit("erasure/preview")
    database.execute("""CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'frozen'; END $$;
        CREATE TRIGGER refuse BEFORE DELETE ON orders FOR EACH ROW EXECUTE FUNCTION refuse()""")
    try:
        page = browser.submit("erasure", preview)
    finally:
        database.execute("DROP FUNCTION refuse CASCADE")
    assert verdict(page) == (502, "Your request could not be completed.")
    assert orders(member) == 1 and browser.user == member.id
    assert "frozen" in caplog.text and "frozen" not in page.text


def test_slow_erasure_shows_its_result_only_to_its_session(visit, relay, database_url, add_member, monkeypatch):
    member = add_member()
    browser = visit(member, relay.url)
    preview = browser.submit("erasure/preview")
    with psycopg.connect(database_url) as blocker, monkeypatch.context() as hurry:
        blocker.execute("LOCK TABLE orders")
        hurry.setattr(_views, "WAIT_S", 0)
        page = browser.submit("erasure", preview)
        assert verdict(page) == (202, "Your request is being carried out.") and page.headers["Refresh"].endswith("/my-data/erasure")
    relay.faults = [0]
    assert verdict(browser.get("erasure")) == (503, "The result of your request is not known.")
    browser.user = member.id + 1
    assert verdict(browser.get("erasure")) == (200, "My data")
    browser.user = None
    assert verdict(browser.get("erasure")) == (200, "Your account is deleted.")


def test_server_that_is_down_or_full_gets_a_sentence(visit, add_member):
    with closed_port() as url:
        browser = visit(add_member(), url)
        browser.is_admin = True
        for path in ("export", "erasure/preview", "copies"):
            page = browser.submit(path)
            assert verdict(page) == (503, "The service for your data does not answer.") and "Try again" in page.text
    error = JobFailed("cannot write")
    error.job = {"results": [{"type": "subject_refused", "code": "disk-full"}]}
    with browser.app.test_request_context("/my-data/"):
        assert "the disk is full" in Pages("en").failure(error).get_data(as_text=True)


def test_application_chooses_language_layout_and_login_page(visit, add_member):
    member = add_member()
    assert verdict(visit(member).get(**{"Accept-Language": "de, fr-CA;q=0.8, en;q=0.5"})) == (200, "Mes données")
    browser = visit(member, language=lambda: "fr_FR", login_view="login")
    layout = "<title>{% block title %}{% endblock %} at Shop</title>{% block content %}{% endblock %}"
    browser.app.jinja_loader = DictLoader({"layout.html": layout, "souverain/base.html": documented("html", "extends")})
    browser.app.add_url_rule("/login", "login", lambda: "Who are you?")
    assert "<title>Mes données at Shop</title>" in browser.get().text
    browser.user = None
    assert browser.get().text == "Who are you?"


@pytest.mark.parametrize("wrong", [{"user_column": "id"}, {"user_column": "a=b.c"}, {"user": 7}, {"tenant": 42}, {"is_admin": True}])
def test_wrong_argument_fails_at_the_start(wrong):
    with pytest.raises((ValueError, TypeError), match=next(iter(wrong))):
        create_blueprint(Client(token="unused"), **{"user_column": "users.id", "user": lambda: 7, "tenant": None, **wrong})
