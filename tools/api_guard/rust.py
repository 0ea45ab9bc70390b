"""Lists the public API of a crate, with the types that it takes from other crates of its workspace.

An item has the path by which callers import it, so it can move to another module or crate. A type that callers only meet in a field or
a signature is `_::NAME`. The listing has its fields and traits. Callers cannot name its variants, and its methods are internal.
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from .listing import limit
from .rust_types import Printer
from .rustdoc import Item, Workspace

# Of the traits that the compiler implements by itself, programs rely on these.
AUTOMATIC_TRAITS = ("Send", "Sync")
# `derive` adds these, and no program can name them.
UNSTABLE_TRAITS = ("StructuralPartialEq", "TrivialClone")
NO_GENERICS: dict[str, list[Any]] = {"params": [], "where_predicates": []}


def describe(workspace: Workspace, name: str, recorded: set[str]) -> set[str]:
    """Returns the listing of a crate. An item with several paths keeps the one that it has in `recorded`."""
    return set(Lines(workspace.crate(name).root, recorded).all())


def exports(module: Item, prefix: str) -> Iterator[tuple[str, Item | str]]:
    """Yields each public path below a module, with its item, or with the name of an item from outside the workspace."""
    for member in module.crate.items(module.inner["items" if module.kind == "module" else "variants"]):
        is_use = member.kind == "use"
        name = member.inner["name"] if is_use else member["name"]
        item = member.crate.resolve(member.inner["id"]) if is_use else member
        if item is None:
            yield prefix + name, Printer(member.crate, str).foreign_name({"id": member.inner["id"], "path": name})
        elif is_use and member.inner["is_glob"]:
            yield from exports(item, prefix)
        elif item.kind == "module":
            yield from exports(item, f"{prefix}{name}::")
        else:
            yield prefix + name, item


class Lines:
    def __init__(self, root: Item, recorded: set[str]) -> None:
        self.root = root
        self.is_recording = not recorded
        self.known = {line.partition(" is ")[0] for line in recorded if " is a" in line}
        self.paths: dict[Item | str, list[str]] = {}
        for path, item in sorted(exports(root, ""), key=lambda export: (export[0].count("::"), export[0])):
            self.paths.setdefault(item, []).append(path)
        self.reached = [item for item in self.paths if isinstance(item, Item)]

    def all(self) -> Iterator[str]:
        for target, paths in self.paths.items():
            name = self.name_of(target) if isinstance(target, Item) else target
            yield from (f"{path} = {name}" for path in paths if path != name)
        # The list grows while its items are described.
        for item in self.reached:
            yield from self.item(item, self.name_of(item), Printer(item.crate, self.reach))

    def name_of(self, item: Item) -> str:
        names = self.paths.get(item, [])
        if not names or item.kind in ("struct", "enum", "trait"):
            names = [*names, f"_::{item['name']}"]
        return next((name for name in names if name in self.known), names[0])

    def reach(self, item: Item) -> str:
        if item not in self.reached:
            self.reached.append(item)
        return self.name_of(item)

    def item(self, item: Item, name: str, printer: Printer) -> Iterator[str]:
        inner = item.inner
        generics = inner.get("generics", NO_GENERICS) if isinstance(inner, dict) else NO_GENERICS
        printer = printer.with_generics(generics)
        where = printer.where(generics)
        match item.kind:
            case "function":
                qualifiers = "".join(f" ({word})" for word in ("async", "unsafe") if inner["header"][f"is_{word}"])
                yield f"{name} is a fn{printer.signature(inner['sig'])}{where}{qualifiers}"
                if inner["header"]["is_const"]:
                    yield f"{name} is const"
            case "constant" | "assoc_const" | "static":
                yield f"{name} is a {'static' if item.kind == 'static' else 'const'} {printer.type(inner['type'])}"
            case "type_alias" | "assoc_type":
                yield f"{name} is an alias of {printer.type(inner['type'])}{where}"
            case "struct" | "enum":
                yield f"{name} is a type{printer.declaration(generics)}{where}"
                printer = replace(printer, variables=printer.variables | {"Self": name})
                if item.kind == "struct":
                    yield from self.fields(item, name, printer)
                elif item in self.paths:
                    yield from self.variants(item, name, printer)
                for block in item.crate.items(inner["impls"]):
                    yield from self.implementation(block, item)
            case "trait":
                bounds = "".join(f" + {bound}" for bound in sorted(printer.bounds(inner["bounds"])))
                yield f"{name} is a trait{printer.declaration(generics)}{bounds}{where}"
                if item in self.paths:
                    yield from self.trait(item, name, printer)
            case kind:
                yield f"{name} is a {kind}"

    def is_closed(self, item: Item) -> bool:
        """Returns true if callers may list all members of an item. docs/library.md lets the types of other crates grow."""
        may_grow = self.is_recording and item.crate is not self.root.crate
        return not may_grow and "non_exhaustive" not in str(item["attrs"])

    def variants(self, item: Item, name: str, printer: Printer) -> Iterator[str]:
        variants = item.crate.items(item.inner["variants"])
        for variant in variants:
            yield f"{name}::{variant['name']} is a variant{' without fields' * (variant.inner['kind'] == 'plain')}"
            yield from self.fields(variant, f"{name}::{variant['name']}", printer)
        if self.is_closed(item):
            yield limit(f"{name} has variants", (variant["name"] for variant in variants))

    def fields(self, item: Item, name: str, printer: Printer) -> Iterator[str]:
        match item.inner["kind"]:
            case {"tuple": keys}:
                has_private = None in keys
            case {"plain": named} | {"struct": named}:
                keys = named["fields"]
                has_private = named["has_stripped_fields"]
            case _:
                keys = []
                has_private = False
        fields = item.crate.items(keys)
        yield from (f"{name}.{field['name']}: {printer.type(field.inner)}" for field in fields)
        if self.is_closed(item) and not has_private:
            yield limit(f"{name} requires", (field["name"] for field in fields))

    def trait(self, item: Item, name: str, printer: Printer) -> Iterator[str]:
        members = item.crate.items(item.inner["items"])
        default = {"function": "has_body", "assoc_const": "value", "assoc_type": "type"}
        yield limit(f"{name} requires", (member["name"] for member in members if not member.inner[default[member.kind]]))
        if item.inner["is_dyn_compatible"]:
            yield f"{name} can be dyn"
        for member in members:
            yield from self.item(member, f"{name}::{member['name']}", printer)
        for block in item.crate.items(item.inner["implementations"]):
            yield from self.implementation(block, item)

    def implementation(self, block: Item, owner: Item) -> Iterator[str]:
        inner = block.inner
        if inner["blanket_impl"] or inner["is_negative"]:
            return
        printer = Printer(block.crate, self.name_of).with_generics(inner["generics"])
        subject = printer.type(inner["for"])
        printer.variables["Self"] = subject
        where = printer.where(inner["generics"])
        members = block.crate.items(inner["items"])
        if inner["trait"] is None:
            # Only the methods of the crate itself add types to the listing.
            if not self.is_recording or block.crate is self.root.crate:
                printer = replace(printer, name_of=self.reach)
            for member in members if owner in self.paths else []:
                yield from (line + where for line in self.item(member, f"{subject}::{member['name']}", printer))
            return
        trait = printer.path(inner["trait"])
        if trait in UNSTABLE_TRAITS or (inner["is_synthetic"] and trait not in AUTOMATIC_TRAITS):
            return
        # Such as the conversion of an internal error, which callers cannot name.
        if "_::" in trait or ("_::" in subject and subject.partition("<")[0] != self.name_of(owner)):
            return
        yield f"{subject} implements {trait}{where}"
        for member in members:
            if member.kind == "assoc_type":
                yield f"{subject} implements {trait} with {member['name']} = {printer.type(member.inner['type'])}"
