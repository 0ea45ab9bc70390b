"""Exceptions of the client. None of them contains a token or a link."""

from .schemas import Job


class Error(Exception):
    """Failure of a request. `status` is that of HTTP, or None if the server sent none. `hint` is the next step."""

    def __init__(self, detail: str, hint: str | None = None, status: int | None = None) -> None:
        super().__init__(detail)
        self.detail = detail
        self.hint = hint
        self.status = status

    def __str__(self) -> str:
        return self.detail + (f" (status {self.status})" if self.status else "") + (f"; {self.hint}" if self.hint else "")


class Unreachable(Error):
    """Failure of the connection. The server may have executed the request all the same."""


class JobFailed(Error):
    """End of a job that failed or was cancelled."""

    job: Job
