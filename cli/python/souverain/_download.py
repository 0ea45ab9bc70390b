"""Downloads that continue after an interruption."""

import hashlib
import os
import re
import sys
from collections.abc import Generator, Iterator
from contextlib import closing
from http.client import HTTPResponse
from pathlib import Path
from typing import BinaryIO

from ._errors import Error, Unreachable
from ._transport import Attempts, Transport

CHUNK_BYTES = 256 << 10


class Download:
    """File on the server. Nothing is fetched until you call `save`, or iterate over its chunks."""

    def __init__(self, transport: Transport, target: str) -> None:
        self._transport = transport
        self._target = target

    def __iter__(self) -> Iterator[bytes]:
        return self._open().chunks()

    def _open(self, start: int = 0, etag: str = "") -> "Transfer":
        return Transfer(self._transport, self._target, start, etag)

    def save(self, path: str | os.PathLike[str]) -> Path:
        """Writes the file, which only its owner can read, and replaces `path` once it is complete.

        Until then, the bytes are in PATH.part. If the download fails, the next call continues there.
        """
        final = Path(path)
        partial, origin = (final.with_name(final.name + suffix) for suffix in (".part", ".part.etag"))
        with _open_locked(partial) as file:
            try:
                self._fill(file, origin)
            except BaseException:
                if os.fstat(file.fileno()).st_size == 0:
                    _release(file)
                    origin.unlink(missing_ok=True)
                    partial.unlink()
                raise
            _release(file)
            partial.replace(final)
        origin.unlink(missing_ok=True)
        return final

    def _fill(self, file: BinaryIO, origin: Path) -> None:
        # The target can be a secret link.
        source = hashlib.sha256((self._transport.url + self._target).encode()).hexdigest()
        known, _, etag = origin.read_text(errors="replace").partition(" ") if origin.exists() else ("", "", "")
        # Asking for the last byte again keeps the range valid if the part is complete.
        start = max(file.seek(0, os.SEEK_END) - 1, 0) if known == source and re.fullmatch(r'"[!#-~]*"', etag) else 0
        with closing(self._open(start, etag)) as transfer:
            file.truncate(file.seek(transfer.position))
            origin.write_text(f"{source} {transfer.etag}")
            file.writelines(transfer.chunks())
        file.flush()
        os.fsync(file.fileno())


class Transfer:
    """Open download. It begins at `start` if the file still has this ETag, and else at 0."""

    def __init__(self, transport: Transport, target: str, start: int = 0, etag: str = "") -> None:
        self._transport = transport
        self._target = target
        self._attempts = Attempts(transport.retries)
        self._response = self._open(start, etag)
        self.position = start if self._response.status == 206 else 0
        self.etag = self._response.headers.get("ETag", "")
        self.size = None if self._response.length is None else self.position + self._response.length

    def chunks(self) -> Generator[bytes, None, None]:
        with closing(self):
            while True:
                try:
                    chunk = self._read()
                except Unreachable as error:
                    self._resume(error)
                    continue
                if not chunk:
                    return
                self.position += len(chunk)
                self._attempts.failures = 0
                yield chunk

    def close(self) -> None:
        self._response.close()

    def _read(self) -> bytes:
        with self._transport.reading():
            chunk = self._response.read1(CHUNK_BYTES)
            if not chunk and self._response.length:
                raise ConnectionError("the connection was closed")
            return chunk

    def _resume(self, error: Unreachable) -> None:
        self.close()
        if not self.etag:
            raise error
        self._attempts.pause_or_raise(error)
        self._response = self._open(self.position, self.etag)
        if self.position and self._response.status != 206 or self._response.headers.get("ETag") != self.etag:
            raise Error("the file changed during the download", "download it again", code="changed-meanwhile", retryable=True)

    def _open(self, start: int, etag: str) -> HTTPResponse:
        headers = {"Range": f"bytes={start}-", "If-Range": etag} if start else {}
        while True:
            try:
                response = self._transport.open("GET", self._target, {"Accept": "*/*", **headers})
                break
            except Error as error:
                self._attempts.pause_or_raise(error)
        if response.status == 206 and not response.headers.get("Content-Range", "").startswith(f"bytes {start}-"):
            response.close()
            raise Error("the server sent another part of the file", "check any proxy before the server", code="unexpected-answer")
        return response


def _open_locked(path: Path) -> BinaryIO:
    file = os.fdopen(os.open(path, os.O_RDWR | os.O_CREAT | getattr(os, "O_NOFOLLOW", 0) | getattr(os, "O_BINARY", 0), 0o600), "r+b")
    if sys.platform != "win32":
        import fcntl

        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            # Another download may have renamed the file before this one got the lock.
            if not os.path.samestat(os.fstat(file.fileno()), path.stat()):
                raise BlockingIOError
        except (BlockingIOError, FileNotFoundError):
            file.close()
            raise Error(f"another download writes to {path}", "wait for it, or choose another name", code="busy", retryable=True) from None
    return file


def _release(file: BinaryIO) -> None:
    """Closes a file on Windows, which cannot rename an open one. Elsewhere, the file keeps its lock."""
    if sys.platform == "win32":
        file.close()
