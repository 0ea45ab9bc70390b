"""The example runs on each server, and on a SQLite copy of the delivery of one tenant."""

import os
import secrets

import pytest
from support import PROJECT, Server, create_database

DELIVER = """
souverain init
python3 -m flask seed
souverain subject map env:DATABASE_URL
age-keygen -o acme.key
mkdir tenants
souverain tenant add acme --id 1 --to $(age-keygen -y acme.key)
souverain plan add nightly env:DATABASE_URL --each-tenant tenants.id
souverain run nightly
souverain --home tenants/acme car export latest delivery.car
"""

VISIT = """
import re
from datetime import date

from app import app
from models import Order, engine
from sqlalchemy.orm import Session

def log_in(email):
    token = re.search(r'name="form_token" value="(\\w+)"', client.get("/login").text)[1]
    return client.post("/login", data={"email": email, "password": "atelier", "form_token": token}).status_code

with Session(engine) as database, database.begin():
    database.add(Order(tenant_id=1, user_id=1, item="Stool", placed=date(2024, 2, 29)))
client = app.test_client()
print(engine.name, log_in("carol@birch.example"), log_in("alice@acme.example"))
print(*re.findall(r'<th scope="row">(.*?)</th><td>(\\w+)</td><td>[\\d-]{10}<', client.get("/").text))
"""

REQUESTS = """
import io
import re
import zipfile

from app import app
from models import Order, User, engine
from souverain.flask import _views
from sqlalchemy import select

def submit(path, page, **fields):
    return client.post(path, data=dict(re.findall(r'name="(\\w+)" value="([^"]*)"', page.text), **fields), follow_redirects=True)

_views.WAIT_S = 300
client = app.test_client()
submit("/login", client.get("/login"), email="bob@acme.example", password="atelier")
submit("/my-data/export", client.get("/my-data/"))
archive = zipfile.ZipFile(io.BytesIO(client.get("/my-data/export/download").data))
text = b"".join(map(archive.read, archive.namelist())).decode()
print(*sorted(set(re.findall(r"\\w+@\\w+.example|Swivel chair|Oak desk|scrypt", text))))
page = submit("/my-data/erasure", submit("/my-data/erasure/preview", client.get("/my-data/")))
print(re.search("<h1>(.*)</h1>", page.text)[1])
with engine.connect() as database:
    print(*sorted(database.scalars(select(User.name))), len(database.scalars(select(Order.id)).all()))
"""

EXAMPLES = PROJECT / "cli/python/examples"
VARIABLES = {
    "PYTHONPATH": f"{os.environ['PYTHONPATH']}:{EXAMPLES}",
    "PYTHONDONTWRITEBYTECODE": "1",
    "FLASK_APP": str(EXAMPLES / "app.py"),
    "SECRET_KEY": secrets.token_hex(),
    "SOUVERAIN_TOKEN": "unused",
}


@pytest.fixture(scope="module", params=["POSTGRES_URL", "MYSQL_URL", "MARIADB_URL"])
def provider(request, tmp_path_factory):
    """Sets the example up, and writes a delivery of Acme."""
    folder = tmp_path_factory.mktemp("provider")
    server = Server(folder, DATABASE_URL=create_database(request.param), SOUVERAIN_TENANTS=str(folder / "tenants"), **VARIABLES)
    server.shell(DELIVER)
    return server


def test_example_runs_on_a_sqlite_copy_of_a_delivery(provider, tmp_path):
    tenant = Server(tmp_path, DATABASE_URL=f"sqlite:///{tmp_path}/acme.sqlite", **VARIABLES)
    (tenant.folder / "visit.py").write_text(VISIT)
    tenant.shell(f"souverain import '{provider.folder}/delivery.car' -i '{provider.folder}/acme.key' --into sqlite:acme.sqlite")
    assert tenant.shell("python3 visit.py").splitlines()[0] == "sqlite 401 401"
    tenant.shell("sqlite3 acme.sqlite \"DELETE FROM orders WHERE item = 'Stool'\"")
    tenant.shell("python3 -m flask password alice@acme.example --password atelier")
    assert tenant.shell("python3 visit.py").splitlines() == [
        "sqlite 401 302",
        "('Oak desk', 'Alice') ('Desk lamp', 'Alice') ('Swivel chair', 'Bob') ('Stool', 'Alice')",
    ]


def test_user_of_the_example_gets_their_data_and_deletes_their_account(provider):
    (provider.folder / "visit.py").write_text(REQUESTS)
    with provider.running():
        output = provider.shell(f"SOUVERAIN_URL={provider.url} SOUVERAIN_TOKEN=$(souverain token create --scope subject portal) python3 visit.py")
    assert output.splitlines() == ["Swivel chair bob@acme.example", "Your account is deleted.", "Alice Carol David 5"]
