#!/usr/bin/env python3
"""Takes `weed server -eachDisk` through the life of a machine with several disks, by the commands of the manual.

    refusals     wrong setups are refused with their fix, and a lone server that is asked for two copies names the flag
    processes    the children restart, report their metrics through the parent, and end with it
    swaps        each of three disks fails or is missing, and is replaced live or during a restart
    hung_swap    a disk that still hangs is replaced, and its stuck process holds up neither the new disk nor a restart
    hung_kills   the server starts beside a hung disk after a kill of any of its processes, and takes up that disk or a new one
    crowded      full disks take uploads again without a command, after a new disk and after deletes
    mirror       the last of two disks answers reads, takes writes after one command, and fills the next disk
    odd_disks    one of two disks turns read-only, and is replaced by one of another cluster and by one at another path
    conversion   an existing server turns the flag on, loses its system disk, and turns the flag off
    growth       encoded and replicated data spreads over machines that join
    late_master  `weed volume` creates no directory that a master which starts with it remembers
    late_disks   without -eachDisk, a server waits for its only disk, serves without one of two, and takes each up
    left_behind  the original of a store that was copied to a new disk is not served while that disk is away
    moved        the same holds with -eachDisk, where the copy itself may be moved again
    bare_backup  a backup whose disk is away writes no metrics under the mount point
    detached     no new volume goes under the mount point of a disk that is unmounted while the server runs
    late_state   a server with peers serves its other disk while that of its master's state is away
    odd_mounts   a container's bare mount point is told from a new disk, and so is a new disk after a subvolume
    stored       the machine of release 0.7 starts, and knows which of its disks is missing
    life         restic and rclone write while four disks fail in turn, data is encoded, and two machines join

The binary is WEED_BINARY. The servers use free ports on loopback, and the disks are in a mount namespace of this script's own.
"""

import contextlib
import functools
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
from cells import Fault, check, run
from harness import LOOPBACK, claim_port, say
from ledger import follow, follow_in_shell, printed_commands
from local_cluster import Node, run_scenarios
from loop_disk import Disk, enter_private_mounts
from remedy_table import follows
from s3_client import S3
from s3_drills import MIB, Objects, Site, manual
from skips import skip
from tmpfs import mount_tmpfs

PAGE = "operations/disks.md"
# Every wait for a missing disk that these checks rule out is longer than this.
PROMPT_SECONDS = 45
FIXTURE_ROOT = Path("/run/weed-fixture")


def needs_disks(*programs):
    def decorate(scenario):
        @functools.wraps(scenario)
        def guarded(*arguments):
            missing = [name for name in ("mkfs.xfs", "xfs_io", *programs) if not shutil.which(name)] + ["the right to mount"] * (not CAN_MOUNT)
            return skip(f"s3-disks {scenario.__name__}", f"it needs {', '.join(missing)}") if missing else scenario(*arguments)
        return guarded
    return decorate


def is_free(port):
    with socket.socket() as probe, contextlib.suppress(OSError):
        probe.bind((LOOPBACK, port))
        return True
    return False


class Machines(Site):
    def consecutive_ports(self, count):
        while True:
            first = self.free_port()
            others = range(first + 1, first + count)
            if all(port not in self.ports and is_free(port) and is_free(port + 10000) and claim_port(port) for port in others):
                self.ports.update(others)
                return first

    def machine(self, directories, *flags, name="one"):
        """Returns a `weed server` that has not been started."""
        self.keys()
        port, s3_port, volume_port = self.free_port(), self.free_port(), self.consecutive_ports(len(directories))
        node = Node([self.weed, "server", f"-ip={LOOPBACK}", f"-hostId={name}", "-eachDisk", "-dir=" + ",".join(map(str, directories)),
                     f"-master.dir={self.base / name}", f"-master.port={port}", f"-volume.port={volume_port}", "-volume.minFreeSpace=1MiB",
                     "-s3", f"-s3.port={s3_port}", f"-s3.config={self.base}/s3.json", *flags], self.base / name, port)
        node.s3, node.volume_port = S3(s3_port), volume_port
        self.nodes.append(node), self.masters.append(node)
        return node

    def fixture_machine(self):
        """Returns the server of Tests/Fixtures/release-0.7, on empty file systems at its paths."""
        disks = [FIXTURE_ROOT / f"disk{number}" for number in range(3)]
        for path in FIXTURE_ROOT, *disks:
            path.mkdir(exist_ok=True), mount_tmpfs(path), (path / "weed").mkdir()
        (FIXTURE_ROOT / "weed").rmdir()
        self.cleanups.callback(run, ["umount", "--lazy", str(FIXTURE_ROOT)])
        node = self.machine([disk / "weed" for disk in disks])
        node.words[node.words.index(f"-master.dir={self.base / 'one'}")] = f"-master.dir={FIXTURE_ROOT}/master"
        return node

    def boot(self, node):
        node.start()
        self.wait("the gateway", lambda: S3(node.s3.port, key=None).expect(200, "GET", "readyz"))
        return node

    def directories(self, count, name="disk"):
        return [self.base / f"{name}{number}" for number in range(count)]

    def disks(self, count, kind="xfs"):
        disks = [Disk(path, kind) for path in self.directories(count)]
        for disk in disks:
            self.cleanups.callback(disk.unmount)
            disk.mount_empty()
        return disks

    def says(self, text, code=None):
        return self.wait(f"status to say {text!r}", lambda: self.run("status", code=code, says=text))

    def heals(self, survives="the loss of a disk, but not of the machine"):
        began = time.monotonic()
        self.healthy()
        status = self.says(f"Data survives:   {survives}", code=0)
        check("needs attention" not in status, f"a healthy status blames a disk:\n{status}")
        check(time.monotonic() - began < PROMPT_SECONDS, "the repair has waited")

    def swap(self, disk):
        """Replaces a failed disk under the running server, which must have closed its files."""
        self.says(f"The disk of {disk.directory} is out of service", code=1)
        self.wait("the disk to be released", lambda: run(["umount", str(disk.path)]) or True)
        self.says(f"no disk is mounted at {disk.path}", code=1)
        check(not list(disk.path.iterdir()), "the server has written into the mount point")
        disk.mount_empty(has_directory=False)


def children(node):
    """Maps the directory of each child process to its pid."""
    pids = [int(pid) for path in Path(f"/proc/{node.pid}/task").glob("*/children") for pid in path.read_text().split()]
    return {words[2]: pid for pid in pids if len(words := Path(f"/proc/{pid}/cmdline").read_text().split("\0")) > 2}


def is_running(pid):
    with contextlib.suppress(OSError):
        return Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] != "Z"
    return False


def is_stuck(pid):
    """Returns whether a thread of the process waits for a frozen file system."""
    with contextlib.suppress(OSError):
        return any(re.search("rwsem|sb_start", path.read_text()) for path in Path(f"/proc/{pid}/task").glob("*/wchan"))
    return False


@contextlib.contextmanager
def promptly(what, seconds):
    began = time.monotonic()
    yield
    check((took := time.monotonic() - began) < seconds, f"{what} took {took:.0f} s")
    say(f"  {what} took {took:.1f} s")


def refusals(lab, _):
    for flags, fix in (("-dir=a,b", "set -master.dir"), ("-master.dir=m", "set -dir="), ("-dir=a,b -master.dir=b/m", "system disk"),
                       ("-dir=a,a/b -master.dir=m", "inside it"), ("-dir=a,b -master.dir=m -master.defaultReplication=002", "add a disk"),
                       ("-dir=a,b -master.dir=m -volume.dir.idx=i", "leave out -volume.dir.idx"),
                       ("-dir=a,b -master.dir=m -volume.publicUrl=files:80", "an address for each directory"),
                       ("-dir=a,b -master.dir=m -metricsPort=8081", "plus 1 for b")):
        lab.offline("config", "server", "-eachDisk", *flags.split(), code=2, says=fix)
    node = lab.machine(lab.directories(2))
    with socket.create_server((LOOPBACK, node.volume_port + 1)):
        lab.offline(*node.words[1:], code=1, says=f"the volume server of {lab.base}/disk1: ")
    lab.masters.clear()
    node = lab.machine(lab.directories(2, "plain"), "-master.defaultReplication=001", name="two")
    node.words.remove("-eachDisk")
    lab.boot(node), lab.says("-eachDisk", code=1)
    check(b"the gateway's log" in node.s3.send("PUT", "photos").body, "the refusal of a bucket does not point to the log")
    lab.wait("the flag in the log", lambda: any("path=/photos" in line and "-eachDisk" in line for line in node.log().splitlines()))


def processes(lab, random):
    directories, port = lab.directories(3), lab.free_port()
    node = lab.boot(lab.machine(directories, f"-metricsPort={port}"))
    objects = Objects(lab, node.s3, random)
    objects.fill("a/", 10), lab.heals("no loss of a disk: directories share a device"), lab.says("protect nothing", code=0)
    lab.run("volume degrade", code=1, says="only for a server with -eachDisk of whose disks just one works")

    def metrics():
        return lab.request(port, "/metrics").body.decode()
    check(len(described := re.findall(r"^# TYPE (\S+)", text := metrics(), re.MULTILINE)) == len(set(described)), "a metric is described twice")
    for path in directories:
        check(f'weed_disk_up{{dir="{path}"}} 1' in text and f'SeaweedFS_volumeServer_max_volumes{{dir="{path}"}}' in text, f"no metrics of {path}")
    check(str(directories[2]).encode() in lab.request(node.port, "/").body, "the page does not name the directories")

    before = children(node)
    os.kill(before[str(directories[0])], signal.SIGKILL)
    lab.wait("a new child", lambda: len(now := children(node)) == 3 and len(set(now.values()) - set(before.values())) == 1)
    lab.healthy(), objects.fill("b/", 10)

    directories[1].rename(away := lab.base / "away")
    lab.wait("the metric", lambda: f'weed_disk_up{{dir="{directories[1]}"}} 0' in metrics())
    lab.says("the directory is missing", code=1), objects.fill("c/", 10), objects.verify()
    check(not directories[1].exists(), "the missing directory was created")
    away.rename(directories[1]), lab.healthy()

    pids = children(node).values()
    check(node.terminate() == 0 and not any(map(is_running, pids)), "the stop has failed, or left a child")
    pids = children(lab.boot(node)).values()
    os.kill(min(pids), signal.SIGSTOP), node.signal(signal.SIGKILL)
    lab.wait("the children to end", lambda: not any(map(is_running, pids)))
    lab.boot(node), lab.healthy(), objects.verify()


@needs_disks()
def swaps(lab, random):
    first, second, third = disks = lab.disks(3)
    # Without its disk, this directory looks like a new one.
    third.directory.rmdir()
    third.directory = third.path
    node = lab.boot(lab.machine([disk.directory for disk in disks]))
    objects = Objects(lab, node.s3, random)
    objects.fill("a/", 20), lab.heals()
    with objects.traffic():
        first.shut_down(), objects.await_changes(), lab.swap(first), lab.heals(), objects.await_changes()
    objects.verify()

    second.shut_down(), lab.says("out of service"), objects.fill("b/", 10)
    node.terminate(), second.unmount(), second.mount_empty()
    lab.boot(node), lab.heals(), objects.verify()
    check("a replica that is away" not in lab.run("status"), "a vacuum waits for a disk that was replaced")

    node.terminate(), third.unmount(), lab.boot(node), lab.says(f"no disk is mounted at {third.path}", code=1)
    blamed = re.findall(r"without the disk of (\S+)", lab.says("without the disk of", code=1))
    check(blamed == [str(third.directory)], f"status blames {blamed}")
    objects.verify(), objects.fill("c/", 10), node.s3.put("more")
    check(not list(third.path.iterdir()), "the server has written into the mount point")
    third.mount_empty(has_directory=False), lab.heals(), objects.verify()


def get_stuck(lab, node, disk, objects):
    """Uploads until the server of a frozen disk is stuck in it, and returns its pid."""
    pid = children(node)[str(disk.directory)]
    with objects.traffic():
        lab.wait("a stuck thread", lambda: is_stuck(pid))
    return pid


def await_end(lab, pids):
    lab.wait("the stuck processes to end", lambda: not any(is_stuck(pid) or is_running(pid) for pid in pids))


@needs_disks("mkfs.ext4")
def hung_swap(lab, random):
    _, disk, _ = disks = lab.disks(3, "ext4")
    node = lab.boot(lab.machine([disk.directory for disk in disks]))
    objects = Objects(lab, node.s3, random)
    objects.fill("a/", 20), lab.heals()
    with disk.frozen():
        stuck = children(node)[str(disk.directory)]
        with objects.traffic():
            lab.wait("a stuck thread", lambda: is_stuck(stuck))
            disk.unmount(), disk.mount_empty(has_directory=False)
            with promptly("the repair onto the new disk", PROMPT_SECONDS):
                lab.wait("the new disk", lambda: any(disk.directory.glob("*.dat"))), lab.heals()
        objects.verify()
        with promptly("the restart", 20):
            check(node.terminate() == 0, "the stop has failed")
            lab.boot(node)
        lab.heals(), objects.fill("a/", 20)
        check(is_stuck(stuck), "the old process is not stuck any more")
        servers = children(node)
    await_end(lab, [stuck]), lab.heals(), objects.verify(), lab.run("volume verify -all")
    check(children(node) == servers, "the end of the old process has disturbed the new ones")


@needs_disks("mkfs.ext4")
def hung_kills(lab, random):
    _, disk, _ = disks = lab.disks(3, "ext4")
    node = lab.boot(lab.machine([disk.directory for disk in disks]))
    objects = Objects(lab, node.s3, random)
    objects.fill("a/", 10), lab.heals()

    def goes_on(prefix):
        with promptly(f"service after the {prefix}", PROMPT_SECONDS):
            if not node.is_running():
                lab.boot(node)
            lab.says("the disk does not respond", code=1), lab.says("Volume servers:  3 of 3 up", code=1)
            lab.wait("a put", lambda: objects.change(prefix, b"new").status == 200)
        objects.fill(f"{prefix}/", 5), objects.verify()
        stuck.append(children(node)[str(disk.directory)])

    with disk.frozen():
        stuck = [get_stuck(lab, node, disk, objects)]
        os.kill(stuck[0], signal.SIGKILL)
        lab.wait("a new child", lambda: children(node).get(str(disk.directory), stuck[0]) != stuck[0]), goes_on("kill of the child")
        # A service manager kills all processes at once, so none can clean up after another.
        node.pause()
        for pid in children(node).values():
            os.kill(pid, signal.SIGKILL)
        node.kill(), goes_on("kill of all")
        check(all(map(is_stuck, stuck)), "a process is not stuck")
    await_end(lab, stuck), lab.heals(), objects.verify()

    with disk.frozen():
        stuck = [get_stuck(lab, node, disk, objects)]
        with promptly("the stop", 20):
            check(node.terminate() == 1, "the stop hides that a disk has not closed its volumes")
        goes_on("stop")
        node.kill(), goes_on("kill of the parent")
        disk.unmount(), disk.mount_empty(has_directory=False)
        lab.wait("the new disk", lambda: any(disk.directory.glob("*.dat"))), lab.heals()
    await_end(lab, stuck), lab.heals(), objects.verify()
    lab.wait("the last stuck child to be reaped", lambda: not Path(f"/proc/{stuck[-1]}").exists())


@needs_disks()
def crowded(lab, random):
    def fill(prefix):
        """Uploads until the disks are full, and returns how many objects they have taken."""
        for number in range(999):
            if objects.change(f"{prefix}/{number}", random.randbytes(MIB)).status != 200:
                return number
            # A faster client would fill two disks with one volume before the leader hears of its size.
            time.sleep(0.2)

    def takes_more(remedy, count):
        goal = objects.acknowledged + count
        lab.wait(f"room through {remedy}", lambda: fill(next(rounds)) > 0 and objects.acknowledged >= goal)

    def start(count):
        node = lab.machine([disk / "weed" for disk in disks[:count]], "-master.volumeSizeLimitMB=4")
        node.words.remove("-volume.minFreeSpace=1MiB")
        return lab.boot(node)
    for disk in (disks := lab.directories(4)):
        disk.mkdir(parents=True), mount_tmpfs(disk, 100), (disk / "weed").mkdir()
        lab.cleanups.callback(run, ["umount", "--lazy", str(disk)])
    node = start(3)
    objects, rounds = Objects(lab, node.s3, random), iter(range(9999))
    lab.wait("full disks", lambda: fill(next(rounds)) == 0)
    node.terminate(), lab.masters.clear()
    objects.s3 = start(4).s3
    takes_more("balancing", 20)
    objects.verify(), lab.wait("full disks", lambda: fill(next(rounds)) == 0)
    # Some objects stay, because an empty volume is deleted without a vacuum. Deletes alone free only a part of the reserve.
    for number, name in enumerate(name for name, contents in list(objects.contents.items()) if contents != {None}):
        if number % 4:
            objects.change(name, None)
    takes_more("a vacuum", 60), objects.verify()


@needs_disks()
@follows("volume degrade")
def mirror(lab, random):
    disks = lab.disks(2)
    node = lab.boot(lab.machine([disk.directory for disk in disks]))
    objects = Objects(lab, node.s3, random)
    objects.fill("a/", 20), lab.heals()
    for number, disk in enumerate(disks):
        disk.shut_down(), lab.says("out of service")
        if number:
            node.kill(), lab.boot(node)
        objects.verify()
        lab.says("To go on with one copy", code=1), lab.run("volume degrade -dryRun", says="would take writes with one replica")
        check(lab.request(node.port, "/dir/assign").status == 503, "one copy is written without consent")
        follow(lab, printed_commands(lab.says("To go on with one copy", code=1))[0])
        objects.fill(f"{number}/", 10), objects.change(f"a/{number}", None), node.s3.put(f"more{number}"), lab.ask("/dir/assign")
        lab.says("Writes go on with one copy", code=1)
        if number:
            # The volumes of before and after the command remember their second copy without the master's state.
            node.terminate(), shutil.rmtree(node.directory)
            lab.offline("raft", "adopt", f"-mdir={node.directory}", f"-from={disks[0].directory}/cluster.json", f"-address={node.address}")
            node.start(), lab.wait("the objects", lambda: objects.verify() or True)
            lab.wait("the volumes", lambda: {row["replication"] for row in lab.ask("/vol/replicas")["volumes"]} == {"001"})
            node.terminate(), disk.unmount(), disk.mount_empty(), node.start()
        else:
            lab.swap(disk)
        lab.heals(), objects.verify()


@needs_disks("mkfs.ext4")
def odd_disks(lab, random):
    other = lab.boot(lab.machine(foreign := lab.directories(2, "foreign"), name="two"))
    other.s3.put("theirs"), other.terminate(), lab.masters.clear()
    first, second = lab.disks(2, "ext4")
    node = lab.boot(lab.machine([first.directory, second.directory]))
    objects = Objects(lab, node.s3, random)
    objects.fill("a/", 10), lab.heals()
    first.turn_read_only()
    follow(lab, printed_commands(lab.says("To go on with one copy", code=1))[0])
    objects.fill("b/", 10), objects.change("a/0", None)
    first.unmount(), first.mount_empty(), lab.heals(), objects.verify()

    node.terminate(), first.unmount(), first.mount_empty(has_directory=False), shutil.copytree(foreign[0], first.directory)
    lab.boot(node), lab.says("it has the volumes of another cluster", code=1), objects.verify()

    node.terminate(), (elsewhere := lab.base / "elsewhere").mkdir()
    node.words = [word.replace(str(first.directory), str(elsewhere)) for word in node.words]
    lab.boot(node), lab.heals(), objects.verify(), objects.fill("c/", 10)

    # Without the master's state, nothing remembers the mount points.
    node.terminate(), shutil.rmtree(node.directory), shutil.rmtree(elsewhere)
    lab.offline("raft", "adopt", f"-mdir={node.directory}", f"-from={second.directory}/cluster.json", f"-address={node.address}")
    node.start(), lab.says("the directory is missing", code=1)
    check(not elsewhere.exists(), "the missing directory was created")


def conversion(lab, random):
    directories = lab.directories(3)
    node = lab.machine(directories)
    words = list(node.words)
    plain = [word for word in words if word != "-eachDisk"]
    node.words = [word for word in plain if not word.startswith("-master.dir")]
    objects = Objects(lab, lab.boot(node).s3, random)
    objects.fill("a/", 20), node.terminate()
    follow_in_shell(lab, lab.offline(*words[1:], code=78, says="the master's state is in the data directory").rpartition("stopped, with ")[2])
    node.words = words
    lab.boot(node), follow(lab, printed_commands(lab.says("one copy, which is lost with its disk"))[0])
    lab.heals("no loss of a disk: directories share a device"), objects.verify()

    node.kill(), shutil.rmtree(node.directory)
    lab.offline(*words[1:], code=78, says="has no state of its master")
    lab.paste(manual(PAGE, "The system disk is lost", "weed raft adopt")[0],
              {"/var/lib/weed": str(node.directory), "/disk1/weed": str(directories[0]), "127.0.0.1:9333": node.address})
    lab.boot(node), lab.healthy(), objects.verify(), objects.fill("b/", 10), node.terminate()

    lab.offline(*plain[1:], code=78, says="start `weed server` with -eachDisk again")
    node.words = [*words, "-master.defaultReplication=000"]
    lab.boot(node), lab.healthy(), lab.paste(manual(PAGE, "Turn it off", "weed volume replication")[0]), lab.healthy(), node.terminate()
    node.words = plain
    lab.boot(node), lab.healthy(), objects.verify()


def encode(lab, section, volumes):
    return lab.paste(manual(PAGE, section, "weed volume encode")[0], {"-collection=s3_photos": volumes})


def grow(lab, first, volumes):
    others = [lab.machine(lab.directories(2, name), name=name) for name in ("two", "three")]
    peers = "-master.peers=" + ",".join(node.address for node in lab.masters)
    for node in others:
        node.words.append(peers), lab.boot(node)
    lab.wait("three masters", lambda: lab.run("raft list").count("voter") == 2)
    lab.says("on one machine")
    lab.wait("an encode with more parity", lambda: encode(lab, "Add machines", volumes))
    lab.wait("the data to spread", lambda: not lab.active_jobs() and "on one machine" not in lab.run("status"))
    first.words.append(peers)
    return others


def growth(lab, random):
    directories = lab.directories(4)
    node = lab.boot(lab.machine(directories))
    objects = Objects(lab, node.s3, random)
    objects.fill("a/", 20)
    files = {path.stem.rpartition("_")[2]: path.stat().st_size for disk in directories for path in disk.glob("s3_photos_*.dat")}
    volumes, plain = " ".join(files), sum(files.values())
    lab.healthy(), encode(lab, "Store cold data in less space", volumes), lab.healthy()
    sizes = [sum(path.stat().st_size for path in disk.glob("*.s[0-9][0-9]")) for disk in directories]
    check(min(sizes) > 0 and sum(sizes) < 1.4 * plain, f"{plain} bytes have shards of {sizes}")
    objects.fill("b/", 20)
    objects.s3 = grow(lab, node, volumes)[0].s3
    node.kill(), lab.leader(), objects.verify(), objects.fill("c/", 10)


def late_master(lab, _):
    lab.start(1), lab.ask("/dir/assign")
    (master,), (server,) = lab.masters, lab.servers
    lab.servers = []
    server.terminate(), master.terminate(), shutil.rmtree(server.directory)
    server.start(), time.sleep(1), master.start()
    lab.wait("the refusal", lambda: "is missing, and held volumes" in server.log() or server.directory.exists())
    check(not server.directory.exists(), f"the directory was created: {server.log()}")
    server.directory.mkdir(), lab.says("Volume servers:  1 of 1 up", code=1)


class Movable:
    """A disk in memory, which keeps its files while it is not mounted at its place."""

    def __init__(self, lab, name):
        self.path, self.shelf = lab.base / name, lab.base / f"{name}-shelf"
        self.path.mkdir(), self.shelf.mkdir(), mount_tmpfs(self.shelf), self.mount()
        lab.cleanups.callback(subprocess.run, ["umount", "--lazy", self.path, self.shelf], capture_output=True, check=False)

    def mount(self):
        run(["mount", "--bind", str(self.shelf), str(self.path)])

    def unmount(self):
        run(["umount", str(self.path)])

    def check_untouched(self):
        check(not (names := os.listdir(self.path)), f"the server has written {names} into the mount point")


def plain_machine(lab, directories, *flags, name="one"):
    """Returns a server without -eachDisk, whose master's state is in its first directory."""
    node = lab.machine(directories, *flags, name=name)
    node.words = [word for word in node.words if word != "-eachDisk" and not word.startswith("-master.dir")]
    return node


@needs_disks()
def late_disks(lab, random):
    first, second = Movable(lab, "first"), Movable(lab, "second")
    node = plain_machine(lab, [first.path, second.path])
    # No fstab has these disks, so only the service's own directory can remember both.
    (state := lab.base / "service").mkdir()
    node.words[:0] = ["env", f"STATE_DIRECTORY={state}"]
    objects = Objects(lab, lab.boot(node).s3, random)
    objects.fill("a/", 10), lab.grow("more", "-count=4"), node.terminate()
    check(any(second.path.glob("*.dat")), "the second disk has no volume")

    first.unmount(), second.unmount(), node.start()
    lab.says(f"the server is waiting for {first.path}: no disk is mounted at {first.path}", code=1), first.check_untouched()
    first.mount(), lab.says(f"no disk is mounted at {second.path}", code=1), lab.grow("meanwhile"), second.check_untouched()
    second.mount(), lab.healthy(), objects.verify(), objects.fill("b/", 5), node.terminate()

    second.unmount(), lab.boot(node), lab.says(f"create {second.path}/use-this-disk", code=1)
    (consent := second.path / "use-this-disk").touch()
    lab.wait("the consent to be spent", lambda: not consent.exists()), lab.says("unavailable", code=1), node.terminate()
    check((second.path / "vol_dir.uuid").exists(), "the chosen directory is not used")
    second.mount(), lab.boot(node), lab.healthy(), node.terminate()
    second.unmount(), lab.boot(node), lab.says(f"no disk is mounted at {second.path}", code=1)


@needs_disks()
def left_behind(lab, _):
    disk = Movable(lab, "disk")
    node = plain_machine(lab, [disk.path])
    (state := lab.base / "service").mkdir()
    node.words[:0] = ["env", f"STATE_DIRECTORY={state}"]
    disk.unmount(), lab.boot(node), node.s3.put("pics"), node.s3.put("pics/a", b"old"), node.terminate()
    run(["cp", "-a", f"{disk.path}/.", str(disk.shelf)]), disk.mount()
    lab.boot(node), lab.healthy(), node.s3.put("pics/a", b"new"), node.terminate()
    disk.unmount(), node.start(), lab.says(f"no disk is mounted at {disk.path}", code=1)
    disk.mount(), lab.healthy()
    check(node.s3.get("pics/a") == b"new", "the original is served")


@needs_disks()
def moved(lab, random):
    disk = Movable(lab, "disk")
    node = lab.machine([disk.path, *lab.directories(2)])
    disk.unmount(), lab.boot(node)
    objects = Objects(lab, node.s3, random)
    objects.fill("a/", 10), lab.healthy(), node.terminate()
    run(["cp", "-a", f"{disk.path}/.", str(disk.shelf)]), disk.mount()
    lab.boot(node), lab.healthy(), objects.fill("a/", 10)
    run(["umount", "--lazy", str(disk.path)]), lab.says(f"no disk is mounted at {disk.path}", code=1), node.terminate()
    lab.boot(node), lab.says(f"no disk is mounted at {disk.path}", code=1), objects.verify()
    disk.mount(), lab.healthy(), node.terminate()

    disk.unmount(), shutil.rmtree(disk.path), run(["cp", "-a", str(disk.shelf), str(disk.path)])
    lab.boot(node), lab.healthy(), objects.verify()


@needs_disks()
def bare_backup(lab, _):
    disk = Movable(lab, "disk")
    (state := lab.base / "service").mkdir()

    def back_up(metrics, *flags, **expected):
        lab.tool("env", f"STATE_DIRECTORY={state}", lab.weed, "backup", lab.master_flag, f"-dir={disk.path}/backup", f"-metricsFile={metrics}", *flags, **expected)
    lab.start(1), lab.ask("/dir/assign"), back_up(inside := disk.path / "backup.prom")
    check(inside.exists(), "the backup has no metrics")
    disk.unmount(), back_up(inside, "-patience=1", code=78, says="waiting up to 1 s"), disk.check_untouched()
    back_up(outside := lab.base / "backup.prom", code=78, says="no disk is mounted")
    check(outside.exists(), "the metrics do not report the refusal")


@needs_disks()
def detached(lab, _):
    disk = Movable(lab, "disk")
    node = lab.machine([disk.path])
    node.words = [word for word in node.words if word != "-eachDisk"]
    lab.boot(node), lab.healthy()
    run(["umount", "--lazy", str(disk.path)])
    lab.request(lab.masters[0].port, "/vol/grow?count=1")
    disk.check_untouched()


@needs_disks()
def late_state(lab, _):
    first, second = Movable(lab, "first"), Movable(lab, "second")
    others = [lab.node("master", lab.free_port()) for _ in range(2)]
    node = plain_machine(lab, [first.path, second.path])
    lab.masters += others
    peers = ",".join(master.address for master in lab.masters)
    node.words.append(f"-master.peers={peers}")
    for master in others:
        master.words.append(f"-peers={peers}"), master.start()
    lab.boot(node), lab.healthy(), node.terminate()
    first.unmount(), lab.boot(node), lab.says(f"no disk is mounted at {first.path}", code=1)
    node.s3.put("meanwhile"), node.s3.put("meanwhile/a", b"kept"), first.check_untouched()
    first.mount(), lab.healthy()
    check(node.s3.get("meanwhile/a") == b"kept", "the object has changed")


@needs_disks("mkfs.btrfs", "btrfs")
def odd_mounts(lab, random):
    host, inside = Movable(lab, "host"), lab.base / "inside"

    def bind(has_disk):
        """Gives the container what the host has at its mount point."""
        if has_disk:
            mount_tmpfs(host.path / "disk")
        run(["mount", "--bind", str(host.path / "disk"), str(inside)])
        if has_disk:
            run(["umount", str(host.path / "disk")])
    (host.path / "disk").mkdir(), inside.mkdir(), bind(has_disk=True)
    lab.cleanups.callback(run, ["umount", "--lazy", str(inside)])
    (disk,) = lab.disks(1, "btrfs")
    disk.directory.rmdir(), run(["btrfs", "subvolume", "create", str(disk.directory)])
    node = lab.boot(lab.machine([inside / "weed", disk.directory]))
    objects = Objects(lab, node.s3, random)
    objects.fill("a/", 10), lab.heals(), node.terminate()

    run(["umount", str(inside)]), bind(has_disk=False), lab.boot(node), lab.says(f"no disk is mounted at {inside}", code=1)
    check(not os.listdir(inside), "the server has written to the host's disk")
    bind(has_disk=True), lab.cleanups.callback(run, ["umount", "--lazy", str(inside)]), lab.heals(), node.terminate()
    disk.unmount(), disk.mount_empty(), lab.boot(node), lab.heals(), objects.verify()


@needs_disks()
def stored(lab, _):
    node = lab.fixture_machine()
    # The fixture is old by now, so a vacuum would drop the earlier version, and a repair would not wait for the disk.
    node.words += ["-master.vacuumIntervalSeconds=0", "-master.repairAfterSeconds=0"]
    run(["tar", "-xzf", str(ROOT / "Tests/Fixtures/release-0.7/store.tar.gz"), "-C", str(FIXTURE_ROOT)])
    (aside := FIXTURE_ROOT / "aside").mkdir()
    run(["mount", "--move", str(FIXTURE_ROOT / "disk2"), str(aside)])
    lab.boot(node), lab.says(f"no disk is mounted at {FIXTURE_ROOT}/disk2", code=1)
    run(["mount", "--move", str(aside), str(FIXTURE_ROOT / "disk2")]), lab.heals()
    check(node.s3.get("pics/a") == b"second" and b"shop" in node.s3.get("pics/a", query={"tagging": ""}), "the object has changed")
    check(lab.run("bucket history pics a").count("restorable") == 1, "the earlier version is gone")


@needs_disks("restic", "rclone")
def life(lab, random):
    disks = lab.disks(4)
    node = lab.boot(lab.machine([disk.directory for disk in disks], "-master.volumeSizeLimitMB=2"))
    node.s3.put("backups"), node.s3.put("files")
    (source := lab.base / "source").mkdir()
    (lab.base / "password").write_text("secret")
    done, idle = threading.Event(), threading.Lock()

    def restic(*words):
        return lab.tool("restic", "--no-cache", "-p", "password", "-r", f"s3:http://{LOOPBACK}:{node.s3.port}/backups", *words)

    def rclone(*words):
        remote = f":s3,provider=Other,env_auth=true,endpoint='http://{LOOPBACK}:{node.s3.port}':files"
        return lab.tool("env", "-u", "AWS_CA_BUNDLE", "rclone", "--config=/dev/null", *words, str(source), remote)

    def write():
        while not done.wait(0.2):
            with idle, ThreadPoolExecutor(2) as pool:
                for _ in range(5):
                    (source / str(random.randrange(60))).write_bytes(random.randbytes(random.choice([100, 30_000, MIB // 3])))
                for task in pool.submit(restic, "backup", str(source)), pool.submit(rclone, "sync"):
                    task.result()

    def verify():
        time.sleep(2)
        with idle:
            if writer.done():
                raise Fault(f"the writers have failed: {writer.exception()}")
            restic("check", "--read-data"), rclone("check", "--download")

    restic("init")
    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            verify()
            for number, disk in enumerate(disks):
                if number == 2:
                    encode(lab, "Store cold data in less space", "-collection=s3_backups"), lab.heals(), verify()
                    check(any(disk.directory.glob("*.s[0-9][0-9]")), "nothing was encoded")
                disk.shut_down(), lab.says("out of service"), verify()
                if number % 2:
                    with idle:
                        node.terminate(), disk.unmount(), disk.mount_empty(), lab.boot(node)
                else:
                    lab.swap(disk)
                lab.heals(), verify()
            grow(lab, node, "-collection=s3_backups"), verify()
        finally:
            done.set()


if __name__ == "__main__":
    CAN_MOUNT = enter_private_mounts()
    run_scenarios("s3-disks", __doc__, [refusals, processes, swaps, hung_swap, hung_kills, crowded, mirror, odd_disks, conversion, growth, late_master,
                                        late_disks, left_behind, moved, bare_backup, detached, late_state, odd_mounts, stored, life], Machines)
