"""The package against the description of the API."""

import json
import runpy
import tomllib
from pathlib import Path

from support import PROJECT

import souverain
from souverain import Client, schemas
from souverain.flask._texts import ENGLISH, FRENCH

DESCRIPTION = json.loads((PROJECT / "docs/openapi.json").read_text(encoding="utf-8"))
PACKAGE = Path(souverain.__file__).parent


def test_client_has_a_method_for_each_operation():
    operations = {operation["operationId"] for verbs in DESCRIPTION["paths"].values() for operation in verbs.values()}
    methods = {name for name in dir(Client) if not name.startswith("_")}
    assert methods == operations | {"wait_for_job", "download_export"}, "run cli/python/generate.py"


def test_generated_files_are_current():
    for name, text in runpy.run_path(str(PROJECT / "cli/python/generate.py"))["modules"](DESCRIPTION).items():
        is_current = (PACKAGE / name).read_text(encoding="utf-8") == text
        assert is_current, f"{name} is outdated: run cli/python/generate.py"


def test_each_schema_has_a_type_with_its_members():
    assert (PACKAGE / "py.typed").exists()
    for name, schema in DESCRIPTION["components"]["schemas"].items():
        assert hasattr(schemas, name)
        if "properties" in schema:
            assert set(getattr(schemas, name).__annotations__) == set(schema["properties"])
            assert getattr(schemas, name).__required_keys__ == set(schema.get("required", []))


def test_package_has_the_version_of_the_program():
    package, program = (tomllib.loads((PROJECT / name).read_text(encoding="utf-8")) for name in ("cli/python/pyproject.toml", "Cargo.toml"))
    assert package["project"]["version"] == program["workspace"]["package"]["version"]


def test_each_sentence_has_a_translation():
    assert list(ENGLISH) == list(FRENCH)
    assert not [name for name in ENGLISH if ENGLISH[name] == FRENCH[name]]
