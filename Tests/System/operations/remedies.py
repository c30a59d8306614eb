#!/usr/bin/env python3
"""Follows the remedies that status prints, as printed, while a client goes on writing, and compares the files with a ledger.

Every printed command must be in docs/reference/remedies.md, and the first one of each remedy must lose nothing. `table` checks the
page against the sources, and that a scenario follows each row of it, and of the tables for backups and mirrors. WEED_BINARY names the binary.
"""

import contextlib
import importlib
import os
import re
import shlex
import shutil
import signal
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
import remedy_table
from cells import check
from harness import LOOPBACK
from http2 import Link, field
from ledger import Ledger, follow, follow_in_shell, pasted, printed_commands
from local_cluster import Cluster, Node, run_scenarios
from mirror import Site, Sites
from procedures import Example
from remedy_table import follows, form

HARMLESS = remedy_table.listed("Commands that lose nothing")


class Operator(Example):
    def begin(self, ledger, replication="001", servers=3):
        """Stores files in volume 1, where the client's uploads also go for as long as it takes them."""
        ledger.query = f"collection=pics&replication={replication}"
        self.set_up(ledger, replication, servers)
        ledger.upload(30)

    def remedy(self, wanted):
        """Waits for the remedy that has a command of this form, and returns it."""
        def find():
            issues = self.ask("/cluster/report")["troubles"]
            remedies = [issue["remedy"] for issue in issues]
            # Status prints the reasons before the remedy.
            for reason in (reason for issue in issues for reason in issue.get("reasons") or []):
                assert set(remedy_table.forms_in(reason)) <= HARMLESS, reason
            for forms in ([form(command.removeprefix("weed ")) for command in printed_commands(text)] for text in remedies):
                assert set(forms) <= remedy_table.listed() and set(forms[:1]) <= HARMLESS, remedies
            check(found := [text for text in remedies if self.command(text, wanted)], str(remedies))
            return found[0]
        return self.wait(f"a remedy with `{wanted}`", find)

    def command(self, remedy, wanted):
        return next((command for command in printed_commands(remedy) if form(command.removeprefix("weed ")) == form(wanted)), None)

    def follow(self, *wanted, says=""):
        """Pastes a remedy's first command, and then the commands of these forms. Returns the remedy, which must have `says`."""
        remedy = self.remedy(wanted[0])
        check(says in remedy, f"the remedy does not say {says!r}: {remedy}")
        commands = [self.command(remedy, one) for one in wanted]
        if (first := printed_commands(remedy)[0]) != commands[0] and "<directory>" not in first:
            check("usage:" not in follow(self, first, code=None), f"`{first}` is refused")
        for command in commands:
            check(command and "-all" not in command.split(), f"the remedy lacks one of {wanted}, with its volumes: {remedy}")
            follow(self, command, {"<backup>": "backup"})
        return remedy

    def end(self, ledger, excused=(), shards=0):
        """Waits for health and for more changes, and returns the differences from the ledger, which only `excused` files may have."""
        self.settle(shards)
        ledger.await_changes(20)
        return ledger.check(excused=excused)

    def changes_after_backup(self, ledger):
        """Takes a backup, lets the client go on, and returns a function that lists the files of volume 1 changed since."""
        start = len(ledger.acknowledged)
        self.back_up()
        ledger.await_changes(40)
        return lambda: {fid for fid in ledger.acknowledged[start:] if fid.startswith("1,")}


def files_of(ledger, volume=1):
    return {fid for fid in list(ledger.contents) if fid.startswith(f"{volume},")}


def table(*_):
    sample = 'advice.command(\n"volume delete -yes -node=\\(url(of: key)) "\n + "-force \\(ids)") // weed does'
    check(list(remedy_table.forms_in(sample)) == ["volume delete -force -node -yes"], "commands are not found in sources")
    missing = {words: name for words, name in remedy_table.printable().items() if words not in remedy_table.listed()}
    check(not missing, f"docs/reference/remedies.md lacks {missing}")
    check(None not in remedy_table.listed(), "docs/reference/remedies.md has a command that does not exist")
    for script in "storage_remedies", "backup_advice", "mirror_remedies", "s3", "s3_admin", "s3_disks", "s3_mirror", "s3_status":
        importlib.import_module(script)
    check(remedy_table.unfollowed([{"volume repair"}, {"version"}], "remedies") == [{"version"}], "a row without a scenario is not noticed")
    for page, heading, column, *scripts in (("reference/remedies.md", "Commands", 0, "remedies", "storage_remedies", "s3", "s3_admin", "s3_disks", "s3_status"),
                                            ("reference/remedies.md", "After a backup or restore", 1, "backup_advice"),
                                            ("reference/remedies.md", "For a second site", 1, "mirror_remedies", "s3_mirror")):
        check(rows := remedy_table.rows(page, heading, column), f"docs/{page} has no table of remedies")
        check(not (rest := remedy_table.unfollowed(rows, *scripts)), f"no scenario follows these rows of docs/{page}: {rest}")


@follows("volume repair", "cluster forget")
def server_down(lab, ledger):
    lab.begin(ledger)
    with ledger.traffic():
        lab.stop(lab.third)
        lab.follow("volume repair")
        lab.wait("the list", lambda: lab.follow("cluster forget"))
        lab.end(ledger)


@follows("volume list", "volume accept", "volume replication")
def too_few_servers(lab, ledger):
    lab.begin(ledger, servers=2)
    with ledger.traffic():
        lab.stop(lab.third)
        lab.follow("volume accept", "volume replication", says="only on 1 missing replica")
        ledger.query = "collection=pics"
        lab.end(ledger)


def restore_and_return(lab, ledger):
    """Restores volume 1, and returns the files that the remedy gives up. The other volumes keep their later changes."""
    changed = lab.changes_after_backup(ledger)
    lab.stop(lab.third)
    ledger.await_changes(20)
    given_up = changed()
    lab.follow("restore -replaceLost", says="undoes the later uploads, overwrites and deletes of 1 volume")
    check(lab.end(ledger, given_up).lost, "the backup had every file")
    lab.join(lab.third)
    return given_up


@follows("restore -replaceLost", "volume merge -node", "volume merge -yes -node")
def merged_after_restore(lab, ledger):
    lab.begin(ledger, "000")
    with ledger.traffic():
        restore_and_return(lab, ledger)
        lab.follow("volume merge -yes -node", says="can bring back deleted ones")
        lab.end(ledger)


@follows("volume delete -yes -node")
def discarded_after_restore(lab, ledger):
    lab.begin(ledger, "000")
    with ledger.traffic():
        given_up = restore_and_return(lab, ledger)
        remedy = lab.follow("volume delete -yes -node")
        found = lab.end(ledger, given_up)
    count = int(re.search(r"changes to (\d+) file", remedy)[1])
    check(len(found.lost | found.stale | found.revived) <= count, f"the remedy counted {count} files, and these differ: {found}")


@follows("volume forget")
def given_up(lab, ledger):
    lab.begin(ledger, "000")
    with ledger.traffic():
        lab.stop(lab.third)
        lab.follow("volume forget", says="every file of 1 volume")
        check(lab.end(ledger, files_of(ledger)).lost, "the volume is still served")
        lab.join(lab.third)
        lab.end(ledger)


def forgotten_on_primary(lab, ledger):
    """After a forget, the mirror no longer blames the volume's missing replicas."""
    sites = Sites(lab.weed, lab.base / "sites", lab.timeout)
    lab.cleanups.callback(sites.close)
    sites.a.start(1)
    sites.b.start(1)
    ledger.cluster = sites.a
    ledger.upload(10)
    sites.follow("-maxLag=5s")
    sites.await_sync(sites.b)
    sites.a.destroy(sites.a.servers[0])
    sites.a.add(1)

    def causes():
        return [problem for problem in sites.a.state().get("problems") or [] if problem["kind"] == "unavailable"]

    sites.wait("the cause", causes)
    follow(sites.a, lab.command(sites.a.run("status", code=1), "volume forget"))
    sites.wait("the end of the cause", lambda: not causes())


def many_lost_volumes(lab, _):
    lab.start(1)
    lab.join(large := lab.new_server("-max=400"))
    lab.grow("pics", "-count=300", f"-node={large.address}")
    lab.stop(large)
    lab.follow("volume forget", says="(for 256 of the 300 volumes)")
    lab.wait("the rest", lambda: lab.run("status", code=1, says="44 volumes are unavailable"))
    check("(for" not in lab.follow("volume forget"), "the remedy leaves volumes out")
    lab.settle(0)


def save_copy(lab):
    with lab.stopped(lab.third):
        for name in "pics_1.dat", "pics_1.vif":
            shutil.copy(lab.third.directory / name, lab.base)
    lab.settle(0)


def reveal_copy(lab):
    for name in "pics_1.dat", "pics_1.vif":
        shutil.copy(lab.base / name, lab.first.directory)
    lab.first.signal(signal.SIGHUP)


@follows("volume accept -node")
def old_disk(lab, ledger):
    lab.begin(ledger, "000")
    save_copy(lab)
    start = len(ledger.acknowledged)
    with ledger.traffic():
        ledger.await_changes(30)
        lab.stop(lab.third)
        given_up = set(ledger.acknowledged[start:]) & files_of(ledger)
        reveal_copy(lab)
        lab.follow("volume accept -node", says="undoes the latest changes of 1 volume")
        lab.end(ledger, given_up)


@follows("volume delete -node")
def stale_replica(lab, ledger):
    lab.begin(ledger, "000")
    save_copy(lab)
    # The command refuses, as it should, if a file of the copy is overwritten after the comparison.
    ledger.changeable = []
    with ledger.traffic():
        reveal_copy(lab)
        lab.follow("volume delete -node", says="deletes 1 replica once")
        lab.end(ledger)
    check(not (lab.first.directory / "pics_1.dat").exists(), "the replica is still there")


def deleted_volume(lab, ledger):
    lab.begin(ledger, "000")
    save_copy(lab)
    # A replica that is away keeps the deleted volume in the catalog.
    lab.stop(lab.third)
    lab.run("volume delete -yes", 1)
    files = ledger.live()
    with ledger.traffic():
        reveal_copy(lab)
        lab.follow("volume accept -node", says=f"back with {len(files)} files")
        lab.end(ledger)


def spared_file(ledger):
    """Stores a file that the client leaves alone, and returns its content."""
    ledger.expect(fid := "1,7fff637037d6", {"deleted"})
    ledger.change(fid, data := ledger.random.randbytes(5000))
    ledger.changeable = [other for other in ledger.changeable if other != fid]
    return data


@follows("volume verify", "restore -damaged")
def damaged_file(lab, ledger):
    lab.begin(ledger, "000", servers=1)
    data = spared_file(ledger)
    with ledger.traffic():
        lab.changes_after_backup(ledger)
        with lab.stopped(lab.third), open(lab.third.directory / "pics_1.dat", "r+b") as file:
            os.pwrite(file.fileno(), b"damage", file.read().index(data) + 100)
        lab.wait("the damage", lambda: lab.run("volume verify", 1, code=1, says="is damaged"))
        lab.follow("restore -damaged", says="up to 1 damaged file")
        lab.end(ledger)


@follows("volume mark -writable", "restore -damaged -lost")
def lost_part(lab, ledger):
    """The end of the data file is cut off, within a file that the backup has."""
    lab.begin(ledger, "000", servers=1)
    lab.grow("pics", "-count=1")
    data = spared_file(ledger)
    with ledger.traffic():
        changed = lab.changes_after_backup(ledger)
        with lab.stopped(lab.third), open(lab.third.directory / "pics_1.dat", "r+b") as file:
            file.truncate(file.read().index(data) + 100)
        given_up = changed()
        remedy = lab.follow("volume mark -writable", says="old files of 1 volume may return")
        check(printed_commands(remedy)[0].startswith("weed volume verify"), f"the first command accepts the loss: {remedy}")
        restore = lab.command(remedy, "restore -damaged -lost")
        output = follow(lab, restore, {"<backup>": "backup"}, code=None)
        # The backup lacks the files that were uploaded after it, so they are deleted as the remedy says.
        later = ledger.compare().unreadable & given_up
        check(not later or "not in the backup" in output, f"the restore does not name {later}: {output}")
        for fid in later:
            ledger.change(fid, None)
        follow(lab, restore, {"<backup>": "backup"})
        lab.end(ledger, given_up)


@follows("volume merge", "volume merge -yes", "export")
def different_replicas(lab, ledger):
    lab.begin(ledger, servers=2)
    fid, overwritten = "1,7fff637037d6", "1,8000637037d6"
    lab.request(lab.second.port, f"/{overwritten}", "PUT", b"the loser")
    for one in overwritten, fid:
        ledger.expect(one, {"deleted"})
        lab.request(lab.second.port, f"/{one}?type=replicate", "PUT", b"only here")
        del ledger.locks[one]
    with ledger.traffic():
        lab.follow("volume merge -yes", says="brings back files")
        lab.end(ledger)
    check(lab.request(lab.third.port, f"/{fid}?proxied=true").body == b"only here", "the replicas were not merged")
    check(overwritten in follow(lab, listing := lab.command(lab.remedy("export"), "export")), "the losing version is not listed")
    follow(lab, f"{listing} -o={lab.base}/saved/")
    check([path.read_bytes() for path in (lab.base / "saved").rglob("*") if path.is_file()] == [b"the loser"], "the export differs")


def restarted_replica(lab, ledger):
    lab.begin(ledger)
    with ledger.traffic():
        lab.stop(lab.third)
        with lab.stopped(lab.second):
            pass
        lab.follow("volume accept", says="only on 1 missing replica")
        lab.wait("the repair", lambda: lab.follow("volume repair"))
        lab.end(ledger)


def unopenable_replica(lab, ledger):
    lab.begin(ledger)
    with ledger.traffic():
        with lab.stopped(lab.third), open(lab.third.directory / "pics_1.dat", "r+b") as file:
            file.write(bytes(8))
        lab.follow("volume delete -node", says="once the others are verified")
        lab.follow("volume repair")
        lab.end(ledger)


@follows("volume replication")
def misplaced_replicas(lab, ledger):
    """A server returns in the rack of the other replica, and no other rack is left."""
    lab.start(0)
    lab.join(lab.new_server("-rack=one"), moved := lab.new_server("-rack=two"))
    ledger.query += "&replication=010"
    ledger.upload(30)
    with ledger.traffic():
        with lab.stopped(moved):
            moved.words.append("-rack=one")
        ledger.query = "collection=pics&replication=001"
        lab.follow("volume replication", says="go on with the servers that are there")
        lab.end(ledger)
    check(len(lab.members(1)) == 2, "a replica was deleted")


@follows("volume replication")
def surplus_replica(lab, ledger):
    """SeaweedFS's `volume.copy` adds one more replica."""
    lab.start(3)
    lab.grow("pics", "-count=1", "-replication=001")
    ledger.fill(1, 30)
    ledger.query += "&replication=001"
    source, _ = members = lab.members(1)
    (spare,) = set(lab.servers) - set(members)
    with contextlib.closing(Link(spare.port + 10000)) as link:
        copy = link.call("/volume_server_pb.VolumeServer/VolumeCopy", field(1, 1) + field(5, source.address), seconds=60)
    check(copy.status == 0, f"the copy has failed: {copy}")
    lab.remedy("volume replication")
    with ledger.traffic():
        ledger.await_changes(20)
        # The command refuses if a file changes during its comparison.
        lab.wait("the removal", lambda: lab.follow("volume replication", says="deletes 1 replica once"))
        lab.end(ledger)
    check(len(lab.members(1)) == 2, "the surplus is still there")


@follows("volume")
def stopped_server(lab, ledger):
    lab.begin(ledger, "000", servers=1)
    with ledger.traffic():
        lab.stop(old := lab.third)
        words = shlex.split(pasted(lab.command(lab.remedy("volume"), "volume"), {"<directory>": old.directory}))[1:]
        place = [f"-ip={LOOPBACK}", f"-ip.bind={LOOPBACK}", f"-port={old.port}"]
        lab.nodes.append(Node([lab.weed, *words, *place], old.directory, old.port))
        lab.join(lab.nodes[-1])
        lab.end(ledger)


@follows("backup", "backup forget")
def failing_backup(lab, ledger):
    lab.begin(ledger, "000", servers=1)
    with ledger.traffic():
        lab.back_up()
        for wanted in "backup", "backup forget":
            with lab.stopped(lab.third):
                for _ in range(2):
                    lab.run("backup -dir=backup", code=1)
            lab.wait("the volumes", lambda: not ledger.compare())
            follow(lab, lab.command(lab.remedy(wanted), wanted))
            lab.end(ledger)
    lab.offline("backup", "verify", "-dir=backup", "-generation=1")


@follows("raft reset")
def other_cluster(lab, ledger):
    """A master of another cluster is reset, and joins the one that has the files."""
    lab.begin(ledger, "000", servers=1)
    other = Cluster(lab.weed, lab.base / "other", lab.timeout)
    lab.cleanups.callback(other.close)
    other.start(1)
    other.grow("unwanted", "-count=1")
    (own,), (foreign,) = lab.masters, other.masters
    with ledger.traffic():
        with lab.stopped(own):
            own.words.append(f"-peers={foreign.address}")
        remedy = lab.remedy("raft reset")
        follow(lab, printed_commands(remedy)[0])
        other.close()
        follow(lab, lab.command(remedy, "raft reset"), {"<its directory>": foreign.directory})
        foreign.start([*foreign.words, f"-peers={own.address}"])
        lab.wait("two masters", lambda: lab.run("status", code=None, says="2 of 2 up (two voting masters"))
        ledger.await_changes(20)
    ledger.check()


@follows("raft recover")
def lost_quorum(lab, ledger):
    ledger.query += "&replication=001"
    lab.set_up(ledger, masters=3)
    survivor, *others = lab.masters
    with ledger.traffic():
        ledger.await_changes(20)
        for master in others:
            master.kill()
        status = " ".join(lab.wait("the advice", lambda: lab.run("status", code=1, says="no quorum")).split())
        manual = follow(lab, re.search(r"weed [a-z ]*", status)[0])
        survivor.kill()
        node = re.search(r"node\W+(\w{16})", lab.offline("raft", "status", f"-mdir={survivor.directory}"))[1]
        example = re.search(r"weed raft recover -mdir=\S+ -keep=\S+", manual)[0]
        follow(lab, re.sub(r"-mdir=.*", f"-mdir={survivor.directory} -keep={node}", example))
        survivor.start()
        lab.wait("a healthy cluster", lambda: lab.run("status"))
        lab.end(ledger)


@follows("curl")
def jumped_clock(lab, ledger):
    """The confirmation deletes the files that its sentence counts, and no others."""
    site = ledger.cluster = Site(lab.weed, lab.base / "site", lab.timeout)
    lab.cleanups.callback(site.close)
    site.shift_clocks(0)
    site.start(1)
    expiring = Ledger(site, ledger.random, "collection=short&ttl=30d&writableVolumeCount=1")
    expiring.upload(5)
    ledger.upload(20)
    with ledger.traffic():
        os.symlink(str(40 * 86400), site.base / "next")
        os.replace(site.base / "next", site.base / "shift")
        status = " ".join(site.wait("the jump", lambda: site.run("status", code=1, says="A clock has jumped")).split())
        check("up to 5 files in 1 volume" in status, f"the files are not counted: {status}")
        check(any(site.servers[0].directory.glob("short_*.dat")), "the volume was deleted without a confirmation")
        follow_in_shell(site, re.search(r"`(curl [^`]*)`", status)[1])
        site.wait("the expiry", lambda: not any(site.servers[0].directory.glob("short_*.dat")))
        site.settle(0)
        ledger.await_changes(20)
    ledger.check()


@follows("raft remove")
def dead_master(lab, ledger):
    ledger.query += "&replication=001"
    lab.set_up(ledger, masters=3, repair_delay=60)
    with ledger.traffic():
        (removed := lab.masters.pop()).kill()
        lab.follow("raft remove")
        lab.end(ledger)
    removed.start()
    lab.wait("its advice", lambda: lab.offline("status", f"-master={removed.address}", code=1, says="the others may have a leader"))


@follows("collection set")
def reached_quota(lab, ledger):
    lab.begin(ledger)
    with ledger.traffic():
        lab.run("collection set -quota=10kB", "pics", code=None)
        follow(lab, lab.command(lab.remedy("collection set"), "collection set"), {"<size>": "1GB"})
        ledger.upload(1)
        lab.end(ledger)


@follows("volume mark -writable")
def read_only_mark(lab, ledger):
    lab.begin(ledger)
    with ledger.traffic():
        lab.run("volume mark -readonly", 1)
        lab.follow("volume mark -writable")
        lab.end(ledger)
    lab.wait("the end of the note", lambda: "read-only" not in lab.run("status"))


@follows("drain -stop")
def blocked_drain(lab, ledger):
    lab.begin(ledger, servers=2)
    with ledger.traffic():
        lab.run("drain -patience=1", lab.third.address, code=1)
        lab.follow("drain -stop")
        lab.end(ledger)


def encode(lab, ledger):
    lab.begin(ledger)
    lab.back_up()
    lab.run("volume encode -force -shards=4+2", 1)
    lab.settle(6)


def lose_shards(lab, count):
    with lab.stopped(*lab.servers):
        for shard in sorted(lab.shards(), key=lambda path: path.suffix)[:count]:
            shard.unlink()


def missing_shard(lab, ledger):
    encode(lab, ledger)
    with ledger.traffic():
        lose_shards(lab, 1)
        lab.follow("volume repair")
        lab.end(ledger, shards=6)


@follows("volume decode -force")
def lost_shards(lab, ledger):
    """The backup has every file of the shards, so nothing is lost, and the later overwrites and deletes stay."""
    encode(lab, ledger)
    with ledger.traffic():
        ledger.await_changes(40)
        lose_shards(lab, 3)
        lab.follow("volume decode -force", says="gives up whatever cannot be read of")
        lab.follow("restore -damaged")
        lab.end(ledger)


def lost_shards_and_stale_replica(lab, ledger):
    """The same command also decodes a stale replica that returns during the job."""
    encode(lab, ledger)
    with ledger.traffic():
        lab.stop(stale := lab.third)
        ledger.await_changes(80)
    for shard in stale.shards(1):
        shard.unlink()
    lose_shards(lab, 1)
    with ledger.traffic():
        lab.remedy("volume decode -force")
        # The paused server keeps the job running until the stale replica is connected.
        lab.first.pause()
        with ThreadPoolExecutor() as pool:
            decoded = pool.submit(lab.run, "volume decode -force", 1)
            lab.wait("the job", lambda: any(job["kind"] == "decode" for job in lab.ask("/vol/jobs")["jobs"]))
            lab.join(stale)
            lab.first.resume()
            decoded.result()
        lab.follow("restore -damaged")
        lab.end(ledger)


def refused_rebuild(lab, ledger):
    """Status shows why the leader cannot rebuild the shards, but not the forced decode that the refusal of a command names."""
    lab.start(3)
    ledger.fill(*lab.grow("pics", "-count=1"), 30)
    lab.run("volume encode -force -shards=4+2", 1)
    lab.settle(6)
    lose_shards(lab, 3)
    lab.wait("the reason", lambda: lab.run("status", code=1, says="and it needs 4"))
    lab.remedy("volume decode -force")
    lab.run("volume decode", 1, code=1, says="weed volume decode -force 1")


@follows("volume delete -yes -unlistedShards")
def lost_thin_replicas(lab, ledger):
    encode(lab, ledger)
    start = len(ledger.acknowledged)
    with ledger.traffic():
        ledger.await_changes(40)
        with lab.stopped(*lab.servers):
            given_up = set(ledger.acknowledged[start:]) & files_of(ledger)
            for path in {path for server in lab.servers for path in server.directory.glob("pics_1.*")} - set(lab.shards()):
                path.unlink()
        lab.follow("volume decode -force", says="bring back deleted files")
        lab.wait("the shards", lambda: lab.follow("volume delete -yes -unlistedShards", says="deletes 6 shards"))
        lab.end(ledger, given_up)


def raised_rule(lab, ledger):
    """The command for a rule's replication must not lower that of other volumes in the collection."""
    lab.begin(ledger, "000")
    lab.grow("pics", "-count=1", "-replication=002")
    with ledger.traffic():
        follow(lab, re.search(r"weed volume replication .*", lab.run("collection set -replication=001", "pics"))[0] + " " + lab.master_flag)
        lab.end(ledger)
    check([len(lab.members(volume)) for volume in (1, 2)] == [2, 3], "the volumes have other numbers of replicas")


@follows("cluster replication")
def unchosen_replication(lab, ledger):
    """Three racks rule out 002, so the operator has to choose."""
    lab.start(0)
    lab.join(lab.new_server("-hostId=a", "-rack=a"))
    volumes = lab.grow("pics", "-count=2")
    ledger.upload(30)
    with ledger.traffic():
        lab.join(*(lab.new_server(f"-hostId={name}", f"-rack={name}") for name in "bc"))
        lab.run("status", code=1, says="002 needs 3 machines in each rack")
        check([len(lab.members(volume)) for volume in volumes] == [1, 1], "the leader has copied volumes by itself")
        lab.run("cluster replication 002", code=1, says="cannot be placed")
        lab.follow("cluster replication", says="020")
        lab.end(ledger)
    check([len(lab.members(volume)) for volume in volumes] == [3, 3], "the volumes have not followed the choice")


def vacuum_under_deletes(lab, ledger):
    """Garbage that arises after its volume's turn is no failure."""
    lab.start(1)
    lab.grow("pics", "-count=30")
    ledger.upload(200)
    with ledger.traffic(60):
        for _ in range(5):
            lab.run("volume vacuum -garbageThreshold=0.0001")
    ledger.check()


if __name__ == "__main__":
    run_scenarios("remedies", __doc__, [
        table, server_down, too_few_servers, merged_after_restore, discarded_after_restore, given_up, forgotten_on_primary,
        many_lost_volumes, old_disk,
        stale_replica, deleted_volume, damaged_file, lost_part, different_replicas, restarted_replica, unopenable_replica, dead_master,
        misplaced_replicas, surplus_replica, stopped_server, failing_backup, other_cluster, lost_quorum, jumped_clock,
        reached_quota, read_only_mark, blocked_drain, missing_shard, lost_shards, lost_shards_and_stale_replica,
        refused_rebuild, lost_thin_replicas, raised_rule, unchosen_replication, vacuum_under_deletes], Operator, Ledger)
