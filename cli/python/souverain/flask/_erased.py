"""The server's list of erased accounts, as one process of the application knows it."""

import copy
import hmac
import json
import os
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from tempfile import NamedTemporaryFile

from .._client import Client
from .._errors import Error, MissingToken
from ._pages import is_down

# A process asks the server at most this often for the pages of the application.
FRESH_S = 0.5
TIMEOUT_S = 5
# After a timeout or a refusal, the pages of the application use the known list for this long.
PAUSE_S = 10


class ErasedAccounts:
    def __init__(self, client: Client, user_column: str) -> None:
        # Each page of the application may wait for this client.
        self._client = copy.copy(client)
        self._client._transport = client._transport.impatient(TIMEOUT_S)
        self._user_column = user_column
        self._lock = threading.RLock()
        self._due = 0.0
        self._next_report = 0.0
        self._is_silent = False
        self._key = ""
        self._after = 0
        # Time of each erasure on our clock, by the key and the hash. A new server has another key.
        self._times: dict[str, dict[str, float]] = {}
        self._file: Path | None = None
        # Until there is a list, any account can have been erased before this time.
        self._unknown_before: float | None = None

    def keep_in(self, file: Path) -> None:
        """Keeps a copy for a start of the application while the server is down."""
        self._file = file
        self._unknown_before = time.time()
        with suppress(OSError, ValueError, TypeError, AttributeError):
            saved = json.loads(file.read_bytes())
            self._times = {key: {name: float(when) for name, when in times.items()} for key, times in saved.items()}

    def erased_at(self, user_id: str) -> float | None:
        row = f"{self._user_column}={user_id}".encode()
        found = [times.get(hmac.new(key.encode(), row, "sha256").hexdigest()) for key, times in list(self._times.items())]
        return max(filter(None, found), default=None if self._times else self._unknown_before)

    def refresh_if_due(self, on_error: Callable[[Error], None]) -> None:
        # Only one thread waits for a server that was silent.
        if time.monotonic() < self._due or not self._lock.acquire(blocking=not self._is_silent):
            return
        try:
            if time.monotonic() >= self._due:
                self.refresh()
        except Error as error:
            if time.monotonic() >= self._next_report:
                self._next_report = time.monotonic() + PAUSE_S
                on_error(error)
        finally:
            self._lock.release()

    def refresh(self) -> None:
        with self._lock:
            began = time.monotonic()
            before = (self._key, self._after)
            try:
                while self._read_more():
                    pass
            except Error as error:
                self._is_silent = time.monotonic() - began > FRESH_S
                # A server that restarts can erase again at once.
                is_restart = is_down(error) and not self._is_silent
                self._due = began + FRESH_S if is_restart else time.monotonic() + PAUSE_S
                if error.status == 404 or isinstance(error, MissingToken):
                    self._unknown_before = None
                if error.status == 404:
                    raise Error("the server lists no erased accounts, so their sessions do not end", "upgrade the server", 404) from error
                raise
            self._is_silent = False
            self._due = began + FRESH_S
            if self._file and (self._key, self._after) != before:
                self._save(self._file)

    def _read_more(self) -> bool:
        answer = self._client.read_erased_accounts(after=self._after or None)
        now = time.time()
        if self._after and answer["key"] != self._key:
            self._after = 0
            return True
        self._key = answer["key"]
        times = self._times.setdefault(self._key, {})
        for account in answer["accounts"]:
            age_s = max(0, answer["now_ms"] - account["time_ms"]) / 1000
            times[account["hash"]] = now - age_s
            self._after = account["number"]
        return answer["more"]

    def _save(self, file: Path) -> None:
        # An application can lack a disk to write to.
        with suppress(OSError):
            file.parent.mkdir(parents=True, exist_ok=True)
            with NamedTemporaryFile("w", dir=file.parent, delete=False) as new:
                json.dump(self._times, new)
            os.replace(new.name, file)
