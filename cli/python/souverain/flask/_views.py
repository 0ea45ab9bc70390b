"""Routes of the blueprint. Each POST starts a job, and redirects to a page that waits for it."""

import re
import secrets
import time
from collections.abc import Callable
from functools import partial, update_wrapper
from typing import Any

from flask import Blueprint, Response, current_app, redirect, request, url_for
from flask.typing import ResponseReturnValue
from werkzeug import Response as AnyResponse

from .._errors import Error, JobFailed
from ..schemas import Job, NewPortalLink
from ._erasure import Erasure
from ._pages import Link, Pages, is_down, log
from ._sessions import Sessions
from ._settings import Settings
from ._visit import Visit, digest, forget, remembered

# A request holds a worker of the application for at most this long while a job runs.
WAIT_S = 5
# The export and the dry run of a session are valid for this long.
VALID_S = 3600
# Action that the application can veto, by the name of its view.
ACTIONS = {"start_export": "export", "start_preview": "erasure", "start_erasure": "erasure", "open_portal": "copies"}

View = Callable[[Visit, Pages], ResponseReturnValue]


class Views:
    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self.client = settings.client
        self.sessions = Sessions(settings)
        self.table, _, self.column = settings.user_column.rpartition(".")

    def register(self, blueprint: Blueprint) -> None:
        routes: list[tuple[str, str, View]] = [
            ("GET", "/", self.index),
            ("POST", "/export", self.start_export),
            ("GET", "/export", self.export),
            ("GET", "/export/download", self.download),
            ("POST", "/erasure/preview", self.start_preview),
            ("GET", "/erasure/preview", self.preview),
            ("POST", "/erasure", self.start_erasure),
            ("POST", "/copies", self.open_portal),
        ]
        for method, rule, view in routes:
            # Extensions such as Flask-WTF read the name of a view.
            blueprint.add_url_rule(rule, view.__name__, update_wrapper(partial(self.guarded, view), view), methods=[method])
        blueprint.add_url_rule("/erasure", "erasure", self.erasure)
        blueprint.after_request(_add_headers)
        blueprint.record_once(self.sessions.install)

    def guarded(self, view: View) -> ResponseReturnValue:
        pages = Pages(self.settings.current_language())
        if (user_id := self.settings.user_id()) is None:
            return self.ask_for_login(pages)
        visit = Visit(user_id, self.settings.tenant_id())
        try:
            if self.has_ended(visit, is_harmless=view == self.index):
                return self.ask_for_login(pages)
            if visit.tenant_id is None and self.settings.tenant is not None:
                return pages.message("tenant", 403, is_final=True)
            if request.method == "POST" and not visit.has_csrf_token():
                return pages.message("csrf", 400)
            if view.__name__ in ACTIONS and (refusal := self.settings.veto(ACTIONS[view.__name__])):
                return refusal if isinstance(refusal, AnyResponse) else pages.veto(refusal)
            return view(visit, pages)
        except Error as error:
            return pages.failure(error)

    def has_ended(self, visit: Visit, is_harmless: bool) -> bool:
        """Ends a session of a deleted account. Only a harmless page is shown if the server cannot be asked."""
        try:
            self.sessions.erased.refresh()
        except Error as error:
            if not is_harmless:
                raise
            log(error)
        return self.sessions.end_if_erased(visit.user_id)

    def ask_for_login(self, pages: Pages) -> ResponseReturnValue:
        if self.settings.login_view:
            return redirect(url_for(self.settings.login_view, next=url_for(".index")), 303)
        if manager := getattr(current_app, "login_manager", None):
            return current_app.make_response(manager.unauthorized())
        return pages.message("login", 401, is_final=True)

    def person(self, visit: Visit) -> Any:
        """Returns the part of a body that names the user. No value of a row can be taken for an identifier or another column."""
        row = {"table": self.table, "column": self.column, "value": visit.user_id}
        return {"who": row} if visit.tenant_id is None else {"who": row, "tenant_id": visit.tenant_id}

    def index(self, visit: Visit, pages: Pages) -> ResponseReturnValue:
        return pages.render("index", "title", fields=visit.csrf_fields(), is_admin=self.settings.may_open_portal())

    def start_export(self, visit: Visit, pages: Pages) -> ResponseReturnValue:
        if not self.is_running(_current(visit, "export")):
            key = secrets.token_hex(16)
            job_id, _ = self.ask_for_export(visit, key, pages.language)
            visit.remember("export", job=job_id, key=key, language=pages.language, until=time.time() + VALID_S)
        return redirect(url_for(".export"), 303)

    def ask_for_export(self, visit: Visit, key: str, language: str) -> tuple[str, str]:
        """Returns the job and the link of an export. The same key returns them again, so the session need not contain the link."""
        body = self.person(visit) | {"language": language, "expires_in": f"{VALID_S}s"}
        export = self.client.export_person(body, idempotency_key=key)
        return export["job"]["id"], export["url"]

    def export(self, visit: Visit, pages: Pages) -> ResponseReturnValue:
        if not (record := _current(visit, "export")):
            return pages.message("export.expired", 410)
        try:
            job = self.wait_for_result(record["job"])
        except TimeoutError:
            return pages.waiting("export.running", ".export")
        except Error as error:
            return pages.message("export.expired", 410) if error.status == 404 else pages.failure(error, "export.failed")
        link = Link(".download", "export.save")
        if _is_complete(job):
            return pages.message("export.ready", link=link)
        current_app.logger.warning("Souverain: the export of job %s is incomplete; see `souverain subject requests`", job["id"])
        return pages.message("export.incomplete", link=link)

    def download(self, visit: Visit, pages: Pages) -> ResponseReturnValue:
        if not (record := _current(visit, "export")):
            return pages.message("export.expired", 410)
        rest = re.fullmatch(r"bytes=([0-9]{1,18})-", request.headers.get("Range", ""))
        etag = request.headers.get("If-Range", "")
        start = int(rest[1]) if rest and re.fullmatch(r'"[!#-~]*"', etag) else 0
        try:
            if not _has_result(self.client.read_job(record["job"])):
                return redirect(url_for(".export"), 303)
            _, link = self.ask_for_export(visit, record["key"], record["language"])
            transfer = self.client.download_export(link)._open(start, etag)
        except Error as error:
            if error.status in (404, 410, 416):
                return pages.message("export.expired", 416 if error.status == 416 else 410)
            raise
        response = Response(transfer.chunks(), 206 if transfer.position else 200, mimetype="application/zip")
        response.call_on_close(transfer.close)
        response.headers["Content-Disposition"] = 'attachment; filename="personal-data.zip"'
        if transfer.size is not None:
            response.headers.update({"Content-Length": str(transfer.size - transfer.position), "Accept-Ranges": "bytes"})
            response.headers["ETag"] = transfer.etag
            if transfer.position:
                response.headers["Content-Range"] = f"bytes {transfer.position}-{transfer.size - 1}/{transfer.size}"
        return response

    def start_preview(self, visit: Visit, pages: Pages) -> ResponseReturnValue:
        if not self.is_running(_current(visit, "preview")):
            job = self.client.erase_person(self.person(visit) | {"dry_run": True})
            visit.remember("preview", job=job["id"], until=time.time() + VALID_S)
        return redirect(url_for(".preview"), 303)

    def preview(self, visit: Visit, pages: Pages, is_wrong: bool = False) -> ResponseReturnValue:
        if not (record := _current(visit, "preview")):
            return pages.message("preview.expired", 410)
        try:
            erasure = Erasure(self.wait_for_result(record["job"]))
        except TimeoutError:
            return pages.waiting("preview.running", ".preview")
        except Error as error:
            return pages.message("preview.expired", 410) if error.status == 404 else pages.failure(error, "preview.failed")
        if not erasure.changes_data:
            return pages.message("erasure.nothing", erasure=erasure)
        fields = {**visit.csrf_fields(), "preview": digest("shown", record["job"])}
        asks_password = self.settings.check_password is not None
        status = 403 if is_wrong else 200
        return pages.render("confirm", "preview.ready", status, erasure=erasure, fields=fields, asks_password=asks_password, is_wrong=is_wrong)

    def start_erasure(self, visit: Visit, pages: Pages) -> ResponseReturnValue:
        record = _current(visit, "preview")
        if not record or request.form.get("preview") != digest("shown", record["job"]):
            return pages.message("preview.expired", 410)
        if not self.settings.accepts_password(request.form.get("password", "")):
            return self.preview(visit, pages, is_wrong=True)
        try:
            # With this key, a double click erases once.
            job = self.client.erase_person(self.person(visit), idempotency_key=digest("erase", record["job"]))
        except Error as error:
            return pages.failure(error, "erasure.failed")
        visit.remember("erasure", job=job["id"], until=time.time() + VALID_S)
        # The application can drop the session as soon as the user is gone, so a quick result comes without a redirect.
        return self.erasure_result(job["id"], pages)

    def erasure(self) -> ResponseReturnValue:
        """Shows the result to the session that asked for the erasure. Its login stops working when the account is gone."""
        pages = Pages(self.settings.current_language())
        user_id, record = self.settings.user_id(), remembered("erasure")
        if record and time.time() < record["until"] and (user_id is None or digest(user_id) == record["user"]):
            return self.erasure_result(record["job"], pages)
        return self.ask_for_login(pages) if user_id is None else redirect(url_for(".index"), 303)

    def erasure_result(self, job_id: str, pages: Pages) -> ResponseReturnValue:
        try:
            erasure = Erasure(self.wait_for_result(job_id))
        except TimeoutError:
            return pages.waiting("erasure.running", ".erasure")
        except JobFailed as error:
            forget("preview", "erasure")
            return pages.failure(error, "erasure.failed")
        except Error as error:
            log(error)
            return pages.message("erasure.unknown", 503 if is_down(error) else 502, link=Link(".erasure"))
        forget("export", "preview", "erasure")
        if erasure.changes_data:
            self.sessions.end()
            self.sessions.wait_for_other_processes()
        return pages.message(erasure.verdict(self.table), erasure=erasure, is_final=erasure.changes_data)

    def open_portal(self, visit: Visit, pages: Pages) -> ResponseReturnValue:
        if visit.tenant_id is None or not self.settings.may_open_portal():
            return pages.message("copies.refused", 403)
        body: NewPortalLink = {
            "tenant_id": visit.tenant_id,
            "language": pages.language,
            "who": self.person(visit)["who"],
            "company": self.settings.company or request.host[:100],
            "return_url": url_for(".index", _external=True),
        }
        return redirect(self.client.create_portal_link(body)["url"], 303)

    def wait_for_result(self, job_id: str) -> Job:
        """Returns a job that has done its work, even if the result is incomplete."""
        try:
            return self.client.wait_for_job(job_id, timeout=WAIT_S)
        except JobFailed as error:
            if _has_result(error.job):
                return error.job
            raise

    def is_running(self, record: dict[str, Any] | None) -> bool:
        """Returns true if a job has not ended. Clicking again then does not fill the queue of the server."""
        try:
            return record is not None and self.client.read_job(record["job"])["state"] in ("waiting", "running")
        except Error as error:
            if error.status in (403, 404):
                return False
            raise


def _has_result(job: Job) -> bool:
    return job["state"] == "done" or job.get("reason") == "incomplete"


def _is_complete(export: Job) -> bool:
    return any(result["type"] == "subject_export" and result.get("closed") is True for result in export.get("results") or [])


def _current(visit: Visit, name: str) -> dict[str, Any] | None:
    record = visit.recall(name)
    return record if record and time.time() < record["until"] else None


def _add_headers(response: Response) -> Response:
    response.headers["Cache-Control"] = "no-store"
    # Flask-WTF needs the referrer of a form.
    response.headers.setdefault("Referrer-Policy", "same-origin")
    response.headers.setdefault("X-Frame-Options", "SAMEORIGIN")
    response.headers.setdefault("X-Content-Type-Options", "nosniff")
    return response
