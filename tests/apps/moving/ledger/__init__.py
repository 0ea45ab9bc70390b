"""An application of SQLAlchemy and Alembic with the generic types of columns. Its foreign keys are not deferrable."""

from sqlalchemy import create_engine, event

import database

engine = create_engine(database.for_sqlalchemy("psycopg"))


def configure() -> None:
    if engine.name == "sqlite":
        event.listen(engine, "connect", lambda connection, _: connection.execute("PRAGMA foreign_keys = ON"))
