"""Writes the types in the JSON of rustdoc in a form that does not depend on how the source spells them.

Aliases and `Self` are replaced, bounds are sorted, and the names of parameters and lifetimes are left out.
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field, replace
from typing import Any

from .rustdoc import Crate, Item, Json

STANDARD = ("std", "core", "alloc")


@dataclass(frozen=True)
class Printer:
    crate: Crate
    # Names a type of the workspace.
    name_of: Callable[[Item], str]
    # Texts for `Self` and for generic parameters.
    variables: dict[str, str] = field(default_factory=dict)

    def with_generics(self, generics: Json) -> "Printer":
        numbered = {each["name"]: f"T{number}" for number, each in enumerate(parameters(generics), len(self.variables))}
        return replace(self, variables=self.variables | numbered)

    def type(self, node: Any) -> str:
        if node is None:
            return "()"
        ((kind, inner),) = node.items()
        match kind:
            case "resolved_path":
                return self.path(inner)
            case "generic" | "primitive":
                return self.variables.get(inner, str(inner))
            case "borrowed_ref":
                lifetime = "'static " if inner["lifetime"] == "'static" else ""
                return f"&{lifetime}{'mut ' * inner['is_mutable']}{self.type(inner['type'])}"
            case "raw_pointer":
                return f"*{'mut' if inner['is_mutable'] else 'const'} {self.type(inner['type'])}"
            case "tuple":
                return f"({', '.join(map(self.type, inner))})"
            case "slice":
                return f"[{self.type(inner)}]"
            case "array":
                return f"[{self.type(inner['type'])}; {inner['len']}]"
            case "impl_trait":
                return f"impl {' + '.join(sorted(self.bounds(inner)))}"
            case "dyn_trait":
                return f"dyn {' + '.join(sorted(self.path(each['trait']) for each in inner['traits']))}"
            case "function_pointer":
                return f"fn{self.signature(inner['sig'])}"
            case "qualified_path":
                return f"{self.type(inner['self_type'])}::{inner['name']}"
        raise ValueError(f"unknown kind of type in the JSON of rustdoc: {kind}")

    def signature(self, signature: Json) -> str:
        inputs = (f"{'self: ' * (name == 'self')}{self.type(node)}" for name, node in signature["inputs"])
        return f"({', '.join(inputs)}) -> {self.type(signature['output'])}"

    def path(self, path: Json) -> str:
        given = path.get("args") or {}
        if call := given.get("parenthesized"):
            return f"{self.foreign_name(path)}({', '.join(map(self.type, call['inputs']))}) -> {self.type(call['output'])}"
        arguments = list(self.arguments(given["angle_bracketed"])) if given else []
        item = self.crate.resolve(path["id"])
        if item and item.kind == "type_alias":
            return self.expand(item, arguments)
        return (self.name_of(item) if item else self.foreign_name(path)) + angled(arguments)

    def foreign_name(self, path: Json) -> str:
        """Names an item without the private modules of its library, which change between versions."""
        parts: list[str] = self.crate.paths.get(str(path["id"]), {}).get("path") or ["_", path["path"].split("::")[-1]]
        if parts[0] in STANDARD:
            return f"{parts[1]}::{parts[-1]}" if parts[1] in ("io", "fmt") else parts[-1]
        return f"{'_' if parts[0] in self.crate.workspace.libraries else parts[0]}::{parts[-1]}"

    def expand(self, alias: Item, arguments: list[str]) -> str:
        printer = Printer(alias.crate, self.name_of)
        for number, each in enumerate(parameters(alias.inner["generics"])):
            is_given = number < len(arguments)
            printer.variables[each["name"]] = arguments[number] if is_given else printer.type(each["kind"]["type"]["default"])
        return printer.type(alias.inner["type"])

    def arguments(self, given: Json) -> Iterator[str]:
        for argument in given["args"]:
            if "type" in argument:
                yield self.type(argument["type"])
            elif "const" in argument:
                yield argument["const"]["expr"]
        for each in given["constraints"]:
            binding = each["binding"]
            values = [self.type(binding["equality"]["type"])] if "equality" in binding else self.bounds(binding["constraint"])
            yield f"{each['name']} = {' + '.join(sorted(values))}"

    def bounds(self, bounds: list[Json]) -> Iterator[str]:
        for bound in bounds:
            if trait := bound.get("trait_bound"):
                yield f"{'?' * (trait['modifier'] == 'maybe')}{self.path(trait['trait'])}"
            elif bound.get("outlives") == "'static":
                yield "'static"

    def declaration(self, generics: Json) -> str:
        """Returns the generic parameters of a type that have no default."""
        needed = (each["name"] for each in generics["params"] if not next(iter(each["kind"].values())).get("default"))
        return angled(self.variables.get(name, "'_") for name in needed)

    def where(self, generics: Json) -> str:
        bounded = [({"generic": each["name"]}, each["kind"].get("type", {}).get("bounds", [])) for each in parameters(generics)]
        predicates = (each["bound_predicate"] for each in generics["where_predicates"] if "bound_predicate" in each)
        bounded += [(each["type"], each["bounds"]) for each in predicates]
        clauses = sorted({f"{self.type(node)}: {bound}" for node, bounds in bounded for bound in self.bounds(bounds)})
        return f" where {', '.join(clauses)}" if clauses else ""


def parameters(generics: Json) -> list[Json]:
    """Returns generic parameters, without lifetimes and those that stand for `impl Trait`."""
    return [each for each in generics["params"] if "lifetime" not in each["kind"] and not each["kind"].get("type", {}).get("is_synthetic")]


def angled(arguments: Iterable[str]) -> str:
    text = ", ".join(arguments)
    return f"<{text}>" if text else ""
