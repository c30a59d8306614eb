#!/usr/bin/env python3
"""Checks the documentation: links, generated pages, the quickstart and the README's cluster listings.

The binary is WEED_BINARY. The commands use the default ports, so they run in a network namespace of
their own. Where that is not permitted they run on loopback, and the ports must be free.
"""

import contextlib
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import unittest
import urllib.parse
import urllib.request
from collections.abc import Iterator
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
import private_network
import skips

BINARY = os.path.abspath(os.environ.get("WEED_BINARY", ROOT / ".build/debug/weed"))
PAGES = [ROOT / "README.md", ROOT / "CHANGELOG.md", ROOT / "CONTRIBUTING.md", ROOT / "SECURITY.md", ROOT / "tools/README.md"]
PAGES += sorted((ROOT / "docs").rglob("*.md"))
INDEX = ROOT / "docs/README.md"
INTERNALS = ROOT / "docs/internals"
PORTS = [port + grpc for port in (8080, 8081, 8082, 8083, 8084, 8085, 8333, 8334, 8335, 9333, 9334, 9335, 9336) for grpc in (0, 10000)]
TIMEOUT = 120
# The pages for users may have this many words in all, as `wc -w` counts them.
WORD_LIMIT = 50_000
ENVIRONMENT = {
    name: value
    for name, value in os.environ.items()
    if not name.startswith(("WEED_", "AWS_")) and not name.lower().endswith("_proxy")
} | {"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": os.devnull, "AWS_SHARED_CREDENTIALS_FILE": os.devnull}


def without_code_blocks(page):
    return re.sub(r"^ *```.*?^ *```", "", page.read_text(encoding="utf-8"), flags=re.MULTILINE | re.DOTALL)


def anchors(page):
    """The anchors that GitHub gives the page's headings."""
    found = []
    for heading in re.findall(r"^#+ (.*)", without_code_blocks(page), re.MULTILINE):
        base = anchor = re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")
        repeats = 0
        while anchor in found:
            repeats += 1
            anchor = f"{base}-{repeats}"
        found.append(anchor)
    return found


def links(page):
    """The page's local links, as (text of the link, file, anchor)."""
    text = re.sub(r"`[^`\n]*`", "", without_code_blocks(page))
    for link in re.findall(r"\]\(([^)\s]+)\)", text):
        url = urllib.parse.urlsplit(link)
        if not url.scheme:
            yield link, (page.parent / url.path).resolve() if url.path else page, url.fragment


def broken_citations(text: str) -> Iterator[str]:
    """The pages, anchors and quoted headings that source text cites and the manual lacks."""
    for match in re.finditer(r"(docs/[\w/-]+\.(?:md|yaml))(?:#([\w-]+))?", text):
        page = ROOT / match[1]
        if not page.exists() or (match[2] and match[2] not in anchors(page)):
            yield match[0]
    for match in re.finditer(r'"([\w ]+)\\?" in (?:the manual|`?(docs/[\w/-]+\.md))', text):
        pages = [page for page in PAGES if not match[2] or page == ROOT / match[2]]
        heading = match[1].lower().replace(" ", "-")
        if not any(heading in anchor for page in pages for anchor in anchors(page)):
            yield match[0]


class Links(unittest.TestCase):
    def test_links_resolve(self):
        broken = [
            f"{page.relative_to(ROOT)}: {link}"
            for page in PAGES
            for link, target, anchor in links(page)
            if not target.exists() or (anchor and anchor not in anchors(target))
        ]
        self.assertEqual(broken, [])

    def test_the_index_lists_every_page(self):
        self.assertIn(INDEX, {target for _, target, _ in links(PAGES[0])})
        listed = {INDEX, *(target for index in (INDEX, INTERNALS / "README.md") for _, target, _ in links(index))}
        self.assertEqual([str(page.relative_to(ROOT)) for page in PAGES[1:] if page not in listed], [])

    def test_the_pages_for_users_stay_short(self):
        pages = [page for page in INDEX.parent.rglob("*.md") if not page.is_relative_to(INTERNALS)]
        words = sum(len(page.read_text(encoding="utf-8").split()) for page in pages)
        self.assertLessEqual(words, WORD_LIMIT, "move rare facts to docs/internals, or remove them")

    def test_citations_in_code_resolve(self):
        files = [ROOT / "Package.swift", *(ROOT / "docs").rglob("*.yaml")]
        for folder in ("Sources", "Tests", "deploy", "tools"):
            files += [path for path in (ROOT / folder).rglob("*") if path.is_file() and path.suffix != ".pyc"]
        broken = [
            f"{path.relative_to(ROOT)}: {citation}"
            for path in files
            for citation in broken_citations(path.read_text("utf-8", "replace"))
        ]
        self.assertEqual(broken, [])

    def test_broken_citations_are_found(self):
        forms = ["docs/{}.md", "docs/concepts.md#{}", '"{}" in `docs/concepts.md`', '\\"{}\\" in the manual']
        for form, valid in zip(forms, ["concepts", "glossary", "Glossary", "Glossary"], strict=True):
            self.assertEqual(list(broken_citations(form.format(valid))), [], form)
            self.assertEqual(len(list(broken_citations(form.format("absent")))), 1, form)


class GeneratedPages(unittest.TestCase):
    def check(self, tool):
        result = subprocess.run(
            [ROOT / "tools" / tool, "--check"],
            env={**ENVIRONMENT, "WEED_BINARY": BINARY},
            capture_output=True,
            text=True,
            check=False,
        )
        self.assertEqual(result.returncode, 0, "\n" + result.stdout + result.stderr)

    def test_reference_is_current(self):
        self.check("dev/generate-docs")

    def test_benchmarks_are_current(self):
        self.check("bench-compare")


class Shell:
    """Runs commands in an empty directory with `weed` on the PATH, and kills what they leave running."""

    def __init__(self, test):
        scratch = tempfile.TemporaryDirectory()
        test.addCleanup(scratch.cleanup)
        test.addCleanup(self.kill)
        self.directory = Path(scratch.name)
        self.processes = []
        (self.directory / "bin").mkdir()
        (self.directory / "bin/weed").symlink_to(BINARY)

    def start(self, script, log):
        environment = {**ENVIRONMENT, "PATH": f"{self.directory}/bin:{os.environ['PATH']}"}
        with open(self.directory / log, "ab") as output:
            process = subprocess.Popen(
                ["bash", "-c", script],
                cwd=self.directory,
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                start_new_session=True,
            )
        self.processes.append(process)
        return process

    def kill(self):
        for process in self.processes:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()
        self.processes = []
        eventually(lambda: not ports_in_use(), lambda: f"ports still in use: {ports_in_use()}")

    def logs(self):
        return "".join(
            f"\n--- {log.name}\n{log.read_text('utf-8', 'replace')[-2000:]}"
            for log in sorted(self.directory.glob("*.log"))
        )


def ports_in_use():
    used = []
    for port in PORTS:
        with socket.socket() as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                used.append(port)
    return used


def eventually(condition, describe):
    deadline = time.monotonic() + TIMEOUT
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError):
            if result := condition():
                return result
        time.sleep(0.1)
    raise AssertionError(describe())


def request(url, body=None):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    headers = {"Content-Type": "application/octet-stream"} if body else {}
    with opener.open(urllib.request.Request(url, body, headers), timeout=10) as response:
        return response.read()


class Quickstart(unittest.TestCase):
    def test_commands_succeed_and_print_what_is_shown(self):
        """Output is compared where the page shows any; `...` there stands for any text."""
        if not shutil.which("aws"):
            self.skipTest("needs aws")
        page = (ROOT / "docs/quickstart.md").read_text(encoding="utf-8")
        session = "".join(re.findall(r"^```console\n(.*?)^```", page, re.MULTILINE | re.DOTALL))
        steps = re.findall(r"^\$ (.*)\n((?:(?!\$ ).*\n)*)", session, re.MULTILINE)
        self.assertGreater(len(steps), 10)
        script = ["set -e -o pipefail"]
        for number, (command, _) in enumerate(steps):
            script += [f"echo {number} > step", f"exec > {number}.out", command]
        shell = Shell(self)
        try:
            status = shell.start("\n".join(script), "shell.log").wait(TIMEOUT)
        except subprocess.TimeoutExpired:
            status = "timeout"
        last = steps[int((shell.directory / "step").read_text())][0]
        self.assertEqual(status, 0, f"$ {last}{shell.logs()}")
        for number, (command, shown) in enumerate(steps):
            if shown:
                pattern = ".*".join(map(re.escape, shown.strip().split("...")))
                output = (shell.directory / f"{number}.out").read_text().strip()
                self.assertRegex(output, f"^{pattern}$", f"$ {command}")

    def test_the_script_keeps_its_key_and_prints_s3_commands_that_work(self) -> None:
        if not shutil.which("aws"):
            self.skipTest("needs aws")
        shell = Shell(self)
        checkout = shell.directory / "a checkout"
        for name, target in {"tools/setup": "/bin/true", "tools/build": "/bin/true", ".build/release/weed": BINARY}.items():
            (checkout / name).parent.mkdir(parents=True, exist_ok=True)
            (checkout / name).symlink_to(target)
        shutil.copy(ROOT / "tools/quickstart", checkout / "tools")

        def run(client: str) -> str:
            """Uploads by the line of one client, downloads by the last line, and returns the key file."""
            (checkout / "README.md").write_text(text := f"stored by {client}")
            log = shell.directory / f"{client}.log"
            script = shell.start("cd 'a checkout'; exec tools/quickstart", log.name)
            try:
                eventually(lambda: "Ctrl-C stops" in log.read_text() or script.poll() is not None, shell.logs)
                lines = re.findall(r"^   ((?:AWS_|curl --aws-sigv4).*)", log.read_text(), re.MULTILINE)
                self.assertEqual(len(lines), 3, shell.logs())
                self.assertIn("the console: open http://127.0.0.1:9001/", log.read_text())
                upload = next(line for line in lines if f"{client} --" in line)
                pasted = f"export HOME=$PWD AWS_EC2_METADATA_DISABLED=true AWS_SESSION_TOKEN=other; {upload} && {lines[-1]} > back"
                self.assertEqual(shell.start(pasted, "pasted.log").wait(TIMEOUT), 0, shell.logs())
                self.assertEqual((shell.directory / "back").read_text(), text)
            finally:
                # The server has a session of its own, so only the script can stop it.
                script.terminate()
                script.wait(TIMEOUT)
            self.assertEqual((checkout / "data/s3.json").stat().st_mode & 0o777, 0o600)
            return (checkout / "data/s3.json").read_text()

        keys = run("curl")
        with socket.create_server(("127.0.0.1", 8333)):
            self.assertEqual(run("aws"), keys)


class ReadmeListings(unittest.TestCase):
    def listing(self, number):
        readme = (ROOT / "README.md").read_text(encoding="utf-8")
        listings = re.findall(r"^    \$ weed master .*\n(?:    \$ .*\n)*", readme, re.MULTILINE)
        self.assertEqual(len(listings), 2)
        return re.findall(r"\$ (.*)", listings[number])

    def start(self, shell, commands):
        for number, command in enumerate(commands):
            shell.start(command, f"{number}.log")
        eventually(self.is_one_cluster, lambda: "the masters formed no cluster of three" + shell.logs())

    def is_one_cluster(self):
        views = [json.loads(request(f"http://localhost:{port}/cluster/status")) for port in (9333, 9334, 9335)]
        return (
            len({view.get("TopologyId") for view in views}) == 1
            and sum(view.get("IsLeader", False) for view in views) == 1
            and all([member["Role"] for member in view.get("Members", [])] == ["voter"] * 3 for view in views)
        )

    def test_the_swift_listing_is_from_the_example_that_is_compiled(self):
        """`library.py` runs the examples of the library's page."""
        (listing,) = re.findall(r"```swift\n(.*?)```", PAGES[0].read_text(encoding="utf-8"), re.DOTALL)
        rest = iter((ROOT / "docs/reference/library.md").read_text(encoding="utf-8").splitlines())
        self.assertEqual([line for line in listing.splitlines() if line and line not in rest], [])

    def test_one_server_and_three_machines_serve_a_bucket(self):
        if not shutil.which("aws"):
            self.skipTest("needs aws")
        section = PAGES[0].read_text(encoding="utf-8").split("## Serve a bucket\n")[1].split("\n## ")[0]
        key, disks, machine, *client = re.findall(r"^    (\S.*)", section.replace("\\\n", ""), re.MULTILINE)
        # All servers run on this machine, so each gets a loopback address, and directories below the present one.
        machines = [machine.replace("-ip=10.0.0.1", f"-ip=10.0.0.{number}").replace("/var/lib/weed", f"/data{number}").replace("0.0.0.0 ", f"10.0.0.{number} ")
                    for number in (1, 2, 3)]
        for servers, copies in ([disks.replace("0.0.0.0", "127.0.0.1")], 2), (machines, 3):
            shell = Shell(self)
            self.assertEqual(shell.start(f"{key} > key.env; echo text > README.md; mkdir disk1 disk2 disk3", "key.log").wait(TIMEOUT), 0, shell.logs())
            for number, command in enumerate(servers):
                shell.start(re.sub("(?<=[=,])/", "./", command).replace("10.0.0.", "127.0.0."), f"{number}.log")
            eventually(lambda: len(json.loads(request("http://127.0.0.1:9333/cluster/report")).get("servers", [])) == 3, shell.logs)
            eventually(lambda: request("http://127.0.0.1:8333/readyz") is not None, shell.logs)
            status = f"until weed status -master=127.0.0.1:9333 | grep 'healthy: 1 bucket has {copies} copies'; do sleep 0.2; done"
            self.assertEqual(shell.start(" && ".join([". ./key.env", *client, status]), "client.log").wait(TIMEOUT), 0, shell.logs())
            shell.kill()

    def test_full_peer_list_and_restart_without_it(self):
        shell, commands = Shell(self), self.listing(0)
        self.start(shell, commands)
        shell.kill()
        self.start(shell, [re.sub(r" -peers=\S+", "", command) for command in commands])

    def test_joining_one_by_one_with_volume_servers(self):
        shell = Shell(self)
        self.start(shell, self.listing(1))
        # Two replicas need both volume servers.
        assign = "http://localhost:9335/dir/assign?replication=001"
        target = json.loads(eventually(lambda: request(assign), lambda: "no file id" + shell.logs()))
        request(f"http://{target['url']}/{target['fid']}", b"hello")
        for port in (8080, 8081):
            self.assertEqual(request(f"http://localhost:{port}/{target['fid']}?proxied=true"), b"hello")
        os.killpg(shell.processes[0].pid, signal.SIGKILL)
        eventually(lambda: request(assign), lambda: "no file id after the failover" + shell.logs())
        (upload,) = re.findall(r"`(curl .*?/submit)` still works", PAGES[0].read_text(encoding="utf-8"))
        self.assertEqual(shell.start(f"echo text > README.md; {upload} | grep fileUrl", "upload.log").wait(TIMEOUT), 0, shell.logs())


if __name__ == "__main__":
    if not private_network.enter():
        if ports_in_use():
            sys.exit(f"docs: cannot create a network namespace, and these ports are in use: {ports_in_use()}")
        ENVIRONMENT["WEED_IP"] = "127.0.0.1"
    skips.run_unit_tests()
