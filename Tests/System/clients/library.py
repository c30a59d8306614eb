#!/usr/bin/env python3
"""Compiles and runs the Swift library's guide as a package that takes the last commit by its git URL.

The package has modules of its own named like the library's, so the guide's module aliases are tested too.
`Example` and `Catalog` use the debug build instead, which must have the product `shelf`.
"""
import json
import os
import random
import re
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
sys.dont_write_bytecode = True
sys.path.insert(0, str(ROOT / "tools/lib"))
import modules

BUILD = ROOT / ".build/debug"
MANIFEST = """// swift-tools-version: 6.2
import PackageDescription

let needles: Target.Dependency = {aliased}
let package = Package(
    name: "example",
    dependencies: [.package(url: "{url}", branch: "main")],
    targets: [.executableTarget(name: "example", dependencies: [needles, {names}]),
              .executableTarget(name: "tree", dependencies: [needles]), {targets}])
"""


class Case(unittest.TestCase):
    def run_in(self, directory, *words):
        done = subprocess.run(words, cwd=directory, capture_output=True, text=True, timeout=7200, check=False)
        self.assertEqual(done.returncode, 0, done.stdout[-4000:] + done.stderr[-4000:])
        return done.stdout


class Example(Case):
    def test_shelf_stores_lists_returns_and_removes_files(self):
        scratch = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shelf = [BUILD / "shelf", "store"]
        content = os.urandom(3_000_000)
        (scratch / "large").write_bytes(content)
        (scratch / "small").write_text("text")
        (scratch / "empty").touch()
        self.run_in(scratch, *shelf, "add", "small", "large", "empty")
        self.assertEqual(self.run_in(scratch, *shelf, "list"), "0 empty\n3000000 large\n4 small\n")
        self.assertEqual(self.run_in(scratch, *shelf, "list", "s"), "4 small\n")
        self.run_in(scratch, *shelf, "copy", "copy")
        partial = subprocess.run([*shelf, "remove", "small", "other"], cwd=scratch, capture_output=True, text=True, check=False)
        self.assertEqual((partial.returncode, partial.stderr), (1, 'the key "other" does not meet its condition\n'))
        self.run_in(scratch, *shelf, "remove", "large")
        self.assertLess((scratch / "store/blobstore.dat").stat().st_size, 1000)
        self.assertEqual(self.run_in(scratch, *shelf, "get", "small"), "text")
        self.assertEqual(subprocess.check_output([shelf[0], "copy", "get", "large"], cwd=scratch), content)

    def test_the_tools_list_and_compact_a_store_and_a_server_refuses_it(self):
        scratch = Path(self.enterContext(tempfile.TemporaryDirectory()))
        weed = BUILD / "weed"
        for name in "abc":
            (scratch / name).write_text(name * 3)
        self.run_in(scratch, BUILD / "shelf", "store", "add", "c", "a", "b", "a")

        def files():
            return {path.name: path.read_bytes() for path in (scratch / "store").iterdir()}
        before = files()
        self.assertEqual(self.run_in(scratch, weed, "index", "list", "-dir=store", "-to=b").split(), ["SIZE", "KEY", "3", '"a"', "3", '"b"'])
        self.assertIn("would keep 3 values", self.run_in(scratch, weed, "compact", "-dryRun", "-dir=store"))
        for words in (["volume", "-ip=127.0.0.1", "-mserver=127.0.0.1:1", "-port=0"], ["fix"], ["index", "stats"]):
            done = subprocess.run([weed, *words, "-dir=store"], cwd=scratch, capture_output=True, text=True, timeout=60, check=False)
            self.assertTrue(done.returncode != 0 and "is a BlobStore" in done.stderr, done.stderr)
        self.assertEqual(files(), before)
        report = json.loads(self.run_in(scratch, weed, "compact", "-dir=store", "-o=json"))
        self.assertLess(report["bytesAfter"], report["bytesBefore"])
        self.assertEqual(json.loads(self.run_in(scratch, weed, "index", "list", "-dir=store", "-from=c", "-o=json")), {"key": "c", "size": 3})

    def test_memory_does_not_grow_with_the_value(self):
        scratch = Path(self.enterContext(tempfile.TemporaryDirectory()))
        with open(scratch / "huge", "wb") as file:
            file.truncate(200 << 20)
        for words in (["add", "huge"], ["get", "huge"]):
            with subprocess.Popen([BUILD / "shelf", "store", *words], cwd=scratch, stdout=subprocess.DEVNULL) as child:
                _, status, usage = os.wait4(child.pid, 0)
            self.assertEqual(status, 0)
            self.assertLess(usage.ru_maxrss, 100 << 10, words)


class Catalog(Case):
    def test_topics_list_the_calls_of_an_embedder_and_no_others(self):
        scratch = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.run_in(ROOT, ROOT / "tools/dev/library-docs", scratch / "archive")
        pages = scratch / "archive/data/documentation"
        for name in ("needles", "needles/blobstore", "needles/volume", "needles/volumestore"):
            titles = {section["title"] for section in json.loads((pages / f"{name}.json").read_text())["topicSections"]}
            # DocC makes up these sections for the public declarations that are neither in a topic nor hidden.
            automatic = {"Classes", "Structures", "Enumerations", "Type Aliases", "Initializers", "Instance Methods",
                         "Instance Properties", "Type Methods", "Type Properties"}
            self.assertEqual(titles & automatic, set(), name)
        self.assertTrue((pages / "needles/volume/commit(_:).json").exists())
        self.assertEqual(list(pages.glob("needles/volume/seal*")), [])


class Modules(Case):
    def test_the_guide_names_every_module_of_the_library(self):
        graph = modules.Modules()
        brought = modules.reachable(graph.dependencies, "Needles")
        in_swift = {name for name in brought if any((ROOT / graph.paths[name]).rglob("*.swift"))}
        section = (ROOT / "docs/reference/library.md").read_text().split("## Module name clashes")[1].split("\n## ")[0]
        self.assertEqual(set(re.findall(r'"(\w+)": "', section)), in_swift)
        self.assertEqual(brought - set(re.findall(r"`(\w+)`", section)), set())


class Guide(Case):
    def test_examples_print_what_they_say(self):
        scratch = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.run_in(scratch, "git", "clone", "-q", ROOT, "weed")
        self.run_in(scratch / "weed", "git", "checkout", "-q", "-B", "main")
        blocks = re.findall(r"```swift\n(.*?)```", (ROOT / "docs/reference/library.md").read_text(), re.S)
        aliased = next(block for block in blocks if "moduleAliases" in block)
        names = re.findall(r'"(\w+)": "', aliased)
        self.assertIn("Model", names)
        examples = [block for block in blocks if ".product(" not in block]
        sources = {f"Sources/{name}/Own.swift": f'public let own{name} = "{name}"\n' for name in names}
        sources["Sources/example/main.swift"] = "".join(
            [f"import {name}\n" for name in names] + [f"do {{\n{block}}}\n" for block in examples]
            + [f"print(own{name})\n" for name in names])
        # imports must be at the top level
        imports = re.compile(r"^import \w+\n", re.M)
        program = sources["Sources/example/main.swift"]
        sources["Sources/example/main.swift"] = "".join(imports.findall(program)) + imports.sub("", program)
        sources["Package.swift"] = MANIFEST.format(
            aliased=aliased, url=(scratch / "weed").as_uri(), names=", ".join(f'"{name}"' for name in names),
            targets=", ".join(f'.target(name: "{name}")' for name in names))
        sources["Sources/tree/main.swift"] = Path(__file__).with_name("tree_store.swift").read_text()
        package = scratch / "example"
        for name, text in sources.items():
            (package / name).parent.mkdir(parents=True, exist_ok=True)
            (package / name).write_text(text)
        self.run_in(package, "swift", "build")
        printed = self.run_in(package, ".build/debug/example").splitlines()
        self.assertEqual(printed, re.findall(r"// Prints: (.*)", "".join(examples)) + names)
        self.store_through_kills([package / ".build/debug/tree", scratch / "store", scratch / "weed/Sources"])

    def store_through_kills(self, command):
        """The program itself checks at each start that every folder is whole."""
        pauses, acknowledged = random.Random(1), {}
        for kill in range(41):
            with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as child:
                while (words := child.stdout.readline().split(maxsplit=2))[:1] == ["has"]:
                    self.assertIn(int(words[1]) - acknowledged.get(words[2], 0), (0, 1), f"{words} after {kill} kills")
                    acknowledged[words[2]] = int(words[1])
                self.assertEqual(words, ["writes"])
                time.sleep(pauses.uniform(0, 1.8))
                child.kill()
                for words in (line.split(maxsplit=2) for line in child.stdout):
                    acknowledged[words[2]] = int(words[1])
        self.assertGreater(min(acknowledged.values()), 0)
        revision = int.from_bytes(Path(command[1], "blobstore.dat").read_bytes()[4:6], "big")
        self.assertGreater(revision, 0, "the store has never compacted itself")


if __name__ == "__main__":
    unittest.main()
