"""Reads the OpenAPI description of the servers."""

import json
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

PATH = Path(__file__).resolve().parents[3] / "docs/reference/openapi.yaml"
Object = dict[str, Any]


def load() -> Object:
    """Parses the file with the system's Python, for which tools/setup installs the YAML parser."""
    program = "import json, sys, yaml; json.dump(yaml.load(sys.stdin, yaml.CSafeLoader), sys.stdout)"
    return json.loads(subprocess.check_output(["/usr/bin/python3", "-c", program], input=PATH.read_bytes()))


def operations(document: Object, server: str) -> Iterator[tuple[str, str, Object]]:
    """Yields the path, method and definition of each operation of `master` or `volume`."""
    for path, item in document["paths"].items():
        for method, operation in item.items():
            if not method.startswith("x-") and server in operation["x-permission"]:
                yield path, method, operation


def objects(value: Any) -> Iterator[Object]:
    """Yields every object in a JSON value, at any depth."""
    if isinstance(value, dict):
        yield value
        value = list(value.values())
    if isinstance(value, list):
        for child in value:
            yield from objects(child)
