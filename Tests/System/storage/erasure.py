#!/usr/bin/env python3
"""Checks erasure coding with real processes: a volume's whole life under load, every feature, and faults.

The binary is WEED_BINARY. The servers use free ports on loopback. Only `full_disk` needs root.
"""

import argparse
import contextlib
import json
import os
import pty
import random
import re
import select
import shutil
import signal
import struct
import subprocess
import sys
import time
import traceback
from collections.abc import Iterator
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
from cells import Fault, check
from checked_files import Files, digest, in_parallel, real_files
from cluster import Cluster as MixedCluster
from cluster import find_original
from local_cluster import TIMEOUT, Cluster, Node
from harness import Client, Scratch, base_parser, fail, find_weed, megabytes, say, seeded, upload
from skips import skip

COLD = "collection=cold&replication=001"


def fill(cluster: Cluster, files: Files, count: int = 40, size: int = 60_000) -> int:
    """Creates a volume with two replicas and random files, of which some are deleted."""
    (volume,) = cluster.grow("cold", "-replication=001")
    for _ in range(count):
        files.add(COLD, files.random.randbytes(files.random.randint(16, size)))
    files.delete_some(0.1)
    return volume


def encode(cluster: Cluster, volume: int) -> None:
    cluster.run("volume encode -shards=4+2", volume, says="4+2 shards on")
    cluster.settle(6)


def damage(path: Path, share: float) -> None:
    with open(path, "r+b") as file:
        offset = int(path.stat().st_size * share)
        os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, offset)[0] ^ 1]), offset)


def check_spread(cluster: Cluster, volumes: list[int], parity: int) -> None:
    most = max(len(server.shards(volume)) for server in cluster.servers for volume in volumes)
    check(most <= parity, f"a server has {most} shards of one volume")


def check_plain(cluster: Cluster) -> None:
    cluster.settle(0)
    for volume in cluster.listed():
        check((volume["replication"], len(volume["copies"]), volume["takesFiles"]) == ("001", 2, True), f"not as before: {volume}")


def check_backup(cluster: Cluster, files: Files) -> None:
    """Backs up, restores into a new cluster, and compares each file with its versions during the backup."""
    directory = f"-dir={cluster.base}/backup"
    versions = files.versions_during(lambda: cluster.run("backup", directory))
    with contextlib.closing(Cluster(cluster.weed, cluster.base / "restored", cluster.timeout)) as target:
        target.start(2)
        target.run("restore", directory)
        check_plain(target)
        restored = Files(target, files.random)
        for fid, contents in versions.items():
            restored.expect(fid, contents)
        restored.read_all()
    shutil.rmtree(target.base)


def life(cluster: Cluster, files: Files, options: argparse.Namespace, servers: int, data: int, parity: int) -> None:
    """Takes real files through encoding, lost servers, vacuum, backup and decoding. No read may ever fail."""
    @contextlib.contextmanager
    def step(name: str) -> Iterator[None]:
        began = time.monotonic()
        yield
        say(f"  {name}: {time.monotonic() - began:.1f} s, then {megabytes(cluster.disk_bytes())} on disk")

    def heal() -> None:
        if options.repair_now:
            cluster.run("volume repair -all")
        cluster.settle(shards)
        check_spread(cluster, volumes, parity)

    cluster.start(servers)
    cluster.grow("cold", "-replication=001", "-count=2")
    paths = list(real_files(options.trees.split(","), int(options.megabytes * 1e6), files.random))
    with step(f"upload {len(paths)} files, {megabytes(sum(path.stat().st_size for path in paths))}"):
        fids = in_parallel(lambda path: files.add(COLD, path.read_bytes(), path.name), paths)
    volumes = sorted({int(fid.split(",")[0]) for fid in fids})
    shards = len(volumes) * (data + parity)
    plain = sum(path.stat().st_size for server in cluster.servers for path in server.directory.glob("*.dat")) / 2
    with files.load():
        with step(f"encode {megabytes(plain)} of data files"):
            cluster.run("volume encode", f"-shards={data}+{parity}", *volumes)
            cluster.settle(shards)
        check_spread(cluster, volumes, parity)
        say(f"  the disks hold {cluster.disk_bytes() / plain:.3f} times the data files, indexes included")
        stored = sum(volume["diskBytes"] for volume in cluster.listed(*volumes))
        check(stored < (1.15 + parity / data) * plain + 2e6, f"shards and replicas take {stored} bytes")
        with files.excusing("changes"):
            if servers > 3:
                with step("destroy a server, rebuild"):
                    cluster.destroy(cluster.fullest())
                    heal()
            with step("destroy a server, read everything"):
                cluster.destroy(cluster.fullest())
                cluster.run("status", code=1, says="shard")
                files.read_all()
            with step("add empty servers, become healthy"):
                cluster.add(servers - len(cluster.servers))
                heal()
        with step("delete a third, vacuum"):
            before = {path.name: path.stat().st_size for path in cluster.shards()}
            files.delete_some(1 / 3)
            cluster.run("volume vacuum -garbageThreshold=0.001", *volumes)
            cluster.settle(shards)
            check(sum(path.stat().st_size for path in cluster.shards()) < sum(before.values()), "the vacuum freed nothing")
        cluster.run("volume verify -all", says=f"{shards} shards verified")
        with step("back up, restore elsewhere, compare"):
            check_backup(cluster, files)
        with step("decode"):
            cluster.run("volume decode -all")
            check_plain(cluster)
    files.read_all()
    cluster.close()
    say(f"  peak memory: master {megabytes(cluster.nodes[0].peak)}, "
        f"volume servers {', '.join(megabytes(node.peak) for node in cluster.nodes[1:])}")


def five_servers(cluster: Cluster, files: Files, options: argparse.Namespace) -> None:
    life(cluster, files, options, servers=5, data=10, parity=4)


def three_servers(cluster: Cluster, files: Files, options: argparse.Namespace) -> None:
    life(cluster, files, options, servers=3, data=4, parity=2)


def reads(cluster: Cluster, files: Files, _: argparse.Namespace) -> None:
    """Ranges, chunks, thumbnails, listings and exports are as before, also around a lost server."""
    cluster.start(3)
    volume, data = fill(cluster, files), files.random.randbytes(2_500_000)
    large, picture = files.add(COLD, data), files.add(COLD, (ROOT / "docs/images/status.png").read_bytes(), "status.png")
    (cluster.base / "chunked").write_bytes(data)
    chunked = json.loads(cluster.run("upload -maxMB=1 -collection=cold -replication=001", "chunked"))[0]["fid"]
    files.expect(chunked, {digest(data)})

    def resizes(width: int) -> bool:
        return files.request("GET", picture, query=f"?width={width}").body[16:20] == struct.pack(">I", width)

    def contents() -> object:
        shutil.rmtree(cluster.base / "export", ignore_errors=True)
        cluster.run("export -o=export/ -fileNameFormat={{.Key}}")
        headers = files.request("GET", large).headers
        return ({path.name: digest(path.read_bytes()) for path in (cluster.base / "export").iterdir()},
                sorted(cluster.run("volume files", volume).splitlines()), headers["etag"], headers["last-modified"])

    def compare(width: int) -> None:
        files.read_all()
        for fid in (large, chunked):
            for first, last in ((0, 0), (4090, 4100), (999, 2_200_000), (2_499_990, 2_499_999)):
                answer = files.request("GET", fid, headers={"Range": f"bytes={first}-{last}"})
                check((answer.status, answer.body) == (206, data[first:last + 1]), f"{fid}, {first}-{last}: {answer.status}")
        check(resizes(width) == has_images, "the thumbnail has the wrong width")
        check(contents() == before, "the export, the listing or the headers have changed")

    before, has_images = contents(), resizes(30)
    if not has_images:
        skip("thumbnails of encoded volumes", "libvips is not installed")
    encode(cluster, volume)
    compare(40)
    for fid in (large, chunked):
        files.change(fid, None)
        files.read(fid)
        cluster.run("volume files -deleted -within=1h", volume, says=fid)
        cluster.run("undelete", fid)
        files.expect(fid, {digest(data)})
        files.read(fid)
    # The restored files are in the tails, and a vacuum moves them into shards again.
    cluster.run("volume vacuum -garbageThreshold=0", volume)
    cluster.settle(6)
    before = contents()
    cluster.stop(cluster.fullest())
    compare(50)
    cluster.run("volume replication -yes 001", volume, says="encode -survive")
    cluster.run("volume repair", volume, says="too many in one place")


def commands(cluster: Cluster, files: Files, _: argparse.Namespace) -> None:
    """The admin commands, pages and metrics describe an encoded volume correctly."""
    metrics = cluster.free_port()
    cluster.start(4, flags=[f"-metricsPort={metrics}"])
    volume = fill(cluster, files)
    cluster.run("volume encode -all", says="no full volume")
    cluster.run("volume encode", 99, code=1, says="volume 99: not encoded")
    cluster.run("volume encode -dryRun", volume, says="would be encoded as 10+4")
    check(not cluster.shards() and not cluster.listed("-state=encoded"), "the dry run encoded the volume")
    check("10+4" in json.loads(cluster.run("volume encode -o=json", volume))[0]["result"], "the default is not 10+4")
    cluster.settle(14)
    encode(cluster, volume)
    before = {path.name: path.read_bytes() for path in cluster.shards()}
    cluster.run("volume encode", volume, says="4+2")
    cluster.run("volume decode -dryRun", volume, says="would be decoded to replication 001")
    cluster.run("volume replication -yes 000", volume, code=1, says="weed volume decode")
    cluster.run("volume replication -collection=cold 001", says="skipping erasure-coded volumes")
    cluster.run("volume forget", volume, code=1)
    cluster.run("volume delete -yes -unlistedShards", volume, code=1, says="no connected server has an unlisted shard")
    cluster.run("status", says="4+2")
    for server in cluster.servers:
        cluster.run("volume list", f"-node={server.address}", says="4+2 on 4 servers")
        check(b"shard" in cluster.request(server.port, "/ui/index.html").body.lower(), "a server's page omits its shards")
    check(json.loads(cluster.run("collection list -o=json"))[0]["files"] == len(files.live()), "the collection's files are miscounted")
    check(b"4+2" in cluster.request(cluster.leader().port, "/").body, "the status page omits the ratio")

    for index, path in enumerate(cluster.shards()[:3]):
        damage(path, (index + 1) / 4)
    check(cluster.run("volume verify", volume, code=1, says="3 of 6 shards").count("is damaged") == 3, "verify did not name three shards")
    files.read_all()
    cluster.settle(6)
    check({path.name: path.read_bytes() for path in cluster.shards()} == before, "the shards are not as they were")

    (spare,) = set(cluster.servers) - set(cluster.members(volume))
    cluster.stop(spare)
    cluster.run("volume verify", volume, code=1, says="is missing")
    cluster.run("volume list -state=missing", says="missing")
    slots = re.findall(rb"weed_volume_slots_used_ratio\{.*\} (.*)", cluster.request(metrics, "/metrics").body)
    check([float(share) for share in slots] == [1 / 40] * 3, f"a thin replica and its shards take {slots} of 40 slots")
    cluster.wait("the metric", lambda: re.search(rb'issue="shardsMissing"\} 1', cluster.request(metrics, "/metrics").body))
    cluster.run("volume repair -dryRun -all", says="would be repaired")
    cluster.run("volume repair -all", says="with all 4+2 shards")
    cluster.join(spare)
    cluster.settle(6)

    cluster.run("backup -dir=backup")
    fid = files.live()[0]
    content = files.contents[fid]
    files.change(fid, None)
    cluster.run("backup -dir=backup", says="incremental")
    cluster.run("restore -dir=backup -generation=1 -missing", says="1 restored")
    files.expect(fid, content)
    files.read_all()
    cluster.run("volume delete -yes", volume)
    cluster.settle(0)
    cluster.run("restore -dir=backup -generation=1")
    check_plain(cluster)
    encode(cluster, volume)
    files.read_all()
    cluster.run("collection delete -yes cold")
    cluster.settle(0)


def moves(cluster: Cluster, files: Files, _: argparse.Namespace) -> None:
    """Thin replicas and shards move under load, and a drain never reports a server with shards as empty."""
    cluster.start(3, flags=["-volumeSizeLimitMB=8"])
    volume, first = fill(cluster, files, size=200_000), cluster.servers[0]
    encode(cluster, volume)
    with files.load():
        cluster.run("drain -dryRun", first.address, code=1, says="2 shards would be moved")
        cluster.run("drain -timeout=1", first.address, code=1, says="not safe to remove")
        files.delete_some(0.1)
        cluster.run("volume vacuum -garbageThreshold=0", volume, code=1, says="4+2 needs 3 servers")
        cluster.add(1)
        cluster.run("drain", first.address, says="safe to remove")
        check(not first.shards() and not list(first.directory.glob("*.dat")), "the drained server is not empty")
        cluster.run("drain -stop", first.address)
        cluster.run("volume move", f"-from={cluster.servers[1].address}", f"-to={first.address}", volume)
        check(next(first.directory.glob("*.dat")).read_bytes()[0] == 0x83, "the moved replica is not thin")
        cluster.run("cluster balance -now")
        cluster.wait("a shard on the empty server", first.shards)
        cluster.settle(6)
    check_spread(cluster, [volume], 2)
    files.read_all()


def growth(cluster: Cluster, files: Files, _: argparse.Namespace) -> None:
    """Protection follows the servers up and down, and the failure domain outlives the master."""
    def await_protection(**losses: int) -> None:
        cluster.wait(f"protection {losses}", lambda: losses.items() <= cluster.row(volume)["survives"].items())
        cluster.settle(6)

    # The servers that join make three machines, for which status wants a choice.
    cluster.start(2, flags=["-defaultReplication=000"])
    volume = fill(cluster, files, count=10)
    cluster.run("volume encode -shards=3+3", volume)
    await_protection(servers=1, hosts=0, racks=0)
    cluster.run("volume encode -survive=rack", volume, code=1, says="needs 2 racks")
    cluster.join(*(cluster.new_server(f"-rack={rack}", f"-hostId={rack}") for rack in "abbb"))
    await_protection(servers=3)
    cluster.run("status", says="survive the loss of 3 servers")
    cluster.run("volume encode -survive=rack", volume)
    cluster.masters[0].kill()
    shutil.rmtree(cluster.masters[0].directory)
    cluster.masters[0].start()
    cluster.await_servers()
    await_protection(servers=3, hosts=1, racks=1)
    row = cluster.row(volume)
    check((row["failureDomain"], row["decodedReplication"]) == ("rack", "001"), f"the new master has {row}")
    for server in cluster.servers[:3:-1]:
        cluster.run("drain", server.address, says="on the remaining")
        cluster.destroy(server)
    await_protection(servers=1, racks=1)
    files.read_all()


def salvage(cluster: Cluster, files: Files, _: argparse.Namespace) -> None:
    """With too few shards, export and backup save every readable file, and no better generation is lost."""
    def check_export(name: str, *source: str) -> None:
        cluster.offline("export", *source, f"-o={name}/", code=1)
        saved = {digest(path.read_bytes()) for path in (cluster.base / name).rglob("*") if path.is_file()}
        check(saved == readable, f"{name} has {len(saved)} files, and {len(readable)} are readable")

    cluster.start(3)
    volume = fill(cluster, files)
    encode(cluster, volume)
    files.delete_some(0.1)
    for name in ("whole", "resumed"):
        cluster.run("backup -generations=1", f"-dir={name}")
    # Without the record of its generation, the next run takes the same number, as after an interruption.
    for path in (cluster.base / "resumed").rglob("1.json"):
        if '"started"' in path.read_text():
            path.unlink()
    # The first and the last page of the volume are among the lost ones.
    lost = [path for path in cluster.shards() if path.suffix in (".s00", ".s03", ".s04")]
    servers = cluster.servers
    for server in servers:
        cluster.stop(server)
    for path in lost:
        path.unlink()
    cluster.join(*servers)
    cluster.wait("a readable file", lambda: any(files.request("GET", fid).status == 200 for fid in files.live()))
    readable = {digest(answer.body) for fid in files.live() if (answer := files.request("GET", fid)).status == 200}
    check(len(readable) < len(files.live()), "no file is lost")
    check_export("export", cluster.master_flag)
    cluster.run("backup -dir=partial", code=1, says="backed up in part")
    check_export("export-of-backup", "-dir=partial")
    cluster.run("backup -dir=whole", says="unchanged")
    for _run in range(2):
        cluster.run("backup -dir=whole -full", code=1, says="backed up in part")
    cluster.run("backup -dir=resumed -full", code=1, says="is kept instead")
    cluster.offline("export", "-dir=resumed")
    cluster.run("restore -dir=whole -generation=2 -overwrite")
    files.read_all()
    cluster.run("backup -dir=partial", says="is complete")


def offline(cluster: Cluster, files: Files, _: argparse.Namespace) -> None:
    """Tools that need a replica's files refuse a thin one, and none of them harms it."""
    cluster.start(3)
    volume, server = fill(cluster, files), cluster.servers[0]
    encode(cluster, volume)
    files.delete_some(0.2)
    cluster.offline("compare", server.address, cluster.servers[1].address, says="identical")
    cluster.grow("plain", "-replication=002")
    cluster.stop(server)
    place = [f"-dir={server.directory}", "-collection=cold", f"-volumeId={volume}"]
    cluster.offline("index", "stats", *place)
    cluster.offline("export", *place, "-o=files.tar", code=1, says="erasure-coded")
    cluster.offline("compare", server.directory, cluster.servers[0].address, code=78, says="erasure-coded")
    for command in ("fix", "compact"):
        cluster.offline(command, *place, code=78, says="weed volume decode")
    only_shards = cluster.base / "only-shards"
    only_shards.mkdir()
    shutil.copy(server.shards()[0], only_shards)
    for words, result in (([place[0], "-force"], "revision: 1"), ([place[0], "-force", "-dryRun"], "would keep"), ([f"-dir={only_shards}"], "no matching")):
        check(result in cluster.offline("compact", *words, says="skipped the erasure-coded"), f"compact {words} does not say {result}")
    (data := server.directory / f"cold_{volume}.dat").rename(aside := cluster.base / "aside")
    for words in ["compact"], ["index", "export"]:
        cluster.offline(*words, place[0], code=1, says=f"cold_{volume}.dat is missing")
    aside.rename(data)
    cluster.join(server)
    cluster.settle(6)
    cluster.offline("compare", server.address, cluster.servers[0].address, says="identical")
    files.read_all()


def expiry(cluster: Cluster, files: Files, _: argparse.Namespace) -> None:
    """Files in shards expire, and the shards go with their volume."""
    cluster.start(3)
    (volume,) = cluster.grow("cold", "-replication=001", "-ttl=1m")
    fid = files.add(f"{COLD}&ttl=1m", files.random.randbytes(100_000))
    encode(cluster, volume)
    files.read(fid)
    cluster.wait("the file to expire", lambda: cluster.request(cluster.servers[0].port, f"/{fid}").status == 404)
    cluster.settle(0)


def policy(cluster: Cluster, files: Files, _: argparse.Namespace) -> None:
    """The masters encode a full, quiet volume, and no other."""
    cluster.start(3, flags=["-volumeSizeLimitMB=1", "-encodeAfterSeconds=2", "-encodeShards=4+2"])
    fill(cluster, files, count=5)
    (full,) = cluster.grow("full")
    files.add("collection=full", files.random.randbytes(1_100_000))
    cluster.settle(6)
    check([volume["volume"] for volume in cluster.listed("-state=encoded")] == [full], "the wrong volume was encoded")
    files.read_all()


def space(cluster: Cluster, files: Files, _: argparse.Namespace) -> None:
    """The masters skip a volume of tiny files, and commands tell its size on disk with the indexes."""
    cluster.start(3, flags=["-volumeSizeLimitMB=4", "-encodeAfterSeconds=1", "-encodeShards=4+2"])
    (tiny,) = cluster.grow("tiny", "-replication=001")
    port = cluster.members(tiny)[0].port
    in_parallel(lambda key: check(cluster.request(port, f"/{tiny},{key:06x}00000001", "PUT", bytes(200)).status == 201, "an upload"),
                range(1, 16_001))
    cluster.wait("the heartbeats", lambda: all(replica["files"] == 16_000 for replica in cluster.row(tiny)["replicas"]))
    # This volume is encoded after the policy has had its chance with the other.
    (full,) = cluster.grow("full", "-replication=001")
    time.sleep(6)
    files.add("collection=full&replication=001", files.random.randbytes(4_200_000))
    cluster.settle(6)
    check([volume["volume"] for volume in cluster.listed("-state=encoded")] == [full], "the wrong volume was encoded")
    plan = cluster.ask(f"/vol/plan?kind=encode&shards=4%2B2&volumeId={tiny}")["plan"]
    check(plan["diskBytesAfter"] > plan["diskBytesBefore"], f"the volume would shrink: {plan}")
    cluster.run("volume encode -dryRun -shards=4+2", tiny, says=" on disk instead of ")
    cluster.run("volume encode -all -shards=4+2", says=f"volume {tiny}: 4+2")
    cluster.settle(12)
    used = sum(path.stat().st_blocks * 512 for server in cluster.servers for path in server.directory.glob("tiny_*"))
    for name, told in ("the plan", plan["diskBytesAfter"]), ("the listing", cluster.listed(tiny)[0]["diskBytes"]):
        say(f"  {name} says {told / used:.2f} times what the disks hold")
        check(0.9 < told / used < 1.05, f"{name} says {told} bytes, and the disks hold {used}")


def progress(cluster: Cluster, files: Files, _: argparse.Namespace) -> None:
    """Each long step shows its progress and the time left, in `weed jobs` and in the waiting command."""
    def watch(command: str, *steps: str) -> None:
        terminal, other_end = pty.openpty()
        words = [cluster.weed, *command.split(), cluster.master_flag, str(volume)]
        with subprocess.Popen(words, stdout=other_end, stderr=other_end, env={"TERM": "xterm", "COLUMNS": "200"}) as process:
            shown, listed = b"", ""
            while process.poll() is None:
                listed += cluster.run("jobs")
                while select.select([terminal], [], [], 0.1)[0] and len(piece := os.read(terminal, 1 << 16)):
                    shown += piece
                    if b"\r" in piece:
                        break
        os.close(terminal)
        os.close(other_end)
        check(process.returncode == 0, f"{command}: {shown[-300:]!r}")
        for step in steps:
            for text in listed, shown.decode(errors="replace"):
                check(bool(re.search(step + r", [^,]+ left in this step", text)), f"{command} does not show {step}: {text[-600:]!r}")
        check(bool(steps or re.search(rb" [1-8]\d%.* left", shown)), f"{command} shows no progress: {shown[-600:]!r}")

    cluster.start(0)
    cluster.join(*(cluster.new_server("-maintenanceMBps=2") for _ in range(3)))
    (volume,) = cluster.grow("cold")
    for _number in range(200):
        files.add("collection=cold", files.random.randbytes(90_000))
    files.delete_some(0.05)
    cluster.wait("a heartbeat", lambda: cluster.row(volume)["replicas"][0]["size"] > 18_000_000)
    watch("volume verify")
    vacuum = cluster.spawn("volume", "vacuum", "-garbage=0", cluster.master_flag, volume)
    (copy,) = cluster.wait("a compaction", lambda: list(cluster.base.glob("volume-*/*.cpd")))
    cluster.run("jobs", f"-stop={cluster.active_jobs()[0]['id']}")
    cluster.finish(vacuum, 1, "the job was stopped")
    cluster.wait("the stopped vacuum to remove its copy", lambda: not copy.exists())
    watch("volume vacuum -garbage=0", r"compact, \d+ %")
    watch("volume move", r"copy, \d+ %", r"verify, \d+ %")
    watch("volume replication 001", r"copy, \d+ %")
    watch("volume encode -shards=4+2", r"writeShards, \d+ %", r"rebase, \d+ %")
    watch("volume decode", r"rebase, \d+ %", r"verify, \d+ %")
    files.read_all()


def secure(cluster: Cluster, files: Files, _: argparse.Namespace) -> None:
    """Every job works with TLS and tokens, and files in shards still need their tokens."""
    cluster.secure()
    cluster.start(4)
    volume = fill(cluster, files)
    encode(cluster, volume)
    for server in cluster.servers:
        for method in ("GET", "DELETE"):
            check(cluster.request(server.port, f"/{files.live()[0]}", method).status == 401, f"{method} needs no token")
    files.delete_some(0.3)
    cluster.destroy(cluster.members(volume)[0])
    files.read_all()
    for command in ("volume repair", "volume vacuum -garbageThreshold=0", "volume verify", "export -o=files.tar"):
        cluster.run(command, volume)
    check_backup(cluster, files)
    cluster.run("volume decode", volume)
    check_plain(cluster)
    files.read_all()


def kills(cluster: Cluster, files: Files, options: argparse.Namespace) -> None:
    """The leader, a volume server or the command dies during each kind of job."""
    cluster.start(4, masters=3)
    volume = fill(cluster, files, size=300_000)
    # The first encode of a cluster is refused while a master is down, because its release is unknown.
    encode(cluster, volume)
    cluster.run("volume decode", volume)
    jobs = (("encode -shards=4+2", 6), ("vacuum -garbageThreshold=0", 6), ("decode", 0))
    with files.load(), files.excusing("reads", "changes"):
        for victim in ("leader", "server", "command") * options.rounds:
            for job, shards in jobs:
                files.change(files.random.choice(files.live()), files.random.randbytes(150_000))
                leader, steps, wanted = cluster.leader(), [], files.random.randint(1, 4)
                command = cluster.spawn("volume", *job.split(), cluster.master_flag, volume)
                while command.poll() is None and len(steps) < wanted:
                    steps += [active["step"] for active in cluster.active_jobs() if active.get("step") not in (None, *steps[-1:])]
                    time.sleep(0.002)
                say(f"  {job}: the {victim} dies {f'in step {steps[-1]}' if len(steps) >= wanted else 'afterwards'}")
                if victim == "leader":
                    leader.kill()
                    cluster.leader()
                    leader.start()
                elif victim == "server":
                    cluster.stop(server := files.random.choice(cluster.servers))
                    cluster.join(server)
                else:
                    command.send_signal(signal.SIGINT)
                # Encode and decode outlive an election, and their jobs outlive the command.
                cluster.finish(command, code=0 if victim == "leader" and "vacuum" not in job else None)
                if victim == "server":
                    cluster.wait("the repeated command", lambda job=job: cluster.run(f"volume {job}", volume))
                cluster.settle(shards)
                files.read_all()
    check_plain(cluster)
    files.read_all()


def stalled(cluster: Cluster, files: Files, _: argparse.Namespace) -> None:
    """Reads go around a server that hangs, without waiting for the leader to notice."""
    cluster.start(4)
    volume = fill(cluster, files)
    encode(cluster, volume)
    for server in list(cluster.servers):
        cluster.servers.remove(server)
        server.pause()
        began = time.monotonic()
        files.read_all()
        say(f"  all files read in {time.monotonic() - began:.1f} s without shards {[path.suffix for path in server.shards()]}")
        server.resume()
        cluster.servers.append(server)
    cluster.settle(6)
    cluster.run("volume verify", volume)


def shutdown(cluster: Cluster, files: Files, _: argparse.Namespace) -> None:
    """A server that sends shards to hung peers still stops after its grace period, and the encode can be repeated."""
    cluster.start(0)
    cluster.join(*(cluster.new_server("-maintenanceMBps=40") for _ in range(3)))
    (volume,) = cluster.grow("cold")
    for _number in range(30):
        files.add("collection=cold", files.random.randbytes(4 << 20))
    (source,) = cluster.members(volume)
    receivers = [server for server in cluster.servers if server is not source]
    command = cluster.spawn("volume", "encode", "-shards=4+2", cluster.master_flag, volume)
    cluster.wait("the first shards", lambda: all(any(server.directory.glob("cold_*.tmp")) for server in receivers))
    for server in receivers:
        server.pause()
    # The systemd units kill a server after 60 s.
    check(source.terminate(60) == 0, "the server did not stop by itself")
    for server in receivers:
        server.resume()
    cluster.finish(command, code=1)
    source.start()
    cluster.await_servers()
    cluster.settle(0)
    encode(cluster, volume)
    files.read_all()


def full_disk(cluster: Cluster, files: Files, _: argparse.Namespace) -> None:
    """An encode that finds a disk full leaves the replicas alone, and works once there is room."""
    if subprocess.run(["unshare", "--mount", "true"], capture_output=True).returncode:
        return skip("encoding onto a full disk", "it needs a mount namespace")
    cluster.start(2, flags=["-volumeSizeLimitMB=8"])
    volume, small = fill(cluster, files), cluster.new_server()
    small.words = ["unshare", "--mount", "sh", "-c", 'mount -t tmpfs -o size=128m none "$0" && exec "$@"', str(small.directory), *small.words]
    cluster.join(small)
    small.directory = Path(f"/proc/{small.pid}/root{small.directory}")
    # The leader learns of this only with the next heartbeat, so it usually starts the job.
    with open(small.directory / "ballast", "wb") as ballast:
        os.posix_fallocate(ballast.fileno(), 0, shutil.disk_usage(small.directory).free - 100_000)
    say("  " + cluster.run("volume encode -shards=4+2", volume, code=1, says="not encoded").splitlines()[0])
    files.read_all()
    (small.directory / "ballast").unlink()
    check_plain(cluster)
    cluster.wait("room for the shards", lambda: cluster.run("volume encode -shards=4+2", volume))
    cluster.settle(6)
    files.read_all()


def few_servers(cluster: Cluster, files: Files, _: argparse.Namespace) -> None:
    """A ratio that one lost server would destroy is refused with one that fits, and the last server can still decode."""
    cluster.start(1)
    (volume,) = cluster.grow("cold")
    files.add("collection=cold", files.random.randbytes(100_000))
    for ratio, advice in (("1+1", "server"), ("4+2", "server"), ("10+4", "4+2")):
        for flags in ("", "-dryRun", "-force"):
            cluster.run(f"volume encode -shards={ratio} {flags}", volume, code=1, says=advice)
        cluster.settle(0)
        cluster.add(1)
    cluster.run("volume encode -shards=2+2", volume)
    # The rebuilds leave enough shards on the last server, where the advice of status must still work.
    last = cluster.members(volume)[0]
    for server in [server for server in cluster.servers if server is not last]:
        cluster.destroy(server)
        cluster.run("volume repair", volume, code=None)
    advice = cluster.wait("the remedy", lambda: cluster.run("status", code=1, says="volume replication 000"))
    for command in re.findall(r"`weed (volume (?:accept|replication) .*?)`", advice):
        cluster.offline(*command.split())
    cluster.run("volume decode", volume, says="replication 000")
    files.read_all()


def disasters(cluster: Cluster, files: Files, _: argparse.Namespace) -> None:
    """Without enough shards nothing claims success, and the documented remedies bring the files back."""
    def lose(pattern: str, servers: list[Node]) -> None:
        for server in servers:
            cluster.stop(server)
            for path in server.directory.glob(pattern):
                path.unlink()
        cluster.join(*servers)

    cluster.start(3)
    volume = fill(cluster, files)
    encode(cluster, volume)
    cluster.run("backup -dir=backup")

    lose("cold_*.dat", cluster.servers)
    cluster.wait("the remedy", lambda: cluster.run("status", code=1, says="decode -force"))
    cluster.run("volume decode", volume, code=1, says="-force")
    cluster.run("volume decode -force", volume)
    cluster.wait("both replicas", lambda: cluster.run("volume repair", volume))
    files.read_all()
    if cluster.shards():
        cluster.run("volume delete -yes -unlistedShards", volume, code=None)
    check_plain(cluster)

    encode(cluster, volume)
    lose("*.s0[012]", cluster.servers)
    with files.excusing("reads"):
        files.read_all()
    cluster.wait("the remedy", lambda: cluster.run("status", code=1, says="decode -force"))
    cluster.join(other := cluster.new_server())
    cluster.run("drain", other.address)  # This also waits until the catalog knows the server.
    cluster.stop(other)
    for flags in ("-dryRun", ""):
        cluster.run(f"cluster forget {flags}", other.address, code=1, says="may have shards")
    for command in ("volume verify", "volume repair", "volume decode", "backup -dir=other", "export -o=files.tar"):
        cluster.run(command, volume, code=1)
    cluster.run("volume decode -force -dryRun", volume, says="too few left: files that cannot be read would be given up")
    cluster.run("volume decode -force", volume, says="files given up")
    cluster.run("volume verify", volume, code=1, says="damaged")
    with files.excusing("reads"):
        files.read_all()
    cluster.run("restore -dir=backup -missing -overwrite")
    files.read_all()

    cluster.settle(0)
    encode(cluster, volume)
    lose("cold_*", cluster.servers)
    cluster.run("restore -dir=backup -replaceLost")
    cluster.settle(0)
    check_plain(cluster)
    files.read_all()


def unconverted(cluster: Cluster, files: Files, _: argparse.Namespace) -> None:
    """No command overlooks a volume in SeaweedFS's shards, and encode and decode convert it."""
    original, reason = find_original(None)
    if not original:
        return skip("volumes in SeaweedFS's shards", reason)
    earlier = MixedCluster(str(cluster.base / "seaweedfs"), cluster.weed, original)
    earlier.start_master("go")
    port, master = earlier.start_volume("go"), f"-master={earlier.address}"
    for volume, collection in enumerate(("cold", "warm", "cold", "gone"), 1):
        cluster.offline("volume", "grow", master, f"-collection={collection}")
        fid, data = f"{volume},01637037d6", files.random.randbytes(50_000)
        check(upload(Client(port), fid, data).status == 201, "SeaweedFS refused an upload")
        if volume <= 2:
            files.expect(fid, {digest(data)})
        cluster.offline("backup", master, "-dir=earlier", volume)
        earlier.shell(f"ec.encode -volumeId={volume} -collection={collection} -force")
    cluster.offline("backup", master, "-dir=other", code=1, says="volume 4: not backed up")
    for process in earlier.processes:
        process.kill()

    cluster.start(2)
    holder = cluster.new_server()
    shutil.copytree(cluster.base / "seaweedfs/volume-0-go", holder.directory, dirs_exist_ok=True)
    (holder.directory / "cold_3.ec13").unlink()
    cluster.join(holder)
    cluster.wait("the volumes", lambda: len(cluster.listed("-state=unconverted")) == 4)
    files.read_all()
    cluster.run("volume list", says="in SeaweedFS's shards")
    cluster.run("collection list", says="warm")
    cluster.wait("the advice", lambda: cluster.run("status", code=None, says="weed volume encode"))
    for command in ("backup -dir=backup", "backup -dir=backup -dryRun", "backup -dir=backup -collection=cold", "restore -dir=earlier",
                    "export -o=files.tar", "export -o=files.tar -dryRun", f"export -node={holder.address}", "volume verify -all",
                    "volume verify -collection=cold", "volume files 1", "volume repair 1", "volume vacuum 1", "volume replication 001 1",
                    f"drain -dryRun {holder.address}"):
        cluster.run(command, code=1, says="weed volume encode 1")
    cluster.run("volume repair -all", code=1, says="weed volume encode 3")
    cluster.run("volume delete 3", code=1, says="not counted")
    cluster.run("volume delete -yes 3")
    cluster.run("collection delete -yes gone")
    cluster.run("volume decode -collection=warm", says="volume 2: replication")
    cluster.run("volume encode -all -shards=4+2 -dryRun", says="volume 1: would be encoded")
    cluster.run("volume encode -all -shards=4+2", says="volume 1: 4+2")
    cluster.settle(6)
    check(not list(holder.directory.glob("*.ec*")), "some of SeaweedFS's files are left")
    files.read_all()
    cluster.run("backup -dir=backup")


SCENARIOS = {scenario.__name__: scenario for scenario in (
    five_servers, three_servers, reads, commands, moves, growth, offline, expiry, policy, space, progress, secure, kills,
    stalled, shutdown, full_disk, few_servers, disasters, salvage, unconverted)}


def main() -> None:
    parser = base_parser(__doc__)
    parser.add_argument("--only", default=",".join(SCENARIOS), help="comma-separated scenarios (default: %(default)s)")
    parser.add_argument("--megabytes", type=float, default=1000, help="real files for five_servers and three_servers (default: 1000)")
    parser.add_argument("--trees", default="/usr/share,/usr/lib", help="where the real files come from (default: %(default)s)")
    parser.add_argument("--repair-now", action="store_true", help="run `weed volume repair` instead of waiting for the repair delay")
    parser.add_argument("--rounds", type=int, default=3, help="rounds of nine kills (default: 3)")
    parser.add_argument("--timeout", type=float, default=TIMEOUT, help="seconds for each command or condition")
    options = parser.parse_args()
    names = options.only.split(",")
    if unknown := set(names) - set(SCENARIOS):
        parser.error(f"unknown scenarios: {', '.join(unknown)}")
    weed, seed, base = find_weed(options.weed), seeded(options.seed, "erasure"), Path(Scratch(options, "erasure").path).resolve()
    failed = []
    for name in names:
        say(name)
        with contextlib.closing(Cluster(weed, base / name, options.timeout)) as cluster:
            files, began = Files(cluster, random.Random(f"{seed} {name}")), time.monotonic()
            try:
                SCENARIOS[name](cluster, files, options)
                say(f"  passed in {time.monotonic() - began:.0f} s: {', '.join(f'{n} {kind}' for kind, n in files.counts.items())}")
            except (Fault, OSError) as fault:
                failed.append(name)
                lines = [frame.lineno for frame in traceback.extract_tb(fault.__traceback__)[1:] if frame.filename == __file__]
                say(f"  FAILED at lines {lines}: {fault}\n" + "\n".join(f"--- {node.name}\n{node.log(4)}" for node in cluster.nodes))
        if not options.keep:
            shutil.rmtree(cluster.base)
    if failed:
        fail(", ".join(failed))


if __name__ == "__main__":
    main()
