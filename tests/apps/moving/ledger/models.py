import enum
from datetime import UTC, datetime

import sqlalchemy as sa
from sqlalchemy.dialects import mysql, postgresql
from sqlalchemy.orm import DeclarativeBase, mapped_column, relationship


class State(enum.Enum):
    open = 1
    Paid = 2


class Instant(sa.TypeDecorator[datetime]):
    """Time with a zone. Engines without zones store it in UTC."""

    impl = sa.DateTime
    cache_ok = True

    def load_dialect_impl(self, dialect: sa.Dialect) -> sa.DateTime:
        return mysql.DATETIME(fsp=6) if dialect.name == "mysql" else sa.DateTime(timezone=True)

    def process_bind_param(self, value: datetime | None, dialect: sa.Dialect) -> datetime | None:
        return value and value.astimezone(UTC)

    def process_result_value(self, value: datetime | None, dialect: sa.Dialect) -> datetime | None:
        return value and value.replace(tzinfo=value.tzinfo or UTC)


class Base(DeclarativeBase):
    pass


class Entry(Base):
    __tablename__ = "entry"
    id = mapped_column(sa.BigInteger().with_variant(sa.Integer, "sqlite"), primary_key=True)
    big = mapped_column(sa.BigInteger)
    binary = mapped_column(sa.LargeBinary)
    boolean = mapped_column(sa.Boolean)
    day = mapped_column(sa.Date)
    double = mapped_column(sa.Double)
    duration = mapped_column(sa.Interval, unique=True)
    float = mapped_column(sa.Float)
    instant = mapped_column(Instant, unique=True)
    integer = mapped_column("Order", sa.Integer)
    json = mapped_column(sa.JSON(none_as_null=True))
    local = mapped_column(sa.DateTime().with_variant(mysql.DATETIME(fsp=6), "mysql"), unique=True)
    pickle = mapped_column(sa.PickleType)
    price = mapped_column(sa.Numeric(12, 2), unique=True)
    rate = mapped_column(sa.Numeric(30, 10))
    second = mapped_column(sa.DateTime)
    small = mapped_column(sa.SmallInteger)
    state = mapped_column(sa.Enum(State))
    string = mapped_column(sa.Unicode(20), unique=True)
    text = mapped_column(sa.UnicodeText)
    time = mapped_column(sa.Time().with_variant(mysql.TIME(fsp=6), "mysql"), unique=True)
    uuid = mapped_column(sa.Uuid, unique=True)
    twice = mapped_column(sa.Integer, sa.Computed("small * 2", persisted=True))


class Currency(Base):
    """Has rows that the migration seeds."""

    __tablename__ = "currency"
    id = mapped_column(sa.Integer, sa.Identity(always=True), primary_key=True)
    code = mapped_column(sa.CHAR(3), nullable=False, unique=True)


booking = sa.Table(
    "booking",
    Base.metadata,
    sa.Column("account_id", sa.ForeignKey("account.id", ondelete="CASCADE"), primary_key=True),
    sa.Column("entry_id", sa.ForeignKey("entry.id"), primary_key=True),
)


class Account(Base):
    """Forms a cycle with `User`."""

    __tablename__ = "account"
    id = mapped_column(sa.Uuid, primary_key=True)
    currency_id = mapped_column(sa.ForeignKey("currency.id"), nullable=False)
    owner_id = mapped_column(sa.ForeignKey("user.id"), nullable=False)
    currency = relationship(Currency)
    entries = relationship(Entry, booking)
    owner = relationship("User", foreign_keys=owner_id)


class User(Base):
    __tablename__ = "user"
    id = mapped_column(sa.Integer, primary_key=True)
    account_id = mapped_column(sa.ForeignKey("account.id", name="user_account", use_alter=True, ondelete="SET NULL"))
    deputy_id = mapped_column(sa.ForeignKey("user.id"))
    joined = mapped_column(sa.DateTime, nullable=False, server_default=sa.func.now())
    settings = mapped_column(sa.JSON().with_variant(postgresql.JSONB, "postgresql"))
