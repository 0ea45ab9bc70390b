"""Client of the API of Souverain. `souverain.schemas` has its types, and `souverain.flask` a blueprint."""

from ._client import Client
from ._download import Download
from ._errors import Error, JobFailed, Unreachable
from ._page import Page

__all__ = ["Client", "Download", "Error", "JobFailed", "Page", "Unreachable"]
