"""The application's answers about the current user, checked before they reach the server."""

import re
from collections.abc import Callable
from dataclasses import dataclass
from uuid import UUID

from flask import request
from werkzeug import Response

from .._client import Client
from ._texts import TEXTS, Language

Id = str | int | UUID | None


@dataclass(frozen=True, repr=False)
class Settings:
    client: Client
    user_column: str
    user: Callable[[], Id]
    tenant: Callable[[], Id] | None
    is_admin: Callable[[], bool]
    log_out: Callable[[], object]
    login_view: str | None
    language: Callable[[], str | None]
    end_sessions: bool
    check_password: Callable[[str], bool] | None
    veto: Callable[[str], str | Response | None]
    company: str | None

    def __post_init__(self) -> None:
        if not re.fullmatch(r"[^=@]+\.[^=@.]+", self.user_column):
            raise ValueError("user_column must be TABLE.COLUMN, such as users.id")
        for name in ("user", "tenant", "is_admin", "log_out", "language", "check_password", "veto"):
            function = getattr(self, name)
            if not callable(function) and (name not in ("tenant", "check_password") or function is not None):
                raise TypeError(f"{name} must be a function, which the blueprint calls in a request")
        if self.company is not None and not (self.company.strip() and re.fullmatch(r"[^\x00-\x1f\x7f-\x9f]{1,100}", self.company)):
            raise ValueError("company must be one line of 1 to 100 characters")

    def accepts_password(self, password: str) -> bool:
        return self.check_password is None or (password != "" and self.check_password(password) is True)

    def user_id(self) -> str | None:
        return _text("user", self.user())

    def tenant_id(self) -> str | None:
        return _text("tenant", self.tenant()) if self.tenant else None

    def may_open_portal(self) -> bool:
        # A method that was not called, or the text "false", would be true too.
        return self.tenant is not None and self.is_admin() in (True, 1)

    def current_language(self) -> Language:
        for tag in (self.language(), *(tag for tag, quality in request.accept_languages if quality)):
            for language in TEXTS:
                if re.split("[-_]", str(tag).lower())[0] == language:
                    return language
        return "en"


def _text(name: str, value: object) -> str | None:
    if value is None or isinstance(value, str) and not value.strip():
        return None
    if isinstance(value, bool) or not isinstance(value, str | int | UUID):
        raise TypeError(f"{name}() must return an id or None, not a {type(value).__name__}")
    text = str(value)
    # The server trims names, so that "bob " would be taken for "bob".
    if text != text.strip() or not text.isprintable():
        raise ValueError(f"the id that {name}() returned has a control character, or a space at one end")
    return text
