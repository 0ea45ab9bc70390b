"""Renders the pages, and turns errors into sentences."""

from typing import NamedTuple

from flask import Response, current_app, make_response, render_template, url_for

from .._errors import Error, JobFailed, Unreachable
from ._erasure import Erasure
from ._texts import TEXTS, Language

REFRESH_S = 2


class Link(NamedTuple):
    endpoint: str
    label: str = "check"


class Pages:
    def __init__(self, language: Language) -> None:
        self.language = language

    def render(self, template: str, title: str, status: int = 200, **values: object) -> Response:
        text = TEXTS[self.language]
        page = render_template(f"souverain/{template}.html", language=self.language, text=text, title=text[title], **values)
        return make_response(page, status, {"Content-Language": self.language})

    def message(
        self, name: str, status: int = 200, *, link: Link | None = None, erasure: Erasure | None = None, is_final: bool = False
    ) -> Response:
        """Shows a verdict and the next step. A final page has no way back, because the user is logged out."""
        return self.render("message", name, status, message=name, link=link, erasure=erasure, is_final=is_final)

    def veto(self, reason: object) -> Response:
        return self.render("message", "veto", 403, message="veto", reason=None if reason is True else str(reason))

    def waiting(self, name: str, endpoint: str) -> Response:
        response = self.message(name, 202, link=Link(endpoint))
        response.headers["Refresh"] = f"{REFRESH_S}; url={url_for(endpoint)}"
        return response

    def failure(self, error: Error, name: str = "refused") -> Response:
        """Logs an error, whose text is not for users, and shows its cause or else the message `name`."""
        log(error)
        if _is_disk_full(error):
            return self.message("full", 507)
        if _has_code(error, "person-not-found"):
            return self.message("absent", 404)
        if _has_code(error, "last-owner"):
            return self.message("owner", 409)
        if error.status == 429:
            return self.message("busy", 503)
        return self.message("down", 503) if is_down(error) else self.message(name, 502)


def log(error: Error) -> None:
    current_app.logger.error("Souverain: %s", error)


def is_down(error: Error) -> bool:
    return isinstance(error, Unreachable) or (error.status or 0) >= 500


def _has_code(error: Error, code: str) -> bool:
    results = error.job.get("results") or [] if isinstance(error, JobFailed) else []
    return any(result["type"] == "subject_refused" and result.get("code") == code for result in results)


def _is_disk_full(error: Error) -> bool:
    return _has_code(error, "disk-full") or error.status == 507 or "No space left" in error.detail
