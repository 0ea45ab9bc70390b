"""Tables of Atelier, and their first rows."""

import os
from datetime import UTC, date, datetime

from sqlalchemy import ForeignKey, String, create_engine, make_url
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column, registry, relationship
from werkzeug.security import generate_password_hash

DRIVERS = {"sqlite": "sqlite", "mysql": "mysql+pymysql", "mariadb": "mariadb+pymysql"}

# Souverain reads the same variable, and knows nothing of Python's drivers.
url = make_url(os.environ["DATABASE_URL"])
engine = create_engine(url.set(drivername=DRIVERS.get(url.get_backend_name(), "postgresql+psycopg")))


class Base(DeclarativeBase):
    # MySQL needs a length.
    registry = registry(type_annotation_map={str: String(255)})


class Tenant(Base):
    __tablename__ = "tenants"
    id: Mapped[int] = mapped_column(primary_key=True)
    name: Mapped[str]
    orders: Mapped[list["Order"]] = relationship(order_by="Order.id")


class User(Base):
    __tablename__ = "users"
    id: Mapped[int] = mapped_column(primary_key=True)
    tenant_id: Mapped[int] = mapped_column(ForeignKey("tenants.id"))
    email: Mapped[str] = mapped_column(unique=True)
    name: Mapped[str]
    password_hash: Mapped[str]
    is_admin: Mapped[bool]
    tenant: Mapped[Tenant] = relationship()


class Order(Base):
    __tablename__ = "orders"
    id: Mapped[int] = mapped_column(primary_key=True)
    tenant_id: Mapped[int] = mapped_column(ForeignKey("tenants.id"))
    user_id: Mapped[int] = mapped_column(ForeignKey("users.id"))
    item: Mapped[str]
    placed: Mapped[date]
    user: Mapped[User] = relationship()


PEOPLE = {
    "Acme": {"Alice": ["Oak desk", "Desk lamp"], "Bob": ["Swivel chair"]},
    "Birch": {"Carol": ["Bookshelf"], "David": ["Whiteboard", "Filing cabinet"]},
}


def seed(password: str) -> list[str]:
    """Creates the tables with two tenants, whose first users administer them. Returns the addresses of the new users."""
    Base.metadata.create_all(engine)
    addresses: list[str] = []
    password_hash = generate_password_hash(password)
    with Session(engine) as database, database.begin():
        if database.query(Tenant).count():
            return addresses
        for company, people in PEOPLE.items():
            tenant = Tenant(name=company)
            database.add(tenant)
            for number, (name, items) in enumerate(people.items()):
                addresses.append(f"{name}@{company}.example".lower())
                user = User(tenant=tenant, email=addresses[-1], name=name, password_hash=password_hash, is_admin=number == 0)
                tenant.orders += [Order(user=user, item=item, placed=datetime.now(UTC).date()) for item in items]
    return addresses
