"""Lists the public API of a Python package, by importing it.

A type that callers pass can get wider. A type that they receive can get narrower, or gain literal values, keys and kinds of dictionaries.
"""

import ast
import importlib
import inspect
import itertools
import pkgutil
import textwrap
import types
import typing
from collections.abc import Iterator
from typing import Any, Literal, get_args, get_origin, get_type_hints

from .listing import limit

PROTOCOLS = {f"__{name}__" for name in ("init", "call", "iter", "next", "len", "bool", "contains", "getitem", "enter", "exit")}


def describe(package: str) -> set[str]:
    exported = dict(exports(importlib.import_module(package)))
    lines = Lines(package, list(exported.values()))
    for name, value in exported.items():
        lines.add_export(name, value)
    return lines.found


def exports(module: types.ModuleType) -> Iterator[tuple[str, Any]]:
    """Yields the public names of a module and of its public submodules, except for those from other packages."""
    imports = (node for node in ast.parse(inspect.getsource(module)).body if isinstance(node, ast.ImportFrom) and node.level == 0)
    foreign = {alias.asname or alias.name for node in imports for alias in node.names}
    for name in getattr(module, "__all__", vars(module).keys() - foreign):
        if not name.startswith("_") and not inspect.ismodule(value := getattr(module, name)):
            yield f"{module.__name__}.{name}", value
    for child in pkgutil.iter_modules(getattr(module, "__path__", [])):
        if not child.name.startswith("_"):
            yield from exports(importlib.import_module(f"{module.__name__}.{child.name}"))


class Lines:
    def __init__(self, package: str, exported: list[Any]) -> None:
        self.package = package
        self.exported = exported
        self.found: set[str] = set()
        self.passed: set[type] = set()
        self.received: set[type] = set()

    def add_export(self, name: str, value: Any) -> None:
        self.found.add(name)
        if typing.is_typeddict(value):
            self.found.update(f"{value.__name__}[{key}]" for key in get_type_hints(value))
        elif inspect.isfunction(value):
            self.add_function(name, value)
        elif inspect.isclass(value) and self.is_own(value):
            self.add_class(name, value)
        elif get_origin(value) or inspect.isclass(value):
            self.found.update(f"{name} includes {form}" for form in forms(value))

    def is_own(self, value: Any) -> bool:
        return inspect.isclass(value) and value.__module__.partition(".")[0] == self.package

    def is_private(self, value: Any) -> bool:
        return self.is_own(value) and value not in self.exported

    def add_class(self, name: str, kind: type) -> None:
        self.found.update(f"{name} is a {base.__name__}" for base in kind.__mro__[1:-1] if not self.is_private(base))
        attributes: dict[str, Any] = {}
        members: dict[str, Any] = {}
        for base in filter(self.is_own, reversed(kind.__mro__)):
            attributes.update(assigned_attributes(base))
            members.update(vars(base))
        attributes.update(get_type_hints(kind))
        for key, member in members.items():
            if key.startswith("_") and key not in PROTOCOLS:
                continue
            if isinstance(member, property):
                attributes[key] = get_type_hints(member.fget).get("return", Any)
            elif not inspect.isroutine(member):
                attributes.setdefault(key, type(member))
            # Only the package can call a constructor that takes a private type.
            elif key != "__init__" or not any(map(self.is_private, get_type_hints(member).values())):
                self.add_function(f"{name}.{key}", getattr(kind, key))
        for key, hint in attributes.items():
            if not key.startswith("_"):
                self.add_output(f"{name}.{key}", hint)

    def add_function(self, name: str, function: Any) -> None:
        hints = get_type_hints(function)
        # Callers write the body of a request. They only hand back other dictionaries, such as a job, so those can gain keys.
        self.add_body(hints.get("body"))
        required = []
        for position, parameter in enumerate(inspect.signature(function).parameters.values()):
            subject = f"{name}({parameter.name})"
            if parameter.name == "self":
                continue
            self.add_input(subject, hints.get(parameter.name, Any))
            if parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD):
                self.found.add(f"{subject} is {parameter.kind.description}")
                continue
            if parameter.kind != parameter.KEYWORD_ONLY:
                self.found.add(f"{subject} has position {position}")
            if parameter.kind != parameter.POSITIONAL_ONLY:
                self.found.add(f"{subject} is a keyword")
            if parameter.default is parameter.empty:
                required.append(parameter.name)
            elif isinstance(parameter.default, str | int | float | None):
                self.found.add(f"{subject} defaults to {parameter.default!r}")
        self.found.add(limit(f"{'await ' * inspect.iscoroutinefunction(function)}{name}() requires", required))
        if (result := hints.get("return", Any)) is not types.NoneType:
            self.add_output(f"{name}()", result)

    def add_input(self, subject: str, hint: Any) -> None:
        self.found.update(f"{subject} takes {form}" for form in forms(hint))

    def add_body(self, hint: Any) -> None:
        for kind in set(dictionaries(hint)) - self.passed:
            self.passed.add(kind)
            self.found.add(limit(f"{kind.__name__} requires", required_keys(kind)))
            for key, member in get_type_hints(kind).items():
                self.add_input(f"{kind.__name__}[{key}]", member)
                self.add_body(member)

    def add_output(self, subject: str, hint: Any) -> None:
        self.found.add(limit(f"{subject} gives", forms(hint, with_values=False)))
        self.found.update(f"{subject} can give {kind.__name__}" for kind in dictionaries(hint))
        for kind in set(dictionaries(hint)) - self.received:
            self.received.add(kind)
            self.found.update(f"{kind.__name__}[{key}] is always there" for key in required_keys(kind))
            for key, member in get_type_hints(kind).items():
                self.add_output(f"{kind.__name__}[{key}]", member)


def forms(hint: Any, *, with_values: bool = True) -> set[str]:
    """Returns the alternatives of a type: `list[int | str]` has `list[int]` and `list[str]`."""
    origin = get_origin(hint)
    if origin is Literal:
        return {repr(value) if with_values else type(value).__name__ for value in get_args(hint)}
    if isinstance(hint, list):
        # The parameters of a callback can get neither wider nor narrower.
        return {f"[{', '.join(' or '.join(sorted(forms(parameter))) for parameter in hint)}]"}
    if typing.is_typeddict(hint) and not with_values:
        return {"dict"}
    if origin is None:
        return {"None" if hint is types.NoneType else getattr(hint, "__name__", str(hint))}
    arguments = [forms(argument, with_values=with_values) for argument in get_args(hint)]
    if origin in (typing.Union, types.UnionType):
        return set().union(*arguments)
    return {f"{origin.__name__}[{', '.join(choice)}]" for choice in itertools.product(*arguments)}


def dictionaries(hint: Any) -> Iterator[type]:
    if typing.is_typeddict(hint):
        yield hint
    for argument in get_args(hint):
        yield from dictionaries(argument)


def required_keys(kind: Any) -> set[str]:
    # `__required_keys__` overlooks `NotRequired` in an annotation that is a string.
    hints = get_type_hints(kind, include_extras=True)
    return {key for key in kind.__required_keys__ if get_origin(hints[key]) is not typing.NotRequired}


def assigned_attributes(kind: type) -> Iterator[tuple[str, Any]]:
    """Yields the attributes that a constructor sets, with the type of their annotation or of their parameter."""
    constructor = vars(kind).get("__init__")
    # That of a data class has no source.
    if not inspect.isfunction(constructor) or constructor.__code__.co_filename.startswith("<"):
        return
    for node in ast.walk(ast.parse(textwrap.dedent(inspect.getsource(constructor)))):
        match node:
            case ast.AnnAssign(target=ast.Attribute(value=ast.Name(id="self"), attr=name), annotation=annotation):
                yield name, eval(ast.unparse(annotation), constructor.__globals__)
            case ast.Assign(targets=[ast.Attribute(value=ast.Name(id="self"), attr=name)]):
                yield name, get_type_hints(constructor).get(name, Any)
