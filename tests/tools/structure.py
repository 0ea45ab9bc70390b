"""Checks the rules of docs/layout.md that the compiler does not know.

usage: python3 tests/tools/structure.py
"""

import doctest
import re
import sys
import tomllib
from collections.abc import Iterator
from graphlib import CycleError, TopologicalSorter
from pathlib import Path

# Each folder of code uses only itself and those before it.
FOLDERS = ["protocol", "store", "agent", "cli"]
RULES = ("masking", "owners", "persons")
# Crates that a crate must not depend on.
BARRED = {
    "agent/operator": {"subscriber"},
    "agent/subscriber": {"operator"},
    "cli": {"connectors", "network", "store", "tables", *RULES},
    **{f"store/{crate}": {"connectors", "rusqlite"} for crate in RULES},
    "store/tables": {"connectors", "rusqlite", "store", "tempfile", *RULES},
}
SQL_IN_RULES = re.compile(r'\b(TokenKind|first_token|nextval|tsvector|AUTO_?INCREMENT)\b|\.(tokens|significant|unmarked)\(|"(CREATE|ALTER) ')
PURE = {("delivery", "rules"), ("delivery", "subscription", "findings")}
IMPURE = re.compile(r"\b(fs|net|clock|store|files)::|\b(Path|PathBuf|Home)\b|::(now|system)\(")
ENGINE = re.compile(r'Engine::(POSTGRES|SQLITE|CSV|JSONL?)\b|"(postgres(ql)?|sqlite|mysql|mariadb)(:|://)?"')
# The folders `csv` and `json` also have readers of these formats, which everybody may use.
ENGINE_FOLDERS = {"mysql", "postgres", "sqlite"}
ENGINE_TRAITS = ("Syntax", "Codec", "Writer", "SchemaReader", "SchemaWriter")
MAY_NAME_ENGINES = (
    "agent/fleet/src/pool.rs",  # the shared state is always in PostgreSQL
    *(f"store/connectors/src/{name}" for name in ("mysql/", "postgres/", "sqlite/", "csv/", "json/", "registry.rs")),
    # Stored manifests have their names.
    "protocol/src/manifest/",
    # Messages must not show the password in a mistyped address.
    "store/snapshot/src/location.rs",
    # The quickstart makes a sample database, and compares it with its copy.
    "cli/src/commands/quickstart/",
    "agent/common/src/compare.rs",
)
# The crate that knows the operating system, and what only it may name.
SYSTEM = "system"
SYSTEM_CRATES = {"landlock", "libc", "nix", "rustix", "signal_hook", "windows_sys"}
SYSTEM_WORDS = re.compile(r'"/(proc|sys)/|"/dev/(?!fuse)|\bUnix(Stream|Listener|Datagram)\b|\bsignal::(unix|windows)\b')
CONDITION = re.compile(r"\bcfg(?:!|_attr)?\([^\]{;]*\b(?:unix|windows|target_(?:os|env|family|vendor))\b[^\]{;]*(\](?:\s*#\[.*\])*\s*(?:pub\S* )?mod \w+;)?")

Module = tuple[str, ...]


def paths(tree: str) -> list[Module]:
    """Returns the paths in the tree of a `use`.

    >>> paths("a::{self, b as c, d::{e, f},}")
    [('a', 'self'), ('a', 'b'), ('a', 'd', 'e'), ('a', 'd', 'f')]
    """
    found: list[Module] = []
    prefixes, word = [""], ""
    for token in re.findall(r"[{},]|[^{},]+", re.sub(r"\s+as\s+\w+|\s", "", tree) + ","):
        if token == "{":
            prefixes.append(prefixes[-1] + word)
        elif token in "}," and word:
            found.append(tuple((prefixes[-1] + word).split("::")))
        if token == "}":
            prefixes.pop()
        word = "" if token in "{}," else token
    return found


def code_of(file: Path) -> str:
    """Returns a source file without its comments and unit tests."""
    code = re.split(r"#\[cfg\(test\)\]\n(?:pub\S* )?mod \w+ \{", file.read_text())[0]
    return re.sub(r"(?m)^\s*//.*", "", code)


def used(code: str, module: Module) -> Iterator[Module]:
    """Yields what the code of a module names. Paths into its own crate begin with `crate`.

    >>> sorted(set(used("use super::{a, b::C}; let x = store::open();", ("m", "n"))))
    [('crate', 'm', 'a'), ('crate', 'm', 'b', 'C'), ('store', 'open')]
    """
    use = re.compile(r"\buse ([\w:{},*\s]+);")
    for tree in [*use.findall(code), *re.findall(r"\b\w+(?:::\w+)+", use.sub("", code))]:
        for path in paths(tree):
            up = path.count("super")
            yield ("crate", *module[: len(module) - up], *path[up:]) if up else path


def loop(edges: dict[str, set[str]]) -> list[str]:
    """Returns one loop of a graph, if there is any.

    >>> loop({"a": {"b"}, "b": {"c"}}), loop({"a": {"b"}, "b": {"a"}})
    ([], ['a', 'b', 'a'])
    """
    try:
        TopologicalSorter(edges).prepare()
    except CycleError as error:
        return list(reversed(error.args[1]))
    return []


def crossings(module: Module, named: set[Module], code: str) -> Iterator[str]:
    """Yields what a module knows beyond its part in the model of a database. `module` begins with its crate.

    >>> [*crossings(("connectors", "mysql"), {("crate", "mysql", "a"), ("crate", "sqlite", "b")}, "")]
    ['imports the engine sqlite: move what they share out of its folder']
    >>> [*crossings(("owners", "a"), {("tables", "sql", "Cursor")}, ""), *crossings(("owners", "a"), set(), '"nextval"')]
    ['handles SQL: ask tables::schema instead', 'handles SQL: ask tables::schema instead']
    >>> [*crossings(("tables", "a"), {("std", "fs", "File")}, "")]
    ['uses files, sockets or processes: leave that to a connector']
    >>> [*crossings(("delivery", "rules"), set(), "clock::now_ms()")]
    ['uses files, sockets or clocks: pass their results as arguments']
    """
    crate, folder = module[:2]
    starts = {path[:2] for path in named}
    if crate == "connectors" and folder in {*ENGINE_FOLDERS, "csv", "json", "evaluator"}:
        for engine in sorted(ENGINE_FOLDERS - {folder}):
            if ("crate", engine) in starts:
                yield f"imports the engine {engine}: move what they share out of its folder"
    if crate in RULES and (("tables", "sql") in starts or SQL_IN_RULES.search(code)):
        yield "handles SQL: ask tables::schema instead"
    if crate == "tables" and starts & {("std", name) for name in ("env", "fs", "net", "process")}:
        yield "uses files, sockets or processes: leave that to a connector"
    if module[: 2 + (folder != "rules")] in PURE and IMPURE.search(code):
        yield "uses files, sockets or clocks: pass their results as arguments"


def system_calls(named: set[Module], code: str) -> Iterator[str]:
    """Yields what a module knows of the operating system.

    >>> [*system_calls({("std", "os", "fd"), ("rustix", "fs")}, 'read("/proc/self"); if cfg!(windows) {}')]
    ['names rustix', 'names std::os', 'names "/proc/', 'has a condition on the system that is not for a whole module']
    >>> [*system_calls(set(), '#[cfg(not(target_os = "linux"))] #[path = "a.rs"] mod a; #[cfg(feature = "b")] fn b() {}')]
    []
    """
    crates = {path[0] for path in named if path[0] in SYSTEM_CRATES} | {"std::os" for path in named if path[:2] == ("std", "os")}
    yield from (f"names {name}" for name in sorted(crates))
    yield from (f"names {word.group()}" for word in SYSTEM_WORDS.finditer(code))
    if any(not condition.group(1) for condition in CONDITION.finditer(code)):
        yield "has a condition on the system that is not for a whole module"


def faults(source: Path) -> Iterator[str]:
    """Yields the broken rules in the `src` of a crate."""
    modules = {entry.stem for entry in source.iterdir()}
    root = next(source / name for name in ("lib.rs", "main.rs") if (source / name).exists())
    exported = (path[path[0] == "crate" :] for path in used(code_of(root), ()))
    owners = {path[-1]: path[0] for path in exported if path[0] in modules} | {name: name for name in modules}
    edges: dict[str, set[str]] = {}
    for file in sorted(source.rglob("*.rs")):
        module = tuple(part for part in file.relative_to(source).with_suffix("").parts if part != "mod")
        if any(part.endswith(("tests", "vectors")) for part in module):
            continue
        code = code_of(file)
        named = set(used(code, module))
        inside = {owners[path[1]] for path in named if path[0] == "crate" and owners.keys() & path[1:2]}
        edges.setdefault(module[0], set()).update(inside - {module[0]})
        names_engine = ENGINE.search(code) or any(path[0] == "connectors" and ENGINE_FOLDERS & set(path[1:2]) for path in named)
        if names_engine and not file.as_posix().startswith(MAY_NAME_ENGINES):
            yield f"{file} names an engine: ask its connector instead"
        yield from (f"{file} {fault}" for fault in crossings((source.parent.name, *module), named, code))
        if source.parent.name != SYSTEM:
            yield from (f"{file} {fault}: leave that to the crate {SYSTEM}" for fault in system_calls(named, code))
    if found := loop(edges):
        yield f"{source} has a loop of imports: {' uses '.join(found)}"


def doubles(code: str) -> list[str]:
    """Returns the traits that the code of an engine does not implement exactly once.

    >>> doubles("impl Codec for A impl Codec for B impl Syntax for A impl SchemaReader for A impl SchemaWriter for A")
    ['Codec', 'Writer']
    """
    return [name for name in ENGINE_TRAITS if code.count(f"impl {name} for ") != 1]


def dependencies(crate: Path) -> set[str]:
    return set(tomllib.loads((crate / "Cargo.toml").read_text())["dependencies"])


def upward_imports(crate: Path) -> Iterator[str]:
    known = tomllib.loads(Path("Cargo.toml").read_text())["workspace"]["dependencies"]
    allowed = FOLDERS[: FOLDERS.index(crate.parts[0]) + 1]
    for name in sorted(dependencies(crate) & known.keys()):
        if isinstance(known[name], dict) and known[name].get("path", "protocol").split("/")[0] not in allowed:
            yield f"{crate} must not depend on {name}, which is above it"


def main() -> int:
    sources = [source for folder in FOLDERS for pattern in ("src", "*/src") for source in sorted(Path(folder).glob(pattern))]
    found = [fault for source in sources for fault in (*faults(source), *upward_imports(source.parent))]
    for crate, barred in BARRED.items():
        found += [f"{crate} must not depend on {name}" for name in sorted(barred & dependencies(Path(crate)))]
    for engine in sorted(ENGINE_FOLDERS):
        code = "".join(code_of(file) for file in Path("store/connectors/src", engine).rglob("*.rs"))
        found += [f"{engine} must implement {name} exactly once" for name in doubles(code)]
    print(*found, sep="\n")
    return int(bool(found or doctest.testmod().failed))


if __name__ == "__main__":
    sys.exit(main())
