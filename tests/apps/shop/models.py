from datetime import datetime
from decimal import Decimal

from sqlalchemy import ARRAY, ForeignKey, Numeric, String, Text, UniqueConstraint, func
from sqlalchemy.dialects.postgresql import INET, JSONB
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column, relationship


class Base(DeclarativeBase):
    id: Mapped[int] = mapped_column(primary_key=True)


class Tenant(Base):
    __tablename__ = "tenant"
    name: Mapped[str]
    # JSON in a text column.
    settings: Mapped[str] = mapped_column(Text)


class Country(Base):
    __tablename__ = "country"
    name: Mapped[str]


class Address(Base):
    __tablename__ = "address"
    street: Mapped[str]
    city: Mapped[str]
    country_id: Mapped[int] = mapped_column(ForeignKey("country.id"))
    country: Mapped[Country] = relationship()


class User(Base):
    __tablename__ = "user"
    __table_args__ = (UniqueConstraint("tenant_id", "email"),)
    tenant_id: Mapped[int] = mapped_column(ForeignKey("tenant.id"))
    address_id: Mapped[int | None] = mapped_column(ForeignKey("address.id"))
    email: Mapped[str]
    full_name: Mapped[str]
    phones: Mapped[list[str]] = mapped_column(ARRAY(String))
    password_hash: Mapped[str]
    role: Mapped[str]
    tenant: Mapped[Tenant] = relationship()
    address: Mapped[Address | None] = relationship()


class ApiKey(Base):
    __tablename__ = "api_key"
    user_id: Mapped[int] = mapped_column(ForeignKey("user.id"))
    key: Mapped[str] = mapped_column(unique=True)


class Order(Base):
    __tablename__ = "order"
    tenant_id: Mapped[int] = mapped_column(ForeignKey("tenant.id"))
    user_id: Mapped[int] = mapped_column(ForeignKey("user.id"))
    total: Mapped[Decimal] = mapped_column(Numeric(10, 2))
    payment: Mapped[dict] = mapped_column(JSONB)
    placed_at: Mapped[datetime] = mapped_column(server_default=func.now())


class Upload(Base):
    __tablename__ = "upload"
    user_id: Mapped[int] = mapped_column(ForeignKey("user.id"))
    path: Mapped[str]


class LoginEvent(Base):
    __tablename__ = "login_event"
    # Without a constraint, as is usual in logs.
    user_id: Mapped[int]
    ip: Mapped[str] = mapped_column(INET)
