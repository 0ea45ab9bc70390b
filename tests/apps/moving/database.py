"""The database in DATABASE_URL, in the notations of Django and SQLAlchemy."""

import os
from urllib.parse import unquote, urlencode, urlsplit

URL = urlsplit(os.environ["DATABASE_URL"])
ENGINE = {"": "sqlite3", "postgres": "postgresql"}.get(URL.scheme, URL.scheme)
# This can be the folder of a socket, which `hostname` would put in lower case.
HOST = unquote(URL.netloc.rpartition("@")[2].rpartition(":")[0])


def for_django() -> dict[str, object]:
    name = URL.path if ENGINE == "sqlite3" else URL.path[1:]
    return {"ENGINE": f"django.db.backends.{ENGINE}", "NAME": name, "USER": URL.username, "HOST": HOST, "PORT": URL.port}


def for_sqlalchemy(postgres_driver: str) -> str:
    if ENGINE == "sqlite3":
        return f"sqlite:///{URL.path}"
    if ENGINE == "mysql":
        return f"mysql+pymysql://{URL.netloc}{URL.path}"
    return f"postgresql+{postgres_driver}://{URL.username}@{URL.path}?{urlencode({'host': HOST, 'port': URL.port}, safe='/')}"
