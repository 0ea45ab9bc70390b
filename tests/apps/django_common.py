"""Settings and checks that both Django projects use."""

import os

from django.apps import apps
from django.contrib.auth.hashers import PBKDF2PasswordHasher
from psycopg.conninfo import conninfo_to_dict

from planting import NEW_PASSWORD, OLD_PASSWORD, plant

SECRET_KEY = "only for tests"
ALLOWED_HOSTS = ["*"]
USE_TZ = True
STATIC_URL = "/static/"
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
PASSWORD_HASHERS = ["django_common.CheapHasher"]
CONTRIB = [f"django.contrib.{name}" for name in ["contenttypes", "auth", "sessions", "messages", "admin"]]
MIDDLEWARE = [
    "django.contrib.sessions.middleware.SessionMiddleware",
    "django.contrib.auth.middleware.AuthenticationMiddleware",
    "django.contrib.messages.middleware.MessageMiddleware",
]
PROCESSORS = [
    "django.template.context_processors.request",
    "django.contrib.auth.context_processors.auth",
    "django.contrib.messages.context_processors.messages",
]
TEMPLATES = [
    {"BACKEND": "django.template.backends.django.DjangoTemplates", "APP_DIRS": True, "OPTIONS": {"context_processors": PROCESSORS}}
]


class CheapHasher(PBKDF2PasswordHasher):
    iterations = 1000


def databases(engine):
    options = conninfo_to_dict(os.environ["DATABASE_URL"])
    return {"default": {"ENGINE": engine, "NAME": options.pop("dbname"), "OPTIONS": options}}


def plant_session(client, tenant):
    """Records the key without a person, because no column of a session names its user."""
    plant(client.session.session_key, "secret", tenant)


def load_rows():
    """Loads every row with the rows that it refers to. Returns the number of rows of each table."""
    counts = {}
    for model in apps.get_models(include_auto_created=True):
        if model._meta.managed and not model._meta.proxy:
            rows = model._base_manager.all()
            for row in rows:
                for field in model._meta.concrete_fields:
                    getattr(row, field.name)
            counts[model._meta.db_table] = len(rows)
    return counts


def accepted_passwords(log_in):
    """Returns the names of the passwords with which a login form redirects."""
    return [name for name, password in [("old", OLD_PASSWORD), ("new", NEW_PASSWORD)] if log_in(password).status_code == 302]
