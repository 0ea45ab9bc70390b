#!/usr/bin/env python3
"""Prints what a program offers to scripts: commands, options, exit codes, JSON fields, keys of settings and API routes, one in each line.

Commands and options come from the help pages, exit codes and JSON fields from the commands in session.txt, and keys from the error for an
unknown one. Routes and the exports of the verifier come from a running server.
tests/tests/upgrade/interface.rs fails if a line of a release is missing today.

usage: tests/homes/interface.py PROGRAM
"""

import contextlib
import http.client
import json
import os
import re
import shlex
import sqlite3
import string
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
OPTION = re.compile(r" {2,6}(?:(-\w), )?(--[a-z][a-z0-9-]*)(?:\.\.\.)?( <)?")
# Key that depends on the day of the run.
DATE = re.compile(r"\d{4}-\d\d-\d\d")
SHOP = """
CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT NOT NULL DEFAULT '');
CREATE TABLE orders (id INTEGER PRIMARY KEY, user_id INTEGER REFERENCES users (id));
INSERT INTO users VALUES (1, 'ann@corp.test'), (2, 'bob@corp.test');
INSERT INTO orders VALUES (1, 1), (2, 2);
"""
CHANNELS = ("webhook", "slack", "email", "command")
# For each file in a home: a command that reads it, and the beginnings of its tables.
SETTINGS = {
    "plans.toml": ("plan check", ["[a]", *(f"[a.{stage}]" for stage in ("export", "verify", "copy", "pin", "drill", "forget"))]),
    "serve.toml": ("serve check --listen 127.0.0.1:0", ["", *(f"[alerts.a]\ntype = '{kind}'" for kind in CHANNELS)]),
    "tenant.toml": ("serve check --listen 127.0.0.1:0", ["", "[quota]", "[maintenance]"]),
    "audit.toml": ("audit", ["", "[limits]"]),
    "places.toml": ("audit", ["", "[[place]]"]),
    "map.toml": ("export sqlite:shop.sqlite --tenant users.id=1 --map settings/map.toml", ["", "[[reference]]", "[personal.users]"]),
    "rules.toml": ("anonymize sqlite:shop.sqlite --rules settings/rules.toml", [""]),
}


def pages(program: str, words: list[str]) -> Iterator[str]:
    """Describes a command, its options with their possible values, and all commands below it."""
    name = " ".join(["souverain", *words])
    yield f"command {name}"
    page = subprocess.run([program, *words, "--help"], check=True, capture_output=True, text=True).stdout
    section = option = ""
    for line in page.splitlines():
        if line and not line.startswith(" "):
            section = line
        elif re.fullmatch(r"(\w+ commands|Commands( to [\w ]+)?):", section) and (found := re.match(r"  (?!help )([a-z-]+)", line)):
            yield from pages(program, [*words, found[1]])
        elif section.startswith(("Example", "Exit")) or (words and section == "Global options:"):
            continue
        elif found := OPTION.match(line):
            option = found[2]
            yield from (f"option {name} {flag}{' VALUE' if found[3] else ''}" for flag in found.group(1, 2) if flag)
        elif option and (found := re.match(r" {10}- ([a-z0-9-]+)(:|$)", line)):
            yield f"value {name} {option} {found[1]}"


def fields(value: Any, path: str) -> Iterator[str]:
    """Names each field, with the type of its value unless that is null."""
    if isinstance(value, dict):
        for key, member in value.items():
            yield from fields(member, f"{path}.{'DATE' if DATE.fullmatch(key) else key}")
    elif isinstance(value, list):
        yield f"{path} is array"
        for element in value:
            yield from fields(element, f"{path}[]")
    elif value is None:
        yield path
    else:
        yield f"{path} is {'boolean' if isinstance(value, bool) else 'string' if isinstance(value, str) else 'number'}"


class Session:
    """Runs the lines of session.txt in a temporary directory."""

    def __init__(self, program: str, commands: set[str], work: Path, running: contextlib.ExitStack) -> None:
        self.program, self.commands, self.work, self.running = program, commands, work, running
        self.variables = {"repository": str(HERE.parent.parent)}
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(work), "SOUVERAIN_HOME": str(work / "home")}
        (work / "files").mkdir()
        (work / "files/contract.txt").write_text("first draft\n")
        with contextlib.closing(sqlite3.connect(work / "shop.sqlite")) as shop:
            shop.executescript(SHOP)

    def run(self, line: str) -> Iterator[str]:
        written = line
        line, _, captures = string.Template(line).substitute(self.variables).partition(" => ")
        if line.startswith("sh "):
            script = f'souverain() {{ "$0" --quiet "$@"; }}; {line[3:]}'
            subprocess.run(["sh", "-ec", script, self.program], cwd=self.work, env=self.environment, check=True, stdout=subprocess.DEVNULL)
            return
        words = shlex.split(line)
        mode = words.pop(0) if words[0] in ("&", "!", "?") else ""
        name = max((name for name in self.commands if f"souverain {' '.join(words)} ".startswith(f"{name} ")), key=len)
        objects, code = self.objects(words, mode)
        if mode == "!":
            yield f"exit {code}: {written[2:]}"
        for one in objects:
            yield from (f"json {name}: {field}" for field in fields(one, one["type"]))
        for capture in captures.split():
            variable, field = capture.split("=")
            values = [one[field] for one in objects if field in one]
            if not values:
                sys.exit(f"no field {field}: {line}: {objects}")
            self.variables[variable] = str(values[0][0] if isinstance(values[0], list) else values[0])

    def objects(self, words: list[str], mode: str) -> tuple[list[dict[str, Any]], int | None]:
        """Returns what a command prints, and its exit code if it has ended."""
        process = subprocess.Popen(
            [self.program, "--json", *words], cwd=self.work, env=self.environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE
        )
        self.running.enter_context(process)
        self.running.callback(process.terminate)
        objects = []
        for line in process.stdout or ():
            objects.append(json.loads(line))
            if mode == "&" and objects[-1]["type"] == "ready":
                return objects, None
        if mode != "?" and (process.wait() != 0) != (mode == "!"):
            sys.exit(f"unexpected exit code {process.returncode}: {shlex.join(words)}: {objects}")
        return objects, process.returncode

    def keys(self) -> Iterator[str]:
        """Names the keys of each table of settings."""
        self.objects(["init", "--home", "settings"], "")
        for name, (command, tables) in SETTINGS.items():
            file = self.work / "settings" / name
            for table in tables:
                file.write_text(f"{table}\nzzzzzz = 1\n")
                words = [self.program, "--home", "settings", *command.split()]
                error = subprocess.run(words, cwd=self.work, env=self.environment, capture_output=True, text=True, check=False).stderr
                listed = re.search(r"(?:expected (?:one of )?|known keys: )([^;\n]*)", error)
                if not listed:
                    sys.exit(f"no keys of {name} in: {error}")
                yield from (" ".join(["key", name, *table.split(), key]) for key in re.findall(r"[\w-]+", listed[1].replace(" or ", " ")))
            file.unlink()


def members(schema: Any, path: str) -> Iterator[str]:
    """Names the properties and the possible values in a JSON schema."""
    if not isinstance(schema, dict):
        return
    for name, member in schema.get("properties", {}).items():
        yield f"{path}.{name}"
        yield from members(member, f"{path}.{name}")
    yield from (f"{path} = {value}" for value in schema.get("enum", []))
    for part in [schema.get("items"), *schema.get("allOf", []), *schema.get("oneOf", [])]:
        yield from members(part, path)


def routes(url: str, token: str) -> Iterator[str]:
    connection = http.client.HTTPConnection(url.split("/")[2])
    connection.request("GET", "/api/v1/openapi.json", headers={"Authorization": f"Bearer {token}"})
    description = json.load(connection.getresponse())
    for path, methods in description["paths"].items():
        for method, operation in methods.items():
            route = f"route {method.upper()} {path}"
            yield route
            yield from (f"{route} {parameter['in']} {parameter['name']}" for parameter in operation.get("parameters", []))
    for name, schema in description["components"]["schemas"].items():
        yield from (f"api {member}" for member in members(schema, name))


def verifier(url: str) -> Iterator[str]:
    connection = http.client.HTTPConnection(url.split("/")[2])
    connection.request("GET", "/verifier.js")
    for one, several in re.findall(r"(?m)^export (?:(?:async )?\w+ (\w+)|\{([^}]*)\})", connection.getresponse().read().decode()):
        yield from (f"verifier {name}" for name in re.findall(r"(\w+)\s*(?:,|$)", one or several))


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    program = str(Path(sys.argv[1]).resolve())
    # The first help page does not list `pin`, which `copy` has replaced.
    found = {*pages(program, []), *pages(program, ["pin"])}
    commands = {line.removeprefix("command ") for line in found if line.startswith("command ")}
    with tempfile.TemporaryDirectory() as work, contextlib.ExitStack() as running:
        session = Session(program, commands, Path(work), running)
        for line in (HERE / "session.txt").read_text().splitlines():
            if line.startswith("needs "):
                if f"souverain {line[6:]}" not in commands:
                    break
            elif line and not line.startswith("#"):
                found.update(session.run(line))
        if "url" in session.variables:
            found.update(routes(session.variables["url"], session.variables["token"]))
        if "souverain subscribe" in commands:
            found.update(session.keys(), verifier(session.variables["url"]))
    print(*sorted(found), sep="\n")


if __name__ == "__main__":
    main()
