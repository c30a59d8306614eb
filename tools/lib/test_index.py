"""Finds Swift tests by their names in the sources, so that only their targets need to be built."""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

# In Package.swift, a test target is either `tests("Name", ...)` or a `.testTarget` with an optional path.
TARGET = re.compile(r'\btests\(\s*"(?P<short>\w+)"|\.testTarget\(\s*name: "(?P<long>\w+)".*?(?:path: "(?P<path>[^"]+)"|swiftSettings)', re.DOTALL)
TYPE = r"""(?:@Suite\b(?:"[^"]*"|[^"\n])*?|\) )?(?:(?:private|fileprivate|final) )*(?:struct|class|enum|actor|extension) (?P<type>[A-Z][\w.]*)"""
TEST = r'@Test\b(?:\(\s*"(?P<title>[^"]*)")?(?s:.*?)\bfunc\s+(?P<function>\w+|`[^`]+`)'
DECLARATION = re.compile(rf"^(?P<indent> *)(?:{TYPE}|{TEST})", re.MULTILINE)


@dataclass(frozen=True)
class SwiftTest:
    target: str
    file: str
    # The enclosing types, from the outermost.
    suites: tuple[str, ...]
    function: str
    # A failure prints this text instead of the function's name, if the test has one.
    title: str

    @property
    def identifier(self) -> str:
        """The id that Swift Testing filters by, without the argument labels and the line."""
        return f"{self.target}.{'/'.join([*self.suites, self.function])}()/{self.file}"


def tests_in(source: str, target: str, file: str) -> Iterator[SwiftTest]:
    """The tests that a file declares. The formatter indents by nesting, so the indentation tells which types enclose each."""
    enclosing: list[tuple[int, str]] = []
    for match in DECLARATION.finditer(source):
        depth = len(match["indent"])
        enclosing = [(indent, name) for indent, name in enclosing if indent < depth]
        if match["type"]:
            enclosing += [(depth, name) for name in match["type"].split(".")]
        else:
            yield SwiftTest(target, file, tuple(name for _, name in enclosing), match["function"], match["title"] or "")


def all_tests(root: Path) -> Iterator[SwiftTest]:
    targets = {}
    for match in TARGET.finditer((root / "Package.swift").read_text()):
        name = match["short"] or match["long"]
        targets[root / (match["path"] or f"Tests/{name}")] = name
    for path in sorted((root / "Tests").rglob("*.swift")):
        # One target's folder may lie inside another's, so the nearest one decides.
        if target := next((targets[parent] for parent in path.parents if parent in targets), None):
            yield from tests_in(path.read_text(), target, path.name)


def select(tests: list[SwiftTest], name: str) -> tuple[list[SwiftTest], str]:
    """The tests that a name selects, and the regular expression with which Swift Testing selects the same ones.

    The name is a regular expression over ids. If that matches nothing, it is taken as the text that a failure prints.
    """
    try:
        if found := [test for test in tests if re.search(name, test.identifier)]:
            return found, name
    except re.error:
        pass
    text = re.sub(r"\((\w+:)*\)$", "", name)
    found = [test for test in tests if text and (text in test.function or text in test.title)]
    # A dot stands for each character that a regular expression might not take literally.
    return found, "|".join(re.sub(r"[^\w /]", ".", "/".join([*test.suites, test.function.strip("`")])).replace("/", "/`?") for test in found)
