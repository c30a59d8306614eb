#!/usr/bin/env python3
"""Decodes the directories of real masters with Python's `lmdb`, by "Master state" in docs/internals/format.md alone.

The layouts of the tables, entries and commands are read from that page, so a field that it omits fails the check. The snapshot's state
and the catalog's rows are read by the .proto file that the page links to. The binary is WEED_BINARY, and the servers use free ports on loopback.
"""

import contextlib
import os
import re
import sys
import tempfile
import unittest
import uuid
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
import python_tools
import skips
from local_cluster import Cluster

LMDB = "lmdb==3.1.0"
WEED = os.path.abspath(os.environ.get("WEED_BINARY", ROOT / ".build/debug/weed"))
SECTION = (ROOT / "docs/internals/format.md").read_text(encoding="utf-8").split("\n## Master state\n")[1].split("\n### Catalog\n")[0]
PROTO = (ROOT / "docs/internals" / re.search(r"\((\S+\.proto)\)", SECTION)[1]).read_text(encoding="utf-8")


def table(header):
    """The rows of the page's table with this header, as lists of cells."""
    lines = SECTION.split(f"\n| {header} |\n")[1].split("\n\n")[0].splitlines()[1:]
    return [line[2:-2].replace("`", "").split(" | ") for line in lines]


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc ^ 0xFFFFFFFF


def fnv1a(text):
    result = 0xCBF29CE484222325
    for byte in text.encode():
        result = (result ^ byte) * 0x100000001B3 % 2**64
    return result


class Reader:
    def __init__(self, data):
        self.rest = data

    def take(self, size):
        assert size <= len(self.rest), f"{size} bytes are wanted, and {len(self.rest)} are left"
        taken, self.rest = self.rest[:size], self.rest[size:]
        return taken

    def number(self, size):
        return int.from_bytes(self.take(size), "big")

    def varying(self):
        byte = self.number(1)
        return byte if byte < 128 else byte - 128 + 128 * self.varying()

    def fields(self, layout):
        """Reads the fields that the first sentence of a cell lists. A list is returned under `items`."""
        head, _, repeated = layout.split(". ")[0].removesuffix(".").lower().partition(", then for each: ")
        found = {}
        for field in head.split(", ") if head != "none" else []:
            name, _, size = field.removesuffix(")").partition(" (")
            if size == "text":
                found[name] = self.take(self.number(2)).decode()
            elif size == "byte string":
                found[name] = self.take(self.number(4))
            elif size:
                found[name] = self.number(int(size))
            elif name == "payload":
                found[name] = self.take(len(self.rest))
            else:
                assert name == "masters", f"the page gives no size for {name!r}"
                found[name] = self.fields(re.search(r"^\*Masters\* are encoded as a (.*)", SECTION, re.MULTILINE)[1])["items"]
        if repeated:
            found["items"] = [self.fields(repeated) for _ in range(found["count"])]
        return found



def decode(data, layout):
    reader = Reader(data)
    found = reader.fields(layout)
    assert not reader.rest, f"{len(reader.rest)} bytes follow {layout!r}"
    return found


def message(name, data):
    """Decodes a message of the .proto file. Every field is returned as a list of its values."""
    body = re.search(rf"^message {name} {{(.*?)^}}", PROTO, re.MULTILINE | re.DOTALL)[1]
    fields = {int(number): (kind, field) for kind, field, number in re.findall(r"(\w+) (\w+) = (\d+);", body)}
    found, reader = {field: [] for _, field in fields.values()}, Reader(data)
    while reader.rest:
        tag, value = reader.varying(), reader.varying()
        kind, field = fields[tag >> 3]
        if tag & 7 == 0:
            found[field].append(value)
        elif kind in ("string", "bytes"):
            found[field].append(reader.take(value).decode() if kind == "string" else reader.take(value))
        elif kind[0].isupper():
            found[field].append(message(kind, reader.take(value)))
        else:
            packed = Reader(reader.take(value))
            while packed.rest:
                found[field].append(packed.varying())
    return found


def meaning(field, value):
    """The word that the page has for a value."""
    return dict(item.split(" ", 1) for item in dict(table("Field | Values"))[field].split(", "))[str(value)].split(" (")[0]


class Directory:
    """Every record of a stopped master's database. Reading them verifies their CRCs and their lengths."""

    def __init__(self, path):
        import lmdb

        with lmdb.open(str(path / "raft/data.mdb"), subdir=False, readonly=True, max_dbs=4) as database:
            with database.begin() as transaction:
                names = [name for name, _ in transaction.cursor()]
            handles = {name.decode(): database.open_db(name, create=False) for name in names}
            with database.begin() as transaction:
                tables = {name: dict(transaction.cursor(handle)) for name, handle in handles.items()}
        layouts = {(name, key): layout for name, key, layout in table("Table | Key | Value after the CRC")}
        assert set(tables) == {name for name, _ in layouts}, set(tables)

        self.meta = {key.decode(): decode(self.checked(key, value), layouts["meta", key.decode()]) for key, value in tables["meta"].items()}
        self.hints = {int.from_bytes(key, "big"): decode(self.checked(key, value), layouts["addr", "Node id"])["items"]
                      for key, value in tables["addr"].items()}
        self.entries, previous = {}, self.meta["first_index"]["preceding crc"]
        for index, (key, value) in enumerate(tables["log"].items(), self.meta["first_index"]["index"]):
            entry = decode(self.checked(key, value), layouts["log", "Index"])
            assert (key, entry["version"], entry["preceding crc"]) == (index.to_bytes(8, "big"), 1, previous), entry
            self.entries[index], previous = entry | self.payload(entry), int.from_bytes(value[:4], "big")

        self.snapshot, self.pages = None, {}
        if value := tables["sm"].pop(b"snapshot", None):
            reader, layout = Reader(self.checked(b"", value)), layouts["sm", "snapshot"]
            self.snapshot = reader.fields(layout)
            assert self.snapshot["version"] == 2, self.snapshot
            for page in decode(reader.rest, layout.split("Version 2 adds a ")[1])["items"]:
                stored = tables["sm"].pop(page["key"].to_bytes(8, "big"))
                assert int.from_bytes(stored[:4], "big") == page["crc"], page
                self.pages[page["key"] // 2] = self.checked((page["key"] // 2).to_bytes(8, "big"), stored)
        assert not tables["sm"], "pages that the snapshot does not list"

    @staticmethod
    def checked(covered, value):
        assert int.from_bytes(value[:4], "big") == crc32c(covered + value[4:]), f"wrong CRC of {covered!r}"
        return value[4:]

    @staticmethod
    def payload(entry):
        name, layout = {int(number): rest for number, *rest in table("Type | Entry | Payload")}[entry["type"]]
        found = decode(entry["payload"], layout)
        assert found.get("version", 1) == 1, found
        if name == "Command":
            found |= decode(found["payload"], {int(kind): cell for kind, _, cell in table("Kind | Command | Arguments")}[found["kind"]])
        return found | {"name": name}


def members(masters):
    return {(f"{master['id']:016x}", master["address"], meaning("Role", master["role"])) for master in masters}


class MasterState(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        """Two masters, of which the second joins by another name of the first, and is killed. The first then stops, which saves a snapshot."""
        base = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.cluster = cluster = cls.enterClassContext(contextlib.closing(Cluster(WEED, base, timeout=120)))
        cluster.start(1)
        (cls.first,), (cls.server,) = cluster.masters, cluster.servers
        cls.second = cluster.node("master", cluster.free_port(), f"-peers=localhost:{cls.first.port}").start()
        cluster.masters.append(cls.second)
        cluster.wait("two voters", lambda: [member["Role"] for member in cluster.ask("/cluster/status")["Members"]] == ["voter"] * 2)
        cls.volume = int(cluster.wait("a file id", lambda: cluster.ask("/dir/assign?collection=pics"))["fid"].split(",")[0])
        cls.status = cluster.ask("/cluster/status")
        cls.members = {(member["Id"], member["Address"], member["Role"]) for member in cls.status["Members"]}
        cls.ids = {member["Address"]: int(member["Id"], 16) for member in cls.status["Members"]}
        cls.second.kill()
        assert cls.first.terminate() == 0, cls.first.log()
        cls.server.kill()
        cls.stopped, cls.killed = Directory(cls.first.directory), Directory(cls.second.directory)

    def test_meta(self):
        for node, directory in (self.first, self.stopped), (self.second, self.killed):
            meta = directory.meta
            self.assertEqual(set(meta), {key for name, key, _ in table("Table | Key | Value after the CRC") if name == "meta"})
            self.assertEqual(meta["version"], {"schema": 3})
            self.assertEqual(meta["node_id"], {"random id": self.ids[node.address]})
            self.assertEqual(str(uuid.UUID(int=meta["cluster_id"]["cluster"])), self.status["TopologyId"])
            self.assertEqual(meaning("Phase", meta["phase"]["phase"]), "member")
            self.assertEqual((meta["advertise"]["address"], meaning("Source", meta["advertise"]["source"])), (node.address, "settings"))
            self.assertAlmostEqual(meta["advertise"]["date"], (node.directory / "raft/IDENTITY").stat().st_mtime, delta=600)
            self.assertGreaterEqual(meta["hard_state"]["term"], self.status["Term"])
            self.assertLessEqual(meta["hard_state"]["commit index"], max(directory.entries))

    def test_the_log_has_every_type_and_the_history_of_the_membership(self):
        for directory in self.stopped, self.killed:
            entries = list(directory.entries.values())
            self.assertEqual({entry["name"] for entry in entries}, {name for _, name, _ in table("Type | Entry | Payload")})
            self.assertEqual((entries[0]["name"], str(uuid.UUID(int=entries[0]["cluster"]))), ("Genesis", self.status["TopologyId"]))
            first, second = ((f"{self.ids[node.address]:016x}", node.address) for node in (self.first, self.second))
            self.assertEqual([members(entry["masters"]) for entry in entries if "masters" in entry],
                             [{(*first, "voter")}, {(*first, "voter"), (*second, "learner")}, self.members])

    def test_commands(self):
        commands = [entry for entry in self.stopped.entries.values() if entry["name"] == "Command"]
        self.assertLessEqual({2, 4, 9, 16, 17}, {command["kind"] for command in commands})
        self.assertEqual([command["authority"] for command in commands if command["kind"] == 9], [fnv1a(f"{self.status['TopologyId']}/0")])
        changes = [change for command in commands if command["kind"] == 17 for change in message("Changes", command["changes"])["changes"]]
        self.assertIn(([self.volume], ["pics"]), [(row["id"], row["collection"]) for change in changes for row in change["put_volume"]])
        self.assertIn([self.server.address], [row["url"] for change in changes for row in change["put_directory"]])

    def test_the_snapshot_and_its_pages(self):
        snapshot = self.stopped.snapshot
        self.assertEqual(members(snapshot["masters"]), self.members)
        self.assertEqual(snapshot["term"], self.stopped.entries[snapshot["index"]]["term"])
        self.assertEqual(snapshot["state"][0], 9)
        state = message("State", snapshot["state"][1:])
        self.assertGreaterEqual(state["max_volume_id"], [self.volume])
        self.assertEqual([sum(allocation["count"][0] for allocation in state["allocations"])], state["max_volume_id"])
        self.assertEqual(state["catalog_authority"], [fnv1a(f"{self.status['TopologyId']}/0")])

        mark = fnv1a((self.server.directory / "vol_dir.uuid").read_text())
        self.assertEqual(set(self.stopped.pages), {self.volume // 256, 2**32 + mark % 1024})
        (directory,) = message("Page", self.stopped.pages[2**32 + mark % 1024])["directories"]
        self.assertEqual(directory["mark"] + directory["url"] + directory["path"], [mark, self.server.address, str(self.server.directory)])
        volumes = {row["id"][0]: row for row in message("Page", self.stopped.pages[self.volume // 256])["volumes"]}
        # A member's role is 0, which protobuf leaves out.
        self.assertEqual((volumes[self.volume]["collection"], volumes[self.volume]["replicas"]), (["pics"], [{"mark": [mark], "role": []}]))

    def test_addresses_that_were_met_or_set_by_a_command(self):
        node = self.ids[self.first.address]
        self.cluster.offline("raft", "readdress", f"-mdir={self.second.directory}", f"-node={node:016x}", "-to=127.0.0.2:9333")
        hints = {(hint["address"], meaning("Source", hint["source"])) for hint in Directory(self.second.directory).hints[node]}
        self.assertLessEqual({(f"localhost:{self.first.port}", "met"), ("127.0.0.2:9333", "command")}, hints)


if __name__ == "__main__":
    python_tools.enter("lmdb", LMDB)
    skips.run_unit_tests()
