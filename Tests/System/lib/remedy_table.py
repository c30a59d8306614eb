"""The tables of docs/reference/remedies.md, and the commands that the sources of the servers can print."""

import re
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
COMMANDS = set(re.findall(r"^#+ weed (.*)", (ROOT / "docs/reference/cli.md").read_text(), re.MULTILINE)) | {"help", "status"}
# These modules print their own errors and help, and none of a server's health.
CLIENT_SOURCES = ROOT / "Sources/Clients", ROOT / "Sources/Commands"


def form(words: str) -> str | None:
    """Reduces the words after `weed` to the command, its switches and `-node`, or returns None if they are no command."""
    match = re.match(r"([a-z]+)( [a-z]+\b)?((?: +(?:-\S+|<[^>]*>|\d\S*))*)", words)
    if not match or not (name := next((name for name in (match[1] + (match[2] or ""), match[1]) if name in COMMANDS), None)):
        return None
    flags = re.findall(r" (-node\b|-[A-Za-z]+(?![\w.=]))", match[3])
    return " ".join([name, *sorted(set(flags) - {"-collection"})])


def listed(heading: str = "") -> set[str | None]:
    """Returns the forms in the first column of the tables whose heading begins so."""
    sections = (ROOT / "docs/reference/remedies.md").read_text().split("\n## ")
    cells = re.findall(r"^\| (`(?!weed).*?) \|", "\n".join(text for text in sections if text.startswith(heading)), re.MULTILINE)
    return {form(words) for cell in cells for words in re.findall(r"`(.*?)`", cell)}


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
    # The mirror's own page lists its commands.
    return {found: path.name for path in paths for found in forms_in(path.read_text()) if not found.startswith("mirror")}
