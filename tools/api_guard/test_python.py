"""Changes a tiny package, and compares it with its listing."""

import sys
import tempfile
import unittest
from pathlib import Path
from unittest.mock import patch

from . import listing, python

SOURCE = """
from typing import Literal, NotRequired, TypedDict
State = Literal["open", "done"]
class Request(TypedDict):
    name: str
    note: NotRequired[str]
class Answer(TypedDict):
    state: State
    size: int
class Error(ValueError):
    def __init__(self, hint: str) -> None:
        self.hint = hint
class _Base:
    def send(self, body: Request, tries: int = 3) -> list[Answer]: ...
class Client(_Base):
    def wait(self, answer: Answer) -> Answer: ...
def connect(url: str, token: bytes) -> Client: ...
"""
BREAKS = [
    ("def connect", "def _connect"),
    ("def connect", "async def connect"),
    ("def send", "def post"),
    ("url: str", "url: int"),
    ("url: str", "address: str"),
    ("url: str, token: bytes", "token: bytes, url: str"),
    ("token: bytes", "*, token: bytes"),
    ("token: bytes", "token: bytes, user: str"),
    (" = 3", ""),
    (" = 3", " = 0"),
    ("-> Client", "-> Client | None"),
    ("list[Answer]", "list[Request]"),
    ("name: str", "name: str; owner: str"),
    ("NotRequired[str]", "str"),
    ("size: int", "size: str"),
    ("size: int", "size: NotRequired[int]"),
    ("size: int", "length: int"),
    ('"done"', '"closed"'),
    ("(ValueError)", "(Exception)"),
    ("self.hint", "self.advice"),
]
HARMLESS = [
    ("def connect", "def last() -> Request: ...\ndef connect"),
    ("token: bytes", "token: bytes = b'', user: str = ''"),
    ("url: str", "url: str | None"),
    ("name: str", "name: NotRequired[str]; owner: NotRequired[str]"),
    ("size: int", "size: int; age: int"),
    ('"done"', '"done", "failed"'),
    ("_Base", "_Operations"),
    ("self.hint = hint", "pass\n    @property\n    def hint(self) -> str: ..."),
]


def describe(**modules):
    with tempfile.TemporaryDirectory() as folder, patch.dict(sys.modules), patch.object(sys, "path", [folder, *sys.path]):
        Path(folder, "tiny").mkdir()
        for name, source in {"__init__": "\n", **modules}.items():
            Path(folder, "tiny", f"{name}.py").write_text(source)
        return python.describe("tiny")


def breaks(**modules):
    return list(listing.breaks(describe(client=SOURCE), describe(**modules)))


class Python(unittest.TestCase):
    def test_finds_each_break(self):
        self.assertEqual([change for change in BREAKS if not breaks(client=SOURCE.replace(*change))], [])

    def test_accepts_additions(self):
        for old, new in HARMLESS:
            self.assertIn(old, SOURCE)
            self.assertEqual(breaks(client=SOURCE.replace(old, new)), [], new)

    def test_accepts_a_move_only_if_the_old_names_stay(self):
        self.assertEqual(breaks(client="from ._moved import *", _moved=SOURCE), [])
        self.assertIn("no longer true: tiny.client.connect", breaks(moved=SOURCE))
