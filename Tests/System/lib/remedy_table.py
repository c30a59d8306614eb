"""The manual's tables of remedies, the commands that the sources of the servers can print, and those that scenarios follow."""

import functools
import re
from collections.abc import Callable, Iterator
from pathlib import Path

from cells import check

ROOT = Path(__file__).resolve().parents[3]
COMMANDS = set(re.findall(r"^- `weed ([\w ]+)", (ROOT / "docs/reference/cli.md").read_text(), re.MULTILINE)) | {"help", "status"}
# These modules print their own errors and help, and none of a server's health.
CLIENT_SOURCES = ROOT / "Sources/Clients", ROOT / "Sources/Commands"
# These are the remedies that another program carries out.
PROGRAMS = "curl", "rm"
Scenario = Callable[..., None]
# This has the forms that each script's scenarios declare, by the script's name.
declared: dict[str, set[str | None]] = {}
# This has the forms that the running scenario has followed.
followed: set[str | None] = set()


def form(words: str) -> str | None:
    """Reduces the words after `weed` to the command, its switches and `-node`, or returns None if they are no command."""
    if (program := words.split(" ")[0]) in PROGRAMS:
        return program
    match = re.match(r"([a-z]+)( [a-z]+\b)?((?: +(?:-\S+|<[^>]*>|\d\S*))*)", re.sub(r"'[^']*'", "0", words))
    if not match or not (name := next((name for name in (match[1] + (match[2] or ""), match[1]) if name in COMMANDS), None)):
        return None
    flags = re.findall(r" (-node\b|-[A-Za-z]+(?![\w.=]))", match[3])
    return " ".join([name, *sorted(set(flags) - {"-collection"})])


def rows(page: str, heading: str, column: int) -> list[set[str | None]]:
    """Returns the forms in one column of each row, for the tables whose heading begins so."""
    sections = [text for text in (ROOT / "docs" / page).read_text().split("\n## ") if text.startswith(heading)]
    cells = [line.split("|")[column + 1] for text in sections for line in text.splitlines() if line.startswith("|")]
    return [{form(words) for words in commands} for cell in cells if (commands := re.findall(r"`((?!weed)[^`]+)`", cell))]


def listed(heading: str = "Commands") -> set[str | None]:
    """Returns the forms in the tables of docs/reference/remedies.md whose heading begins so; by default those for status."""
    return set().union(*rows("reference/remedies.md", heading, 0))


def follows(*commands: str) -> Callable[[Scenario], Scenario]:
    """Declares the remedies that a scenario follows, and fails it if it ends without one of them."""
    forms = {form(words) for words in commands}

    def declare(scenario: Scenario) -> Scenario:
        declared.setdefault(Path(scenario.__code__.co_filename).stem, set()).update(forms)

        @functools.wraps(scenario)
        def run(*arguments: object) -> None:
            followed.clear()
            scenario(*arguments)
            check(forms <= followed, f"the scenario has not followed {forms - followed}")
        return run
    return declare


def unfollowed(table: list[set[str | None]], *scripts: str) -> list[set[str | None]]:
    """Returns the rows of which no scenario in these scripts follows a command."""
    return [row for row in table if not any(row & declared[script] - {None} for script in scripts)]


def forms_in(source: str) -> Iterator[str]:
    """Yields the forms in the string literals of Swift source, including those that `Advice.command` completes."""
    text = re.sub(r"^\s*//.*", "", source, flags=re.MULTILINE)
    text = re.sub(r'"\s*\+\s*"|\\\n\s*', "", text)
    text = re.sub(r'\bcommand\(\s*"', '"weed ', text)
    # An interpolation stands for a value, such as an address or ids.
    text = re.sub(r"\\\((?:[^()]|\((?:[^()]|\([^()]*\))*\))*\)", " 0", text)
    for match in re.finditer(r'\bweed (?=([^`"\n]*))', text):
        if found := form(match[1]):
            yield found


def printable() -> dict[str, str]:
    """Maps the forms that servers can print to a file that has each."""
    paths = [path for path in (ROOT / "Sources").rglob("*.swift") if not any(map(path.is_relative_to, CLIENT_SOURCES))]
    # The mirror's commands have a table of their own.
    return {found: path.name for path in paths for found in forms_in(path.read_text()) if not found.startswith("mirror")}
