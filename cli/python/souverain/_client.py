"""The client, with what it offers beyond the operations of the API."""

import os
import ssl
import time
from urllib.parse import urlsplit

from ._download import Download
from ._errors import JobFailed
from ._operations import Operations
from ._transport import Transport, path
from .schemas import Job

DEFAULT_URL = "http://127.0.0.1:8480"
FIRST_POLL_S = 0.05
POLL_MAX_S = 1.0


class Client(Operations):
    """Client of one server, with a method for each operation of the API. Threads can share it.

    `url` and `token` default to the variables SOUVERAIN_URL and SOUVERAIN_TOKEN. `timeout` is the longest silence of the
    server, in seconds. A request that is safe to repeat is repeated up to `retries` times. Without a token, each call fails.
    """

    def __init__(
        self,
        url: str | None = None,
        token: str | None = None,
        *,
        timeout: float = 30,
        retries: int = 3,
        ssl_context: ssl.SSLContext | None = None,
    ) -> None:
        token = os.environ.get("SOUVERAIN_TOKEN") if token is None else token
        url = os.environ.get("SOUVERAIN_URL", DEFAULT_URL) if url is None else url
        self._transport = Transport(url, token or None, timeout, retries, ssl_context)

    def __repr__(self) -> str:
        return f"Client({self._transport.url!r})"

    def download_export(self, url: str) -> Download:
        """Returns the ZIP file behind the link of `export_person`, whose job must be done or `incomplete`. It comes from the server of this client."""
        return Download(self._transport, path("/downloads/{}", urlsplit(url).path.rpartition("/")[2]))

    def wait_for_job(self, job: Job | str, *, timeout: float | None = None) -> Job:
        """Returns a job, with its results, once it is done. Raises `JobFailed` if it fails or is cancelled.

        After `timeout` seconds, raises `TimeoutError`, and the job continues.
        """
        job_id = job if isinstance(job, str) else job["id"]
        deadline = time.monotonic() + (float("inf") if timeout is None else timeout)
        pause = FIRST_POLL_S
        while (current := self.read_job(job_id))["state"] in ("waiting", "running"):
            if (left := deadline - time.monotonic()) <= 0:
                raise TimeoutError(f"the job {job_id} is still {current['state']}")
            time.sleep(min(pause, left))
            pause = min(pause * 1.5, POLL_MAX_S)
        if current["state"] == "done":
            return current
        failure = current.get("failure") or {"error": f"the job is {current['state']}", "code": current["state"]}
        error = JobFailed(failure["error"], failure.get("hint"), code=failure.get("code"), retryable=failure.get("retryable"))
        error.job = current
        raise error
