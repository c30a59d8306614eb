#!/usr/bin/env python3
"""Checks how the masters store, choose and obey the default replication while a cluster gets more machines.

`-hostId` makes a server on loopback a machine of its own. WEED_BINARY names the binary.
"""

import json
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
from cells import check
from ledger import Ledger
from local_cluster import Cluster, run_scenarios


class Machines(Cluster):
    def add_machines(self, names):
        self.join(*(self.new_server(f"-hostId={name}") for name in names))

    def default(self):
        report = json.loads(self.run("cluster replication -o=json"))
        return report["replication"] if report["isChosen"] else None

    def copies(self, *volumes):
        return [len(self.members(volume)) for volume in volumes]

    def restart(self, master, *flags):
        """Restarts a master with these flags in place of those that concern the replication."""
        master.kill()
        master.start([word for word in master.words if not word.startswith(("-defaultReplication", "-holdUpgrade"))] + list(flags))
        self.await_servers()


def third_machine(lab, ledger):
    """The volumes of a nearly empty cluster get three copies, unless an assign or a rule has asked for one."""
    lab.start(0)
    lab.add_machines("ab")
    lab.run("collection set ruled -replication=000")
    (usual,), (ruled,) = lab.grow("pics", "-count=1"), lab.grow("ruled", "-count=1")
    named = int(lab.ask("/dir/assign?collection=named&replication=000&writableVolumeCount=1")["fid"].split(",")[0])
    ledger.upload(20)
    (first,) = lab.members(usual)
    lab.run("status")
    check(lab.default() is None, "two machines have got a default")
    with ledger.traffic():
        lab.add_machines("c")
        lab.settle(0)
    check((copies := lab.copies(usual, ruled, named)) == [3, 1, 1], f"the volumes have {copies} copies")
    lab.restart(lab.masters[0])
    check(lab.wait("the default", lab.default) == "002", "the restart has changed the default")
    lab.destroy(first)
    ledger.check()


def one_host(lab, _):
    lab.start(0)
    servers = [lab.new_server() for _ in range(3)]
    for number, server in enumerate(servers, 1):
        server.host, server.address = f"127.0.0.{number}", f"127.0.0.{number}:{server.port}"
        server.words = [word.replace("127.0.0.1", server.host) if word.startswith("-ip") else word for word in server.words]
    lab.join(*servers)
    check(lab.copies(*lab.grow("pics", "-count=1")) == [1] and lab.default() is None, "three addresses count as three machines")
    check("no replication was chosen" not in lab.run("status"), "status asks for a choice")


def stored_flag(lab, _):
    """A flag is stored, replaces the stored choice, and changes no existing volume."""
    lab.start(0, flags=["-defaultReplication=000"])
    lab.add_machines("abc")
    (old,) = lab.grow("pics", "-count=1")
    lab.run("cluster replication 002", code=1, says="runs with -defaultReplication=000")
    for flags, wanted in ([], 1), (["-defaultReplication=001"], 2), ([], 2):
        lab.restart(lab.masters[0], *flags)
        lab.settle(0)
        check((copies := lab.copies(old, *lab.grow("pics", "-count=1"))) == [1, wanted], f"with {flags}, the volumes have {copies} copies")


def flag_of_a_follower(lab, _):
    lab.start(0, masters=3)
    first, second = (master for master in lab.masters if master is not lab.leader())
    lab.restart(first, "-defaultReplication=000")
    lab.restart(second, "-defaultReplication=000")
    lab.wait("the flags", lambda: lab.run("cluster replication 001 -dryRun", code=1).count("runs with") == 2)
    lab.add_machines("abc")
    check(lab.wait("the default", lab.default) == "000", "the followers' choice is not obeyed")
    lab.restart(second, "-defaultReplication=001")
    lab.wait("the note", lambda: lab.run("status", says="The masters disagree"))


def held_upgrade(lab, _):
    lab.start(0, flags=["-holdUpgrade"])
    lab.add_machines("abc")
    (volume,) = lab.grow("pics", "-count=1")
    lab.run("status", says="no replication was chosen")
    lab.run("cluster replication 002", code=1, says="-holdUpgrade")
    lab.restart(lab.masters[0])
    lab.wait("three copies", lambda: lab.copies(volume) == [3])


if __name__ == "__main__":
    run_scenarios("copies", __doc__, [third_machine, one_host, stored_flag, flag_of_a_follower, held_upgrade], Machines, Ledger)
