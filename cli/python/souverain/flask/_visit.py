"""The user and tenant of a request, with their CSRF token and what their session remembers."""

import hmac
import json
import secrets
from dataclasses import dataclass
from importlib import import_module
from typing import Any

from flask import current_app, request, session

CSRF_FIELD = "souverain_csrf"


@dataclass(frozen=True, repr=False)
class Visit:
    user_id: str
    tenant_id: str | None

    def csrf_fields(self) -> dict[str, str]:
        """Returns the hidden fields of a form. They work only in this session, for this user in this tenant."""
        fields = {CSRF_FIELD: digest("csrf", session.setdefault(CSRF_FIELD, secrets.token_hex(16)), self.user_id, self.tenant_id)}
        # CSRFProtect of Flask-WTF checks its own token first.
        if hasattr(current_app.extensions.get("csrf"), "protect"):
            fields[current_app.config["WTF_CSRF_FIELD_NAME"]] = import_module("flask_wtf.csrf").generate_csrf()
        return fields

    def has_csrf_token(self) -> bool:
        return hmac.compare_digest(request.form.get(CSRF_FIELD, "").encode(), self.csrf_fields()[CSRF_FIELD].encode())

    def remember(self, name: str, **values: str | float) -> None:
        session[f"souverain_{name}"] = {**values, "user": digest(self.user_id), "tenant": digest(self.tenant_id)}

    def recall(self, name: str) -> dict[str, Any] | None:
        """Returns what this user began in this tenant. A session can outlive a login."""
        record = remembered(name)
        return record if record and (record["user"], record["tenant"]) == (digest(self.user_id), digest(self.tenant_id)) else None


def remembered(name: str) -> dict[str, Any] | None:
    return session.get(f"souverain_{name}")


def forget(*names: str) -> None:
    for name in names:
        session.pop(f"souverain_{name}", None)


def digest(*values: str | None) -> str:
    """Returns a keyed hash, because the browser can read the session."""
    key = current_app.secret_key
    if not key:
        raise RuntimeError("the blueprint of Souverain needs a session: set the SECRET_KEY of the application")
    return hmac.new(key.encode() if isinstance(key, str) else key, json.dumps(["souverain", *values]).encode(), "sha256").hexdigest()[:32]
