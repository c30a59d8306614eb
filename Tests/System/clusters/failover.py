#!/usr/bin/env python3
"""Takes three masters and a volume server through uploads, a failover, a kill, a compaction and an index inspection.

The binary is WEED_BINARY. The servers use free ports on loopback, so the check needs no privileges.
"""

import hashlib
import json
import os
import random
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
from harness import ROOT, Client, Scratch, assign, base_parser, fail, find_weed, say, seeded, upload
from local_cluster import Cluster
from masters import IdLog, ask, is_one_cluster, the_leader, wait_until

SECONDS = 30
FILE_BYTES = 50_000


class Failover(Cluster):
    def __init__(self, options):
        super().__init__(os.path.abspath(find_weed(options.weed)), Path(Scratch(options, "failover").path), SECONDS)
        self.random = random.Random(seeded(options.seed, "failover"))
        self.files, self.ids = {}, IdLog()
        self.start(0, masters=3)
        # The volume server is given only the master that will die, and has to find the next leader by itself.
        self.volume = self.node("volume", self.free_port(), "-preStopSeconds=0", f"-mserver={self.leader().address}").start()

    def leader(self):
        wait_until("one cluster", lambda: is_one_cluster(self.masters, 3), SECONDS, self.masters)
        return the_leader(self.masters)

    def store_and_read(self, masters, volume):
        """Uploads a file through each master, and reads all files from where that master says they are."""
        for master in masters:
            wait_until(f"an assign through {master.name}", lambda m=master: m.assign()[0] == 200, SECONDS, [*masters, volume])
            (fid,), data = assign(Client(master.port)), self.random.randbytes(FILE_BYTES)
            self.ids.take(fid, 1, master.name)
            if (answer := upload(Client(volume.port), fid, data)).status != 201:
                fail(f"the upload of {fid} returns {answer.status}: {answer.body}")
            self.files[fid] = hashlib.sha256(data).digest()
            for fid, digest in self.files.items():
                status, found = master.lookup(fid)
                if status != 200:
                    fail(f"the lookup of {fid} through {master.name} returns {status}: {found}")
                answer = Client(int(found["locations"][0]["url"].split(":")[1])).request("GET", f"/{fid}")
                if answer.status != 200 or hashlib.sha256(answer.body).digest() != digest:
                    fail(f"{fid} reads as {answer.status} with {len(answer.body)} bytes that are not the uploaded ones")
        if self.ids.faults:
            fail(self.ids.faults[0])

    def delete_one(self, volume):
        fid = self.random.choice(sorted(self.files))
        if (answer := Client(volume.port).request("DELETE", f"/{fid}")).status != 202:
            fail(f"the delete of {fid} returns {answer.status}: {answer.body}")
        del self.files[fid]
        return fid

    def tool(self, name, *words):
        """Runs one of the users' scripts on the volume server's directory."""
        done = subprocess.run([f"{ROOT}/tools/{name}", *words, f"-dir={self.volume.directory}"], capture_output=True, text=True,
                              env={**os.environ, "WEED_BINARY": self.weed}, timeout=SECONDS, check=False)
        if done.returncode != 0:
            fail(f"tools/{name} {' '.join(words)} ends with {done.returncode}:\n{done.stdout}{done.stderr}")
        return done.stdout

    def check_index(self):
        rows = map(json.loads, self.tool("inspect-index", "list", "-state=live", "-o=json").splitlines())
        if (listed := sorted(row["fid"] for row in rows)) != sorted(self.files):
            fail(f"the indexes list {listed} instead of {sorted(self.files)}")
        self.tool("inspect-index", "verify")

    def restart(self, volume, deleted):
        """Starts the volume server again, and checks its files and, while it runs, its indexes."""
        volume.start()
        wait_until("the volume server", lambda: ask(volume.port, "/readyz")[0] == 200, SECONDS, [volume])
        for master in self.masters:
            wait_until(f"the volumes at {master.name}", lambda m=master: all(m.lookup(fid)[0] == 200 for fid in self.files),
                       SECONDS, [master, volume])
        self.store_and_read(self.masters, volume)
        if (status := Client(volume.port).request("GET", f"/{deleted}").status) != 404:
            fail(f"the deleted file {deleted} reads as {status}")
        self.check_index()

    def compact(self, deleted):
        path = f"{self.volume.directory}/{deleted.split(',')[0]}.dat"
        before = os.path.getsize(path)
        self.tool("compact-volume")
        if (freed := before - os.path.getsize(path)) < FILE_BYTES:
            fail(f"the compaction frees {freed} bytes after a delete of {FILE_BYTES}")


def stop(server):
    if (code := server.terminate()) != 0:
        fail(f"{server.name} stopped with exit code {code}:\n{server.log()}")


def main():
    cluster = Failover(base_parser(__doc__).parse_args())
    volume = cluster.volume
    cluster.store_and_read(cluster.masters, volume)
    leader = cluster.leader()
    leader.kill()
    cluster.store_and_read([master for master in cluster.masters if master is not leader], volume)
    leader.start()
    cluster.leader()
    cluster.store_and_read(cluster.masters, volume)

    deleted = cluster.delete_one(volume)
    volume.kill()
    cluster.restart(volume, deleted)
    stop(volume)
    cluster.compact(deleted)
    cluster.restart(volume, deleted)
    for server in [volume, *cluster.masters]:
        stop(server)
    say(f"failover: {len(cluster.files)} files are intact after the leader and the volume server were killed, and after a compaction")


if __name__ == "__main__":
    main()
