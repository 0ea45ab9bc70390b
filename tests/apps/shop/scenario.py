"""Users 1 to 3 belong to tenant 1, and 4 to 6 to tenant 2. The users 3 and 6 have the same e-mail address."""

import json
from pathlib import Path

from alembic import command
from alembic.config import Config
from sqlalchemy import select
from werkzeug.security import generate_password_hash

from planting import NEW_PASSWORD, OLD_PASSWORD, Person, plant, token

from .models import Address, ApiKey, Base, Country, Order, Tenant, Upload, User
from .web import app, database

alembic = Config()
alembic.set_main_option("script_location", str(Path(__file__).with_name("migrations")))


def create():
    command.upgrade(alembic, "head")
    for number, name, currency, country in [(1, "Larkspur Teas", "EUR", "France"), (2, "Moorhen Cycles", "CHF", "Switzerland")]:
        settings = {"currency": currency, "language": "English", "smtp": {"port": 587, "password": token(number)}}
        tenant = Tenant(name=plant(name, "content", number), settings=json.dumps(settings))
        country = Country(name=country)
        for person in range(3 * number - 2, 3 * number + 1):
            create_user(Person(person, number), tenant, country)


def create_user(person, tenant, country):
    user = User(
        tenant=tenant,
        address=Address(street=person.street(), city="Annecy", country=country),
        email=person.email() if person.number % 3 else plant("twice@courrier.test", "common"),
        full_name=person.name(),
        phones=[person.phone()],
        password_hash=person.secret(generate_password_hash(OLD_PASSWORD, "scrypt:1024:8:1")),
        role="admin" if person.number % 3 == 1 else "customer",
    )
    database.add(user)
    database.flush()
    file = Path("uploads", str(tenant.id), f"scan-{user.id}.txt")
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(f"Passport of {person.name()}")
    database.add_all([Upload(user_id=user.id, path=str(file.relative_to("uploads"))), ApiKey(user_id=user.id, key=person.token())])
    for provider in ["Stripe", "PayPal"]:
        payment = {"provider": provider, "holder": person.name(), "client_secret": person.token()}
        database.add(Order(tenant_id=tenant.id, user_id=user.id, total=19.5 * user.id, payment=payment))
    assert log_in(user, OLD_PASSWORD, person.ip())


def log_in(user, password, ip="127.0.0.1"):
    form = {"email": user.email, "password": password}
    status = app.test_client().post(f"/{user.tenant_id}/login", data=form, environ_base={"REMOTE_ADDR": ip}).status_code
    assert status in [302, 401], status
    return status == 302


def use(user_id):
    command.check(alembic)
    rows = {mapper.class_.__tablename__: len(database.scalars(select(mapper)).all()) for mapper in Base.registry.mappers}
    user = database.get(User, user_id)
    passwords = [name for name, password in [("old", OLD_PASSWORD), ("new", NEW_PASSWORD)] if log_in(user, password)]
    client = app.test_client()
    with client.session_transaction() as session:
        session["user"] = user.id
    # A masked copy has no files.
    paths = ["/account", "/admin/orders", *(["/upload"] if Path("uploads").exists() else [])]
    pages = {path: client.get(path).status_code for path in paths}
    order = Order(tenant_id=user.tenant_id, user_id=user.id, total=1, payment={"provider": "Stripe"})
    database.add(order)
    database.commit()
    return {"rows": rows, "passwords": passwords, "pages": pages, "inserted": order.id}
