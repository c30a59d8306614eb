#!/usr/bin/env python3
"""One of a volume server's two directories stalls under load: stalled_disk.py [SYNC_MODE...]

A preloaded library blocks every call on its files. The other directory must keep serving and the
server must stay in the cluster, report the stall, recover from it, and stop during a second one.
A third one has replicated volumes under writes.
The binary is WEED_BINARY.
"""

import json
import os
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
from cluster import free_port
from disk_trouble import compiled
from harness import LOOPBACK, fail, say

BINARY = os.path.abspath(os.environ.get("WEED_BINARY", ROOT / ".build/debug/weed"))
# More in each directory than it has threads for commits or reads.
VOLUMES = 20
SMALL, LARGE = os.urandom(5000), os.urandom(1 << 20)
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def ask(port, path, method="GET", data=None, timeout=8):
    """Status and body; status 0 without an answer."""
    request = urllib.request.Request(f"http://{LOOPBACK}:{port}/{path}", data, {"Content-Type": "image/png"}, method=method)
    try:
        with OPENER.open(request, timeout=timeout) as answer:
            return answer.status, answer.read()
    except urllib.error.HTTPError as error:
        return error.code, error.read()
    except OSError as error:
        return 0, str(error).encode()


def wait(what, condition):
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline, f"timeout waiting for {what}"
        time.sleep(0.2)


class Lab:
    def __init__(self, base, library, sync):
        self.base, self.library, self.sync, self.processes, self.key = base, library, sync, {}, 1 << 32
        ports = set()
        while len(ports) < 5:
            ports.add(free_port())
        self.master, self.port, self.metrics, *self.peers = ports
        self.trigger, self.sick = base / "trigger", base / "sick"

    def set_up(self):
        self.start("master", f"-port={self.master}", f"-mdir={self.base}/master", "-volumeSizeLimitMB=256")
        self.start_volume()
        wait("the volumes", lambda: ask(self.master, f"vol/grow?count={VOLUMES}", timeout=60)[0] == 200)
        self.good, self.bad = self.volumes("well"), self.volumes("sick")
        assert len(self.bad) > 8 and self.good, (self.good, self.bad)

    def start(self, command, *flags, environment=None, name=None):
        with open(self.base / f"{name or command}.log", "ab") as log:
            self.processes[name or command] = subprocess.Popen(
                [BINARY, command, f"-ip={LOOPBACK}", *flags], stdout=log, stderr=log, cwd=self.base, env=environment)

    def start_volume(self):
        stall = {"LD_PRELOAD": self.library, "WEED_STALL_TRIGGER": str(self.trigger), "WEED_STALL_DIRECTORY": str(self.sick)}
        self.start("volume", f"-port={self.port}", f"-metricsPort={self.metrics}", f"-master={LOOPBACK}:{self.master}",
                   f"-dir={self.sick},{self.base}/well", "-max=30", f"-sync={self.sync}", "-preStopSeconds=0",
                   environment=os.environ | stall)
        wait("the server", lambda: b"PublicUrl" in ask(self.master, "dir/status")[1] and ask(self.port, "status")[0] == 200)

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
            wait("the report", lambda: lab.use_other_directory() or lab.is_stalled())
            for method in ("GET", "PUT", "DELETE"):
                status, text = ask(lab.port, files[0], method, b"x" if method == "PUT" else None)
                assert status == 503 and b"has not responded" in text, (method, status, text)
            wait("the waiting reads to be refused", lambda: sum(not read.done() for read in reads) <= 8)
            wait("the master's report", lambda: b"has not responded" in ask(lab.master, "cluster/report")[1])
            assert b"has not responded" in ask(lab.port, "status")[1]
            assert ask(lab.master, "vol/grow?count=2")[0] == 200
            well = lab.volumes("well")
            assert len(well) == len(lab.good) + 2
            for _ in range(30):
                assert int(json.loads(ask(lab.master, "dir/assign")[1])["fid"].split(",")[0]) in well
            # for longer than the master waits for a heartbeat
            until = time.monotonic() + 15
            wait("time to pass", lambda: lab.use_other_directory() or time.monotonic() > until)
        finally:
            lab.trigger.unlink()
    assert "disconnected" not in (lab.base / "master.log").read_text()
    assert {read.result()[0] for read in reads} <= {200, 503}
    wait("the recovery", lambda: not lab.is_stalled())
    for fid, write in writes.items():
        assert ask(lab.port, fid)[0] == (200 if write.result()[0] == 201 else 404), (fid, write.result())


def stop_during_stall(lab, files):
    files = files + [lab.store(volume) for volume in lab.good + lab.bad]
    lab.trigger.touch()
    lab.processes["volume"].terminate()
    assert lab.processes["volume"].wait(90) == 1
    assert f"without closing the volumes in {lab.sick}:" in (lab.base / "volume.log").read_text()
    lab.trigger.unlink()
    lab.start_volume()
    wait("the files", lambda: all(ask(lab.port, fid) == (200, SMALL) for fid in files))


def stall_with_replicas(lab):
    for port in lab.peers:
        lab.start("volume", f"-port={port}", f"-master={LOOPBACK}:{lab.master}", f"-dir={lab.base}/{port}", "-max=8",
                  name=f"peer-{port}")
    before = set(lab.volumes("sick") + lab.volumes("well"))
    wait("replicated volumes", lambda: ask(lab.master, "vol/grow?count=8&replication=002", timeout=60)[0] == 200)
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
                wait("an overwrite", lambda fid=fid: ask(lab.peers[0], fid, "PUT", b"new")[0] == 201)
                files[fid] = b"new"
            files |= {lab.store(volume): SMALL for volume in good}
            # The leader's fences wait for the blocked writes.
            lab.processes["volume"].terminate()
            assert lab.processes["volume"].wait(90) == 1
        finally:
            lab.trigger.unlink()
    lab.start_volume()
    wait("the repair", lambda: not [trouble for trouble in json.loads(ask(lab.master, "cluster/report")[1])["troubles"]
                                    if trouble["effect"] != "note"])
    for port in (lab.port, *lab.peers):
        assert {fid: ask(port, fid)[1] for fid in files} == files, port


def main():
    for sync in sys.argv[1:] or ("always", "none"):
        with tempfile.TemporaryDirectory() as directory:
            base = Path(directory).resolve()
            library, problem = compiled("disk_stall.c", directory)
            if not library:
                fail(f"cannot build the stall library: {problem}")
            lab = Lab(base, library, sync)
            try:
                lab.set_up()
                files = [lab.store(volume) for volume in lab.bad]
                stall_under_load(lab, files)
                stop_during_stall(lab, files)
                stall_with_replicas(lab)
            except Exception:
                print(*((base / f"{name}.log").read_text()[-2500:] for name in lab.processes), sep="\n---\n")
                raise
            finally:
                for process in lab.processes.values():
                    process.kill()
                    process.wait()
        say(f"stalled_disk: -sync={sync}: ok")


if __name__ == "__main__":
    main()
