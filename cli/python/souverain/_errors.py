"""Exceptions of the client. None of them contains a token or a link."""

from .schemas import Job


class Error(Exception):
    """Failure of a request. `status` is that of HTTP, or None if the server sent none. `hint` is the next step.

    `code` is one of the stable codes in docs/errors.md. `retryable` is true if the same call can succeed later without a repair.
    """

    code: str = "failed"
    retryable: bool = False

    def __init__(
        self, detail: str, hint: str | None = None, status: int | None = None, *, code: str | None = None, retryable: bool | None = None
    ) -> None:
        super().__init__(detail)
        self.detail = detail
        self.hint = hint
        self.status = status
        if code is not None:
            self.code = code
        if retryable is not None:
            self.retryable = retryable

    def __str__(self) -> str:
        return self.detail + (f" (status {self.status})" if self.status else "") + (f"; {self.hint}" if self.hint else "")


class MissingToken(Error, ValueError):
    """Call of a client that has no token."""


class Unreachable(Error):
    """Failure of the connection. The server may have executed the request all the same."""

    code: str = "unreachable"
    retryable: bool = True


class JobFailed(Error):
    """End of a job that failed or was cancelled."""

    job: Job
