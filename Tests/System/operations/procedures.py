#!/usr/bin/env python3
"""Causes the failures that the manual describes, follows its procedures, and compares the output with what it shows.

RECORD=1 writes the output into the manual instead. WEED_BINARY names the binary.
"""

import contextlib
import os
import re
import shutil
import signal
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
from cells import check, run
from checked_files import Files
from local_cluster import Cluster, run_scenarios
from loop_disk import Disk, enter_private_mounts
from recorded_section import PAGES, RecordedSection, replace_all
from skips import skip
from tmpfs import mount_tmpfs


class Example(Cluster):
    """A cluster whose servers have the manual's names. Volume 1 is on `third`, and with two replicas also on `second`."""

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.names = {"/srv/backup": str(self.base / "backup")}
        self.cleanups = contextlib.ExitStack()

    def close(self):
        super().close()
        self.cleanups.close()

    def set_up(self, files, replication="001", servers=3, masters=1, third_flags=(), repair_delay=900):
        self.start(0, masters, [f"-repairAfterSeconds={repair_delay}"])
        self.first, self.second, self.third = trio = [self.new_server(), self.new_server(), self.new_server(*third_flags)]
        for nodes, port in (trio, 8080), (self.masters, 9333):
            self.names |= {f"10.0.0.{number}:{port}": node.address for number, node in enumerate(nodes, 1)}
        self.names |= {"/disk1/weed": str(self.third.directory), "/var/lib/weed": str(self.masters[0].directory)}
        copies = int(replication) + 1
        self.join(*trio[-copies:])
        check(self.grow("pics", f"-replication={replication}", "-count=1") == [1], "the first volume has another id")
        self.join(*trio[-servers:-copies])
        files.fill(1, 3)
        self.settle(0)

    def section(self, heading, page="recovery.md"):
        return RecordedSection(self, page, heading, self.names)

    def back_up(self):
        self.run("backup -dir=backup")

    def new_disk(self):
        disk = Disk(self.base / "disk2", "xfs")
        self.cleanups.callback(disk.unmount)
        disk.mount_empty()
        self.names["/disk2"] = str(disk.path)
        return disk

    def make_small(self, node):
        """Moves a running node to a small file system, and returns a file that fills it."""
        node.terminate()
        saved = node.directory.rename(self.base / "saved")
        node.directory.mkdir()
        mount_tmpfs(node.directory, 200)
        self.cleanups.callback(run, ["umount", "--lazy", str(node.directory)])
        shutil.copytree(saved, node.directory, dirs_exist_ok=True, ignore=shutil.ignore_patterns("space.reserve"))
        node.start()
        self.settle(0)
        (filler := node.directory / "filler").write_bytes(bytes(shutil.disk_usage(node.directory).free - (256 << 10)))
        return filler

    @contextlib.contextmanager
    def stopped(self, *servers):
        for server in servers:
            server.terminate()
        yield
        for server in servers:
            server.start()
        self.await_servers()

    def lose_masters(self):
        for master in self.masters:
            master.kill()
            empty(master.directory)


def empty(directory):
    shutil.rmtree(directory)
    directory.mkdir()


def end_healthy(section, files, commands=0):
    for _ in range(commands):
        section.run()
    section.wait(says="is healthy")
    files.read_all()


def server_down(lab, files):
    lab.set_up(files)
    lab.stop(lab.third)
    with lab.section("A volume server is down") as section:
        section.wait(1, "under-replicated")
        end_healthy(section, files, 2)


def too_few_servers(lab, files):
    lab.set_up(files, servers=2)
    lab.stop(lab.third)
    with lab.section("Too few servers are left", "rare-problems.md") as section:
        section.wait(1, "under-replicated")
        end_healthy(section, files, 3)
    files.delete_some(0.5)


def lose_volume(lab):
    lab.stop(lab.third)
    with lab.section("A volume is lost") as section:
        section.wait(1, "unavailable")


def restore_and_return(lab, files):
    """Replaces a lost volume with its backup, after which its server returns with a later file."""
    lab.set_up(files, "000")
    lab.back_up()
    (later := Files(lab, files.random)).expect("1,0a637037d6", set())
    later.change("1,0a637037d6", b"later")
    lose_volume(lab)
    with lab.section("Restore it from a backup") as section:
        end_healthy(section, files, 2)
    lab.join(lab.third)
    return later


def unlisted(lab, files):
    later = restore_and_return(lab, files)
    with lab.section("A replica is unlisted", "rare-problems.md") as section:
        section.wait(1, "merge")
        end_healthy(section, files, 1)
    later.read_all()


def discarded(lab, files):
    restore_and_return(lab, files)
    lab.wait("the comparison", lambda: lab.run("status", code=1, says="merge"))
    with lab.section("Discard an unlisted replica", "rare-problems.md") as section:
        end_healthy(section, files, 1)


def old_disk(lab, files):
    lab.set_up(files, "000")
    lose_volume(lab)
    for name in "pics_1.dat", "pics_1.vif":
        shutil.copy(lab.third.directory / name, lab.first.directory)
    lab.first.signal(signal.SIGHUP)
    with lab.section("Use an old disk", "rare-problems.md") as section:
        section.wait(1, "accept")
        end_healthy(section, files, 2)


def given_up(lab, files):
    lab.set_up(files, "000")
    lose_volume(lab)
    with lab.section("Give it up") as section:
        end_healthy(section, Files(lab, files.random), 2)
    lab.wait("a 404", lambda: lab.request(lab.first.port, "/1,01637037d6").status == 404)


def set_up_disk(lab, files):
    """Puts the third server's replica on its second disk."""
    disk = lab.new_disk()
    lab.set_up(files, third_flags=[f"-dir={disk.directory}"])
    with lab.stopped(lab.third):
        lab.third.words.append(f"-dir={disk.directory},{lab.third.directory}")
    lab.settle(0)
    return disk


def replace_disk(lab, disk):
    with lab.stopped(lab.third):
        disk.unmount()
        disk.mount_empty()


def failed_disk(lab, files):
    disk = set_up_disk(lab, files)
    disk.shut_down()
    with lab.section("A disk has failed") as section:
        section.wait(1, "has failed")
        replace_disk(lab, disk)
        end_healthy(section, files)
        section.run()


def readable_disk(lab, files):
    disk = set_up_disk(lab, files)
    with lab.section("Replace a disk that is still readable") as section:
        section.run()
        replace_disk(lab, disk)
        end_healthy(section, files)
    check(str(disk.path) not in lab.run("drain"), "the new disk is drained")


def unmounted_disk(lab, files):
    disk = set_up_disk(lab, files)
    with lab.stopped(lab.third):
        (aside := lab.base / "aside").mkdir()
        run(["mount", "--move", str(disk.path), str(aside)])
    with lab.section("A directory is missing or empty") as section:
        section.wait(1)
        run(["mount", "--move", str(aside), str(disk.path)])
        end_healthy(section, files)


def no_disk_mounted(lab, files):
    lab.set_up(files, "000", servers=1)
    (point := lab.base / "disk").mkdir()
    (lab.base / "link").symlink_to(point)
    (lab.base / "fstab").write_text(f"UUID=1 {point} xfs nofail\n")
    run(["mount", "--bind", str(lab.base / "fstab"), "/etc/fstab"])
    lab.cleanups.callback(run, ["umount", "/etc/fstab"])
    ports = lab.free_port(), lab.free_port()
    for words in (f"server -master.port={ports[0]} -volume.port={ports[1]} -dir=disk", f"master -port={ports[0]} -mdir=link/weed",
                  f"volume -port={ports[0]} {lab.master_flag} -dir={point}/weed",
                  f"volume -port={ports[0]} {lab.master_flag} -dir=. -dir.idx=disk"):
        with lab.spawn(*words.split(), "-ip=127.0.0.1") as server:
            line = next((line for line in server.stdout if "waiting" in line or "ready" in line), "")
            server.kill()
        check(f"no disk is mounted at {point}, which is in /etc/fstab" in line, f"weed {words}: {line}")
    lab.run("backup -dir=disk", code=78, says="no disk is mounted")
    lab.offline("raft", "adopt", "-mdir=disk", "-from=cluster.json", "-address=127.0.0.1:1", code=78, says="no disk is mounted")
    check(not any(point.iterdir()), "a directory was created")
    (point / "backup").mkdir(), (point / "backup/use-this-disk").touch()
    lab.run("backup -dir=disk/backup")
    lab.run("backup -dir=disk/backup")


def emptied_server(lab, files):
    """A rolling update must wait for a server that has returned without its data."""
    def readiness():
        return [lab.request(lab.third.port, f"/readyz?joined=true&complete={value}").status for value in ("false", "true")]

    lab.set_up(files)
    with lab.stopped(lab.third):
        empty(lab.third.directory)
    lab.wait("the join", lambda: readiness()[0] == 200)
    check(readiness() == [200, 503], "the server is ready before the repair")
    lab.run("volume repair -all")
    lab.wait("readiness", lambda: readiness() == [200, 200])


def drained_follower(lab, _):
    lab.start(0, 3)
    directory = next(master for master in lab.masters if master is not lab.leader()).directory
    lab.join(server := lab.new_server(f"-dir={directory},{lab.base}/other"))
    lab.wait("the warning", lambda: lab.run("drain", f"{server.address}:{directory}", says=f"{directory}/raft"))


def small_server(lab, files):
    """Balancing relieves a server whose whole disk is smaller than the size limit of volumes."""
    lab.start(0, flags=["-balanceIntervalSeconds=1"])
    lab.join(small := lab.new_server(f"-dir={lab.new_disk().directory}"))
    for volume in lab.grow("pics", "-count=3"):
        files.fill(volume, 25, 1_000_000)
    lab.add(1)
    lab.wait("a move", lambda: any(lab.members(volume) != [small] for volume in (1, 2, 3)))
    files.read_all()


def full_disks(lab, files):
    lab.set_up(files, "000", servers=1)
    filler = lab.make_small(lab.third)
    with lab.section("Disks are full") as section:
        section.wait(1)
        check(lab.masters[0].assign()[0] == 406, "an assign did not get 406")
        files.read_all()
        filler.unlink()
        end_healthy(section, files)
    files.add("collection=pics", b"more")


def damaged_file(lab, files):
    lab.set_up(files, "000", servers=1)
    lab.back_up()
    with lab.stopped(lab.third), open(lab.third.directory / "pics_1.dat", "r+b") as file:
        os.pwrite(file.fileno(), b"damage", 15_000)
    with lab.section("Files are damaged") as section:
        section.run(1)
        section.wait(1, "restore")
        end_healthy(section, files, 1)


def lost_part(lab, files):
    lab.set_up(files, "000", servers=1)
    lab.back_up()
    with lab.stopped(lab.third):
        os.truncate(lab.third.directory / "pics_1.dat", 15_000)
    with lab.section("Part of a volume is lost", "rare-problems.md") as section:
        section.wait(1, "mark")
        end_healthy(section, files, 2)


def different_replicas(lab, files):
    """Bare data files under a new master are what SeaweedFS leaves, and one of them has missed an upload."""
    lab.set_up(files, servers=2)
    with lab.stopped(lab.third):
        older = (lab.third.directory / "pics_1.dat").read_bytes()
    lab.settle(0)
    files.fill(1, 1)
    with lab.stopped(*lab.masters, *lab.servers):
        lab.lose_masters()
        for server, data in (lab.third, older), (lab.second, (lab.second.directory / "pics_1.dat").read_bytes()):
            empty(server.directory)
            (server.directory / "pics_1.dat").write_bytes(data)
    with lab.section("Replicas differ", "rare-problems.md") as section:
        section.wait(1, "merge")
        section.run(1)
        end_healthy(section, files, 1)


def refusing_servers(lab, files):
    lab.set_up(files)
    with lab.stopped(lab.third):
        lab.third.words[:0] = ["env", f"WEED_JWT_SIGNING_KEY={os.urandom(24).hex()}"]
    lab.request(lab.second.port, "/1,0a637037d6", "PUT", b"refused")
    with lab.section("Servers refuse each other", "rare-problems.md") as section:
        section.wait(1, "each other")
        with lab.stopped(lab.third):
            del lab.third.words[:2]
        end_healthy(section, files)


def set_up_shards(lab, files):
    lab.set_up(files)
    lab.back_up()
    lab.run("volume encode -force -shards=4+2", 1)
    lab.settle(6)


def lost_shards(lab, files):
    set_up_shards(lab, files)
    with lab.stopped(*lab.servers):
        for shard in sorted(lab.shards(), key=lambda path: path.suffix)[:3]:
            shard.unlink()
    with lab.section("Too few shards are left", "rare-problems.md") as section:
        section.wait(1, "decode")
        section.run()
        lab.wait("the damage", lambda: lab.run("status", code=1, says="restore"))
        end_healthy(section, files, 1)


def lost_thin_replicas(lab, files):
    set_up_shards(lab, files)
    with lab.stopped(*lab.servers):
        for path in {path for server in lab.servers for path in server.directory.glob("pics_1.*")} - set(lab.shards()):
            path.unlink()
    with lab.section("All thin replicas are lost", "rare-problems.md") as section:
        section.wait(1, "decode")
        section.run()
    with lab.section("Shards are unlisted", "rare-problems.md") as section:
        section.wait(None, "unlistedShards")
        end_healthy(section, files, 1)


def full_master(lab, files):
    lab.set_up(files)
    filler = lab.make_small(lab.masters[0])
    with lab.section("A master's disk is full", "masters.md") as section:
        section.wait(1)
        filler.unlink()
        end_healthy(section, files)


def lost_master(lab, files):
    lab.set_up(files, masters=3)
    lab.masters[0].kill()
    with lab.section("A master's disk is lost", "masters.md") as section:
        section.wait(1)
        section.run()
        lab.masters[0].start()
        end_healthy(section, files)


def dead_machine(lab, files):
    lab.set_up(files, masters=3)
    lab.run("raft transfer", lab.masters[0].address, code=None)
    lab.masters.pop().kill()
    lab.destroy(lab.third)
    with lab.section("Replace a machine", "cluster.md") as section:
        section.wait(1, "under-replicated")
        section.run()
        lab.masters.append(lab.node("master", lab.free_port(), f"-peers={lab.masters[0].address}").start())
        lab.add(1)
        lab.names["10.0.0.4:8080"] = lab.servers[-1].address
        lab.wait("three masters", lambda: lab.run("status", code=1, says="3 of 3 up\nVolume"))
        end_healthy(section, files, 2)


def lost_quorum(lab, files):
    lab.set_up(files, masters=3)
    survivor, *others = lab.masters
    with lab.section("Quorum is lost", "masters.md") as section:
        with lab.stopped(*others):
            section.wait(1, "No leader")
        end_healthy(section, files)
    for master in lab.masters:
        master.kill()
    lab.names["abef8c4fc81fada2"] = re.search(r"node\W+(\w{16})", lab.offline("raft", "status", f"-mdir={survivor.directory}"))[1]
    with lab.section("Go on with one surviving master", "masters.md") as section:
        section.run()
        section.run()
        survivor.start()
        end_healthy(section, files)
    for master in others:
        empty(master.directory)
        master.start()
    lab.wait("three masters", lambda: lab.run("status", says="3 of 3 up\nVolume"))


def lost_masters(lab, files):
    lab.set_up(files, masters=3)
    lab.back_up()
    lab.lose_masters()
    with lab.section("All masters are lost", "masters.md") as section:
        section.wait(1)
        section.run()
        for master in lab.masters:
            master.start()
            lab.leader()
        end_healthy(section, files)
    lab.wait("three masters", lambda: lab.run("status", says="3 of 3 up\nVolume"))
    lab.back_up()


def new_cluster(lab, files):
    lab.set_up(files)
    lab.back_up()
    lab.lose_masters()
    lab.masters[0].start([*lab.masters[0].words, "-newCluster"])
    with lab.section("Start with `-newCluster` instead", "masters.md") as section:
        end_healthy(section, files)
    lab.back_up()


def off_site(lab, files):
    """A delete and a vacuum upload a small part of the volume, and restic's copy alone restores a new cluster."""
    repository = lab.base / "repository"
    lab.names["/srv/restored"] = str(lab.base / "restored")
    create, save, forget, fetch, verify = re.findall(
        r"^ {4,}(restic .*|weed backup verify -dir=/srv/restored.*)", (PAGES / "backup.md").read_text(), re.MULTILINE)

    def shell(command):
        run(["env", f"RESTIC_REPOSITORY={repository}", "RESTIC_PASSWORD=test", f"RESTIC_CACHE_DIR={lab.base}/cache", "bash", "-c",
             f'weed() {{ "$0" "$@"; }}; {replace_all(command, lab.names)}', lab.weed])

    def upload():
        before = set(repository.glob("data/*/*"))
        lab.back_up()
        shell(save)
        return sum(path.stat().st_size for path in set(repository.glob("data/*/*")) - before)

    lab.set_up(files, "000", servers=1)
    files.fill(1, 100, 1_000_000)
    shell(create)
    sizes = [upload()]
    files.change(files.live()[50], None)
    sizes.append(upload())
    lab.run("volume vacuum -garbageThreshold=0.001")
    sizes.append(upload())
    print(f"  bytes uploaded at first, after a delete, and after a vacuum: {sizes}")
    check(max(sizes[1:]) < sizes[0] / 2, "restic uploaded most of the volume again")
    shell(forget)
    with lab.stopped(*lab.masters, lab.third):
        lab.lose_masters()
        empty(lab.third.directory)
        shutil.rmtree(lab.base / "backup")
    shell(fetch)
    shell(verify)
    lab.run("restore", replace_all(verify.split()[-1], lab.names))
    files.read_all()


if __name__ == "__main__":
    if not enter_private_mounts():
        sys.exit(skip("procedures", "this user cannot mount"))
    run_scenarios("procedures", __doc__, [
        server_down, too_few_servers, unlisted, discarded, old_disk, given_up, failed_disk, readable_disk, unmounted_disk, full_disks,
        damaged_file, lost_part, different_replicas, refusing_servers, lost_shards, lost_thin_replicas, full_master, lost_master,
        dead_machine, lost_quorum, lost_masters, new_cluster, off_site, no_disk_mounted, emptied_server, drained_follower, small_server], Example, Files)
