#!/usr/bin/env python3
"""Runs the commands of "Run several masters" and "Inspect and compact", and compares their output with the pages.

The binary is WEED_BINARY. The commands use the default ports, so they run in network namespaces of their own.
"""

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import unittest
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
import private_network
import python_tools
import skips
from docs import TIMEOUT, Shell, eventually, request
from master_format import LMDB

MASTERS = (ROOT / "docs/operations/several-masters.md").read_text(encoding="utf-8")
INSPECTION = (ROOT / "docs/operations/inspect.md").read_text(encoding="utf-8")


def section(page, heading):
    return page.split(f"\n## {heading}\n")[1].split("\n## ")[0]


def listings(text):
    """Each console listing, as pairs of a command and the output that is shown for it."""
    return [re.findall(r"^\$ (.*)\n((?:(?!\$ ).*\n)*)", block, re.MULTILINE) for block in re.findall(r"^```console\n(.*?)^```", text, re.MULTILINE | re.DOTALL)]


def indented(text):
    return re.findall(r"^    (\S.*)", text, re.MULTILINE)


def comparable(output):
    """The sorted lines, without the ids, and without what depends on who leads."""
    output = re.sub(r"\b[0-9a-f]{16}\b", "<id>", output)
    output = re.sub(r'\d+,[0-9a-f]{10,}(?=")', "<fid>", output)
    return sorted(re.sub(r"(leader  entry \d+|voter  entry \d+  last contact .*)", "<a voter that responds>", output).splitlines())


class Page(unittest.TestCase):
    def setUp(self):
        self.shell, self.variables = Shell(self), ""

    def outcome(self, command):
        (log := self.shell.directory / "output").unlink(missing_ok=True)
        status = self.shell.start(self.variables + command, log.name).wait(TIMEOUT)
        # Its process group is gone, and the id may be used again.
        self.shell.processes.pop()
        return status, log.read_text()

    def output(self, command):
        status, output = self.outcome(command)
        self.assertEqual(status, 0, f"$ {command}\n{output}{self.shell.logs()}")
        return output

    def await_output(self, command, is_right):
        last = []

        def attempt():
            last[:] = self.outcome(command)
            return last[0] == 0 and is_right(last[1])

        eventually(attempt, lambda: f"$ {command}\n{last}{self.shell.logs()}")

    def follow(self, steps):
        """Runs the steps as a reader would, who lets a killed server end, and lists the masters again until they have found each other."""
        for command, shown in steps:
            if re.match(r"\w+=", command):
                self.variables += command + "\n"
            elif command.endswith(" &"):
                self.shell.start(f"{self.variables}exec {command.removesuffix(' &')}", "servers.log")
            elif command.startswith("kill "):
                ids = re.findall(r"\d+", self.output("echo " + re.search(r"\$\(.*\)", command)[0]))
                servers = [process for process in self.shell.processes if str(process.pid) in ids]
                self.assertEqual(len(servers), len(ids), command)
                self.output(command)
                for server in servers:
                    server.wait(TIMEOUT)
            elif command == "weed raft list":
                self.await_output(command, lambda output, shown=shown: comparable(output) == comparable(shown) and output.count("leader") == 1)
            else:
                self.assertEqual(comparable(self.output(command)), comparable(shown), f"$ {command}")


class OneMachine(Page):
    def test_the_full_list(self):
        together, _, volume_server = listings(section(MASTERS, "Start on one machine"))
        self.follow(together + volume_server)

    def test_joining_and_the_rest_of_the_page(self):
        _, one_by_one, volume_server, failover, *rest = listings(MASTERS)
        self.follow(one_by_one + volume_server)
        self.await_output("curl -sf 127.0.0.1:9335/dir/assign", lambda output: "fid" in output)
        # A busy machine may have had an election.
        self.await_output("weed raft transfer 127.0.0.1:9333; weed raft list", lambda output: "127.0.0.1:9333  leader" in output)
        self.follow(failover + [step for listing in rest for step in listing])
        self.await_output("weed raft list", lambda output: len(output.splitlines()) == 3 and "9336" not in output)
        self.await_output("curl -sf -F file=@hello.txt 127.0.0.2:9335/submit", lambda output: "fid" in output)

        self.follow([("kill $(cat [134]/raft/owner.lock)", "")])
        self.assertIn("was renamed", self.output(re.search(r"`(weed raft reset .*?)`", MASTERS)[1]))
        status = self.output(re.search(r"`(weed raft status .*?)`", MASTERS)[1])
        self.assertIn("advertise 127.0.0.1:9333", status)
        (readdress,) = indented(section(MASTERS, "Change a master's address"))
        self.assertIn("10.0.0.5:9333", self.output(readdress.replace("<id>", re.search(r"(\w{16}) voter 127.0.0.2:9335", status)[1])))
        self.follow([("weed master -port=9335 -mdir=./3 2> 3.log &", "")])
        self.await_output("cat 3.log", lambda output: "advertise 127.0.0.2:9335 (recorded" in output)


class ThreeMachines(Page):
    """Each machine is a network namespace, and this process is a client in their network."""

    @classmethod
    def setUpClass(cls):
        if not shutil.which("ip"):
            raise unittest.SkipTest("needs ip")
        subprocess.run("ip link add switch up type bridge && ip address add 10.0.0.100/24 dev switch", shell=True, check=True)
        # Servers of other tests would advertise that address.
        cls.addClassCleanup(subprocess.run, ["ip", "link", "delete", "switch"], check=True)
        cls.machines = {}
        for number in 1, 2, 3:
            holder = cls.enterClassContext(subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE))
            holder.stdout.readline()
            cls.machines[number] = enter = f"nsenter --net --target={holder.pid}"
            subprocess.run(f"ip link add port{number} up master switch type veth peer name wire netns {holder.pid} && {enter} ip link set lo up && "
                           f"{enter} ip link set wire up && {enter} ip address add 10.0.0.{number}/24 dev wire", shell=True, check=True)

    def check(self, peers):
        variable, *servers = indented(section(MASTERS, "Start on three machines"))
        for number, enter in self.machines.items():
            (self.shell.directory / str(number)).mkdir()
            for server in servers:
                command = server.replace("-ip=10.0.0.1", f"-ip=10.0.0.{number}").replace("-peers=$M", peers[number - 1])
                self.shell.start(f"cd {number}; {variable}; exec {enter} {command.removesuffix(' &')}", f"{number}.log")
        self.await_output("weed status -master=10.0.0.3:9333",
                          lambda output: re.search(r"Masters: +3 of 3 up\nVolume servers: +3 of 3 up", output) and "learner" not in output)
        # The upload reaches every machine.
        target = json.loads(eventually(lambda: request("http://10.0.0.2:9333/dir/assign?replication=002"), self.shell.logs))
        request(f"http://{target['url']}/{target['fid']}", b"hello")
        self.assertEqual([request(f"http://10.0.0.{number}:8080/{target['fid']}?proxied=true") for number in self.machines], [b"hello"] * 3)

    def test_the_full_list(self):
        self.check(["-peers=$M"] * 3)

    def test_joining(self):
        (flag,) = re.findall(r"give the others `(.*?)`", MASTERS)
        self.check(["", flag, flag])


class InspectAndCompact(Page):
    def start(self):
        self.follow([("weed server -ip=127.0.0.1 -dir=./data -volume.preStopSeconds=0 &", "")])
        self.await_output("curl -sf '127.0.0.1:8080/readyz?joined=true'", lambda _: True)

    def stop(self):
        self.follow([("kill $(cat data/volume.lock)", "")])

    def test_the_page(self):
        if not shutil.which("mdb_stat"):
            self.skipTest("needs lmdb-utils")
        (self.shell.directory / "examples").symlink_to(ROOT / "examples")
        inspection, script, compaction, rebuild = listings(INSPECTION)
        self.start()
        self.output("echo hello > hello.txt; curl -sf --retry 9 '127.0.0.1:9333/vol/grow?count=1'")
        for fid in re.findall(r"1,\w{10}", inspection[0][1]):
            self.output(f"curl -sf -F file=@hello.txt 127.0.0.1:8080/{fid}")
        self.output("curl -sf -X DELETE 127.0.0.1:8080/" + re.search(r"(1,\w{10}).*deleted", inspection[0][1])[1])
        self.follow(inspection)

        # A restart writes the index, as the next 30 s would.
        self.stop()
        self.start()
        self.follow(script)
        statistics, dump, _ = map(self.output, indented(section(INSPECTION, "Use LMDB tools")))
        self.assertRegex(statistics, r"Status of needles\n(.*\n){4}  Entries: 3\n")
        ((command, shown),) = script
        self.assertEqual(self.output(command.replace("data/1.1.lmdb", "copy.lmdb")), shown)

        entry = bytes.fromhex(dump.splitlines()[-2])
        copy = self.shell.directory / "copy.lmdb"
        copy.write_bytes(copy.read_bytes().replace(entry, b"\x01" + entry[1:]))
        for path, complaint in ("copy.lmdb", "key 0000000000000003 is damaged"), ("absent.lmdb", "cannot read absent.lmdb"):
            status, output = self.outcome(command.replace("data/1.1.lmdb", shlex.quote(path)))
            self.assertEqual((status, complaint in output), (1, True), output)

        self.stop()
        self.follow(compaction + rebuild)


if __name__ == "__main__":
    # The restart inside the namespace finds the packages installed.
    python_tools.enter("lmdb", LMDB)
    if private_network.enter():
        skips.run_unit_tests()
    else:
        skips.skip(os.path.basename(__file__), "cannot create a network namespace")
