"""A volume server that was replaced comes back with its old disk, before all others and with a new master."""

import os
import signal
import threading
import time

from freeze import freeze
from harness import Client, assign, fail, say, upload


def locations(client, volume):
    """Ports of the servers that hold a volume."""
    answer = client.request("GET", f"/dir/lookup?volumeId={volume}")
    if answer.status != 200:
        return []
    return [int(place["url"].rsplit(":", 1)[1]) for place in answer.json().get("locations", [])]


class OldDisk:
    """What becomes of three files of one volume in two copies, on a cluster of three servers."""

    def __init__(self, cluster, data):
        self.cluster, self.data = cluster, data
        self.master = Client(cluster.master_port)
        fids = [assign(self.master, 1, "&collection=back&replication=001")[0] for _ in range(400)]
        self.volume = fids[0].split(",")[0]
        self.overwritten, self.deleted, self.added = [
            f for f in fids if f.split(",")[0] == self.volume][:3]
        for fid in self.overwritten, self.deleted:
            self.put(fid, b"before")
        self.port = locations(self.master, self.volume)[0]
        self.victim = self.server(self.port)

    def run(self, repair_seconds, watch_seconds):
        self.kill_in_upload()
        time.sleep(repair_seconds)
        self.cluster.wait("another copy", self.is_repaired)
        self.put(self.overwritten, b"after")
        self.put(self.added, b"added")
        holders = locations(self.master, self.volume)
        answer = Client(holders[0]).request("DELETE", f"/{self.deleted}")
        if answer.status != 202:
            fail(f"deleting {self.deleted}: {answer.status} {answer.body[:120]!r}")
        self.restart_all()
        self.watch(holders, watch_seconds)
        self.put(self.added, b"added again")
        say(f"returns: a server that was killed in an upload and replaced was back before the others with a new "
            f"master: for {watch_seconds} s nothing acknowledged was undone, and its volume takes files")

    def kill_in_upload(self):
        """It has a long file that nobody else has, and means to bring the others to that."""
        partner = self.server(next(p for p in locations(self.master, self.volume) if p != self.port))
        freeze(partner.process.pid)
        sender = threading.Thread(target=self.try_upload)
        sender.start()
        directory = next(f[5:] for f in self.victim.command if f.startswith("-dir="))
        path = os.path.join(directory, f"back_{self.volume}.dat")
        self.cluster.wait("the file on one server", lambda: self.is_in(path))
        self.victim.kill()
        partner.process.send_signal(signal.SIGCONT)
        sender.join()
        self.cluster.volumes = [(s, p) for s, p in self.cluster.volumes if p != self.port]

    def restart_all(self):
        others = self.cluster.volumes
        for process, _ in others:
            process.kill()
        self.cluster.master.kill()
        self.cluster.master.start()
        self.victim.start()
        self.cluster.volumes = [(self.victim, self.port)]
        self.cluster.wait("the server that was replaced", lambda: self.cluster.knows(self.port))
        for process, _ in others:
            process.start()
        self.cluster.volumes += others
        # Lookups name the members from the catalog, before their servers listen.
        self.cluster.wait("the other servers", lambda: all(self.cluster.knows(port) for _, port in others))
        self.cluster.wait("the volume", self.is_repaired)

    def watch(self, holders, seconds):
        wanted = {self.overwritten: b"after", self.added: b"added", self.deleted: None}
        began = time.monotonic()
        while time.monotonic() - began < seconds:
            if not self.is_repaired():
                fail(f"volume {self.volume} is found on {locations(self.master, self.volume)}, "
                     f"with an old copy on {self.port}")
            for port in holders:
                for fid, data in wanted.items():
                    answer = Client(port).request("GET", f"/{fid}?proxied=true")
                    if (answer.body if answer.status == 200 else None) != data:
                        fail(f"{fid} is {answer.status} {answer.body[:20]!r} on {port}, not {data}, "
                             f"{time.monotonic() - began:.1f} s after an old copy came back")
            time.sleep(1)

    def server(self, port):
        return next(process for process, p in self.cluster.volumes if p == port)

    def is_repaired(self):
        places = locations(self.master, self.volume)
        return len(places) == 2 and self.port not in places

    def is_in(self, path):
        with open(path, "rb") as file:
            return self.data[-64:] in file.read()

    def try_upload(self):
        try:
            upload(Client(self.port, timeout=60), self.overwritten, self.data)
        except OSError:
            pass

    def put(self, fid, data):
        port = locations(self.master, fid.split(",")[0])[0]
        answer = upload(Client(port, timeout=20), fid, data)
        if answer.status not in (200, 201):
            fail(f"{fid} could not be stored on {port}: {answer.status} {answer.body[:200]!r}")
