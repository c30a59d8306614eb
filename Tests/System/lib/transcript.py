"""A day of an operator at the original's shell: the same words to a cluster of ours and to one of the
original, whose answers are compared line by line; part of Tests/System/interop."""

import difflib
import random
import re
import time
from concurrent.futures import ThreadPoolExecutor

from cells import Fault, check
from harness import LOOPBACK, Client, upload

# {a} and {b} are volume servers; volume 1 has two copies, volume 2 one on {a}
DAY = """
cluster.check
cluster.ps
cluster.status
cluster.raft.ps
collection.list
volume.list
volume.list -collectionPattern single
volume.mark -node {a} -volumeId 1 -readonly
volume.list -volumeId 1
volume.mark -node {a} -volumeId 1 -writable
volume.list -volumeId 1
volume.grow -collection single -count 2 -dataNode {a}
volume.vacuum -garbageThreshold 0.01 -collection pairs
volume.vacuum.disable
volume.vacuum.enable
volume.balance -collection single
volume.balance -collection single -apply
volume.fix.replication
volume.configure.replication -volumeId 2 -replication 001; sleep 1; volume.fix.replication -apply
volume.check.disk -volumeId 1 -apply
volume.delete -node {b} -volumeId 1
volume.fix.replication -apply
volume.unmount -node {a} -volumeId 1
volume.mount -node {a} -volumeId 1
volume.scrub -node {a} -mode full
volume.deleteEmpty -quietFor 1s
collection.delete -collection single
volumeServer.evacuate -node {a} -skipNonMoveable
volumeServer.state -nodes {a}
volume.copy -source {a} -target {b} -volumeId 77
volume.mark -node {a} -volumeId 77 -readonly
volume.frobnicate
collection.delete -collection single -apply
collection.list
volumeServer.leave -node {b} -apply
volume.list
""".strip().splitlines()


class Transcript:
    """Cells that the trial takes over; it brings `cluster`, `cell`, `stop` and `rng`."""

    def transcript(self):
        clusters = {kind: self.cluster() for kind in ("go", "ours")}
        seed = self.rng.getrandbits(64)
        for kind, cluster in clusters.items():
            cluster.start_master(kind)
            for _ in "ab":
                cluster.start_volume(kind)
        with ThreadPoolExecutor() as pool:
            days = {
                kind: pool.submit(self.day, cluster, random.Random(seed))
                for kind, cluster in clusters.items()
            }
        for number, command in enumerate(DAY):
            name = f"the shell says the same: {command.format(a='a', b='b')}"
            self.cell(name, lambda: self.same_words(number, days), clusters["ours"])
        for cluster in clusters.values():
            self.stop("a day at the shell", cluster)

    def same_words(self, number, days):
        lines = [sorted(days[kind].result()[number].splitlines()) for kind in ("go", "ours")]
        found = [
            line
            for line in difflib.unified_diff(*lines, n=0, lineterm="")
            if line[:2] not in ("--", "++", "@@")
        ]
        check(not found, "; ".join(found)[:600])

    def day(self, cluster, rng):
        """What is printed, command by command."""
        a, b = (f"{LOOPBACK}:{port}" for _, port in cluster.volumes)
        master = Client(cluster.master_port)
        for query in ("collection=pairs&replication=001", f"collection=single&dataNode={a}"):
            answer = master.request("GET", f"/vol/grow?count=1&{query}")
            check(answer.status == 200, f"grow answers {answer.body}")
        for number in (1, 2):
            place = master.request("GET", f"/dir/lookup?volumeId={number}").json()
            client = Client(int(place["locations"][0]["url"].rpartition(":")[2]))
            for key in range(10):
                fid = f"{number},{0xA0 + key:x}aabbccdd"
                status = upload(client, fid, rng.randbytes(1000)).status
                check(status == 201, f"upload of {fid} answers {status}")
        # both servers of the first volume and the one of the second report what they have
        cluster.wait(
            "the counts",
            lambda: master.request("GET", "/vol/status").body.count(b'"FileCount":10') == 3,
        )
        told = []
        for command in DAY:
            if command == "collection.list":
                # the original counts no files in a copy that was just mounted, until its next full report
                cluster.wait("both copies counted", lambda: self.counted(master, 1) == [10, 10])
            try:
                # under one lock, because our leader adds a missing replica itself as soon as that is released
                words = cluster.shell(*command.format(a=a, b=b).split("; "))
            except Fault as fault:
                words = f"fails: {str(fault).partition('exit ')[2]}"
            told.append(self.plain(words, a, b, cluster.address))
            # servers report what changed
            time.sleep(0.5)
        return told

    def counted(self, master, number):
        """Files in each copy of a volume, as the master knows them."""
        centers = master.request("GET", "/vol/status").json()["Volumes"]["DataCenters"]
        servers = [held for racks in centers.values() for rack in racks.values() for held in rack.values()]
        return [copy["FileCount"] for held in servers for copy in held or [] if copy["Id"] == number]

    def plain(self, words, *addresses):
        """Without what is different each time."""
        for name, address in zip(("A", "B", "MASTER"), addresses):
            grpc = int(address.rpartition(":")[2]) + 10000
            words = words.replace(f"{address}.{grpc}", name).replace(address, name)
            words = words.replace(f"{LOOPBACK}:{grpc}", name)
        for pattern, same in (
            (r"round trip .*", ""),
            (r"ModifiedAtSecond:[1-9]\d*", "ModifiedAtSecond:T"),
            (r"\((0|8000GB|30GB)[ .][^)]*\)", "(version)"),
            # how far a copy is, and how long it takes
            (r".*( processed .* bytes|has not increased yet, let's wait)\n", ""),
            # masters of either kind list servers in no fixed order
            (r"\[B A\]", "[A B]"),
            # which of two equal volumes goes first
            (r"(moving +volume single)_\d+", r"\1"),
        ):
            words = re.sub(pattern, same, words)
        return words
