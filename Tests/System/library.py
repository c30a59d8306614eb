#!/usr/bin/env python3
"""Compiles and runs the Swift library's guide as a package that takes the last commit by its git URL.

The package has modules of its own named like the library's, so the guide's module aliases are tested too.
"""
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
MANIFEST = """// swift-tools-version: 6.2
import PackageDescription

let needles: Target.Dependency = {aliased}
let package = Package(
    name: "example",
    dependencies: [.package(url: "{url}", branch: "main")],
    targets: [.executableTarget(name: "example", dependencies: [needles, {names}]), {targets}])
"""


class Guide(unittest.TestCase):
    def run_in(self, directory, *words):
        done = subprocess.run(words, cwd=directory, capture_output=True, text=True, timeout=7200, check=False)
        self.assertEqual(done.returncode, 0, done.stdout[-4000:] + done.stderr[-4000:])
        return done.stdout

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
        package = scratch / "example"
        for name, text in sources.items():
            (package / name).parent.mkdir(parents=True, exist_ok=True)
            (package / name).write_text(text)
        self.run_in(package, "swift", "build")
        printed = self.run_in(package, ".build/debug/example").splitlines()
        self.assertEqual(printed, re.findall(r"// Prints: (.*)", "".join(examples)) + names)


if __name__ == "__main__":
    unittest.main()
