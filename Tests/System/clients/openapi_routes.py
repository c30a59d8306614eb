#!/usr/bin/env python3
"""Compares docs/reference/openapi.yaml with the servers' sources: routes, permissions, parameters, fields and enums.

It needs no build. openapi.py checks the behaviour of real servers.
"""

import re
import sys
import unittest
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
from api_description import Object, load, objects, operations
from skips import run_unit_tests

DOCUMENT = load()


def source(*modules: str) -> str:
    """The code of some modules or folders, without comment lines."""
    text = "".join(path.read_text() for module in modules for path in sorted((ROOT / "Sources" / module).rglob("*.swift")))
    return re.sub(r"(?m)^ *//.*\n", "", text)


def body(text: str, *declarations: str) -> str:
    """The body of a nested declaration, which `swift format` ends with a brace at the same indentation."""
    for declaration in declarations:
        match = re.search(rf"(?m)^( *)(?:\w+ )*{declaration}\b[^{{]*\{{\n((?s:.*?))^\1\}}", text)
        assert match, f"the sources have no {declaration}"
        text = match[2]
    return text


def cases(enum: str) -> dict[str, str]:
    """The raw value of each case in the body of an enum."""
    indentation = re.match(" *", enum)[0]
    lines = ",".join(re.findall(rf"(?m)^{indentation}case ((?:.*,\n)*.*)", enum))
    return {name: value or name for name, value in re.findall(r'(\w+)(?: = "(.*?)")?', lines)}


def stored_properties(code: str) -> set[str]:
    """The names of the stored properties, which are the keys of a `Codable` type."""
    lines = re.findall(r"(?m)^ *package (?:var|let) ([\w, ]+)(?:: | = )[^{\n]*$", code)
    return {name for line in lines for name in line.split(", ")}


def permissions(enum: str) -> dict[str, str]:
    """The permission of each case in the body of a route enum."""
    arms = re.findall(r"case ([^:]+):\s+\.(\w+)", body(enum, "var permission"))
    return {name: permission for names, permission in arms for name in re.findall(r"\w+", names)}


def described(server: str) -> set[tuple[str, str]]:
    return {(path, operation["x-permission"][server]) for path, _, operation in operations(DOCUMENT, server)}


def resolve(value: Object) -> Object:
    if "$ref" not in value:
        return value
    *_, section, name = value["$ref"].split("/")
    return DOCUMENT["components"][section][name]


class Description(unittest.TestCase):
    def test_routes_and_permissions_of_the_master(self) -> None:
        enum = body(source("Master"), "enum Route")
        routes = {**dict(re.findall(r'"(/[^"]*)"(?:,|\) \{\s+self =)\s+\.(\w+)', enum)), "/{fid}": "file"}
        self.assertEqual(set(routes.values()), set(cases(enum)) - {"unclean", "unknown"})
        self.assertEqual(described("master"), {(path, permissions(enum)[name]) for path, name in routes.items()})

    def test_routes_and_permissions_of_the_volume_server(self) -> None:
        enum = body(source("Admin/VolumeAPI"), "enum FixedRoute")
        # `VolumeRoutes` matches these paths without a table.
        others = {("/", "anyone"), ("/{volume}/{key}/{name}", "read"), *(("/{fid}", name) for name in ["anyone", "read", "write"])}
        self.assertEqual(described("volume"), others | {(path, permissions(enum)[name]) for name, path in cases(enum).items()})

    def test_query_parameters(self) -> None:
        code = source("Master", "Volume", "Admin", "Protocol/AdminDocuments", "Support/Images", "Support/Pages")
        for server, module, pattern in [
            ("master", "Master", r'\b(?:(?:parameters|query|self)(?:\[|\.all\()|(?:number|flag|text)\(|parameters, )"(\w+)"'),
            ("volume", "Volume", r'\b(?:query\??(?:\[|\.all\()|first\()"(\w+)"'),
        ]:
            parameters = [resolve(one) for *_, operation in operations(DOCUMENT, server) for one in operation.get("parameters", [])]
            names = {one["name"] for one in parameters if one["in"] == "query"}
            shared = ["Protocol/AdminDocuments"] if server == "master" else []
            used = set(re.findall(pattern, source(module, f"Admin/{module}API", *shared)))
            self.assertIn("ttl", used)
            if server == "master":
                used |= set(cases(body(source("Support/Model"), "struct CollectionRule", "enum Field")))
            self.assertEqual(used - names - {DOCUMENT["components"]["securitySchemes"]["queryToken"]["name"]}, set(), server)
            self.assertEqual({name for name in names - used if f'"{name}"' not in code}, set(), server)

    def test_response_fields(self) -> None:
        schemas = DOCUMENT["components"]["schemas"]
        requests = {"UploadForm", "ChunkManifest", "Chunk"}
        names = {field for name in schemas.keys() - requests for field in schemas[name].get("properties", {})}
        pattern = r'\.(?:field|key|object|array|list)\(\s*"(\w+)"'
        written = set(re.findall(pattern, source("Master", "Volume", "Admin", "Protocol/ReplicaControl")))
        declared = stored_properties(source("Protocol/AdminDocuments/Responses")) - {"summary"}
        for module, *declarations in [("Health", "struct CopyCount"), ("Health", "struct Losses"), ("Admin", "struct Collection"),
                                      ("Admin", "struct ReplacedPattern")]:
            declared |= stored_properties(body(source(f"Protocol/ReplicaControl/{module}"), *declarations))
        self.assertIn("fid", written)
        self.assertIn("safeToRemove", declared)
        self.assertEqual((written | declared) - names, set())
        # `Protection` has `withChanges` as a coding key.
        self.assertEqual(names - declared - {"withChanges"} - set(re.findall(r'"(\w+)"', source("."))), set())

    def test_enum_values(self) -> None:
        code = source("Protocol/ReplicaControl", "Coordination/Cluster")
        for place, declarations in {
            "Cause": ["enum CauseName"],
            "Drain.state": ["enum DrainState"],
            "Issue": ["struct VolumeIssue", "enum Kind"],
            "Job.kind": ["enum JobKind"],
            "Job.state": ["enum JobState"],
            "Replica.role": ["enum RoleName"],
            "Replica.state": ["enum ReplicaStateName"],
            "Volume.compatibility": ["enum CompatibilityCause"],
            "Volume.mode": ["enum ModeName"],
            "Volume.stage": ["enum StageName"],
        }.items():
            name, _, field = place.partition(".")
            schema = DOCUMENT["components"]["schemas"][name]
            values = (schema["properties"][field] if field else schema)["enum"]
            self.assertEqual(set(values), set(cases(body(code, *declarations)).values()), place)

    def test_every_component_is_defined_and_used(self) -> None:
        defined = {f"#/components/{section}/{name}" for section, names in DOCUMENT["components"].items() for name in names
                   if section != "securitySchemes" and name != "ChunkManifest"}
        self.assertEqual({value["$ref"] for value in objects(DOCUMENT) if "$ref" in value}, defined)


if __name__ == "__main__":
    run_unit_tests()
