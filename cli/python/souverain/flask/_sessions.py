"""Ends each session that began before the erasure of its account. The id alone proves nothing: a new user can get it."""

import hmac
import time
from contextlib import suppress
from importlib import import_module
from pathlib import Path
from typing import cast
from urllib.parse import quote

from flask import Flask, Response, after_this_request, current_app, g, redirect, request, session, url_for
from flask.blueprints import BlueprintSetupState
from flask.sessions import SecureCookieSessionInterface
from flask.signals import request_started
from flask.typing import ResponseReturnValue
from itsdangerous import BadData

from ._erased import FRESH_S, ErasedAccounts
from ._pages import log
from ._settings import Settings
from ._visit import digest

# Name of the time of the login, in the session and as a cookie beside that of "remember me".
SINCE = "souverain_since"
# Name of the user of Flask-Login to whom that time belongs.
DATED_USER = "souverain_dated"
COOKIE_AGE_S = 400 * 86400
# An ended session keeps the result of its erasure, its messages, and the order to delete the cookie of "remember me".
KEPT = {"souverain_erasure", "_flashes", "_remember"}


class Sessions:
    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self.erased = ErasedAccounts(settings.client, settings.user_column)

    def install(self, state: BlueprintSetupState) -> None:
        app = cast(Flask, state.app)
        request_started.connect(_date_old_session, app)
        app.after_request(_date_new_session)
        with suppress(ImportError):
            import_module("flask_login").user_logged_in.connect(_date_login, app)
        if self.settings.end_sessions:
            self.erased.keep_in(Path(app.instance_path, "souverain-erased.json"))
            self._guard_views(app, f"{state.name_prefix}.{state.name}".lstrip("."))

    def end_if_erased(self, user_id: str) -> bool:
        """Returns true if it has logged the user out."""
        erased_at = self.erased.erased_at(user_id)
        if erased_at is None or _since() > erased_at:
            return False
        self.end()
        return True

    def end(self) -> None:
        self.settings.log_out()
        if "_user_id" in session and hasattr(current_app, "login_manager"):
            import_module("flask_login").logout_user()
        for name in set(session) - KEPT:
            del session[name]

    def wait_for_other_processes(self) -> None:
        """Returns when no process can use a list from before an erasure that has just ended."""
        if self.settings.end_sessions:
            time.sleep(FRESH_S)

    def _guard_views(self, app: Flask, blueprint: str) -> None:
        preprocess = app.preprocess_request

        def guarded() -> ResponseReturnValue | None:
            try:
                early = preprocess()
            except Exception:
                if self._ends_interrupted_request():
                    return self._start_again()
                raise
            if early is not None:
                return self._start_again() if self._ends_interrupted_request() else early
            is_exempt = request.endpoint == "static" or request.blueprint == blueprint
            return self._start_again() if not is_exempt and self._ends_request(self.settings.user_id()) else None

        # A function for `before_request` could run before the one that loads the user.
        app.preprocess_request = guarded  # type: ignore[method-assign]

    def _ends_interrupted_request(self) -> bool:
        """Checks a request that reaches no view, because an error page can show the user too."""
        user_id = None
        # The function that loads the user may not have run.
        with suppress(Exception):
            user_id = self.settings.user_id()
        return self._ends_request(user_id)

    def _ends_request(self, user_id: str | None) -> bool:
        if user_id is None:
            return False
        # The application stays up. A server that is down erases nobody.
        self.erased.refresh_if_due(on_error=log)
        return self.end_if_erased(user_id)

    def _start_again(self) -> ResponseReturnValue:
        """Redirects, because `g` can still hold the user."""
        if request.method == "GET":
            query = quote(request.query_string, safe="%&=+")
            return redirect(f"{quote(request.script_root + request.path)}?{query}".removesuffix("?"), 303)
        return redirect(url_for(self.settings.login_view) if self.settings.login_view else f"{request.script_root}/", 303)


def _since() -> float:
    """Returns the time of the login. A request without a session has brought its own credentials."""
    # Flask-Login changes to the user of "remember me" if that of the session is gone.
    if DATED_USER in session and session.get("_user_id") not in (None, session[DATED_USER]):
        return _remembered_since(_remember_cookie())
    return float(session.get(SINCE, "inf"))


def _remember_cookie() -> str:
    return request.cookies.get(current_app.config.get("REMEMBER_COOKIE_NAME", "remember_token"), "")


def _date_old_session(app: Flask) -> None:
    remembered = hasattr(app, "login_manager") and _remember_cookie()
    if remembered and "_user_id" not in session:
        session[SINCE] = _remembered_since(remembered)
    elif session and SINCE not in session:
        session[SINCE] = _signed_at(app)
    if "_user_id" in session and DATED_USER not in session:
        session[DATED_USER] = session["_user_id"]
    # Each use of the proxy would add `Vary: Cookie`, also to public pages.
    g.souverain_session = session._get_current_object()  # type: ignore[attr-defined]
    g.souverain_session.accessed = g.souverain_session.modified


def _signed_at(app: Flask) -> float:
    """Returns the latest time at which the cookie of the session can have been signed, or 0 for another kind of session."""
    interface = app.session_interface
    if isinstance(interface, SecureCookieSessionInterface) and (serializer := interface.get_signing_serializer(app)):
        with suppress(BadData):
            _, signed = serializer.loads(request.cookies.get(interface.get_cookie_name(app), ""), return_timestamp=True)
            return min(float(signed.timestamp()) + 1, time.time())
    return 0


def _date_new_session(response: Response) -> Response:
    if (current := g.get("souverain_session")) and SINCE not in current:
        current[SINCE] = time.time()
    return response


def _date_login(_app: Flask, **_: object) -> None:
    session[SINCE] = time.time()
    session[DATED_USER] = session["_user_id"]
    if session.get("_remember") != "set":
        return
    since = str(session[SINCE])
    value = f"{since}:{digest(SINCE, since, str(session['_user_id']))}"

    @after_this_request
    def set_cookie(response: Response) -> Response:
        domain = current_app.config.get("REMEMBER_COOKIE_DOMAIN")
        response.set_cookie(SINCE, value, max_age=COOKIE_AGE_S, domain=domain, httponly=True, secure=request.is_secure, samesite="Lax")
        return response


def _remembered_since(cookie: str) -> float:
    """Returns the time of the login that has set a cookie of "remember me", or 0."""
    user_id = cookie.rpartition("|")[0]
    since, _, proof = request.cookies.get(SINCE, "").partition(":")
    return float(since) if hmac.compare_digest(proof.encode(), digest(SINCE, since, user_id).encode()) else 0
