"""Creates the tables, and seeds the currencies."""

from alembic import op

from ledger.models import Base, Currency

revision = "5b1e07c4a9d2"
down_revision = None


def upgrade() -> None:
    Base.metadata.create_all(op.get_bind())
    op.bulk_insert(Currency.__table__, [{"code": "EUR"}, {"code": "USD"}, {"code": "CHF"}])
