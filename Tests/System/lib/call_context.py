"""A master and a volume server for ill-behaved callers, and a caller that behaves well."""

import os
import threading

from cluster import Cluster
from good_client import GoodClient
from harness import Client, assign, fail, megabytes, say, upload
from http2 import Link, field, fields

# What the servers together may take while an attack runs, and what the allocator may keep of it:
# the topology of 131,072 volumes has been there, and its pages are used again.
PEAK_BYTES, KEPT_BYTES = 768 << 20, 512 << 20
SAMPLE_SECONDS = 0.05


class GoodCaller(GoodClient):
    """Files over HTTP, and assigns and look-ups over gRPC, on one connection each."""

    link = None

    def _step(self, generator, master, volume, known, faults):
        super()._step(generator, master, volume, known, faults)
        if self.link is None or self.link.closed:
            if self.link is not None:
                faults.append(f"its connection was closed: {self.link.goaway}")
            self.link = Link(self.server.master_rpc)
        given = self.link.call("/master_pb.Seaweed/Assign", field(1, 1))
        if given.status != 0:
            faults.append(f"Assign over gRPC: {given}")
            return
        fid = fields(given.messages()[0])[1][0].decode()
        answer = upload(volume, fid, b"good")
        if answer.status != 201:
            faults.append(f"a file assigned over gRPC: {answer.status} {answer.body[:100]!r}")
        found = self.link.call("/master_pb.Seaweed/LookupVolume", field(1, fid.split(",")[0]))
        where = f"127.0.0.1:{self.server.volume_port}".encode()
        if found.status != 0 or where not in b"".join(found.messages()):
            faults.append(f"LookupVolume of {fid}: {found}")


class CallContext:
    """What a scenario of gRPC needs."""

    def __init__(self, weed, base, seed, quick):
        self.seed, self.quick, self.notes, self.base = seed, quick, [], base
        self.cluster = Cluster(base, weed, None)
        self.cluster.start_master("ours")
        self.master_port = self.cluster.master_port
        self.volume_port = self.cluster.start_volume("ours")
        self.master_rpc, self.volume_rpc = self.master_port + 10000, self.volume_port + 10000
        fid = assign(Client(self.master_port))[0]
        if upload(Client(self.volume_port), fid, b"a first file").status != 201:
            fail("the first upload fails")
        self.volume_id = int(fid.split(",")[0])
        self.start = self.anonymous()

    # Volumes grow while the good client writes, and each has files.
    extra_files = 60

    def processes(self):
        return [self.cluster.master, self.cluster.volumes[0][0]]

    def scale(self, count):
        return max(4, count // 10) if self.quick else count

    def seconds(self, count):
        return count / 6 if self.quick else count

    def note(self, text):
        self.notes.append(text)

    def files(self):
        """Names below the data directories."""
        return {name for _, _, names in os.walk(self.base) for name in names if "." in name}

    def good_client(self):
        self.peak, self.watching = 0, threading.Event()
        self.sampler = threading.Thread(target=self._sample, daemon=True)
        self.sampler.start()
        return GoodCaller(self, self.seed)

    def death(self):
        dead = [process for process in self.processes() if not process.is_running()]
        return "\n".join(f"{process.name}\n{process.log(40)}" for process in dead)

    def open_files(self):
        return sum(len(os.listdir(f"/proc/{p.process.pid}/fd")) for p in self.processes())

    def anonymous(self):
        """Anonymous bytes of both servers."""
        total = 0
        for process in self.processes():
            with open(f"/proc/{process.process.pid}/status") as status:
                line = next(line for line in status if line.startswith("RssAnon"))
            total += int(line.split()[1]) * 1024
        return total

    def _sample(self):
        while not self.watching.wait(SAMPLE_SECONDS):
            try:
                self.peak = max(self.peak, self.anonymous())
            except (OSError, StopIteration):
                return

    def memory_faults(self, name):
        self.watching.set()
        self.sampler.join()
        if self.death():
            return []
        now = self.anonymous()
        say(
            f"{'':28}anonymous memory of both servers: {megabytes(self.start)} at the start, "
            f"{megabytes(self.peak)} at most, {megabytes(now)} now"
        )
        faults = []
        if self.peak - self.start > PEAK_BYTES:
            faults.append(f"{name}: memory grew by {megabytes(self.peak - self.start)}")
        if now - self.start > KEPT_BYTES:
            faults.append(f"{name}: {megabytes(now - self.start)} of memory are kept")
        for fault in faults:
            say(f"{'':28}FAULT: {fault}")
        return faults
