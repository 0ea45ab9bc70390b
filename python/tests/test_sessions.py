"""Sessions of a deleted account, in an application with the ten lines of the manual and several processes."""

import re

import flask_login
import pytest
from flask import Flask, session
from support import TIMEOUT_S, closed_port, documented
from test_blueprint import Browser, verdict

from souverain import Client, Error
from souverain.flask import create_blueprint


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


def test_blueprint_alone_ends_a_session_and_leaves_public_pages_cacheable(server, add_member):
    member, app = add_member(), Flask("plain")
    app.add_url_rule("/login", "login", lambda: str(session.update(id=member.id)))
    app.add_url_rule("/", "home", lambda: "public")
    client = Client(server.url, server.application_token, timeout=TIMEOUT_S)
    app.register_blueprint(create_blueprint(client, user_column="users.id", user=lambda: session.get("id"), tenant=lambda: member.tenant_id))
    laptop, phone = Browser(app), Browser(app)
    for browser in (laptop, phone):
        browser.client.get("/login")
    assert "Vary" not in phone.client.get("/").headers
    form = phone.get()
    laptop.delete_account()
    assert phone.submit("export", form).status_code == 401
    phone.client.get("/login")
    assert phone.get().status_code == 200
