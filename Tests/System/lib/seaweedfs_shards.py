"""Volumes that SeaweedFS has erasure-coded, and the migration of their cluster to weed and back."""

import contextlib
import random
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cells import check, run
from checked_files import DELETED, Files, digest
from local_cluster import Cluster, Node
from harness import say
from takeover_cluster import known_flags


class SeaweedFSCluster(Cluster):
    """A master and four volume servers that begin as SeaweedFS, and keep their flags when they are exchanged."""

    def __init__(self, weed: str, original: str, base: Path) -> None:
        super().__init__(weed, base, timeout=90)
        self.original = original
        self.masters = [self.node("master", self.free_port(), "-peers=none", "-telemetry=false", "-volumeSizeLimitMB=100")]
        self.exchange(original, self.masters[0])
        flags = known_flags(original, "volume", "-volume.allowUntrustedRemoteEndpoints")
        self.exchange(original, *(self.new_server("-max=400", *flags) for _ in range(4)))

    def await_servers(self) -> None:
        def listed() -> set[str]:
            centers = self.ask("/dir/status")["Topology"].get("DataCenters") or []
            return {node["Url"] for center in centers for rack in center.get("Racks") or [] for node in rack.get("DataNodes") or []}
        self.wait("the list of servers", lambda: listed() == {server.address for server in self.servers})
        self.wait("the servers", lambda: all(self.request(server.port, "/status").status == 200 for server in self.servers))

    def await_holders(self, volume: int) -> None:
        self.wait("four holders", lambda: len({place["url"] for place in self.ask(f"/dir/lookup?volumeId={volume}")["locations"]}) == 4)

    def exchange(self, binary: str, *nodes: Node) -> None:
        self.servers = [server for server in self.servers if server not in nodes]
        for node in nodes:
            if node.is_running():
                node.terminate()
            node.start([binary, *node.words[1:]])
        self.wait("the new processes", lambda: all(self.request(node.port, "/status") for node in nodes))
        self.servers = self.servers + [node for node in nodes if node not in self.masters]
        self.await_servers()

    def shell(self, command: str) -> str:
        return str(run([self.original, "shell", self.master_flag], words=f"lock\n{command}\nunlock\n"))

    def encode(self, files: Files, collection: str, sizes: list[int]) -> int:
        """Has SeaweedFS fill and encode a volume, in which some files are deleted."""
        self.ask(f"/vol/grow?count=1&collection={collection}")
        (volume,) = (int(path.stem.split("_")[1]) for path in self.base.glob(f"*/{collection}_*.dat"))
        # An assign could make SeaweedFS create more volumes.
        fids = [f"{volume},{key:02x}637037d6" for key in range(1, len(sizes) + 1)]
        for fid, size in zip(fids, sizes, strict=True):
            files.expect(fid, {DELETED})
            files.change(fid, files.random.randbytes(size))
        for fid in fids[1::10]:
            files.change(fid, None)
        self.shell(f"ec.encode -volumeId={volume} -collection={collection} -force")
        # SeaweedFS 4.18 can balance before its master knows the shards, which leaves them on one server.
        if len({path.parent for path in self.base.glob(f"*/{collection}_{volume}.ecx")}) == 1:
            self.shell(f"ec.balance -collection={collection} -apply")
        self.await_holders(volume)
        return volume

    def delete_in_shards(self, files: Files) -> None:
        """Deletes some files. Call it after the last `encode`, in which SeaweedFS 4.18 moves older shards and loses their deletes."""
        for fid in files.live()[1::9]:
            files.change(fid, None)

    def check_everywhere(self, files: Files) -> None:
        """Reads every file from every server."""
        for fid in files.contents:
            for server in self.servers:
                with files.locks[fid]:
                    answer = files.send(server.port, "GET", f"/{fid}")
                    found = {200: digest(answer.body), 404: DELETED}.get(answer.status, f"{answer.status} {answer.body[:200]!r}")
                    check(found in files.contents[fid], f"GET {fid} on {server.name}: expected {files.contents[fid]}, got {found}")


class LiveFilesOnWeed(Files):
    """The files of volume 1 that must be readable while a holder is down.

    SeaweedFS keeps a delete on one holder only, and its servers fail reads if a second holder stops soon after the first.
    """

    def __init__(self, files: Files) -> None:
        super().__init__(files.cluster, files.random)
        self.counts = files.counts
        for fid in files.live():
            if fid.startswith("1,"):
                self.expect(fid, files.contents[fid])

    def is_up(self, port: int) -> bool:
        return any(server.port == port and server.words[0] == self.cluster.weed for server in self.cluster.servers)


@contextlib.contextmanager
def load(files: Files, deletes: bool = True) -> Iterator[None]:
    """Reads at random, and deletes a few files."""
    done = threading.Event()

    def read() -> None:
        while not done.wait(0.01):
            files.read(files.random.choice(list(files.contents)))

    def delete() -> None:
        for fid in files.random.sample(files.live(), 4 if deletes else 0):
            files.change(fid, None)
            done.wait(0.2)

    with ThreadPoolExecutor(2) as pool:
        workers = [pool.submit(read), pool.submit(delete)]
        try:
            yield
        finally:
            done.set()
    for worker in workers:
        worker.result()


class EncodedTrial:
    """Migrates erasure-coded volumes to weed, decodes one of them, and migrates back."""

    name = "encoded"

    def __init__(self, seed: int, weed: str, original: str, base: str) -> None:
        self.random, self.weed, self.original, self.base = random.Random(seed), weed, original, Path(base)
        self.wrong: list[str] = []

    def run(self) -> None:
        say(f"\n{self.name}")
        with contextlib.closing(SeaweedFSCluster(self.weed, self.original, self.base / "cluster")) as cluster:
            files = Files(cluster, self.random)
            # The striped and the uniform layout differ only above 10 MiB.
            cluster.encode(files, "kept", [3 << 20] + [self.random.randint(1, 200_000) for _ in range(100)])
            decoded = cluster.encode(files, "decoded", [self.random.randint(1, 20_000) for _ in range(60)])
            cluster.delete_in_shards(files)
            self.migrate(cluster, files, self.weed)
            cluster.wait("the advice to convert", lambda: cluster.run("status", code=None, says="weed volume encode"))
            with files.excusing("changes"), load(files):
                cluster.wait("the conversion", lambda: cluster.run("volume decode", decoded))
            cluster.check_everywhere(files)
            self.migrate(cluster, files, self.original)

    def migrate(self, cluster: SeaweedFSCluster, files: Files, binary: str) -> None:
        for node in [*cluster.servers, *cluster.masters]:
            began = time.monotonic()
            live = LiveFilesOnWeed(files)
            has_readers = any(live.is_up(server.port) for server in cluster.servers if server is not node)
            # Lookups fail while the only master is down.
            excused = ["reads"] if node in cluster.masters else []
            with live.excusing(*excused), load(live, deletes=False) if has_readers else contextlib.nullcontext():
                cluster.exchange(binary, node)
                cluster.await_holders(1)
            with load(files):
                cluster.check_everywhere(files)
            counts = ", ".join(f"{count} {kind}" for kind, count in files.counts.items())
            say(f"{node.name} runs {'weed' if binary == self.weed else 'SeaweedFS'}: {time.monotonic() - began:.1f} s; so far {counts}")
