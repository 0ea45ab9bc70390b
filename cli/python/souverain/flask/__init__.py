"""Pages for a Flask application: "download my data", "delete my account" and "our copies"."""

from collections.abc import Callable
from uuid import UUID

from flask import Blueprint
from werkzeug import Response

from .._client import Client
from ._settings import Settings
from ._views import Views

__all__ = ["create_blueprint"]


def create_blueprint(
    client: Client,
    *,
    user_column: str,
    user: Callable[[], str | int | UUID | None],
    tenant: Callable[[], str | int | UUID | None] | None,
    is_admin: Callable[[], bool] = lambda: False,
    log_out: Callable[[], object] = lambda: None,
    login_view: str | None = None,
    language: Callable[[], str | None] = lambda: None,
    end_sessions: bool = True,
    check_password: Callable[[str], bool] | None = None,
    veto: Callable[[str], str | Response | None] = lambda _action: None,
    company: str | None = None,
) -> Blueprint:
    """Returns the blueprint `souverain`, for the prefix /my-data. Link to it with `url_for("souverain.index")`.

    Args:
        client: Client with a token that has the scopes `subject` and `portal`.
        user_column: Key of the table of users, as TABLE.COLUMN.
        user: Returns the value of that column for the current user, or None if nobody is logged in.
        tenant: Returns the id of the current tenant in the database. If it returns None, all pages refuse.
            Pass None in place of the function if the application has no tenants.
        is_admin: Returns True if the user administers the tenant. Only then can the user open the portal.
        log_out: Logs the user out. It is called after an erasure that changed data, even if its request stays open.
        login_view: Endpoint of the login page. The default is that of Flask-Login.
        language: Returns the language of the user, such as `fr`. The default is that of the browser.
        end_sessions: Ends the earlier sessions of a deleted account before each view of the application, so `user` must work in
            each view. With False, only the pages of the blueprint check this.
        check_password: Returns True if a password is that of the user. With it, deleting the account asks for the password.
        veto: Gets `export`, `erasure` or `copies`. Returns None to allow that, a sentence to refuse it, or a response such as a redirect.
        company: Name of your company, for the portal. The default is the host of the application.
    """
    settings = Settings(
        client, user_column, user, tenant, is_admin, log_out, login_view, language, end_sessions, check_password, veto, company
    )
    blueprint = Blueprint("souverain", __name__, url_prefix="/my-data", template_folder="templates")
    Views(settings).register(blueprint)
    return blueprint
