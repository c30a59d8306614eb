"""Runs the commands of a section of the manual, and compares or records their output."""

import os
import re
import shlex
import subprocess
import textwrap
import time
from pathlib import Path

from cells import check
from local_cluster import Cluster

PAGES = Path(__file__).resolve().parents[3] / "docs/operations"
IS_RECORDING = bool(os.environ.get("RECORD"))
# A command in a `console` block, and the lines up to the next command or the end of the block.
COMMAND = re.compile(r"^(?P<indent> *)\$ (?P<command>.*)\n(?P<output>(?:(?! *(?:\$ |```)).*\n)*)", re.MULTILINE)
WIDTH = 120


def wording(output: str) -> list[str]:
    """The words of an output, without the ids, sizes and times that differ between runs."""
    return re.sub(r"\S*\d\S*(\s+(?:[kMGT]i?B|B|bytes|ms|s)\b)?", "#", output).split()


def replace_all(text: str, names: dict[str, str]) -> str:
    return re.sub("|".join(map(re.escape, sorted(names, key=len, reverse=True))), lambda match: names[match[0]], text)


def without_overview(output: str) -> str:
    """A status without its verdict on gets and puts and its list of machines, which only a few listings show."""
    verdict = r"(Some g|G)ets .*\n(    .*\n)*"
    output = re.sub(rf"\A(Cluster is healthy: .*?\.) {verdict}", r"\1\n", output)
    return re.sub(rf"\A{verdict}\n(((Machine|Volume server|Disk) \S+ .*\.|In all, .*)\n)*\n?", "", output)


class RecordedSection:
    """The commands under one heading. `names` maps the manual's addresses, paths and ids to the cluster's."""

    def __init__(self, cluster: Cluster, page: str, heading: str, names: dict[str, str]) -> None:
        self.cluster, self.page, self.heading, self.names, self.done = cluster, PAGES / page, heading, names, 0

    def __enter__(self) -> "RecordedSection":
        return self

    def __exit__(self, error: object, *_: object) -> None:
        check(error or self.done == len(self.commands()), f"{self.heading}: only {self.done} commands were run")

    def commands(self) -> list[re.Match[str]]:
        text = self.page.read_text()
        section = re.search(rf"^#+ {re.escape(self.heading)}\n(?:(?!#).*\n)*", text, re.MULTILINE)
        assert section, f"{self.page} has no heading {self.heading}"
        return list(COMMAND.finditer(text, *section.span()))

    def run(self, code: int | None = 0, says: str = "") -> None:
        """Runs the next command once."""
        self.accept(self.attempt(code, says))

    def wait(self, code: int | None = 0, says: str = "") -> None:
        """Repeats the next command, which must change nothing, until it prints what the manual shows."""
        def lasting() -> str:
            output = self.attempt(code, says)
            if IS_RECORDING:
                time.sleep(6)
                check(wording(self.attempt(code, says)) == wording(output), f"this output does not last:\n{output}")
            return output
        self.accept(self.cluster.wait(f"command {self.done + 1} of {self.heading}", lasting))

    def attempt(self, code: int | None, says: str) -> str:
        shown, names = self.commands()[self.done], self.names
        program, *words = shlex.split(replace_all(shown["command"], names))
        check(program == "weed", f"{self.heading}: cannot run {program}")
        process = subprocess.Popen(
            [self.cluster.weed, *words], cwd=self.cluster.base, text=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, env={**os.environ, "WEED_MASTER": self.cluster.master_flag.removeprefix("-master=")})
        output = replace_all(self.cluster.finish(process, code, says), {real: name for name, real in names.items()})
        # The tables that end every status say nothing about the problem.
        output = re.sub(r"\n+(Masters: |MASTER  ).*", "\n...\n", output, flags=re.DOTALL)
        if not re.match(r" *(Some g|G)ets ", shown["output"]):
            output = without_overview(output)
        check(IS_RECORDING or wording(output) == wording(shown["output"]),
              f"{self.heading}: `{shown['command']}` printed this; if it is right, run again with RECORD=1:\n{output}")
        return output

    def accept(self, output: str) -> None:
        shown = self.commands()[self.done]
        self.done += 1
        if IS_RECORDING and wording(output) != wording(shown["output"]):
            lines = [textwrap.fill(line, WIDTH, subsequent_indent=line.removesuffix(line.lstrip()) + "  ", break_on_hyphens=False,
                                   break_long_words=False) + "\n" for line in output.splitlines()]
            start, end = shown.span("output")
            self.page.write_text(shown.string[:start] + textwrap.indent("".join(lines), shown["indent"]) + shown.string[end:])
