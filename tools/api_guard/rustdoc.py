"""Reads the crates of a workspace as the JSON of rustdoc, and follows references between them.

This calls rustdoc without Cargo. The JSON needs RUSTC_BOOTSTRAP, and Cargo would compile libraries again if it saw that variable.
"""

import json
import os
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Json = dict[str, Any]


@dataclass
class Library:
    """Arguments and variables with which rustdoc reads a crate."""

    arguments: list[str]
    variables: dict[str, str]


def libraries(root: Path, cargo: list[str]) -> dict[str, Library]:
    """Runs a command of Cargo that checks a workspace, and returns its libraries by the names of their crates."""
    printed = subprocess.check_output(["cargo", cargo[0], "--quiet", "--message-format=json-render-diagnostics", *cargo[1:]], cwd=root)
    artifacts: dict[str, Json] = {}
    variables: dict[str, dict[str, str]] = {}
    for message in map(json.loads, printed.splitlines()):
        package = message.get("package_id")
        if message["reason"] == "build-script-executed":
            variables[package] = {"OUT_DIR": message["out_dir"], **dict(message["env"])}
        # A library that a macro uses too is also there as an `.rlib`, which can have other features.
        elif is_library(message) and (package not in artifacts or message["filenames"][0].endswith(".rmeta")):
            artifacts[package] = message
    metadata = json.loads(subprocess.check_output(["cargo", "metadata", "--format-version=1", "--filter-platform", host()], cwd=root))
    versions = {package["id"]: package["version"] for package in metadata["packages"]}
    found = {}
    for node in metadata["resolve"]["nodes"]:
        if node["id"] in metadata["workspace_members"] and (artifact := artifacts.get(node["id"])):
            own = {"CARGO_PKG_VERSION": versions[node["id"]], "CARGO_MANIFEST_DIR": str(Path(artifact["manifest_path"]).parent)}
            found[artifact["target"]["name"]] = Library(list(arguments(node, artifacts)), own | variables.get(node["id"], {}))
    return found


def host() -> str:
    return subprocess.check_output(["rustc", "--print", "host-tuple"], text=True).strip()


def is_library(message: Json) -> bool:
    if message["reason"] != "compiler-artifact" or message["profile"]["test"]:
        return False
    return bool({"lib", "rlib", "proc-macro"} & set(message["target"]["kind"]))


def arguments(node: Json, artifacts: dict[str, Json]) -> Iterator[str]:
    own = artifacts[node["id"]]
    yield from (own["target"]["src_path"], "--edition", own["target"]["edition"])
    yield from (f'--cfg=feature="{feature}"' for feature in own["features"])
    yield from {f"-Ldependency={Path(artifact['filenames'][-1]).parent}" for artifact in artifacts.values()}
    for dependency in node["deps"]:
        if dependency["pkg"] in artifacts and any(kind["kind"] is None for kind in dependency["dep_kinds"]):
            yield f"--extern={dependency['name']}={artifacts[dependency['pkg']]['filenames'][-1]}"


class Workspace:
    """Runs rustdoc on each crate when one of its items is needed. A warning about its documentation is an error."""

    def __init__(self, libraries: dict[str, Library], folder: Path) -> None:
        self.libraries = libraries
        self.folder = folder
        self.crates: dict[str, Crate] = {}

    def crate(self, name: str) -> "Crate":
        if name not in self.crates:
            library = self.libraries[name]
            options = ["-Zunstable-options", "--output-format=json", "--document-hidden-items", "--crate-type=lib", "-Dwarnings"]
            command = ["rustdoc", *options, "--crate-name", name, "--out-dir", str(self.folder), *library.arguments]
            subprocess.run(command, env={**os.environ, **library.variables, "RUSTC_BOOTSTRAP": "1"}, check=True)
            self.crates[name] = Crate(self, json.loads((self.folder / f"{name}.json").read_bytes()))
        return self.crates[name]


class Crate:
    def __init__(self, workspace: Workspace, document: Json) -> None:
        self.workspace = workspace
        self.index: Json = document["index"]
        self.paths: Json = document["paths"]
        self.root = Item(self, document["root"])
        self.ids = {(path["kind"], *path["path"]): int(key) for key, path in self.paths.items() if path["crate_id"] == 0}

    def items(self, keys: list[int | None]) -> list["Item"]:
        """Returns members of an item, without the private ones."""
        return [Item(self, key) for key in keys if key is not None and str(key) in self.index]

    def resolve(self, key: int) -> "Item | None":
        """Returns the definition of an item, unless it is private or outside the workspace."""
        path = self.paths.get(str(key))
        if path is None or path["crate_id"] == 0:
            return Item(self, key) if str(key) in self.index else None
        if path["path"][0] not in self.workspace.libraries:
            return None
        crate = self.workspace.crate(path["path"][0])
        found = crate.ids.get((path["kind"], *path["path"]))
        return None if found is None else crate.resolve(found)


@dataclass(frozen=True)
class Item:
    crate: Crate
    key: int

    def __getitem__(self, field: str) -> Any:
        return self.crate.index[str(self.key)][field]

    @property
    def kind(self) -> str:
        return str(next(iter(self["inner"])))

    @property
    def inner(self) -> Any:
        return self["inner"][self.kind]
