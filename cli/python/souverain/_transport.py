"""HTTP for the client: timeouts, retries, and errors. It follows no redirect, so the token reaches only the server."""

import copy
import ipaddress
import json
import random
import re
import ssl
import time
import urllib.request
import uuid
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from http.client import HTTPException, HTTPResponse
from typing import Any
from urllib.parse import quote, urlencode, urlsplit

from ._errors import Error, MissingToken, Unreachable

FIRST_PAUSE_S = 0.25
# If the server asks for a longer pause, the caller gets the error.
PAUSE_MAX_S = 10
PROBLEM_BYTES_MAX = 64 << 10
JSON_BYTES_MAX = 64 << 20
TEMPORARY_STATUSES = {408, 502, 503, 504}

Query = Mapping[str, str | int | bool | None]


def path(template: str, *values: str | int) -> str:
    """Puts each value into one segment of a path."""
    if any(value is None or str(value) in ("", ".", "..") for value in values):
        raise ValueError("a name in a path cannot be None, empty, `.` or `..`")
    return template.format(*(quote(str(value), safe="") for value in values))


def with_query(target: str, query: Query) -> str:
    given = {name: str(value).lower() if isinstance(value, bool) else value for name, value in query.items() if value is not None}
    return target + ("&" if "?" in target else "?") + urlencode(given) if given else target


def new_key(given: str | None) -> str:
    return given or str(uuid.uuid4())


class Transport:
    def __init__(self, url: str, token: str | None, timeout: float, retries: int, ssl_context: ssl.SSLContext | None) -> None:
        parts = urlsplit(url)
        if parts.scheme not in ("http", "https") or not parts.hostname or "@" in parts.netloc or parts.query or parts.fragment:
            raise ValueError("the URL must be that of the server, such as http://127.0.0.1:8480, without a password or a query")
        # The error of `http.client` would show the token.
        if token is not None and not re.fullmatch(r"[!-~]+", token.strip()):
            raise ValueError("the token is empty, or has characters that no token has; `souverain token create` prints one")
        if timeout <= 0 or retries < 0:
            raise ValueError("the timeout must be positive, and the number of retries at least 0")
        self.url = url.rstrip("/").removesuffix("/api/v1")
        self.timeout = timeout
        self.retries = retries
        self._token = token and token.strip()
        # This opener has no handlers for redirects and errors. A proxy would see the token in plain HTTP.
        self._opener = urllib.request.OpenerDirector()
        self._opener.add_handler(urllib.request.HTTPHandler())
        if parts.scheme == "https":
            self._opener.add_handler(urllib.request.HTTPSHandler(context=ssl_context))
            if not _is_loopback(parts.hostname):
                self._opener.add_handler(urllib.request.ProxyHandler())

    def impatient(self, timeout: float) -> "Transport":
        """Returns a copy that repeats no request, and waits for at most this many seconds."""
        other = copy.copy(self)
        other.timeout = min(self.timeout, timeout)
        other.retries = 0
        return other

    def call(self, method: str, target: str, body: object = None, key: str | None = None) -> Any:
        """Sends a request, and returns the JSON of the answer. `key` is the Idempotency-Key."""
        headers = {"Accept": "application/json", **({"Idempotency-Key": key} if key else {})}
        content = None if body is None else json.dumps(body, allow_nan=False).encode()
        if content is not None:
            headers["Content-Type"] = "application/json"
        # A second DELETE would report that the thing does not exist.
        attempts = Attempts(self.retries, is_repeatable=method in ("GET", "PUT") or key is not None)
        while True:
            try:
                with self.open(method, target, headers, content) as response:
                    return self._read_json(response)
            except Error as error:
                attempts.pause_or_raise(error)

    def follow(self, target: str) -> Iterator[Any]:
        """Yields each change of a job until it ends. Connects again if the stream ends earlier, or is silent for too long."""
        attempts, last = Attempts(self.retries), None
        while True:
            try:
                for job in self._events(target):
                    attempts.failures = 0
                    if job != last:
                        yield (last := job)
                    if job["state"] not in ("waiting", "running"):
                        return
                raise Unreachable(f"{self.url} stopped before the end of the job", "check that `souverain serve` runs")
            except Error as error:
                attempts.pause_or_raise(error)

    def _events(self, target: str) -> Iterator[Any]:
        with self.open("GET", target, {"Accept": "text/event-stream"}) as response, self.reading():
            while line := response.readline(JSON_BYTES_MAX):
                if line.startswith(b"data:") and line.endswith(b"\n"):
                    yield json.loads(line.removeprefix(b"data:"))

    def open(self, method: str, target: str, headers: Mapping[str, str], content: bytes | None = None) -> HTTPResponse:
        """Sends a request once, and returns a successful response."""
        if self._token is None:
            raise MissingToken("the client needs a token", "pass it, or set SOUVERAIN_TOKEN; `souverain token create` prints one")
        request = urllib.request.Request(self.url + target, content, {"User-Agent": "souverain-python", **headers}, method=method)
        request.add_unredirected_header("Authorization", f"Bearer {self._token}")
        with self.reading():
            response: HTTPResponse = self._opener.open(request, timeout=self.timeout)
            if response.status < 300:
                return response
            with response:
                raise _refusal(response)

    @contextmanager
    def reading(self) -> Iterator[None]:
        """Converts the errors of a connection."""
        try:
            yield
        except (OSError, HTTPException) as error:
            cause = getattr(error, "reason", error)
            hint = "check the URL, and that `souverain serve` runs"
            raise Unreachable(f"no complete answer from {self.url}: {cause}", hint) from error

    def _read_json(self, response: HTTPResponse) -> Any:
        with self.reading():
            content = response.read(JSON_BYTES_MAX)
            if response.length and len(content) < JSON_BYTES_MAX:
                raise ConnectionError("the connection was closed")
        try:
            return None if response.status == 204 else json.loads(content)
        except ValueError:
            raise Error(f"the answer of {self.url} is not JSON", "check the URL", response.status, code="unexpected-answer") from None


class Attempts:
    """Decides if a request is sent again, and waits longer each time."""

    def __init__(self, retries: int, is_repeatable: bool = True) -> None:
        self._retries = retries
        self._is_repeatable = is_repeatable
        self.failures = 0

    def pause_or_raise(self, error: Error) -> None:
        asked = retry_after(error)
        if self.failures >= self._retries or (asked or 0) > PAUSE_MAX_S or not self._is_temporary(error):
            raise error
        time.sleep(asked or min(FIRST_PAUSE_S * 2**self.failures, PAUSE_MAX_S) * random.uniform(0.5, 1))
        self.failures += 1

    def _is_temporary(self, error: Error) -> bool:
        cause = getattr(error.__cause__, "reason", None)
        if error.status == 429 or isinstance(cause, ConnectionRefusedError):
            return True
        if not self._is_repeatable or isinstance(cause, ssl.SSLCertVerificationError):
            return False
        # After a timeout, the server can still be busy with the same key.
        is_busy = error.status == 409 and (self.failures > 0 or retry_after(error) is not None)
        return is_busy or isinstance(error, Unreachable) or error.status in TEMPORARY_STATUSES


def retry_after(error: Error) -> int | None:
    """Returns the seconds that the server asks to wait."""
    return getattr(error, "_retry_after", None)


def _refusal(response: HTTPResponse) -> Error:
    # Proxies send no `retryable`.
    is_temporary = response.status in TEMPORARY_STATUSES or response.status == 429
    try:
        problem = json.loads(response.read(PROBLEM_BYTES_MAX))
        detail = str(problem["detail"])
        retryable = problem.get("retryable", is_temporary)
        error = Error(detail, problem.get("hint"), response.status, code=problem.get("code"), retryable=retryable)
    except (ValueError, KeyError, TypeError):
        hint = "use the final URL: the client follows no redirect" if response.status < 400 else "check the URL, and any proxy"
        error = Error("the answer is not one of the API", hint, response.status, code="unexpected-answer", retryable=is_temporary)
    if re.fullmatch(r"[0-9]{1,9}", seconds := response.headers.get("Retry-After", "")):
        vars(error)["_retry_after"] = int(seconds)
    return error


def _is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return f".{host.rstrip('.')}".endswith(".localhost")
