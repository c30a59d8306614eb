#!/usr/bin/env python3
"""One of a volume server's two directories stalls under load: stalled_disk.py [SYNC_MODE...]

A preloaded library blocks every call on its files. The other directory must keep serving and the
server must stay in the cluster, report the stall, recover from it, and stop during a second one.
A third one has replicated volumes under writes.
The binary is WEED_BINARY.
"""

import contextlib
import json
import os
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
from disk_trouble import compiled
from harness import Client, fail, say
from local_cluster import Cluster

BINARY = os.path.abspath(os.environ.get("WEED_BINARY", ROOT / ".build/debug/weed"))
# More in each directory than it has threads for commits or reads.
VOLUMES = 20
SMALL, LARGE = os.urandom(5000), os.urandom(1 << 20)


def ask(port, path, method="GET", data=None, timeout=8):
    """Returns the status and the body. The status is 0 without a response in time."""
    with contextlib.closing(Client(port, timeout)) as client:
        try:
            answer = client.request(method, f"/{path}", data, {"Content-Type": "image/png"})
        except OSError as error:
            return 0, str(error).encode()
    return answer.status, answer.body


class Lab(Cluster):
    """A master, and a volume server whose directory "sick" stalls while the trigger file exists."""

    def set_up(self, library, sync):
        self.trigger, self.sick, self.key = self.base / "trigger", self.base / "sick", 1 << 32
        self.master, self.port, self.metrics = (self.free_port() for _ in range(3))
        self.masters = [self.node("master", self.master, "-volumeSizeLimitMB=256").start()]
        self.server = self.node("volume", self.port, self.master_flag, f"-metricsPort={self.metrics}",
                                f"-dir={self.sick},{self.base}/well", "-max=30", f"-sync={sync}", "-preStopSeconds=0")
        self.server.words[:0] = ["env", f"LD_PRELOAD={library}", f"WEED_STALL_TRIGGER={self.trigger}", f"WEED_STALL_DIRECTORY={self.sick}"]
        self.join(self.server)
        self.wait("the volumes", lambda: self.ask(f"/vol/grow?count={VOLUMES}"))
        self.good, self.bad = self.volumes("well"), self.volumes("sick")
        assert len(self.bad) > 8 and self.good, (self.good, self.bad)

    def restart(self):
        self.server.start()
        self.await_servers()
        self.wait("the server", lambda: ask(self.port, "status")[0] == 200)

    def volumes(self, directory):
        return sorted(int(path.stem) for path in (self.base / directory).glob("*.dat"))

    def new_id(self, volume):
        self.key += 1
        return f"{volume},{self.key:x}637037d6"

    def store(self, volume, data=SMALL):
        fid = self.new_id(volume)
        answer = ask(self.port, fid, "PUT", data)
        assert answer[0] == 201, (fid, answer)
        return fid

    def is_stalled(self):
        status, text = ask(self.metrics, "metrics")
        assert status == 200
        return f'weed_directory_stalled{{name="{self.sick}"}} 1'.encode() in text

    def use_other_directory(self):
        """Writes, reads from the disk and deletes, and asks for what probes and operators ask."""
        for volume, data in zip(self.good, (SMALL, LARGE, LARGE * 9), strict=False):
            fid = self.store(volume, data)
            with open(self.base / f"well/{volume}.dat") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            assert ask(self.port, fid) == (200, data)
            assert ask(self.port, fid, "DELETE")[0] == 202
        for path in ("status", "healthz", "ui/index.html", "stats/disk"):
            assert ask(self.port, path)[0] == 200, path
        assert ask(self.master, f"dir/lookup?volumeId={self.good[0]}")[0] == 200


def stall_under_load(lab, files):
    with ThreadPoolExecutor(200) as clients:
        lab.trigger.touch()
        try:
            # More bytes than the uploads of a server may hold in memory.
            writes = {fid: clients.submit(ask, lab.port, fid, "PUT", LARGE, 120) for fid in map(lab.new_id, lab.bad * 12)}
            reads = [clients.submit(ask, lab.port, fid, timeout=120) for fid in files * 4]
            lab.wait("the report", lambda: lab.use_other_directory() or lab.is_stalled())
            for method in ("GET", "PUT", "DELETE"):
                status, text = ask(lab.port, files[0], method, b"x" if method == "PUT" else None)
                assert status == 503 and b"has not responded" in text, (method, status, text)
            lab.wait("the waiting reads to be refused", lambda: sum(not read.done() for read in reads) <= 8)
            lab.wait("the master's report", lambda: b"has not responded" in ask(lab.master, "cluster/report")[1])
            assert b"has not responded" in ask(lab.port, "status")[1]
            assert ask(lab.master, "vol/grow?count=2")[0] == 200
            well = lab.volumes("well")
            assert len(well) == len(lab.good) + 2
            for _ in range(30):
                assert int(json.loads(ask(lab.master, "dir/assign")[1])["fid"].split(",")[0]) in well
            # for longer than the master waits for a heartbeat
            until = time.monotonic() + 15
            lab.wait("time to pass", lambda: lab.use_other_directory() or time.monotonic() > until)
            lab.wait("a response to every request", lambda: all(request.done() for request in [*reads, *writes.values()]))
        finally:
            lab.trigger.unlink()
    assert "disconnected" not in lab.masters[0].log(10**9)
    assert {read.result()[0] for read in reads} <= {200, 503}
    lab.wait("the recovery", lambda: not lab.is_stalled())
    for fid, write in writes.items():
        (status, text), found = write.result(), ask(lab.port, fid)
        # Only a write that was inside the disk has an open outcome, and its response says so.
        if status == 500 and b"may still take effect" in text and found == (200, LARGE):
            continue
        assert found[0] == (200 if status == 201 else 404), (fid, status, text)


def stop_during_stall(lab, files):
    files = files + [lab.store(volume) for volume in lab.good + lab.bad]
    lab.trigger.touch()
    assert lab.server.terminate(90) == 1
    assert f"without closing the volumes in {lab.sick}:" in lab.server.log(10**9)
    lab.trigger.unlink()
    lab.restart()
    lab.wait("the files", lambda: all(ask(lab.port, fid) == (200, SMALL) for fid in files))


def stall_with_replicas(lab):
    peers = [lab.node("volume", lab.free_port(), lab.master_flag, "-max=8") for _ in range(2)]
    lab.join(*peers)
    before = set(lab.volumes("sick") + lab.volumes("well"))
    lab.wait("replicated volumes", lambda: lab.ask("/vol/grow?count=8&replication=002"))
    good, bad = (sorted(set(lab.volumes(name)) - before) for name in ("well", "sick"))
    assert good and bad, (good, bad)
    files = {lab.store(volume): SMALL for volume in good + bad}
    with ThreadPoolExecutor(40) as clients:
        lab.trigger.touch()
        try:
            # Through the stalled server: these clients give up, and write through another one.
            given_up = [clients.submit(ask, lab.port, fid, "PUT", b"old", 2) for fid in files if int(fid.split(",")[0]) in bad]
            assert {write.result()[0] for write in given_up} <= {0, 503}
            for fid in files:
                lab.wait("an overwrite", lambda fid=fid: ask(peers[0].port, fid, "PUT", b"new")[0] == 201)
                files[fid] = b"new"
            files |= {lab.store(volume): SMALL for volume in good}
            # The leader's fences wait for the blocked writes.
            assert lab.server.terminate(90) == 1
        finally:
            lab.trigger.unlink()
    lab.restart()
    lab.wait("the repair", lambda: all(trouble["effect"] == "note" for trouble in lab.ask("/cluster/report")["troubles"]))
    for server in lab.servers:
        assert {fid: ask(server.port, fid)[1] for fid in files} == files, server.name


def main():
    for sync in sys.argv[1:] or ("always", "none"):
        with tempfile.TemporaryDirectory() as directory, contextlib.closing(Lab(BINARY, Path(directory).resolve(), 60)) as lab:
            library, problem = compiled("disk_stall.c", directory)
            if not library:
                fail(f"cannot build the stall library: {problem}")
            try:
                lab.set_up(library, sync)
                files = [lab.store(volume) for volume in lab.bad]
                stall_under_load(lab, files)
                stop_during_stall(lab, files)
                stall_with_replicas(lab)
            except Exception:
                print(*(node.log() for node in lab.nodes), sep="\n---\n")
                raise
        say(f"stalled_disk: -sync={sync}: ok")


if __name__ == "__main__":
    main()
