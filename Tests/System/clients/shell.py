#!/usr/bin/env python3
"""Runs the commands of SeaweedFS's shell that delete or move data, and weed's commands over volumes that nobody serves.

    encoded      moves, deletions, replication, evacuation and merges of erasure-coded volumes
    fsck         volume.fsck with a filer group, and with unmounted, unreachable and stale replicas
    unconverted  volume.fsck, fs.verify and weed's commands on SeaweedFS's shards
    tiered       volumes in a remote tier, with and without a local data file
    pauses       the shell's lock, the vacuum switch, and an admin server that is killed

The binary is WEED_BINARY. Everything runs in a network namespace, because the admin server listens on all addresses.
"""

import contextlib
import json
import random
import shutil
import subprocess
import sys
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
import private_network
from cells import Fault, check
from checked_files import Files
from cluster import find_original
from local_cluster import Cluster, Node
from harness import LOOPBACK, Scratch, base_parser, fail, find_weed, say, seeded
from seaweedfs_shards import SeaweedFSCluster
from skips import skip

PURGE = "volume.fsck -cutoffTimeAgo=1ms -findMissingChunksInFiler -reallyDeleteFilerEntries"


class Tools:
    """SeaweedFS's shell and filer, in a filer group of their own."""

    def __init__(self, cluster, original, generator):
        self.cluster, self.original, self.random = cluster, original, generator
        self.paths = {}

    def start(self, role, *flags):
        port = self.cluster.free_port()
        (directory := self.cluster.base / f"{role}-{port}").mkdir()
        words = [self.original, role, *(flag.format(port=port, dir=directory) for flag in flags)]
        self.cluster.nodes.append(Node(words, directory, port).start())
        return self.cluster.nodes[-1]

    def start_filer(self):
        self.filer = self.start("filer", self.cluster.master_flag, f"-ip={LOOPBACK}", f"-ip.bind={LOOPBACK}", "-port={port}",
                                "-filerGroup=group", "-defaultStoreDir={dir}", "-localSocket={dir}/socket")
        self.cluster.wait("the filer", lambda: self.cluster.request(self.filer.port, "/").status == 200)

    def store(self, count, query):
        """Stores files through the filer, and returns their volumes."""
        volumes = set()
        for _ in range(count):
            path, data = f"/files/{len(self.paths)}", self.random.randbytes(20_000)
            check(self.cluster.request(self.filer.port, f"{path}?{query}", "PUT", data).status == 201, f"PUT {path} failed")
            self.paths[path] = data
            volumes.add(self.cluster.request(self.filer.port, f"{path}?metadata=true").json()["chunks"][0]["fid"]["volume_id"])
        return sorted(volumes)

    def read_all(self):
        for path, data in self.paths.items():
            check(self.cluster.request(self.filer.port, f"{path}?metadata=true").status == 200, f"{path} is gone from the filer")
            self.cluster.wait(path, lambda path=path, data=data: self.cluster.request(self.filer.port, path).body == data)

    def open_shell(self):
        return subprocess.Popen([self.original, "shell", self.cluster.master_flag, "-filerGroup=group"], cwd=self.cluster.base,
                                text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def shell(self, *commands, says=None):
        """Runs commands under the lock. They must print `says`, or else no error."""
        output = self.open_shell().communicate("\n".join(["lock", *commands, "unlock", ""]), timeout=180)[0]
        check(says in output if says else "error:" not in output, f"{commands}: expected {says or 'success'}:\n{output[-2000:]}")
        return output


def encoded(cluster, tools, files):
    cluster.start(6, flags=["-volumeSizeLimitMB=2"])
    (volume,) = cluster.grow("cold", "-count=1")
    files.fill(volume, 20)
    cluster.run("volume encode -shards=4+2", volume)

    def is_protected():
        cluster.settle(6)
        row = cluster.row(volume)
        check([bool(replica.get("base")) for replica in row["replicas"]] == [True] * 3, f"not three thin replicas: {row}")
        files.read_all()
        files.change(files.live()[0], b"still writable")

    old = cluster.members(volume)
    new = [server for server in cluster.servers if server not in old]
    tools.shell(*(f"volume.move -volumeId={volume} -source={a.address} -target={b.address}" for a, b in zip(old, new, strict=True)))
    is_protected()
    check(cluster.members(volume) == new, "the replicas have not moved")
    tools.shell(f"volume.merge -volumeId={volume}")
    is_protected()
    tools.shell("cluster.status -files")
    tools.shell(f"volume.list -dataNode={old[0].address}", says=str(4_000_000_000 + volume))
    tools.shell(f"volumeServer.evacuate -node={old[0].address} -apply", says="weed drain")
    tools.shell(f"volume.delete -volumeId={volume} -node={new[0].address}", says=f"weed volume delete {volume}")
    tools.shell(f"volume.configure.replication -volumeId={volume} -replication=010", says=f"weed volume encode -survive=rack {volume}")
    tools.shell(f"volume.configure.replication -volumeId={volume} -replication=001")
    row = cluster.row(volume)
    check((row["replication"], row["decodedReplication"]) == ("002", "001"), f"other settings: {row}")
    cluster.join(cluster.new_server("-disk=ssd"))
    tools.shell(f"volume.move -volumeId={volume} -source={new[0].address} -target={cluster.servers[-1].address} -disk=ssd",
                says=f"weed volume decode {volume}")
    is_protected()

    cluster.run(f"export -node={old[0].address}", says=files.live()[0])
    cluster.offline("export", f"-dir={old[0].directory}", code=1, says="only shards")
    cluster.offline("compare", old[0].address, old[1].address, code=1, says="only shards")

    files.fill(volume, 20)
    cluster.run("volume vacuum")
    cluster.wait("a tail that has moved into shards", lambda: all(r["localSize"] < 20_000 for r in cluster.row(volume)["replicas"]))
    is_protected()


def fsck(cluster, tools, _):
    cluster.start(3)
    tools.start_filer()
    cluster.grow("cold", "-count=2")
    cold = tools.store(30, "collection=cold")
    cluster.run("volume encode -shards=4+2", *cold)
    tools.shell(f"fs.mergeVolumes -fromVolumeId={cold[0]} -toVolumeId={cold[1]} -apply", says=f"weed volume decode {cold[1]}")
    (volume,) = cluster.grow("warm", "-count=1")
    tools.store(5, "collection=warm")
    (holder,) = cluster.members(volume)
    shutil.copy(holder.directory / f"warm_{volume}.dat", cluster.base)
    tools.store(5, "collection=warm")
    tools.shell(PURGE)
    tools.read_all()

    tools.shell(f"volume.unmount -volumeId={volume} -node={holder.address}", "sleep 1", PURGE, says="cannot be checked")
    cluster.stop(holder)
    tools.shell(PURGE, says="cannot be checked")
    tools.shell(PURGE + " -skipEcVolumes", says="cannot be checked")
    tools.shell("volume.list", "volume.deleteEmpty -quietFor=1s -apply", "volume.check.disk -apply")
    stale = cluster.new_server()
    shutil.copy(cluster.base / f"warm_{volume}.dat", stale.directory)
    cluster.join(stale)
    tools.shell(PURGE, says="weed status")
    tools.shell("fs.verify -pruneEntries /files", says="pruned 0 entries")
    cluster.join(holder)
    tools.shell(PURGE, says="may lack files")
    tools.read_all()


def unconverted(cluster, tools, _):
    tools.start_filer()
    cluster.ask("/vol/grow?count=1&collection=cold")
    volume = tools.store(10, "collection=cold")[0]
    tools.shell(f"ec.encode -volumeId={volume} -collection=cold -force")
    cluster.exchange(cluster.weed, *cluster.servers, *cluster.masters)
    tools.read_all()
    cluster.wait("the filer's return", lambda: tools.shell("fs.verify -pruneEntries /files", says="verified 10 files, error 0"))
    tools.shell(PURGE)
    tools.read_all()
    one, other = cluster.servers[:2]
    for command in ("volume vacuum", "volume files -collection=cold"):
        cluster.run(command, code=1, says=f"weed volume encode {volume}")
    for words in (("compare", "-common", one.address, other.address), ("export", f"-dir={one.directory}")):
        cluster.offline(*words, code=1, says=f"weed volume encode {volume}")


def tiered(cluster, _, files):
    cluster.start(1)
    (server,), (kept,) = cluster.servers, cluster.grow("warm", "-count=1")
    files.fill(kept, 5)
    files.delete_some(0.2)
    server.terminate()
    cluster.stop(server)
    for name in (f"warm_{kept}", "cold_9"):
        (server.directory / f"{name}.vif").write_text(json.dumps({"version": 3, "files": [{"backendType": "s3", "key": name}]}))
    before = (server.directory / f"warm_{kept}.dat").read_bytes()
    cluster.offline("compact", f"-dir={server.directory}", kept, code=1, says="remote tier")
    for command in ("export", "index verify", "compact"):
        cluster.offline(*command.split(), f"-dir={server.directory}", code=1, says="volume.tier.download -volumeId=9")
    cluster.join(server)
    cluster.wait("the tiered volume", lambda: [entry["volume"] for entry in cluster.listed()] == [kept, 9])
    for command in ("backup -dir=backup", "export", f"export -node={server.address}", "volume verify -all", "volume vacuum",
                    f"volume verify -all -node={server.address}", "volume files 9", "collection delete -yes cold"):
        cluster.run(command, code=1, says="volume.tier.download -volumeId=9")
    cluster.offline("compare", server.address, server.directory, code=1, says="volume.tier.download -volumeId=9")
    cluster.run("collection list", says="cold")
    cluster.run("backup -dir=warm -collection=warm")
    cluster.run("volume mark -writable", kept, code=1, says="remote tier")
    for method, body in (("PUT", b"hidden"), ("DELETE", None)):
        check(b"remote tier" in files.request(method, files.live()[0], body).body, f"{method} was not refused")
    files.read_all()
    check((server.directory / f"warm_{kept}.dat").read_bytes() == before, "the data file differs from the remote one")


def pauses(cluster, tools, files):
    cluster.start(3, flags=["-vacuumIntervalSeconds=1", "-vacuumDelaySeconds=0"])
    cluster.run("volume grow -collection=kept")
    shell = tools.open_shell()
    print("lock\nvolume.vacuum.disable", file=shell.stdin, flush=True)
    cluster.wait("both notes", lambda: "holds the admin lock" in cluster.run("status", says="The automatic vacuum is off, for "))
    for flag in "-dryRun", "-yes":
        cluster.run("collection delete", flag, "kept", code=1, says="already locked by")
    shell.kill()
    cluster.wait("the end of the lock", lambda: "admin lock" not in cluster.run("status", says="vacuum is off"))
    tools.shell("volume.vacuum.enable")

    admin = tools.start("admin", cluster.master_flag, "-port={port}", "-dataDir={dir}")
    cluster.wait("the admin server", lambda: cluster.request(admin.port, "/health"))
    tools.start("worker", f"-admin={admin.address}", "-jobType=vacuum", "-workingDir={dir}", "-reconnect=1s")
    cluster.wait("the worker", lambda: cluster.run("status", says="vacuum of plain volumes is paused"))
    plain, coded = cluster.grow("cold", "-count=2")
    for volume in (plain, coded):
        files.fill(volume, 20)
    cluster.run("volume encode -shards=4+2", coded)
    for fid in files.live()[::2]:
        files.change(fid, None)

    def size(volume):
        return cluster.row(volume)["replicas"][0]["size"]
    cluster.wait("the vacuum of the encoded volume", lambda: size(coded) < 150_000)
    # The pause must outlast the time after which an absent admin server loses it.
    time.sleep(25)
    cluster.run("status", says="vacuum of plain volumes is paused")
    admin.kill()
    cluster.wait("the vacuum of the plain volume", lambda: size(plain) < 150_000 and "paused" not in cluster.run("status"))
    files.read_all()


def main():
    scenarios = {scenario.__name__: scenario for scenario in (encoded, fsck, unconverted, tiered, pauses)}
    parser = base_parser(__doc__.splitlines()[0])
    parser.add_argument("--only", default=",".join(scenarios), help="scenarios, with commas")
    options = parser.parse_args()
    (original, reason), weed = find_original(None), find_weed(options.weed)
    if not original or not private_network.enter():
        return skip("SeaweedFS's shell", reason or "no network namespace can be made")
    generator, base = random.Random(seeded(options.seed, "shell")), Path(Scratch(options, "shell").path).resolve()
    for name in options.only.split(","):
        began = time.monotonic()
        cluster = SeaweedFSCluster(weed, original, base / name) if name == "unconverted" else Cluster(weed, base / name, timeout=90)
        with contextlib.closing(cluster):
            try:
                scenarios[name](cluster, Tools(cluster, original, generator), Files(cluster, generator))
            except Fault as fault:
                fail(f"{name}: {fault}\n" + "\n".join(f"--- {node.name}\n{node.log(4)}" for node in cluster.nodes))
        say(f"{name}: passed in {time.monotonic() - began:.0f} s")


if __name__ == "__main__":
    main()
