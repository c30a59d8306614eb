#!/usr/bin/env python3
"""Follows the remedies for objects, SeaweedFS's shards and tools, and uneven disks, as remedies.py does for the others.

WEED_BINARY names the binary. The object store and the shell are SeaweedFS's.
"""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
import tier
from cells import check, run
from checked_files import DELETED, digest
from ledger import Ledger, follow, printed_commands
from local_cluster import run_scenarios
from mirror import can_mount
from remedies import Operator
from remedy_table import follows
from skips import skip
from tmpfs import mount_tmpfs

SHARDS = ROOT / "Tests/Fixtures/seaweedfs-shards"


def start_store(lab):
    """Starts an object store, which the servers that start later in this scenario use."""
    store = tier.Lab(lab.weed, lab.base / "tier", lab.timeout)
    store.a = lab
    for name in "URL", "ACCESS_KEY", "SECRET_KEY":
        lab.cleanups.callback(os.environ.pop, f"WEED_TIER_{name}", None)
    lab.cleanups.callback(lambda: [node.kill() for node in store.nodes])
    store.start_gateway()
    return store


def shell(lab, *commands):
    """Runs commands in SeaweedFS's shell, and returns its output."""
    done = subprocess.run([tier.PEER, "shell", lab.master_flag], input="\n".join(["lock", *commands, "unlock", ""]), text=True,
                          capture_output=True, timeout=lab.timeout, check=False)
    return done.stdout + done.stderr


@follows("volume verify", "volume decode -force", "restore -damaged", "tier prune")
def changed_object(lab, ledger):
    """The decode gives up only the file that the store has changed, and the prune spares the other volume's object."""
    store = start_store(lab)
    lab.begin(ledger, "000", servers=1)
    ledger.change(victim := ledger.changeable.pop(), data := ledger.random.randbytes(5000))
    (other,) = lab.grow("old", "-count=1")
    ledger.fill(other, 5)
    lab.back_up()
    lab.run("volume tier", 1, other)
    with ledger.traffic():
        ledger.await_changes(20)
        key, content = next(item for item in store.objects().items() if data in item[1])
        with lab.stopped(lab.third):
            store.s3(key, content.replace(data, bytes(len(data))))
        lab.wait("a failed read", lambda: ledger.request("GET", victim).status == 503)
        remedy = lab.remedy("volume decode -force")
        check("gives up whatever cannot be read of" in remedy, f"the cost is not named: {remedy}")
        verify, decode = printed_commands(remedy)
        follow(lab, verify, code=1)
        (prune,) = (command for command in printed_commands(follow(lab, decode)) if "prune" in command)
        check(vars(found := ledger.compare()) == vars(type(found)(unreadable={victim})), f"other files were given up: {found}")
        lab.follow("restore -damaged", says="up to 1 damaged file")
        follow(lab, f"{prune} {lab.master_flag}", code=1, says="1 object")
        follow(lab, f"{prune} {lab.master_flag} -yes", says="deleted 1 object")
        with lab.stopped(lab.third):
            pass
        lab.end(ledger)


@follows("volume tier", "volume mark -writable")
def shell_tier(lab, ledger):
    """The refusal of SeaweedFS's command cannot know the volume, so the operator adds it."""
    start_store(lab)
    lab.begin(ledger, "000", servers=1)
    with ledger.traffic():
        commands = printed_commands(output := shell(lab, "volume.tier.upload -volumeId=1 -collection=pics -dest=s3"))
        check(commands, f"the refusal has no advice: {output}")
        for command in commands[:2]:
            follow(lab, f"{command} 1 {lab.master_flag}")
        lab.end(ledger)
    check(lab.row(1).get("isTiered"), "the volume is not tiered")


@follows("volume vacuum")
def paused_vacuum(lab, ledger):
    lab.begin(ledger, "000", servers=1)
    shell(lab, "volume.vacuum.disable")
    ledger.delete_some(0.8)
    with ledger.traffic():
        follow(lab, f"{lab.command(lab.remedy('volume vacuum'), 'volume vacuum')} {lab.master_flag}")
        lab.end(ledger)
    check((lab.third.directory / "pics_1.dat").read_bytes()[5] == 1, "the volume was not vacuumed")


def start_with_shards(lab, ledger):
    """Starts four servers with SeaweedFS's shards of volume 1, whose files are all in the first server's first shard."""
    lab.start(0)
    servers = [lab.new_server() for _ in range(4)]
    for number in range(14):
        path = servers[number % 4].directory / f"cold_1.ec{number:02}"
        path.write_bytes((SHARDS / path.name).read_bytes().ljust(1 << 20, b"\0"))
    for server in servers:
        for suffix in "ecx", "ecj", "vif":
            shutil.copy(SHARDS / f"cold_1.{suffix}", server.directory)
    lab.join(*servers)
    for key in range(1, 6):
        ledger.expect(f"1,{key:02x}637037d6", {digest(f"file {key}".encode()) if key < 4 else DELETED})
    lab.wait("the files", lambda: not ledger.compare())
    ledger.change("1,01637037d6", None)
    check(ledger.acknowledged, "the delete was refused")
    return servers


def is_converted(lab):
    return not any(path for server in lab.servers for path in server.directory.glob("cold_1.ec*"))


@follows("volume encode")
def unconverted(lab, ledger):
    start_with_shards(lab, ledger)
    with ledger.traffic():
        lab.follow("volume encode", says="SeaweedFS cannot read")
        lab.wait("the conversion", lambda: is_converted(lab))
        lab.end(ledger, shards=len(lab.shards()))


@follows("volume encode -force")
def unconverted_without_holder(lab, ledger):
    first, *_ = start_with_shards(lab, ledger)
    with ledger.traffic():
        lab.destroy(first)
        lab.follow("volume encode -force", says="bring back deleted files of 1 volume")
        lab.wait("the conversion", lambda: is_converted(lab))
        lab.end(ledger, ["1,01637037d6"], len(lab.shards()))


@follows("volume decode -force")
def unconverted_beyond_repair(lab, ledger):
    """The shard with the files survives, so nothing is lost."""
    servers = start_with_shards(lab, ledger)
    with ledger.traffic():
        for server in servers[2:]:
            lab.destroy(server)
        lab.follow("volume decode -force", says="gives up the other files of 1 volume")
        lab.end(ledger, ["1,01637037d6"])


@follows("cluster forget")
def unconverted_without_holders(lab, ledger):
    servers = start_with_shards(lab, ledger)
    lab.add(1)
    ledger.query += f"&dataNode={lab.servers[-1].address}"
    with ledger.traffic():
        for server in servers:
            lab.stop(server)
        for _ in servers:
            lab.follow("cluster forget", says="every file of 1 volume")
        lab.settle(0)
        lab.join(*servers)
        lab.wait("the files", lambda: not ledger.compare())
        lab.end(ledger)


@follows("volume delete")
def conversion_without_shards(lab, ledger):
    """A conversion has begun, and then every shard is lost."""
    servers = start_with_shards(lab, ledger)
    lab.add(1)
    ledger.query += f"&dataNode={lab.servers[-1].address}"
    lab.wait("a leader that is ready", lambda: lab.run("volume decode -dryRun", 1))
    servers[0].pause()
    command = lab.spawn("volume", "decode", lab.master_flag, 1)
    lab.wait("the conversion", lambda: [row["stage"] for row in lab.ask("/vol/replicas?volumeId=1")["volumes"]] == ["converting"])
    for server in servers:
        server.kill()
    lab.servers = lab.servers[4:]
    command.kill(), command.communicate()
    with ledger.traffic():
        remedy = lab.remedy("volume delete")
        check("deletes 1 volume" in remedy, f"the cost is not named: {remedy}")
        follow(lab, delete := lab.command(remedy, "volume delete"), code=1, says="-yes")
        follow(lab, delete + " -yes")
        given_up = {"1,02637037d6", "1,03637037d6"}
        check(lab.end(ledger, given_up).lost == given_up, "the volume is still served")


@follows("cluster balance -now")
def uneven_space(lab, ledger):
    """Two disks are full, so the third has no partner for a new volume."""
    if not can_mount("uneven_space", "storage-remedies"):
        return
    lab.start(0, flags=["-balanceIntervalSeconds=0", "-volumeSizeLimitMB=8"])
    *full, empty = servers = [lab.new_server("-minFreeSpace=10MiB") for _ in range(3)]
    for server in servers:
        mount_tmpfs(server.directory, 400 if server is empty else 100)
        lab.cleanups.callback(run, ["umount", "--lazy", str(server.directory)])
    lab.join(*full)
    ledger.query += "&replication=001"
    lab.wait("full disks", lambda: not all(ledger.try_upload(500_000) for _ in range(50)))
    lab.join(empty)
    newcomer = Ledger(lab, ledger.random, "collection=new&replication=001")
    with ledger.traffic():
        check(not newcomer.try_upload(100), "there was room for a new volume")
        lab.follow("cluster balance -now")
        newcomer.upload(1)
        lab.end(ledger)
    check(any(empty.directory.glob("pics_*.dat")), "no volume has moved")


@follows("index export")
def missing_index(lab, ledger):
    """The server cannot write the index that SeaweedFS needs when it stops."""
    lab.begin(ledger, "000", servers=1)
    with lab.stopped(lab.third):
        lab.offline("index", "export", f"-dir={lab.third.directory}", "-offsetBytes=4")
    with ledger.traffic():
        index = lab.third.directory / "pics_1.idx"
        lab.wait("a change, which removes the index", lambda: not index.exists())
        index.mkdir()
        with lab.stopped(lab.third):
            index.rmdir()
            command = re.search(r"weed index export .*", lab.third.log())
            check(command, "the log has no advice")
            follow(lab, command[0])
            check(index.stat().st_size > 0, "the index is empty")
        lab.end(ledger)


if __name__ == "__main__":
    if tier.PEER.exists():
        run_scenarios("storage-remedies", __doc__, [
            changed_object, shell_tier, paused_vacuum, unconverted, unconverted_without_holder, unconverted_beyond_repair,
            unconverted_without_holders, conversion_without_shards, uneven_space, missing_index], Operator, Ledger)
    else:
        skip("storage-remedies", "the store and the shell are SeaweedFS's (tools/dev/go-original)")
