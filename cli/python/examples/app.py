"""Atelier, a small application in which companies order furniture. README.md says how to run it."""

import hmac
import os
import secrets

import click
from flask import Flask, abort, g, redirect, render_template, request, session, url_for
from flask.typing import ResponseReturnValue
from models import User, engine, seed
from sqlalchemy import select
from sqlalchemy.orm import Session
from werkzeug.security import check_password_hash, generate_password_hash

from souverain import Client
from souverain.flask import create_blueprint

app = Flask(__name__)
app.config.update(SECRET_KEY=os.environ["SECRET_KEY"], SESSION_COOKIE_SAMESITE="Lax")

# This is all that Souverain needs.
app.register_blueprint(create_blueprint(
    Client(),
    user_column="users.id",
    user=lambda: g.user.id if g.user else None,
    tenant=lambda: g.user.tenant_id,
    is_admin=lambda: g.user.is_admin,
    log_out=lambda: log_out_user(),
    login_view="log_in",
    company="Atelier",
))


@app.before_request
def load_user() -> None:
    g.database = Session(engine)
    g.user = g.database.get(User, session["user"]) if "user" in session else None
    g.french = request.accept_languages.best_match(["en", "fr"]) == "fr"


@app.teardown_request
def close_database(_error: BaseException | None) -> None:
    if "database" in g:
        g.database.close()


@app.get("/")
def orders() -> ResponseReturnValue:
    return render_template("orders.html") if g.user else redirect(url_for("log_in"))


@app.route("/login", methods=["GET", "POST"])
def log_in() -> ResponseReturnValue:
    if request.method != "POST":
        return render_template("login.html")
    check_form()
    user = g.database.scalar(select(User).filter_by(email=request.form["email"].strip().lower()))
    if not user or not check_password_hash(user.password_hash, request.form["password"]):
        return render_template("login.html", is_wrong=True), 401
    session.clear()
    session["user"] = user.id
    return redirect(url_for("orders"))


@app.post("/logout")
def log_out() -> ResponseReturnValue:
    check_form()
    log_out_user()
    return redirect(url_for("log_in"))


def log_out_user() -> None:
    session.clear()
    g.user = None


@app.template_global()
def form_token() -> str:
    return str(session.setdefault("form_token", secrets.token_hex(16)))


def check_form() -> None:
    if not hmac.compare_digest(request.form.get("form_token", "").encode(), form_token().encode()):
        abort(400)


@app.cli.command("seed")
def seed_command() -> None:
    """Create the tables, two tenants and four users."""
    for address in seed("atelier"):
        click.echo(f"{address} has the password atelier")


@app.cli.command("password")
@click.argument("email")
@click.password_option()
def password_command(email: str, password: str) -> None:
    """Give a user a new password."""
    with Session(engine) as database, database.begin():
        user = database.scalar(select(User).where(User.email == email))
        if user is None:
            raise click.ClickException(f"no user has the address {email}")
        user.password_hash = generate_password_hash(password)
