"""A Django project with every stock type of field, and with the tables of Django's own applications."""

import django
import pymysql
from django.conf import settings

import database

CONTRIBUTED = ["admin", "auth", "contenttypes", "flatpages", "redirects", "sessions", "sites"]


def configure() -> None:
    pymysql.install_as_MySQLdb()
    settings.configure(
        DATABASES={"default": database.for_django()},
        DEFAULT_AUTO_FIELD="django.db.models.BigAutoField",
        INSTALLED_APPS=[*(f"django.contrib.{name}" for name in CONTRIBUTED), "museum"],
        PASSWORD_HASHERS=["django.contrib.auth.hashers.MD5PasswordHasher"],
        SECRET_KEY="only for tests",
        SITE_ID=1,
        TIME_ZONE="UTC",
    )
    django.setup()
