#!/usr/bin/env python3
"""Follows each remedy that a mirror prints while clients go on writing, and compares the sites with a ledger.

    way_back      a takeover names what comes back and the differing rules; the advised return deletes and revives nothing
    drop_deleted  the takeover that a dry run advises keeps deleted volumes deleted
    disputes      files that a restored primary has lost are given back, or discarded, and no deleted volume with them
    refill        each site loses its disk, with an empty and a deleted volume among the others
    refill_again  a second refill leaves out the files that were deleted and vacuumed since the first
    undelete      a deleted volume is brought back before a switchover would drop it
    marked        a read-only mark on the standby is removed
    fence         an interrupted switchover is undone; a promotion warns of read-only marks
    damage        a file that the primary cannot read is named, also by a takeover
    lost_shards   a standby that cannot read its shards is behind until the files are copied again; a primary is refilled
    backlog       deletes pass more waiting uploads than one request lists
    first_copy    status shows the bytes and the time that are left
    disk_move     vacuumed deletes arrive after their volume has moved to another disk
    same_address  status names the address at which the other site's server answers
    stored        the note in Tests/Fixtures/mirror names the other site, its rules and a deleted volume

The binary is WEED_BINARY. The servers use free ports on loopback.
"""

import re
import shutil
import subprocess
import sys
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
from cells import check
from checked_files import DELETED, Files, in_parallel
from ledger import Ledger, follow, follow_in_shell, pasted, printed_commands
from local_cluster import Node, run_scenarios
from mirror import Sites, upload
from remedy_table import follows


def advice(site, says):
    """Waits until status says this, and returns the commands that it prints."""
    def printed():
        output = site.run("status", code=1)
        check(says in " ".join(output.split()), output)
        return printed_commands(output)
    return site.wait(f"status to say {says!r}", printed)


def compare(lab, ledger, standby):
    ledger.check()
    lab.await_sync(standby)
    ledger.check(standby)


def delete_collection(lab, ledger):
    """Deletes a collection that the standby has, and returns the id of a file from it."""
    fid, = upload(Files(lab.a, ledger.random), 1, "collection=leaver&writableVolumeCount=1")
    lab.await_sync(lab.b)
    lab.a.run("collection delete -yes leaver")
    lab.await_sync(lab.b)
    return fid


def is_served(site, fid):
    return site.request(site.servers[0].port, f"/{fid}").status == 200


@follows("mirror run", "mirror promote -force -dryRun", "mirror resolve -keepUploads", "delete")
def way_back(lab, ledger):
    a, b = lab.a, lab.b
    a.start(1), b.start(1), lab.follow("-maxLag=2s")
    ledger.upload(30)
    leaver = delete_collection(lab, ledger)
    a.run("collection set later -ttl=30d -yes")
    recent = ledger.upload(4)
    lab.await_sync(b), lab.await_sync(b), lab.process.kill()
    ledger.changeable = [fid for fid in ledger.changeable if fid not in recent]
    unshipped_deletes = [ledger.changeable.pop() for _ in range(3)]
    for fid in unshipped_deletes:
        ledger.change(fid, None)
    ledger.change(ledger.changeable.pop(), b"an overwrite that was never copied")
    ledger.upload(5)
    for node in a.masters + a.servers + b.masters:
        node.kill()
    b.masters[0].start(), b.await_servers()

    start, *_ = advice(b, "no mirror process")
    lab.start_process(pasted(start).split()[1:])
    preview, = advice(b, "cannot be reached")
    for said in follow(lab, preview), b.run("mirror promote -force -yes"):
        check("leaver" in said and "later -ttl=30d" in said, f"the promotion says only: {said}")
    ledger.cluster = b
    with ledger.traffic():
        check(is_served(b, leaver), "the deleted volume has not come back")
        ledger.query = "collection=leaver"
        ledger.upload(3)
        follow(lab, printed_commands(said)[0] + " -yes")
        for fid in recent:
            ledger.change(fid, None)
        b.run("volume vacuum -garbageThreshold=0")
        for node in a.masters + a.servers:
            node.start()
        said = follow(lab, advice(a, "fenced")[0], says="delete 4 listed files")
        ledger.await_changes(10)
    found = ledger.check(excused=unshipped_deletes)
    check(found.revived == set(unshipped_deletes), f"the way back has deleted files in use: {found}")
    follow_in_shell(lab, printed_commands(said)[0])
    check(not is_served(b, leaver), "the file of the deleted collection is still there")
    compare(lab, ledger, a)


@follows("mirror promote -force -dropDeleted")
def drop_deleted(lab, ledger):
    a, b = lab.a, lab.b
    a.start(1), b.start(1), lab.follow()
    ledger.upload(10)
    leaver = delete_collection(lab, ledger)
    for node in a.masters + a.servers:
        node.kill()
    command, = printed_commands(b.run("mirror promote -force -dryRun", says="first deletes 1 volume"))
    ledger.cluster = b
    with ledger.traffic():
        follow(lab, command, code=1, says="deletes its copy of 1 volume")
        check(is_served(b, leaver), "the volume was deleted without a confirmation")
        follow(lab, command + " -yes")
        ledger.await_changes(10)
    check(not is_served(b, leaver), "the deleted volume is back")
    ledger.check()


@follows("mirror resolve -keepUploads -dryRun", "mirror resolve -keepUploads", "mirror resolve -discard")
def disputes(lab, ledger):
    a, b = lab.a, lab.b
    a.start(1), b.start(1), lab.follow()
    ledger.upload(20)
    leaver = delete_collection(lab, ledger)
    server = a.servers[0]
    for choice in "give back", "discard":
        a.stop(server), shutil.copytree(server.directory, snapshot := lab.base / choice), a.join(server)
        lost = ledger.upload(3)
        ledger.changeable = [fid for fid in ledger.changeable if fid not in lost]
        lab.await_sync(b)
        a.stop(server), shutil.rmtree(server.directory), snapshot.rename(server.directory), a.join(server)
        with ledger.traffic():
            listing, give_back, discard = advice(a if choice == "discard" else b, "keeps 3 files")[:3]
            check(set(re.findall(r"^\d+,\w+", follow(lab, listing), re.MULTILINE)) == set(lost), "other files are listed")
            if choice == "discard":
                follow(lab, discard, code=1, says="3 files")
                follow(lab, discard + " -yes", says="3 files discarded")
                for fid in lost:
                    ledger.expect(fid, {DELETED})
            else:
                follow(lab, give_back, says="3 files copied")
            ledger.await_changes(10)
        compare(lab, ledger, b)
        check(is_served(b, leaver) and not is_served(a, leaver), "the deleted volume was touched")


def replace_disk(site):
    site.destroy(server := site.servers[0]), server.directory.mkdir(), site.join(server)


def refill_command(site):
    """Returns the first command that changes something."""
    return next(command for command in advice(site, "unavailable") if "volume list" not in command)


@follows("mirror refill")
def refill(lab, ledger):
    a, b = lab.a, lab.b
    a.start(1), b.start(1), lab.follow()
    ledger.upload(40)
    empty, = a.grow("empty", "-count=1")
    leaver = delete_collection(lab, ledger)
    replace_disk(a)
    with ledger.traffic():
        command = refill_command(a)
        follow(lab, command + " -dryRun", says="would be copied back")
        check(re.search(rf"volume .*\b{empty}: forgotten", follow(lab, command, says="copied back")), "the empty volume is not named")
        follow(lab, command)
        ledger.await_changes(10)
    compare(lab, ledger, b)
    replace_disk(b)
    with ledger.traffic():
        follow(lab, refill_command(b), says="copies it again")
        ledger.await_changes(10)
    compare(lab, ledger, b)
    replace_disk(a)
    advice(a, "unavailable")
    b.stop(server := b.servers[0])
    a.run("mirror refill -yes", code=1, says="not refilled")
    b.join(server)
    a.run("mirror refill", code=1, says="-yes")
    a.run("mirror refill 99999", code=1, says="neither site")
    a.run("volume forget", first := min(int(fid.split(",")[0]) for fid in ledger.live()))
    a.run("mirror refill -yes", says=f"volume {first}")
    a.run("mirror refill", says="no volume is lost")
    compare(lab, ledger, b)
    check(not is_served(a, leaver) and not (a.base / "resolved").exists(), "a deleted volume is back, or a file was saved")
    a.settle(0)


def refill_again(lab, ledger):
    a, b = lab.a, lab.b
    a.start(1), b.start(1), lab.follow()
    ledger.query += "&writableVolumeCount=1"
    deleted = ledger.upload(10)[:3]
    ledger.changeable = []
    lab.await_sync(b), lab.process.kill()
    replace_disk(a)
    follow(lab, command := refill_command(a), says="10 files copied")
    for fid in deleted:
        ledger.change(fid, None)
    a.run("volume vacuum -garbageThreshold=0")
    with ledger.traffic():
        listing = printed_commands(follow(lab, command, code=1, says="3 files"))[0]
        check(set(re.findall(r"^\d+,\w+", follow(lab, listing), re.MULTILINE)) == set(deleted), "other files are listed")
        ledger.await_changes(10)
    ledger.check()


@follows("mirror resolve -keep")
def undelete(lab, ledger):
    a, b = lab.a, lab.b
    a.start(1), b.start(1), lab.follow()
    ledger.upload(10)
    leaver = delete_collection(lab, ledger)
    with ledger.traffic():
        command, = printed_commands(b.run("mirror promote -dryRun", says="to bring back 1 volume"))
        follow(lab, command)
        ledger.await_changes(10)
    check(is_served(a, leaver), "the volume is not back")
    compare(lab, ledger, b)


@follows("volume mark -writable")
def marked(lab, ledger):
    a, b = lab.a, lab.b
    a.start(1), b.start(1), lab.follow("-maxLag=2s")
    ledger.query += "&writableVolumeCount=1"
    volume = ledger.upload(10)[0].split(",")[0]
    lab.await_sync(b)
    b.run("volume mark -readonly", volume)
    with ledger.traffic():
        follow(lab, advice(a, "remove the mark")[0])
        ledger.await_changes(10)
    compare(lab, ledger, b)


@follows("mirror promote")
def fence(lab, ledger):
    a, b = lab.a, lab.b
    a.start(1), b.start(1), lab.follow()
    ledger.upload(10)
    marked = upload(Files(a, ledger.random), 1, "collection=archive&writableVolumeCount=1")[0].split(",")[0]
    a.run("volume mark -readonly", marked), b.run("collection set pics -quota=1GB -yes")
    lab.await_sync(b)
    said = b.run("mirror promote -dryRun", says=f"volume {marked} is marked read-only")
    check("only this site has [pics -quota" in said, f"the rule is not named: {said}")
    with ledger.traffic():
        lab.process.kill()
        command = lab.spawn("mirror", "promote", b.master_flag)
        undo = advice(a, "fenced")[0]
        command.kill()
        check("pics -quota" in command.communicate()[0], "the switchover does not name the rule")
        follow(lab, undo, says="is the primary")
        ledger.await_changes(10)
    lab.start_process(["mirror", "run", a.master_flag])
    compare(lab, ledger, b)


@follows("volume verify")
def damage(lab, ledger):
    a, b = lab.a, lab.b
    a.start(1), b.start(1)
    ledger.upload(10)
    fid = Files(a, ledger.random).add("collection=other&writableVolumeCount=1", content := ledger.random.randbytes(5000))
    path, = a.servers[0].directory.glob(f"other_{fid.split(',')[0]}.dat")
    with open(path, "r+b") as file:
        file.seek(file.read().index(content) + 100), file.write(b"damage")
    lab.follow()
    with ledger.traffic():
        follow(lab, advice(b, "Damage on the primary")[0], code=1, says=fid)
        lab.await_sync(b)
        b.run("mirror promote -force -dryRun", says="1 file that the primary cannot read")
        ledger.expect(fid, {DELETED}), ledger.change(fid, content)
        b.settle(0)
    compare(lab, ledger, b)


def lost_shards(lab, ledger):
    a, b = lab.a, lab.b
    a.start(3), b.start(3), lab.follow("-maxLag=3s")
    volume, = a.grow("cold", "-count=1")
    ledger.fill(volume, 20, 100_000)
    for site in b, a:
        lab.await_sync(b)
        site.run("volume encode -shards=2+1", volume), site.settle(3)
        for server in list(site.servers[:2]):
            site.stop(server)
            for path in server.shards(volume):
                path.unlink()
            site.join(server)
        with ledger.traffic():
            commands = advice(site, "cannot read its shards" if site is b else "too few shards")
            check(site is a or (b.state()["isBehind"] and a.state()["isBehind"]), "the lag does not rise")
            site.run("mirror refill", volume, code=1, says="cannot be read")
            follow(lab, next(command for command in commands if " decode " in command), code=None)
            if site is a:
                follow(lab, advice(a, "cannot be read from any replica")[1], says="copied to the primary")
            ledger.await_changes(10)
        compare(lab, ledger, b)


def backlog(lab, ledger):
    a, b = lab.a, lab.b
    a.start(1), b.start(1), lab.follow()
    volume, = a.grow("pics", "-count=1")
    ledger.fill(volume, 5)
    doomed = list(ledger.contents)
    lab.await_sync(b)
    b.stop(server := b.servers[0])
    server.words.append("-minFreeSpace=99.99"), b.join(server)
    in_parallel(lambda key: ledger.send(a.servers[0].port, "PUT", f"/{volume},{key:x}12345678", b"waits"), range(1 << 20, (1 << 20) + 4200))
    for fid in doomed:
        ledger.change(fid, None)
    lab.wait("the deletes", lambda: not any(is_served(b, fid) for fid in doomed))
    check(b.state()["pendingBytes"] > 0, "the uploads do not wait")
    b.stop(server), server.words.pop(), b.join(server)
    compare(lab, ledger, b)


def first_copy(lab, ledger):
    a, b = lab.a, lab.b
    a.start(1), b.start(1)
    ledger.upload(60, 200_000)
    lab.mirror("follow", b)
    lab.start_process(["mirror", "run", b.master_flag, "-limitMBps=1"])
    for site in a, b:
        lab.wait("an estimate", lambda site=site: re.search(r"B left to copy, which takes about \d+", site.run("mirror status", code=1)))
    check(0 < b.state()["pendingBytes"] < 12_100_000, f"the bytes are wrong: {b.state()}")
    compare(lab, ledger, b)
    check(b.state()["pendingBytes"] == 0, f"bytes are left: {b.state()}")


def disk_move(lab, ledger):
    a, b = lab.a, lab.b
    a.start(0), b.start(1)
    for name in "ssd", "hdd":
        (a.base / name).mkdir()
    a.join(a.new_server(f"-dir={a.base}/ssd,{a.base}/hdd", "-disk=ssd,hdd")), lab.follow()
    volume, = a.grow("pics", "-count=1", "-disk=ssd")
    ledger.fill(volume, 6)
    lab.await_sync(b), time.sleep(6), lab.process.kill()
    ledger.delete_some(0.5), time.sleep(6)
    a.run("volume vacuum -garbageThreshold=0", volume), a.run("volume move -disk=hdd", volume)
    lab.start_process()
    compare(lab, ledger, b)


def same_address(lab, ledger):
    a, b = lab.a, lab.b
    a.start(1), b.start(0)
    ledger.upload(1)
    a.stop(server := a.servers[0])
    server.words.append("-ip.bind=127.0.0.2"), a.join(server)
    twin = b.new_server(f"-port={server.port}")
    b.join(twin := Node(twin.words, twin.directory, server.port)), lab.nodes.append(twin)
    lab.follow()
    lab.wait("the address", lambda: b.run("mirror status", code=1, says=f"volume server at {server.address}, but"))


def stored(lab, _):
    subprocess.run(["tar", "-xzf", ROOT / "Tests/Fixtures/mirror/note.tar.gz", "-C", lab.base], check=True)
    lab.b.start(0, flags=[f"-mdir={lab.base}/master"])
    said = lab.b.run("mirror promote -force -dryRun", says="1 volume that the primary has deleted (collection: leaver)")
    check("later -ttl=30d" in said and lab.b.state()["peer"].startswith("127.0.0.1:"), f"the note is incomplete: {said}")


if __name__ == "__main__":
    run_scenarios("mirror_remedies", __doc__, [way_back, drop_deleted, disputes, refill, refill_again, undelete, marked, fence, damage, lost_shards,
                                             backlog, first_copy, disk_move, same_address, stored], Sites, lambda lab, generator: Ledger(lab.a, generator))
