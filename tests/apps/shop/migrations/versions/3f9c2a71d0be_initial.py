import sqlalchemy as sa
from alembic import op
from sqlalchemy.dialects.postgresql import INET, JSONB

revision = "3f9c2a71d0be"
down_revision = None


def table(name, *columns):
    op.create_table(name, sa.Column("id", sa.Integer, primary_key=True), *columns)


def required(name, kind=sa.String, **options):
    return sa.Column(name, kind, nullable=False, **options)


def reference(parent, nullable=False):
    return sa.Column(f"{parent}_id", sa.Integer, sa.ForeignKey(f"{parent}.id"), nullable=nullable)


def upgrade():
    table("tenant", required("name"), required("settings", sa.Text))
    table("country", required("name"))
    table("address", required("street"), required("city"), reference("country"))
    table(
        "user",
        reference("tenant"),
        reference("address", nullable=True),
        *map(required, ["email", "full_name", "password_hash", "role"]),
        required("phones", sa.ARRAY(sa.String)),
        sa.UniqueConstraint("tenant_id", "email"),
    )
    table("api_key", reference("user"), required("key", unique=True))
    table(
        "order",
        reference("tenant"),
        reference("user"),
        required("total", sa.Numeric(10, 2)),
        required("payment", JSONB),
        required("placed_at", sa.DateTime, server_default=sa.func.now()),
    )
    table("upload", reference("user"), required("path"))
    table("login_event", required("user_id", sa.Integer), required("ip", INET))
