"""What an operator does with the original's shell and `weed backup`, as part of Tests/System/interop."""

import hashlib
import json
import os
import random
import threading
import time

from cells import Fault, check, read, run
from harness import LOOPBACK, Client, assign, upload


class Writers:
    """Threads that write files all the time; a file counts when its write was answered well."""

    def __init__(self, cluster, rng, count=3):
        self.cluster, self.files, self.refused, self.ends = cluster, {}, 0, threading.Event()
        seeds = [rng.getrandbits(64) for _ in range(count)]
        self.threads = [threading.Thread(target=self.work, args=(seed,)) for seed in seeds]

    def work(self, seed):
        rng, clients = random.Random(seed), {}
        master = Client(self.cluster.master_port)
        while not self.ends.is_set():
            try:
                place = master.request("GET", "/dir/assign?collection=moved").json()
                port = int(place["url"].rpartition(":")[2])
                client = clients.setdefault(port, Client(port))
                data = rng.randbytes(rng.randrange(1, 20_000))
                status = upload(client, place["fid"], data).status
                # enough to have some at every moment, and not all that the disk can take
                time.sleep(0.02)
                if status == 201:
                    self.files[place["fid"]] = hashlib.sha256(data).digest()
                else:
                    self.refused += 1
            except (OSError, KeyError, ValueError):
                self.refused += 1
                time.sleep(0.01)

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.ends.set()
        for thread in self.threads:
            thread.join()


class Commands:
    """Cells that the trial takes over; it brings `cluster`, `cell`, `stop`, `options` and `rng`."""

    def commands(self):
        cluster = self.cluster()
        cluster.start_master("ours")
        ours = cluster.start_volume("ours", ["-readMode=local"])
        go = cluster.start_volume("go", ["-readMode=local"])
        for name, body in (
            ("volume.move under writes, to Go and back", lambda: self.move(cluster, ours, go)),
            ("weed backup, three times", lambda: self.backup(cluster, ours)),
            ("volume.unmount, volume.mount", lambda: self.mount(cluster, ours)),
            ("volume.configure.replication", lambda: self.configure(cluster, ours)),
            ("volume.check.disk", lambda: self.check_disk(cluster, ours, go)),
            ("volume.scrub", lambda: self.scrub(cluster, ours)),
            ("volume.merge", lambda: self.merge(cluster, ours, go)),
            ("volumeServer.state", lambda: self.state(cluster, ours)),
            ("volumeServer.evacuate", lambda: self.evacuate(cluster, ours, go)),
            ("volumeServer.leave", lambda: self.leave(cluster, ours)),
        ):
            self.cell(f"the original's {name}", body, cluster)
        self.stop("the original's commands", cluster)

    def node(self, port):
        return f"{LOOPBACK}:{port}"

    def holds(self, cluster, port):
        """The volumes that the master knows on a server."""
        answer = Client(cluster.master_port).request("GET", "/vol/status").json()
        found = set()
        for center in answer["Volumes"]["DataCenters"].values():
            for rack in center.values():
                found |= {volume["Id"] for volume in rack.get(self.node(port)) or []}
        return found

    def store(self, cluster, port, collection, count=40, replication="000"):
        """Files that are written through one server; by their ids."""
        master, client, files = Client(cluster.master_port), Client(port), {}
        while len(files) < count:
            query = f"&collection={collection}&replication={replication}&dataNode={self.node(port)}"
            fid = assign(master, query=query)[0]
            files[fid] = self.rng.randbytes(self.rng.randrange(1, 5000))
            status = upload(client, fid, files[fid]).status
            check(status == 201, f"upload of {fid} answers {status}")
        return files

    def same(self, port, files):
        client = Client(port)
        for fid, data in files.items():
            answer = client.request("GET", f"/{fid}")
            check(answer.status == 200 and answer.body == data, f"{fid} on {port}: {answer.status}")

    def move(self, cluster, ours, go):
        moved, places = 0, (ours, go)
        with Writers(cluster, self.rng) as writers:
            time.sleep(1)
            for source, target in (places, places[::-1]):
                numbers = sorted({int(fid.partition(",")[0]) for fid in list(writers.files)})
                for number in [n for n in numbers if n in self.holds(cluster, source)][:3]:
                    printed = cluster.shell(
                        f"volume.move -source {self.node(source)} -target {self.node(target)} "
                        f"-volumeId {number}"
                    )
                    cluster.wait("the move", lambda: number in self.holds(cluster, target))
                    check(number not in self.holds(cluster, source), f"{number} stays: {printed}")
                    moved += 1
        check(moved >= 4, f"only {moved} volumes were moved")
        wrong = []
        for fid, digest in writers.files.items():
            answers = [Client(port).request("GET", f"/{fid}") for port in places]
            found = {hashlib.sha256(a.body).digest() for a in answers if a.status == 200}
            if found != {digest}:
                wrong.append(fid)
        check(not wrong, f"{len(wrong)} of {len(writers.files)} are missing: {wrong[:5]}")
        return f"{moved} moves, {len(writers.files)} files, {writers.refused} writes refused"

    def backup(self, cluster, ours):
        files, target = {}, os.path.join(cluster.base, "backup")
        os.makedirs(target)
        for _ in range(3):
            files |= self.store(cluster, ours, "kept")
            numbers = {fid.partition(",")[0] for fid in files}
            for number in numbers:
                words = [cluster.binaries["go"], "backup", f"-master={cluster.address}"]
                run([*words, f"-dir={target}", "-collection=kept", f"-volumeId={number}"])
                own = os.path.join(cluster.base, "volume-0-ours", f"kept_{number}.dat")
                copy = read(os.path.join(target, f"kept_{number}.dat"))
                # behind the last record are zeros while writes come
                check(read(own).rstrip(b"\0") == copy.rstrip(b"\0"), f"volume {number} differs")
        return f"{len(files)} files in {len(numbers)} volumes"

    def mount(self, cluster, ours):
        files = self.store(cluster, ours, "mounted", 10)
        numbers = sorted({int(fid.partition(",")[0]) for fid in files})
        where = f"-node {self.node(ours)} -volumeId"
        cluster.shell(*[f"volume.unmount {where} {number}" for number in numbers])
        cluster.wait("the master", lambda: not self.holds(cluster, ours) & set(numbers))
        check(Client(ours).request("GET", f"/{min(files)}").status == 503, "it serves unmounted")
        cluster.shell(*[f"volume.mount {where} {number}" for number in numbers])
        cluster.wait("the master", lambda: self.holds(cluster, ours) >= set(numbers))
        self.same(ours, files)

    def configure(self, cluster, ours):
        number = next(iter(self.store(cluster, ours, "grown", 1))).partition(",")[0]
        printed = cluster.shell(
            f"volume.configure.replication -volumeId {number} -replication 001",
            f"volume.fix.replication -apply -collectionPattern grown",
        )
        client = Client(cluster.master_port)
        places = lambda: client.request("GET", f"/dir/lookup?volumeId={number}").json()["locations"]
        cluster.wait("the second copy", lambda: len(places()) == 2)
        return printed.strip().splitlines()[-1][:40]

    def check_disk(self, cluster, ours, go):
        """Each of two copies lacks a file that the other has."""
        files = self.store(cluster, ours, "pairs", 30, "001")
        number = next(iter(files)).partition(",")[0]
        files = {fid: data for fid, data in files.items() if fid.startswith(f"{number},")}
        for port, fid in ((ours, f"{number},0ffff1aabbccdd"), (go, f"{number},0ffff2aabbccdd")):
            files[fid] = self.rng.randbytes(3000)
            answer = upload(Client(port), fid, files[fid], query="?type=replicate")
            check(answer.status == 201, f"upload of {fid} answers {answer.status}")
        printed = cluster.shell(
            f"volume.check.disk -volumeId {number} -slow -apply -resurrectMissingNeedles "
            "-nonRepairThreshold 1"
        )
        for port in (ours, go):
            try:
                self.same(port, files)
            except Fault as fault:
                raise Fault(f"{fault}; the shell said {printed[-600:]}") from None

    def scrub(self, cluster, ours):
        files = self.store(cluster, ours, "scrubbed", 5)
        fid = min(files)
        number = fid.partition(",")[0]
        where = f"volume.scrub -node {self.node(ours)} -volumeId {number} -details"
        sound = cluster.shell(f"{where} -mode index", f"{where} -mode full")
        check("failures" not in sound, sound[-400:])
        path = os.path.join(cluster.base, "volume-0-ours", f"scrubbed_{number}.dat")
        with open(path, "r+b") as file:
            file.seek(read(path).find(files[fid]))
            file.write(bytes([files[fid][0] ^ 1]))
        broken = cluster.shell(f"{where} -mode full -markBrokenReadonly")
        check(f"file {fid} is damaged" in broken, broken[-600:])
        listed = cluster.shell(f"volume.list -volumeId {number}")
        check("ReadOnly:true" in listed or "read_only:true" in listed, listed[-600:])

    def merge(self, cluster, ours, go):
        """Copies that differ become equal, by way of a third server."""
        third = cluster.start_volume("ours", ["-readMode=local"])
        master = Client(cluster.master_port)
        fid = assign(master, query="&collection=merged&replication=001")[0]
        number = fid.partition(",")[0]
        places = master.request("GET", f"/dir/lookup?volumeId={number}").json()["locations"]
        ports = [int(place["url"].rpartition(":")[2]) for place in places]
        check(len(ports) == 2, f"volume {number} is on {ports}")
        files = {}
        for index in range(20):
            fid = f"{number},0{0xA0000 + index:x}aabbccdd"
            files[fid] = self.rng.randbytes(1000 + index)
            answer = upload(Client(ports[index % 2]), fid, files[fid], query="?type=replicate")
            check(answer.status == 201, f"upload of {fid} answers {answer.status}")
        printed = cluster.shell(f"volume.merge -volumeId {number}")
        for port in ports:
            try:
                self.same(port, files)
            except Fault as fault:
                raise Fault(f"{fault}; the shell said {printed[-600:]}") from None
        check(int(number) not in self.holds(cluster, ({ours, go, third} - set(ports)).pop()), "left")
        return f"copies on {ports}"

    def state(self, cluster, ours):
        node = f"volumeServer.state -nodes {self.node(ours)}"
        begun = cluster.shell(f"{node} -maintenanceOn")
        check("true" in begun.lower() or "maintenance" in begun.lower(), begun[-300:])
        files = Client(ours).request("GET", "/healthz").status
        check(files == 200, f"healthz answers {files}")
        cluster.shell(f"{node} -maintenanceOff")
        self.store(cluster, ours, "afterwards", 1)

    def evacuate(self, cluster, ours, go):
        files = self.store(cluster, ours, "evacuated", 20)
        printed = cluster.shell(
            f"volumeServer.evacuate -node {self.node(ours)} -skipNonMoveable -apply")
        numbers = {int(fid.partition(",")[0]) for fid in files}
        check(not self.holds(cluster, ours) & numbers, printed[-600:])
        found = {}
        for port in [port for _, port in cluster.volumes if port != ours]:
            for fid in files:
                answer = Client(port).request("GET", f"/{fid}")
                if answer.status == 200:
                    found[fid] = answer.body
        check(found == files, f"{len(files) - len(found)} of {len(files)} are missing")

    def leave(self, cluster, ours):
        cluster.shell(f"volumeServer.leave -node {self.node(ours)} -apply")
        cluster.wait("the master", lambda: not cluster.knows(ours))
        status = Client(ours).request("GET", "/healthz").status
        check(status == 503, f"healthz answers {status}")
        check(json.loads(Client(ours).request("GET", "/status").body), "it serves no more")
