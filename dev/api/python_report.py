"""Prints the public declarations of the Python library, with one parameter on each line."""

import annotationlib
import inspect
import sys
from collections.abc import Callable, Iterator
from typing import Any

import naru

INDENT = "    "
# The special methods that a `with` or `for` statement or a caller uses.
PROTOCOLS = {
    f"__{name}__"
    for name in ("init", "enter", "exit", "iter", "next", "aenter", "aexit", "aiter", "anext")
}


class Source(str):
    """An annotation, which `inspect` would otherwise print in quotes."""

    def __repr__(self) -> str:
        return str(self)


def function_lines(name: str, function: Callable[..., Any]) -> Iterator[str]:
    signature = inspect.signature(function, annotation_format=annotationlib.Format.STRING)
    parameters = [
        parameter.replace(annotation=Source(parameter.annotation))
        if isinstance(parameter.annotation, str)
        else parameter
        for parameter in signature.parameters.values()
        if parameter.name not in ("self", "cls", "_cls")
    ]
    result = signature.return_annotation
    signature = signature.replace(
        parameters=parameters,
        return_annotation=Source(result) if isinstance(result, str) else result,
    )
    keyword = "async def" if inspect.iscoroutinefunction(function) else "def"
    text = signature.format(max_width=0 if parameters else None)
    yield from f"{keyword} {name}{text}".splitlines()


def member_lines(cls: type) -> Iterator[str]:
    """Includes what the class inherits from the library's private classes."""
    own = [base for base in reversed(cls.__mro__) if base.__module__.startswith("naru")]
    fields: dict[str, str] = {}
    for base in own:
        fields |= annotationlib.get_annotations(base, format=annotationlib.Format.STRING)
    yield from (f"{name}: {text}" for name, text in fields.items() if not name.startswith("_"))
    members = {name: member for base in own for name, member in vars(base).items()}
    for name, member in sorted(members.items()):
        if name in fields or (name.startswith("_") and name not in PROTOCOLS):
            continue
        if isinstance(member, property) and member.fget is not None:
            types = annotationlib.get_annotations(member.fget, format=annotationlib.Format.STRING)
            yield f"{name}: {types['return']}"
        elif callable(getattr(cls, name)):
            yield from function_lines(name, getattr(cls, name))
        else:
            yield name


def declaration_lines(name: str, value: Any) -> Iterator[str]:
    if inspect.ismodule(value):
        for member in value.__all__:
            yield from declaration_lines(f"{name}.{member}", getattr(value, member))
    elif inspect.isclass(value):
        bases = [base.__name__ for base in value.__mro__[1:-1] if is_public(base)]
        yield f"\nclass {name}({', '.join(bases)}):" if bases else f"\nclass {name}:"
        yield from (INDENT + line for line in member_lines(value))
    else:
        yield from function_lines(name, value)


def is_public(cls: type) -> bool:
    return not cls.__module__.startswith("naru") or cls.__name__ in naru.__all__


sys.stdout.writelines(f"{line}\n" for line in declaration_lines("naru", naru))
