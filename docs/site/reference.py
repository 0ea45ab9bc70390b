"""Generates the reference pages of the site by running the program."""

import json
import re
import subprocess
import sys
import tempfile
import tomllib
from pathlib import Path

UNKNOWN_KEY = "zzzzzz"


class Program:
    """Runs the program with a temporary home."""

    def __init__(self, path, directory):
        self.path, self.home = path, Path(directory) / "home"
        self.output("init")

    def run(self, words):
        environment = {"SOUVERAIN_HOME": str(self.home), "HOME": str(self.home.parent)}
        return subprocess.run([self.path, *words.split()], env=environment, capture_output=True, text=True, check=False)

    def output(self, words):
        result = self.run(words)
        result.check_returncode()
        return result.stdout.replace(f"={self.home}]", "]")

    def options(self, words):
        """Maps the long options of a command to their descriptions."""
        text = self.output(f"{words} --help").split("Global options:")[0]
        found = re.findall(r"^ {2,6}(?:-\w, )?--([\w-]+).*\n((?: {10}.*\n|\n)+)", text, re.MULTILINE)
        return {name: re.sub(r"\n +- (\S+): +", r" — `\1`: ", description).replace("Possible values:", "") for name, description in found}

    def keys(self, file, table, check):
        """Returns the keys of a table, which the program lists in its error for an unknown key."""
        (self.home / file).write_text(f"{table}\n{UNKNOWN_KEY} = 1\n")
        error = self.run(check).stderr
        (self.home / file).unlink()
        listed = re.search(r"(?:expected (?:one of )?|known keys: )([^;\n]*)", error)
        if not listed:
            sys.exit(f"docs/site/build: no keys of {file} in: {error}")
        return re.findall(r"[\w-]+", listed[1].replace(" or ", " "))


def cell(text):
    parts = " ".join(text.split()).split("`")
    parts[::2] = [re.sub(r"([<*_\[])", r"\\\1", part) for part in parts[::2]]
    return "`".join(parts).replace("|", "\\|")


def table(header, rows):
    """Returns a table in Markdown, without its empty columns."""
    columns = [column for column in zip(header, ["---"] * len(header), *rows) if any(column[2:])]
    lines = zip(*columns)
    return "".join(f"| {' | '.join(line)} |\n" for line in lines) + "\n"


def subcommands(text):
    sections = re.findall(r"^(?:\w+ commands|Commands(?: to [\w ]+)?):\n((?:  .*\n)+)", text, re.MULTILINE)
    found = re.findall(r"^  (\S+) +(.*)", "".join(sections), re.MULTILINE)
    return [(name, about) for name, about in found if name != "help"]


def command_sections(program, words):
    text = program.output(f"{words} --help")
    own = re.sub(r"Global options:\n(?: .*\n|\n)*", "", text).strip()
    level = "#" * min(len(words.split()), 2)
    below = "".join(command_sections(program, f"{words} {name}") for name, _ in subcommands(text))
    return f"{level} souverain {words}\n\n```text\n{own}\n```\n\n{below}"


def command_pages(program):
    text = program.output("--help")
    commands = subcommands(text)
    listed = table(["command", "purpose"], [[f"[`{name}`](commands/{name}.md)", cell(about)] for name, about in commands])
    options = text[text.index("Global options:") :]
    yield 1, "Commands", "commands.md", f"# Commands\n\n{listed}## Options of all commands\n\n```text\n{options}```\n"
    # The first help page does not list `pin`, which `copy` has replaced.
    for name in sorted([*dict(commands), "pin"]):
        yield 2, name, f"commands/{name}.md", command_sections(program, name)


def type_of(schema):
    if "$ref" in schema:
        name = schema["$ref"].split("/")[-1]
        return f"[{name}](#{name.lower()})"
    if "oneOf" in schema:
        return " or ".join(map(type_of, schema["oneOf"]))
    if "enum" in schema:
        return ", ".join(f"`{value}`" for value in schema["enum"])
    if "next" in schema.get("properties", {}):
        return f"page of {type_of(schema['properties']['items']['items'])}"
    kinds = schema.get("type", "any")
    names = {"array": f"list of {type_of(schema['items'])}"} if "items" in schema else {}
    return " or ".join(names.get(kind, kind) for kind in ([kinds] if isinstance(kinds, str) else kinds))


def body_of(message):
    content = message.get("content", {})
    return ", ".join(type_of(body["schema"]) if kind.endswith("json") and "schema" in body else f"`{kind}`" for kind, body in content.items())


def operation_section(method, path, operation):
    text = f"### {operation['summary'].rstrip('.')}\n\n`{method.upper()} {path}`\n\n{operation.get('description', '')}\n\n"
    rows = [
        [f"{each['in']} `{each['name']}`", type_of(each["schema"]), cell(each.get("description", ""))]
        for each in operation.get("parameters", [])
    ]
    if "requestBody" in operation:
        rows.append(["body", body_of(operation["requestBody"]), ""])
    answers = [(status, answer) for status, answer in operation["responses"].items() if "$ref" not in answer]
    rows += [[f"answer {status}", body_of(answer), cell(answer["description"])] for status, answer in answers]
    return text + table(["part", "type", "meaning"], rows)


def schema_section(schema):
    text = schema.get("description", "") + "\n\n"
    for key, word in (("allOf", ""), ("oneOf", "One of these:\n\n")):
        if key in schema:
            return text + word + "".join(map(schema_section, schema[key]))
    if "properties" not in schema:
        return f"{text}Type: {type_of(schema)}\n\n"
    required = schema.get("required", [])
    rows = [
        [f"`{name}`", type_of(field), "yes" * (name in required), cell(field.get("description", ""))]
        for name, field in schema["properties"].items()
    ]
    return text + table(["field", "type", "required", "meaning"], rows)


def api_page(program):
    api = json.loads(program.output("serve print openapi"))
    text = "# API reference\n\n[The API](../api.md) explains tokens, lists and errors. Each error is a [Problem](#problem).\n\n"
    operations = [(method, path, operation) for path, methods in api["paths"].items() for method, operation in methods.items()]
    for tag in api["tags"]:
        text += f"## Requests: {tag['name']}\n\n{tag['description']}\n\n"
        text += "".join(operation_section(*each) for each in operations if tag["name"] in each[2]["tags"])
    schemas = api["components"]["schemas"].items()
    return text + "## Types\n\n" + "".join(f"### {name}\n\n{schema_section(schema)}" for name, schema in schemas)


def metrics_page(program):
    metrics = json.loads(program.output("serve print metrics"))
    rows = [[f"`{each['name']}`", each["type"], ", ".join(each["labels"]), cell(each["help"])] for each in metrics]
    return (
        "# Metrics\n\n[The server](../serve.md#metrics) has these metrics at `/metrics`. It leaves out values that it does not know.\n"
        "Running agents add the metrics of libp2p, whose names begin with `libp2p_`.\n\n"
        f"{table(['name', 'type', 'labels', 'meaning'], rows)}## Alert rules\n\n```yaml\n{program.output('serve print rules')}```\n"
    )


def configuration_page(program):
    text = "# Configuration\n\nAll these files are in the home, and all are optional.\n\n"
    for file in tomllib.loads(Path(__file__).with_name("settings.toml").read_text())["file"]:
        text += f"## {file['name']}\n\n{file['about']}\n\n"
        for part in file["table"]:
            own = part.get("keys", {})
            meanings = (program.options(part["options"]) if "options" in part else {}) | own
            keys = program.keys(file["name"], part["header"], file["check"])
            if wrong := set(keys) - set(meanings) | set(own) - set(keys):
                sys.exit(f"docs/site/build: docs/site/settings.toml and the program differ in {file['name']}: {', '.join(wrong)}")
            text += "### `{}`\n\n".format(part["header"].replace("\n", " ")) if part["header"] else ""
            text += table(["key", "meaning"], [[f"`{key}`", cell(meanings[key])] for key in keys])
    return text


def pages(path):
    """Yields the depth in the table of contents, the title, the file name and the text of each page."""
    with tempfile.TemporaryDirectory() as directory:
        program = Program(path, directory)
        yield from command_pages(program)
        yield 1, "Configuration", "configuration.md", configuration_page(program)
        yield 1, "API", "api.md", api_page(program)
        yield 1, "Metrics", "metrics.md", metrics_page(program)
