"""The files of a cluster that is taken over, and clients that use it all the while."""

import hashlib
import json
import os
import threading

from cells import Fault, check, run
from harness import LOOPBACK, Client, upload
from load import EMPTY, Load
from noise_png import noise_png

# Of a hundred files.
SHARES = {"text": 25, "image": 15, "empty": 3, "lives": 7, "filer": 12, "s3": 12, "small": 26}
CHUNKED = 8


def picture(rng):
    """A PNG of random points."""
    side = rng.randrange(8, 60)
    return noise_png(rng, side, side)


def text(rng):
    words = ["needle", "volume", "master", "filer", "and", "of", "copy", "server"]
    return " ".join(rng.choices(words, k=rng.randrange(20, 4000))).encode()


class Files(Load):
    """Clients of a cluster with filer and gateway; one that fails tries once more."""

    def __init__(self, cluster, seed, threads, patience):
        super().__init__(cluster.masters, seed, threads, tries=2, pause=patience, rest=0.1)
        # paths of filer and gateway, and the pieces that their files are made of
        self.cluster, self.paths, self.chunks, self.number = cluster, {}, {}, 0
        # ids of files in pieces, and files that one server has
        self.manifests, self.single = set(), {}

    @property
    def tasks(self):
        return [self.text, self.small, self.small, self.empty, self.read, self.read, self.filer, self.s3]

    def small(self, rng):
        self.store(rng, "")

    def text(self, rng):
        self.store(rng, "", text(rng), "notes.txt")

    def image(self, rng):
        self.store(rng, "?collection=pictures", picture(rng), "dots.png")

    def late(self, rng):
        # more volumes than the server that is away has of its own
        self.store(rng, f"?collection=late{rng.randrange(3)}")

    def lives(self, rng):
        self.store(rng, "?collection=lives&ttl=7d")

    def empty(self, rng):
        self.store(rng, "", b"", "empty")

    def read(self, rng):
        """A file from the server that a master names."""
        # the original's servers ask one holder of a piece, and no second one when that is away
        left_out = () if all(server.is_running() for server in self.cluster.volumes) else self.manifests
        with self.lock:
            fid, digest = rng.choice(
                [one for one in self.files.items() if one[1] and one[0] not in left_out])
        answer = self.ask(rng, "lookup", lambda master: master.lookup(fid.split(",")[0], 5))
        port = int(rng.choice(answer["locations"])["url"].rpartition(":")[2])
        try:
            self.compare("read", port, f"/{fid}", digest)
        except Fault:
            if self.files.get(fid) == digest:  # else it was changed meanwhile
                raise

    def compare(self, what, port, path, digest):
        client = Client(port, timeout=10)
        answer = client.request("GET", path)
        client.close()
        check(answer.status == 200, f"{what}: {path} {answer.status} {answer.body[:100]}")
        check(hashlib.sha256(answer.body).digest() == digest, f"{what}: {path}: wrong bytes")

    def put(self, what, port, directory, data):
        with self.lock:
            self.number += 1
            path = f"{directory}/{self.number % 10}/{self.number}.bin"
        client = Client(port, timeout=20)
        answer = client.request("PUT", path, data)
        client.close()
        check(answer.status in (200, 201), f"{what}: {answer.status} {answer.body[:100]}")
        self.paths[port, path] = hashlib.sha256(data).digest()
        self.compare(what, port, path, self.paths[port, path])

    def filer(self, rng):
        self.put("filer", self.cluster.filer.port, "/files", rng.randbytes(rng.randrange(1, 20_000)))

    def s3(self, rng):
        self.put("s3", self.cluster.s3.port, "/bucket", rng.randbytes(rng.randrange(1, 20_000)))

    def fill(self, rng, count):
        """Files of every kind, most of them from several threads."""
        kinds = [kind for kind, share in SHARES.items() for _ in range(count * share // 100)]
        rng.shuffle(kinds)

        def work(part, seed):
            own = type(rng)(seed)
            for kind in part:
                self.attempt(getattr(self, kind), own)

        threads = [threading.Thread(target=work, args=(kinds[n::4], rng.getrandbits(64))) for n in range(4)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        for _ in range(CHUNKED):
            data = rng.randbytes(rng.randrange(2_000_000, 4_000_000))
            self.put("filer", self.cluster.filer.port, "/large", data)
            self.chunked(data)

    def chunked(self, data):
        """A file in pieces with a list of them, as the original's upload makes it."""
        path = os.path.join(self.cluster.base, "large.bin")
        with open(path, "wb") as file:
            file.write(data)
        words = ["upload", f"-master={self.cluster.addresses.split(',')[0]}", "-maxMB=1", "-replication=001"]
        fid = json.loads(run([self.cluster.binaries["go"], *words, path]))[0]["fid"]
        self.remember(fid, hashlib.sha256(data).digest())
        self.manifests.add(fid)

    def store_at(self, rng, server, count):
        """Files without a second copy, all at one server."""
        collection = f"single{len(self.single)}"
        for _ in range(count):
            query = f"?collection={collection}&replication=000&dataNode={LOOPBACK}:{server.port}"
            fid, port = self.place(rng, query)
            client, data = Client(port), rng.randbytes(500)
            check(port == server.port and upload(client, fid, data).status == 201, f"upload: {fid}")
            client.close()
            self.single[fid] = hashlib.sha256(data).digest()

    def replace(self, rng, count):
        """Overwrites some files, and deletes as many."""
        self.cluster.look()
        with self.lock:
            known = [fid for fid, digest in self.files.items() if digest not in (None, EMPTY)]
            chosen = rng.sample(known, count)
            for fid in chosen:  # until it is answered, it may be the one or the other
                del self.files[fid]
        for index, fid in enumerate(chosen):
            client = Client(self.cluster.holders(int(fid.split(",")[0]))[0])
            if index % 2:
                check(client.request("DELETE", "/" + fid).status == 202, f"delete: {fid}")
                self.remember(fid, None)
            else:
                data = rng.randbytes(500)
                check(upload(client, fid, data).status == 201, f"overwrite: {fid}")
                self.remember(fid, hashlib.sha256(data).digest())
            client.close()

    def pieces(self):
        """Finds what the files of filer and gateway are made of, to compare it at every server that has it."""
        client = Client(self.cluster.filer.port)
        for port, path in list(self.paths):
            path = path if port == self.cluster.filer.port else "/buckets" + path
            if path in self.chunks:
                continue
            self.chunks[path] = {}
            for chunk in client.request("GET", path + "?metadata=true").json().get("chunks") or []:
                fid = chunk["file_id"]
                holder = Client(self.cluster.holders(int(fid.split(",")[0]))[0])
                self.chunks[path][fid] = hashlib.sha256(holder.request("GET", "/" + fid).body).digest()
                holder.close()
        return {fid: digest for found in self.chunks.values() for fid, digest in found.items()}

    def gateways(self):
        """Reads everything through filer and gateway; what is wrong."""
        wrong, clients = [], {}
        for (port, path), digest in list(self.paths.items()):
            answer = clients.setdefault(port, Client(port)).request("GET", path)
            if answer.status != 200 or hashlib.sha256(answer.body).digest() != digest:
                wrong.append(f"{path}: {answer.status} {answer.body[:100]}")
        return wrong
