"""Sessions of a deleted account, in an application with the ten lines of the manual and several processes."""

import hmac
import re
import time

import flask_login
import pytest
from flask import Flask, abort, request, session
from support import TIMEOUT_S, closed_port, documented
from test_blueprint import Browser, verdict

from souverain import Client, Error, Unreachable
from souverain.flask import _erased, create_blueprint


def open_portal(server, link):
    secret = re.search("link=([^&]+)", link)[1]
    return Client(server.url, secret, timeout=TIMEOUT_S)._transport.call("POST", "/portal/api/login")


def test_no_earlier_session_works_when_the_id_is_used_again(server, add_member, monkeypatch, tmp_path):
    member, user = add_member(), flask_login.UserMixin()
    vars(user).update(vars(member), is_admin=True)
    users = {str(member.id): user}
    monkeypatch.setenv("SOUVERAIN_TOKEN", server.application_token)

    def start(url=server.url):
        monkeypatch.setenv("SOUVERAIN_URL", url)
        app = Flask("new", instance_path=str(tmp_path))
        flask_login.LoginManager(app).user_loader(users.get)
        app.add_url_rule("/login", "login", lambda: str(flask_login.login_user(user, remember=True)))
        app.add_url_rule("/", "home", lambda: str(flask_login.current_user.is_authenticated))
        exec(documented("python", "create_blueprint"), {"app": app})  # noqa: S102
        return Browser(app).app

    def is_in(browser):
        return browser.client.get("/", follow_redirects=True).text == "True"

    def log_in(app):
        browser = Browser(app)
        browser.client.get("/login")
        assert is_in(browser)
        return browser

    other = start()
    laptop, phone, closed, probing, late = log_in(start()), *(log_in(other) for _ in range(4))
    assert open_portal(server, phone.submit("copies").location)
    link = phone.submit("copies").location
    assert verdict(laptop.delete_account()) == (200, "Your account is deleted.")
    with pytest.raises(Error, match="401"):
        open_portal(server, link)

    users.clear()
    for browser in (closed, probing):
        browser.client.delete_cookie("session")
    assert not is_in(probing)
    users[str(member.id)] = user
    assert [is_in(browser) for browser in (laptop, phone, closed, probing) * 2] == [False] * 8
    newcomer = log_in(other)
    newcomer.client.delete_cookie("session")
    assert is_in(newcomer) and newcomer.get().status_code == 200

    with closed_port() as url:
        late.client.application = newcomer.client.application = start(url)
        assert is_in(newcomer) and not is_in(late)
        (tmp_path / "souverain-erased.json").unlink()
        newcomer.client.application = without_list = start(url)
        assert not is_in(newcomer) and is_in(log_in(without_list))


def test_blueprint_alone_ends_a_session_and_leaves_public_pages_cacheable(server, add_member):
    member, app = add_member(), Flask("plain")
    app.add_url_rule("/login", "login", lambda: str(session.update(id=member.id)))
    app.add_url_rule("/", "home", lambda: "public")
    client = Client(server.url, server.application_token, timeout=TIMEOUT_S)
    callbacks = {"user": lambda: session.get("id"), "tenant": lambda: member.tenant_id}
    app.register_blueprint(create_blueprint(client, user_column="users.id", end_sessions=False, **callbacks))
    laptop, phone = Browser(app), Browser(app)
    for browser in (laptop, phone):
        browser.client.get("/login")
    assert "Vary" not in phone.client.get("/").headers
    form = phone.get()
    laptop.delete_account()
    assert phone.submit("export", form).status_code == 401
    phone.client.get("/login")
    assert phone.get().status_code == 200


class Site:
    """Application whose error pages show the user, with a list of erasures in place of a server."""

    def __init__(self, folder):
        self.users = {name: flask_login.UserMixin() for name in "ab"}
        for name, user in self.users.items():
            user.id = name
        self.accounts = []
        self.error = None
        client = Client("http://127.0.0.1:1", "unused")
        client.read_erased_accounts = self.answer
        app = Flask("site", instance_path=str(folder))
        flask_login.LoginManager(app).user_loader(self.users.get)
        app.add_url_rule("/login/<name>", "login", lambda name: str(flask_login.login_user(self.users[name], remember=name == "a")))
        app.before_request(lambda: abort(404) if request.path == "/refused" else None)
        app.register_error_handler(404, lambda _: f"{flask_login.current_user.get_id()} at {request.full_path}")
        app.register_blueprint(
            create_blueprint(client, user_column="users.id", user=lambda: flask_login.current_user.get_id(), tenant=None)
        )
        self.browser = Browser(app).client
        self.get("/login/a")

    def answer(self, **_):
        if self.error:
            raise self.error
        return {"key": "k", "now_ms": time.time() * 1000, "accounts": self.accounts, "more": False}

    def erase_and_use_again(self):
        self.accounts.append({"number": 1, "hash": hmac.new(b"k", b"users.id=a", "sha256").hexdigest(), "time_ms": time.time() * 1000})

    def get(self, path):
        return self.browser.get(path, follow_redirects=True).text


@pytest.mark.parametrize("path", ["/missing?x=1", "/refused?x=1"])
def test_error_page_does_not_show_the_new_user_of_an_id(tmp_path, path):
    site = Site(tmp_path)
    site.erase_and_use_again()
    assert site.get(path) == f"None at {path}"


def test_later_login_of_another_user_does_not_date_remember_me(tmp_path):
    site = Site(tmp_path)
    site.erase_and_use_again()
    user = site.users.pop("a")
    site.get("/login/b")
    site.users.clear()
    site.users["a"] = user
    assert site.get("/").startswith("None")


def test_erasure_counts_right_after_a_restart_of_the_server(tmp_path):
    site = Site(tmp_path)
    site.error = Unreachable("refused")
    assert site.get("/").startswith("a")
    site.error = None
    site.erase_and_use_again()
    time.sleep(_erased.FRESH_S)
    assert site.get("/").startswith("None")


def test_log_names_the_effect_of_an_older_server(tmp_path, caplog):
    site = Site(tmp_path)
    site.error = Error("there is no such operation", status=404)
    assert site.get("/").startswith("a") and "their sessions do not end" in caplog.text
