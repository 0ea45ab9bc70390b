"""A real server on a real database. SOUVERAIN names the program, and POSTGRES_URL, MYSQL_URL and MARIADB_URL servers on which the
tests may create databases."""

import secrets
from dataclasses import dataclass

import psycopg
import pytest
from support import TIMEOUT_S, Relay, Server, create_database, documented

import souverain.flask._erased
import souverain.flask._views
from souverain import Client

TABLES = """
CREATE TABLE tenants (id serial PRIMARY KEY);
CREATE TABLE users (id serial PRIMARY KEY, email text NOT NULL, login text UNIQUE, password text);
CREATE TABLE memberships (id serial PRIMARY KEY, tenant_id int NOT NULL REFERENCES tenants, user_id int NOT NULL REFERENCES users);
CREATE TABLE orders (id serial PRIMARY KEY, tenant_id int NOT NULL REFERENCES tenants, user_id int NOT NULL REFERENCES users, item text);
"""


@dataclass
class Member:
    id: int
    tenant_id: int
    email: str


@pytest.fixture(scope="session")
def database_url():
    return create_database("POSTGRES_URL")


@pytest.fixture(scope="session")
def database(database_url):
    with psycopg.connect(database_url, autocommit=True) as connection:
        connection.execute(TABLES)
        yield connection


@pytest.fixture(scope="session")
def server(tmp_path_factory, database, database_url):
    """Prepares the server with the commands of the manual, but without a schedule."""
    server = Server(tmp_path_factory.mktemp("server"), DATABASE_URL=database_url)
    commands = documented("sh", "subject map").replace(" --schedule '15 3 * * *'", "")
    server.application_token = server.shell(f'{{ {commands}\n}} >&2; echo "$SOUVERAIN_TOKEN"')
    with server.running():
        yield server


@pytest.fixture
def operator(server):
    return Client(server.url, server.token, timeout=TIMEOUT_S)


@pytest.fixture
def relay(server):
    with Relay(server.url) as relay:
        yield relay


@pytest.fixture
def add_member(database):
    """Adds a user with one order, by default in a new tenant."""

    def add(tenant_id=None, user=None, login=None):
        tenant_id = tenant_id or database.execute("INSERT INTO tenants DEFAULT VALUES RETURNING id").fetchone()[0]
        email = user.email if user else f"{secrets.token_hex(4)}@example.org"
        insert = "INSERT INTO users (email, login, password) VALUES (%s, %s, 'hunter2') RETURNING id"
        user_id = user.id if user else database.execute(insert, [email, login]).fetchone()[0]
        database.execute("INSERT INTO memberships (tenant_id, user_id) VALUES (%s, %s)", [tenant_id, user_id])
        item = f"lamp-{tenant_id}-{user_id}."
        database.execute("INSERT INTO orders (tenant_id, user_id, item) VALUES (%s, %s, %s)", [tenant_id, user_id, item])
        return Member(user_id, tenant_id, email)

    return add


@pytest.fixture(autouse=True)
def patience(monkeypatch):
    """Lets pages wait for their jobs on a busy machine too."""
    monkeypatch.setattr(souverain.flask._views, "WAIT_S", TIMEOUT_S)
    monkeypatch.setattr(souverain.flask._erased, "TIMEOUT_S", TIMEOUT_S)
