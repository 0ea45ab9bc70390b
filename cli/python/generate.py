#!/usr/bin/env python3
"""Writes the types and the operations of the client from docs/openapi.json.

usage: cli/python/generate.py
"""

import json
import keyword
import re
import textwrap
from pathlib import Path
from typing import Any

Schema = dict[str, Any]

FOLDER = Path(__file__).resolve().parent
WIDTH = 140
NOTICE = "# cli/python/generate.py writes this file from docs/openapi.json. Do not edit it.\n"
SCALARS = {"string": "str", "integer": "int", "number": "float", "boolean": "bool", "null": "None"}
OPERATIONS = '''"""The operations of the API."""

from collections.abc import Iterator
{typing}
from . import schemas
from ._download import Download
from ._page import Page
from ._transport import Transport, new_key, path, with_query


class Operations:
    _transport: Transport
'''


class Types:
    """Collects the definitions of types, each after those that it uses."""

    def __init__(self, schemas: dict[str, Schema]) -> None:
        self.schemas = schemas
        self.definitions: dict[str, str] = {}
        self.begun: dict[str, Schema] = {}
        for name, schema in schemas.items():
            self.define(name, schema)

    def define(self, name: str, schema: Schema) -> str:
        if name in self.begun:
            if self.begun[name] != schema:
                raise ValueError(f"two schemas have the name {name}")
            return name if name in self.definitions else f'"{name}"'
        self.begun[name] = schema
        if "properties" in schema or "allOf" in schema:
            self.definitions[name] = self.record(name, self.merged(schema))
        else:
            annotation = self.annotation(schema, name)
            if len(name + annotation) > WIDTH - 20:
                annotation = "(\n" + "\n".join(wrapped(annotation, "    ")) + "\n)"
            self.definitions[name] = f"{name}: TypeAlias = {annotation}\n"
        return name

    def merged(self, schema: Schema) -> Schema:
        if "$ref" in schema:
            return self.merged(self.schemas[schema["$ref"].rpartition("/")[2]])
        if "oneOf" in schema:
            raise ValueError(f"cannot merge alternatives: {schema}")
        parts = [*map(self.merged, schema.get("allOf", [])), schema]
        properties = {name: value for part in parts for name, value in part.get("properties", {}).items()}
        return {**schema, "properties": properties, "required": [name for part in parts for name in part.get("required", [])]}

    def record(self, name: str, schema: Schema) -> str:
        fields = {}
        for field, value in schema["properties"].items():
            annotation = self.annotation(value, name + camel(field))
            fields[field] = annotation if field in schema["required"] else f"NotRequired[{annotation}]"
        if any(keyword.iskeyword(field) or not field.isidentifier() for field in fields):
            lines = "".join(f'        "{field}": {annotation},\n' for field, annotation in fields.items())
            return f'{name} = TypedDict(\n    "{name}",\n    {{\n{lines}    }},\n)\n'
        lines = "".join(f"    {field}: {annotation}\n" for field, annotation in fields.items())
        parts = [docstring(schema.get("description", ""), "    "), lines]
        return f"class {name}(TypedDict):\n" + ("\n".join(filter(None, parts)) or "    pass\n")

    def annotation(self, schema: Schema, name: str) -> str:
        """Returns the type of a schema. An object without a title gets `name`."""
        if "$ref" in schema:
            name = schema["$ref"].rpartition("/")[2]
            return self.define(name, self.schemas[name])
        if alternatives := schema.get("oneOf") or schema.get("anyOf"):
            return union([self.annotation(part, f"{name}{number}") for number, part in enumerate(alternatives, 1)])
        if "enum" in schema:
            values = ", ".join(json.dumps(value) for value in schema["enum"] if value is not None)
            return f"Literal[{values}]" + (" | None" if None in schema["enum"] else "")
        if isinstance(schema.get("type"), list):
            return union([self.annotation({**schema, "type": kind} if kind != "null" else {"type": kind}, name) for kind in schema["type"]])
        if "properties" in schema or "allOf" in schema:
            return self.define(schema.get("title", name), schema)
        if schema.get("type") == "array":
            return f"list[{self.annotation(schema.get('items', {}), name + 'Item')}]"
        if schema.get("type") == "object":
            values = schema.get("additionalProperties", {})
            return f"dict[str, {self.annotation(values if isinstance(values, dict) else {}, name + 'Value')}]"
        return "bytes" if schema.get("format") == "binary" else SCALARS.get(schema.get("type", ""), "Any")

    def qualified(self, schema: Schema, name: str) -> str:
        """Returns the type of a schema, for use in another module."""
        annotation = self.annotation(schema, name)
        return re.sub(r'"[^"]*"|\w+', lambda word: f"schemas.{word[0]}" if word[0] in self.definitions else word[0], annotation)

    def module(self) -> str:
        head = '"""The schemas of the API, as types of dictionaries. docs/openapi.json describes their members."""\n\n'
        head += "from typing import Any, Literal, NotRequired, TypeAlias, TypedDict\n"
        first, *others = self.definitions.values()
        return NOTICE + head + ("\n\n" if first.startswith("class") else "\n") + "\n\n".join([first, *others])


def method(types: Types, verb: str, route: str, operation: Schema) -> str:
    name = operation["operationId"]
    parameters = {(parameter["in"], parameter["name"]): parameter for parameter in operation.get("parameters", [])}

    def declared(place: str, parameter: str) -> str:
        annotation = types.qualified(parameters[place, parameter]["schema"], camel(name) + camel(parameter))
        is_required = parameters[place, parameter].get("required")
        return f"{variable(parameter)}: " + (annotation if is_required else f"{union([annotation, 'None'])} = None")

    in_path = re.findall(r"\{(\w+)\}", route)
    in_query = [parameter for place, parameter in parameters if place == "query"]
    positional = ["self", *(declared("path", parameter) for parameter in in_path)]
    named = [declared("query", parameter) for parameter in in_query]
    template = json.dumps(re.sub(r"\{\w+\}", "{}", route))
    lines = [f"target = path({', '.join([template, *map(variable, in_path)])})"]
    if query := ", ".join(f'"{parameter}": {variable(parameter)}' for parameter in in_query if parameter != "cursor"):
        lines.append(f"target = with_query(target, {{{query}}})")
    extras = []
    if "requestBody" in operation:
        schema = operation["requestBody"]["content"]["application/json"]["schema"]
        positional.append(f"body: {types.qualified(schema, camel(name) + 'Body')}")
        extras.append("body")
    if ("header", "Idempotency-Key") in parameters:
        named.append("idempotency_key: str | None = None")
        extras.append("key=new_key(idempotency_key)")
    target = 'with_query(target, {"cursor": cursor})' if "cursor" in in_query else "target"
    returned, ending = result(types, operation, f"self._transport.call({', '.join([json.dumps(verb.upper()), target, *extras])})")
    arguments = [*positional, *(["*", *named] if named else [])]
    head = f"    def {name}({', '.join(arguments)}) -> {returned}:\n"
    if len(head) > WIDTH:
        head = f"    def {name}(\n" + "".join(f"        {argument},\n" for argument in arguments) + f"    ) -> {returned}:\n"
    text = " ".join(operation.get(part, "") for part in ("summary", "description"))
    return head + docstring(text, " " * 8) + "".join(f"        {line}\n" for line in [*lines, ending])


def result(types: Types, operation: Schema, call: str) -> tuple[str, str]:
    """Returns the type that an operation returns, and its last statement."""
    name = camel(operation["operationId"])
    content = operation["responses"][min(operation["responses"])].get("content", {})
    if not content:
        return "None", call
    if "text/event-stream" in content:
        return "Iterator[schemas.Job]", "return self._transport.follow(target)"
    if "application/json" not in content:
        return "Download", "return Download(self._transport, target)"
    schema = content["application/json"].get("schema", {})
    if set(schema.get("properties", {})) == {"items", "next"}:
        item = types.qualified(schema["properties"]["items"]["items"], name + "Item")
        return f"Page[{item}]", f"return Page(lambda cursor: {call}, cursor)"
    returned = types.qualified(schema, name + "Result")
    return returned, f'return cast("{returned}", {call})'


def modules(description: Schema) -> dict[str, str]:
    """Returns the text of each generated file of the package."""
    types = Types(description["components"]["schemas"])
    routes = description["paths"].items()
    methods = "\n".join(method(types, verb, route, operation) for route, verbs in routes for verb, operation in verbs.items())
    used = [name for name in ("Any", "Literal", "cast") if re.search(rf"[ \[\"]{name}[\[\](\"]", methods)]
    head = OPERATIONS.format(typing=f"from typing import {', '.join(used)}\n")
    return {"schemas.py": types.module(), "_operations.py": f"{NOTICE}{head}\n{methods}"}


def union(members: list[str]) -> str:
    flat = dict.fromkeys(part for member in members for part in ([member[:-7], "None"] if member.endswith(" | None") else [member]))
    return " | ".join(sorted(flat, key=lambda member: member == "None"))


def camel(name: str) -> str:
    return "".join(word.capitalize() for word in re.split(r"[_-]", name))


def variable(name: str) -> str:
    name = name.replace("-", "_")
    return name + "_" if keyword.iskeyword(name) or name in ("body", "path", "target") else name


def wrapped(text: str, indent: str) -> list[str]:
    return textwrap.wrap(text, WIDTH - 3, initial_indent=indent, subsequent_indent=indent, break_on_hyphens=False)


def docstring(text: str, indent: str) -> str:
    text = " ".join(text.replace("\\", "\\\\").replace('"', "'").split())
    return "\n".join(wrapped(f'"""{text}"""', indent)) + "\n" if text else ""


if __name__ == "__main__":
    for file, module in modules(json.loads((FOLDER.parents[1] / "docs/openapi.json").read_text(encoding="utf-8"))).items():
        (FOLDER / "souverain" / file).write_text(module, encoding="utf-8")
