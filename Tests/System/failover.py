#!/usr/bin/env python3
"""Kills the leader of three masters, and checks that files survive and that uploads continue.

The binary is WEED_BINARY. The servers use free ports on loopback, so the check needs no privileges.
"""

import hashlib
import os
import random
import sys

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../tools/lib"))
from harness import LOOPBACK, Client, Scratch, assign, base_parser, fail, find_weed, free_ports, say, seeded, upload
from masters import IdLog, Server, is_one_cluster, the_leader, wait_until

SECONDS = 30


class Cluster:
    def __init__(self, options):
        self.weed, self.base = find_weed(options.weed), Scratch(options, "failover").path
        self.random = random.Random(seeded(options.seed, "failover"))
        self.files, self.ids = {}, IdLog()
        ports = set()
        while len(ports) < 4:
            ports.update(free_ports())
        self.volume_port, *ports = list(ports)[:4]
        peers = ",".join(f"{LOOPBACK}:{port}" for port in ports)
        self.masters = [self.start("master", port, f"-mdir={self.base}/{port}", f"-peers={peers}") for port in ports]

    def start(self, role, port, *flags):
        words = [self.weed, role, f"-ip={LOOPBACK}", f"-ip.bind={LOOPBACK}", f"-port={port}", *flags]
        return Server(f"{role}-{port}", words, f"{self.base}/{port}.log", port).start()

    def leader(self):
        wait_until("one cluster", lambda: is_one_cluster(self.masters, 3), SECONDS, self.masters)
        return the_leader(self.masters)

    def store_and_read(self, masters, volume):
        """Uploads a file through each master, and reads all files from where that master says they are."""
        for master in masters:
            wait_until(f"an assign through {master.name}", lambda m=master: m.assign()[0] == 200, SECONDS, [*masters, volume])
            (fid,), data = assign(Client(master.port)), self.random.randbytes(50_000)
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


def main():
    cluster = Cluster(base_parser(__doc__).parse_args())
    leader = cluster.leader()
    # The volume server is given only the master that will die, and has to find the next leader by itself.
    volume = cluster.start("volume", cluster.volume_port, f"-dir={cluster.base}/volume", "-preStopSeconds=0",
                           f"-mserver={LOOPBACK}:{leader.port}")
    cluster.store_and_read(cluster.masters, volume)
    leader = cluster.leader()
    leader.kill()
    cluster.store_and_read([master for master in cluster.masters if master is not leader], volume)
    leader.start()
    cluster.leader()
    cluster.store_and_read(cluster.masters, volume)
    for server in [volume, *cluster.masters]:
        if (code := server.terminate()) != 0:
            fail(f"{server.name} stopped with exit code {code}:\n{server.log()}")
    say(f"failover: {len(cluster.files)} files are intact after the leader was killed and had rejoined")


if __name__ == "__main__":
    main()
