#!/usr/bin/env python3
"""Damages the data files of two running replicas, and checks that nothing wrong is served and all of it is repaired.

    Tests/System/storage/scrub.py [--seed N]     500 damages under load, with a scrub period of a minute; about 3 minutes
    Tests/System/storage/scrub.py --latency      read latency with and without a scrub, in one run; about 100 s

The binary is WEED_BINARY. The servers use the default ports in a network namespace of this script's own.
"""

import argparse
import contextlib
import collections
import json
import os
import random
import re
import statistics
import struct
import sys
import tempfile
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
import private_network
from cells import check
from checked_files import DELETED
from ledger import Ledger
from local_cluster import Cluster

BINARY = os.path.abspath(os.environ.get("WEED_BINARY", ROOT / ".build/debug/weed"))
MASTER, SERVERS = 9333, [8080, 8081]
PERIOD, ROUNDS, DAMAGES, VOLUMES, FILES = 60, 4, 500, 4, 1200
# Every file begins with it, so that records can be found in a damaged data file.
MARKER = b"\x00scrub-test\xff"
# From the start of a record to its data: header and data size.
HEAD = 20
Record = collections.namedtuple("Record", "key start checksum end")


def scrub_status(cluster, port):
    return cluster.request(port, "/status").json()["Scrub"]


@contextlib.contextmanager
def running(base, ports, volumes, *flags):
    """Runs a cluster on the default ports, with the volumes that the query `volumes` creates."""
    with contextlib.closing(Cluster(BINARY, base, timeout=2 * PERIOD)) as cluster:
        cluster.masters = [cluster.node("master", MASTER, "-peers=none", "-vacuumIntervalSeconds=0", "-auditIntervalSeconds=5").start()]
        try:
            cluster.join(*(cluster.node("volume", port, cluster.master_flag, *flags) for port in ports))
            cluster.wait("volumes", lambda: cluster.ask(f"/vol/grow?{volumes}"))
            yield cluster
        except BaseException:
            print(*(node.log() for node in cluster.nodes), sep="\n", file=sys.stderr)
            raise


def key_of(fid):
    volume, rest = fid.split(",")
    return int(volume), int(rest[:-8], 16)


def records(data):
    """The file records of a data file, in order."""
    found = []
    for match in re.finditer(re.escape(MARKER), data):
        start = match.start() - HEAD
        key, size = struct.unpack_from(">QI", data, match.end())
        checksum = start + 16 + size
        found.append(Record(key, start, checksum, (checksum + 12) // 8 * 8 + 8))
    return found


def is_covered(record, data, place, byte):
    """Whether a new byte changes a record in a way that must be noticed.

    Padding is never served. Without a full metadata CRC, nothing covers the last-modified time, or the flags that are
    about it or about absent fields.
    """
    if not record.start <= place < record.checksum + 12:
        return False
    flags = record.start + HEAD + struct.unpack_from(">I", data, record.start + 16)[0]
    is_exempt = 0 < record.checksum - place <= 5 or place == flags and not (byte ^ data[place]) & ~0x78
    return not is_exempt or record.end - record.checksum - 12 >= 4


class Load(Ledger):
    """Clients that read half of the stored files from both servers, and write, overwrite and delete others."""

    def __init__(self, cluster, generator):
        super().__init__(cluster, generator, "replication=001")
        self.content_type, self.stored, self.changed = "x/y", [], set()
        while len(self.stored) < FILES:
            size = generator.choice([100_000, 300_000]) if generator.random() < 0.01 else generator.randrange(1, 4000)
            self.write(fid := cluster.wait("a file id", self.try_assign), size)
            check(DELETED not in self.contents[fid], f"{fid} was not stored")
            self.stored.append(fid)
        # Only the scrub can find damage in the other half.
        self.hot = sorted(self.stored)[::2]

    def locate(self, method, fid):
        """Changes go to both servers, whatever the master knows of their damage."""
        return SERVERS, {}

    def write(self, fid, size):
        length = len(MARKER) + 12 + size
        # The size field of the record: data, flags, name, type and last-modified time.
        field = 4 + length + 1 + (1 + len(self.name(fid))) + (1 + len(self.content_type)) + 5
        self.change(fid, MARKER + struct.pack(">QI", key_of(fid)[1], field) + self.random.randbytes(size), self.name(fid))

    @staticmethod
    def name(fid):
        return f"file{key_of(fid)[1]}.dat"

    def check_content(self, fid, answer, request):
        super().check_content(fid, answer, request)
        self.counts["reads"] += 1
        is_right = answer.headers.get("content-type") == self.content_type and self.name(fid) in answer.headers.get("content-disposition", "")
        check(answer.status == 404 or is_right, f"{request}: {answer.headers}")

    def read_hot(self):
        self.read_at(self.random.choice(SERVERS), [self.random.choice(self.hot)])

    def step(self):
        is_new = len(self.changed) < 50 or self.random.random() < 0.4
        if not (fid := self.try_assign() if is_new else self.random.choice(sorted(self.changed))):
            return
        if not is_new and self.random.random() < 0.5:
            self.change(fid, None)
        else:
            self.write(fid, self.random.randrange(1, 2000))
        if DELETED in self.contents[fid]:
            self.changed.discard(fid)
        else:
            self.changed.add(fid)


class Round:
    """Damage to both replicas of every volume that leaves one good copy of each file."""

    def __init__(self, cluster, load, generator):
        self.cluster, self.generator, self.kinds = cluster, generator, collections.Counter()
        self.paths = {(int(path.stem), side): path for side in (0, 1) for path in cluster.servers[side].directory.glob("*.dat")}
        self.before = {replica: path.read_bytes() for replica, path in self.paths.items()}
        self.records = {replica: records(data) for replica, data in self.before.items()}
        stored = {key_of(fid) for fid in load.stored}
        self.newest = {
            replica: {record.key: record for record in found if (replica[0], record.key) in stored}
            for replica, found in self.records.items()
        }
        self.touched = {replica: set() for replica in self.paths}
        self.to_repair = set()
        self.began = time.time()

    def damage(self, count):
        # A truncation also takes what is being written, so the other replica of that volume is left alone.
        cut = self.generator.sample(sorted({volume for volume, _ in self.paths}), 2)
        cut = [(volume, self.generator.randrange(2)) for volume in cut]
        targets = [(volume, side) for volume, side in sorted(self.paths) if (volume, 1 - side) not in cut]
        with self.paths[self.generator.choice(targets)].open("r+b") as file:
            os.pwrite(file.fileno(), b"\x07", self.generator.randrange(8))
        while self.kinds.total() < count - len(cut):
            self.overwrite(self.generator.choice(targets))
        for replica in cut:
            last = sorted(self.newest[replica].values(), key=lambda record: record.start)[-self.generator.randrange(1, 30):]
            os.truncate(self.paths[replica], self.generator.randrange(last[0].start, last[0].checksum - 5))
            self.to_repair |= {(replica, record) for record in last}
            self.kinds["truncations"] += 1

    def overwrite(self, replica):
        data, aim = self.before[replica], self.generator.choice(list(self.newest[replica].values()))
        regions = [(aim.start, aim.start + HEAD), (aim.start, aim.end), (aim.checksum - 25, aim.checksum + 12)]
        start = self.generator.randrange(*self.generator.choice(regions))
        if self.generator.random() < 0.6:
            kind, new = "flips", bytes([data[start] ^ 1 << self.generator.randrange(8)])
        else:
            kind, new = "zeroed ranges", bytes(min(self.generator.choice([8, 64, 512, 4096]), len(data) - start))
        changed = {start + index for index, byte in enumerate(new) if byte != data[start + index]}
        hit = [record for record in self.records[replica] if record.start < start + len(new) and start < record.end]
        keys = {record.key for record in hit}
        affected = [record for record in hit if any(is_covered(record, data, place, new[place - start]) for place in changed)]
        if aim not in affected or keys & (self.touched[replica] | self.touched[replica[0], 1 - replica[1]]):
            return
        with self.paths[replica].open("r+b") as file:
            os.pwrite(file.fileno(), new, start)
        self.touched[replica] |= keys
        self.to_repair |= {(replica, record) for record in affected if self.newest[replica].get(record.key) == record}
        self.kinds[kind] += 1

    def unrepaired(self):
        """What the data files still lack; the servers are not asked."""
        now = {replica: path.read_bytes() for replica, path in self.paths.items()}
        left = [(replica, "superblock") for replica, data in now.items() if not self.has_superblock(replica, data)]
        for replica, record in self.to_repair:
            original = self.before[replica][record.start : record.checksum + 12]
            found = now[replica].rfind(original[:-8])
            stamp = now[replica][found + len(original) - 8 : found + len(original)]
            if found < 0 or stamp != original[-8:] and not self.began - 1 < int.from_bytes(stamp) / 1e9 < time.time():
                left.append((replica, hex(record.key), "missing" if found < 0 else f"time {stamp.hex()}"))
        return left

    def has_superblock(self, replica, data):
        """A vacuum raises the revision by one."""
        old, new = (struct.unpack_from(">IHH", version) for version in (self.before[replica], data))
        return new in (old, (old[0], old[1] + 1, old[2]))

    def is_repaired_and_scrubbed(self):
        check(not (left := self.unrepaired()), f"unrepaired: {left}")
        volumes = [volume for port in SERVERS for volume in scrub_status(self.cluster, port)["Volumes"]]
        return all(volume.get("ScrubbedAt", 0) > self.began + 2 and "DamagedFiles" not in volume for volume in volumes)


def survive_damage(base, seed):
    print(f"seed {seed}", flush=True)
    generator, kinds = random.Random(seed), collections.Counter()
    with running(base, SERVERS, f"count={VOLUMES}&replication=001", f"-max={VOLUMES}", f"-scrubPeriodSeconds={PERIOD}") as cluster:
        load = Load(cluster, random.Random(seed))
        with load.traffic(100, load.read_hot), load.traffic(100, load.read_hot), load.traffic(20):
            for number in range(ROUNDS):
                damage = Round(cluster, load, generator)
                damage.damage(DAMAGES // ROUNDS)
                if number % 2:
                    cluster.request(MASTER, "/vol/vacuum?garbageThreshold=0.0001", "POST", b"")
                cluster.wait("the repair", damage.is_repaired_and_scrubbed)
                kinds += damage.kinds
                print(f"round {number + 1}: {len(damage.to_repair)} records repaired after {time.time() - damage.began:.0f} s", flush=True)
        # A change that fails may still take effect, so nothing is expected of that file afterwards.
        for port in SERVERS:
            load.read_at(port, [fid for fid, contents in load.contents.items() if len(contents) == 1])
        cluster.run("volume verify -all")
        cluster.run("cluster status", says=" s ago")
        assert not any("although none is damaged" in node.log(10**9) for node in cluster.nodes), "an audit raised a false alarm"
        print(f"ok: {dict(kinds)}; {len(load.acknowledged) - FILES} changes, {dict(load.counts)}")


def measure_latency(base):
    """400 MB in a period of 24 s are scrubbed at about 55 MB/s, the rate that a disk of 20 TB needs by default."""
    with running(base, SERVERS[:1], "count=1&collection=benchmark", "-max=1", "-scrubPeriodSeconds=24", "-sync=none") as cluster:
        common = ["benchmark", "-size=4096", f"-list={base}/list", "-o=json"]
        cluster.run(*common, "-n=100000", "-read=false")
        os.sync()
        rises = []
        for is_cached in (True, False):
            p99s, end = {True: [], False: []}, time.monotonic() + 42
            while time.monotonic() < end:
                if not is_cached:
                    with (cluster.servers[0].directory / "benchmark_1.dat").open("rb") as file:
                        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
                before = scrub_status(cluster, SERVERS[0])
                output = cluster.run(*common, "-write=false", f"-n={20000 if is_cached else 5000}")
                after = scrub_status(cluster, SERVERS[0])
                is_scrubbing = ["Position" in status["Volumes"][0] for status in (before, after)]
                if all(is_scrubbing) or not any(is_scrubbing) and before["BytesRead"] == after["BytesRead"]:
                    p99s[all(is_scrubbing)].append(json.loads(output)["phases"][0]["microseconds"]["p99"] / 1000)
            assert p99s[True] and p99s[False], "the scrub never paused, or never ran"
            during, without = (statistics.median(p99s[state]) for state in (True, False))
            rises.append(during / without - 1)
            print(
                f"reads from {'memory' if is_cached else 'disk'}: p99 {without:.3f} ms without a scrub "
                f"({len(p99s[False])} runs), {during:.3f} ms during one ({len(p99s[True])} runs): {rises[-1]:+.0%}"
            )
    return max(rises) <= 0.25


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32))
    parser.add_argument("--latency", action="store_true")
    options = parser.parse_args()
    if not private_network.enter():
        sys.exit("scrub: cannot create a network namespace")
    with tempfile.TemporaryDirectory(prefix="weed-scrub-") as directory:
        if not options.latency:
            survive_damage(Path(directory), options.seed)
        elif not measure_latency(Path(directory)):
            sys.exit("the p99 rose by more than 25 %")


if __name__ == "__main__":
    main()
