"""Installs what the tests need, and keeps the main part from using more."""

import os
import re
import shutil
import subprocess
from pathlib import Path

from results import DEBIAN, Job, Results

STAND_IN = """#!/bin/sh
echo "${0##*/} is not installed for the main part of the tests: name this test in tests/parts/more.txt" >&2
exit 127
"""


def debian(part: str) -> Job:
    return Job("Debian packages", [DEBIAN, "install", part])


def build_pages(results: Results, may_install: bool) -> None:
    """Builds the reader and the portal. Puts Node 20 into PATH if the system has none or, like Debian 12, an older one."""
    if not has_node():
        if may_install and subprocess.getstatusoutput("python3 -m pip --version")[0] != 0:
            results.prepare(debian("main"))
        node = Job("Node", ["tests/tools/run", "--path", "node"])
        if results.prepare(node):
            os.environ["PATH"] = f"{Path(node.run()[1].strip()).parent}:{os.environ['PATH']}"
    results.prepare(Job("pages", ["agent/web/build"]))


def has_node() -> bool:
    version = re.match(r"v(\d+)", subprocess.getoutput("command -v npm >/dev/null && node --version"))
    return version is not None and int(version[1]) >= 20


def hide_further_programs(folder: Path) -> None:
    """Fills a folder for PATH with programs that fail. A test that needs one then fails here too, and not only on a new machine."""
    further = Path(f"{DEBIAN}.txt").read_text().partition("\n# more\n")[2]
    for program in (row.split()[1] for row in further.splitlines()):
        if not program.startswith("/") and shutil.which(program):
            (folder / program).write_text(STAND_IN)
            (folder / program).chmod(0o755)
