"""The example runs on a SQLite copy of the delivery of one tenant."""

import os
import secrets

import psycopg
from support import PROJECT, Server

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


def test_example_runs_on_a_sqlite_copy_of_a_delivery(tmp_path):
    name = f"atelier_{secrets.token_hex(4)}"
    with psycopg.connect(os.environ["POSTGRES_URL"], autocommit=True) as connection:
        connection.execute(f"CREATE DATABASE {name}")
    examples = PROJECT / "python/examples"
    variables = {
        "PYTHONPATH": f"{os.environ['PYTHONPATH']}:{examples}",
        "PYTHONDONTWRITEBYTECODE": "1",
        "FLASK_APP": str(examples / "app.py"),
        "SECRET_KEY": secrets.token_hex(),
        "SOUVERAIN_TOKEN": "unused",
    }
    url = f"{os.environ['POSTGRES_URL'].rpartition('/')[0]}/{name}"
    Server(tmp_path, DATABASE_URL=url, SOUVERAIN_TENANTS=str(tmp_path / "tenants"), **variables).shell(DELIVER)

    (tmp_path / "own").mkdir()
    tenant = Server(tmp_path / "own", DATABASE_URL=f"sqlite:///{tmp_path}/own/acme.sqlite", **variables)
    (tenant.folder / "visit.py").write_text(VISIT)
    tenant.shell("souverain import ../delivery.car -i ../acme.key --into sqlite:acme.sqlite")
    assert tenant.shell("python3 visit.py").splitlines() == [
        "sqlite 401 302",
        "('Oak desk', 'Alice') ('Desk lamp', 'Alice') ('Swivel chair', 'Bob') ('Stool', 'Alice')",
    ]
