"""Clients that write, overwrite, delete and read files whose volumes move, for Tests/System/move-check."""

import hashlib
import random
import threading
import time

from harness import Client, assign, upload

WORKERS = 6


def holders(master, volume):
    """The servers that a look-up names."""
    answer = master.request("GET", f"/dir/lookup?volumeId={volume}")
    if answer.status != 200:
        return []
    return [place["url"] for place in answer.json().get("locations", [])]


class MovingLoad:
    """Each file belongs to one worker, so that it is known what it has to be."""

    def __init__(self, master_port, seed, replications, largest=3000):
        self.master_port, self.seed, self.replications, self.largest = master_port, seed, replications, largest
        self.lock, self.stopping, self.threads = threading.Lock(), threading.Event(), []
        # digests by file id; None for deleted files
        self.files, self.copies = {}, {}
        # what was refused, and files of which nobody knows what they are then
        self.refused, self.unsure = [], set()
        self.changes, self.times = 0, []
        # These files were missing before their delete, which hides that from the final reads.
        self.lost = []

    def start(self):
        for number in range(WORKERS):
            self.threads.append(threading.Thread(target=self.work, args=(number,), daemon=True))
            self.threads[-1].start()
        return self

    def stop(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def wait_for_files(self, count):
        deadline = time.monotonic() + 300
        while len(self.files) < count and time.monotonic() < deadline:
            time.sleep(0.05)

    def volumes(self):
        with self.lock:
            return sorted({int(fid.split(",")[0]) for fid in self.files})

    def mark(self):
        """Seconds that the changes took since the last mark."""
        with self.lock:
            times, self.times = self.times, []
        return times

    def summary(self):
        ordered = sorted(self.times)
        return f"slowest change {ordered[-1]:.2f} s" if ordered else "no changes"

    def work(self, number):
        rng = random.Random(self.seed * 100 + number)
        own, places, clients = [], {}, {}
        master = Client(self.master_port, timeout=30)

        def client(url):
            if url not in clients:
                clients[url] = Client(int(url.rsplit(":", 1)[1]), timeout=30)
            return clients[url]

        while not self.stopping.is_set():
            kind = rng.random()
            fid = None
            started = time.monotonic()
            try:
                if kind < 0.5 or not own:
                    replication = rng.choice(self.replications)
                    answer = master.request("GET", f"/dir/assign?replication={replication}")
                    if answer.status != 200:
                        raise OSError(f"assign {answer.status} {answer.body[:200]!r}")
                    fid, url = answer.json()["fid"], answer.json()["url"]
                    self.copies[int(fid.split(",")[0])] = 1 + int(replication[2])
                    places[fid] = url
                else:
                    fid = rng.choice(own)
                    # where it once was, as clients remember it, or where it is
                    found = holders(master, int(fid.split(",")[0])) if rng.random() < 0.5 else []
                    url = rng.choice(found) if found else places[fid]
                    places[fid] = url
                try:
                    digest = self.change(client(url), fid, kind, rng)
                except ConnectionRefusedError:
                    # a server that is gone for good: as any client, it looks where the file is
                    places[fid] = url = holders(master, int(fid.split(",")[0]))[0]
                    digest = self.change(client(url), fid, kind, rng)
            except (OSError, IndexError) as error:
                if fid and url:
                    places[fid] = (holders_or_none(master, fid) or [url])[0]
                with self.lock:
                    self.refused.append(f"{fid} at {url if fid else 'the master'}: {error}")
                    if fid:
                        self.unsure.add(fid)
                time.sleep(0.05)
                continue
            with self.lock:
                self.changes += 1
                self.times.append(time.monotonic() - started)
                self.files[fid] = digest
                self.unsure.discard(fid)
            if fid not in own:
                own.append(fid)
            if len(own) > 400:
                own.pop(rng.randrange(len(own)))
            time.sleep(0.002)

    def delete(self, client, fid):
        """Deletes a file. It has to be gone afterwards, whether the answer is 202 or 404."""
        is_stored = self.files.get(fid) is not None and fid not in self.unsure
        if is_stored and client.request("GET", f"/{fid}").status == 404:
            self.lost.append(f"{fid} at port {client.port}: 404 before its delete")
        # The client would repeat an unanswered delete on a reused connection.
        client.close()
        answer = client.request("DELETE", f"/{fid}")
        if answer.status not in (202, 404):
            raise OSError(f"DELETE {answer.status} {answer.body[:200]!r}")
        if is_stored and answer.status == 404:
            # Only a kill explains this: a forwarding server then repeats a delete that may have taken effect.
            self.refused.append(f"{fid} at port {client.port}: DELETE 404")

    def change(self, client, fid, kind, rng):
        if kind > 0.9:
            self.delete(client, fid)
            return None
        data = rng.randbytes(rng.randrange(1, self.largest))
        answer = upload(client, fid, data)
        if answer.status not in (201, 204):
            raise OSError(f"upload {answer.status} {answer.body[:200]!r}")
        return hashlib.sha256(data).digest()

    def fill(self, count):
        """Writes files of so many bytes in all."""
        rng, master, clients = random.Random(self.seed), Client(self.master_port), {}
        while count > 0:
            answer = master.request("GET", "/dir/assign")
            if answer.status != 200:
                raise OSError(f"assign {answer.status} {answer.body[:200]!r}")
            fid, url = answer.json()["fid"], answer.json()["url"]
            client = clients.setdefault(url, Client(int(url.rsplit(":", 1)[1])))
            data = rng.randbytes(self.largest)
            upload(client, fid, data)
            self.files[fid] = hashlib.sha256(data).digest()
            count -= len(data)

    def verify(self):
        """Reads every file from every holder; what is wrong."""
        master, clients, places, wrong = Client(self.master_port), {}, {}, list(self.lost)
        for fid, digest in self.files.items():
            if fid in self.unsure:
                continue
            volume = int(fid.split(",")[0])
            if volume not in places:
                places[volume] = holders(master, volume)
                if len(places[volume]) != self.copies.get(volume, 1):
                    wrong.append(f"volume {volume} is on {places[volume]}")
            for url in places[volume]:
                client = clients.setdefault(url, Client(int(url.rsplit(":", 1)[1])))
                answer = client.request("GET", f"/{fid}?proxied=true")
                found = hashlib.sha256(answer.body).digest() if answer.status == 200 else None
                if found != digest or answer.status not in (200, 404):
                    what = "deleted" if digest is None else "there"
                    wrong.append(f"{fid} at {url}: {answer.status}, and it is {what}")
        return wrong

    def unsettled(self):
        """Volumes that do not have all their copies, or take no changes."""
        master, wrong = Client(self.master_port, timeout=5), []
        for volume in self.volumes():
            places = holders(master, volume)
            if len(places) != self.copies.get(volume, 1):
                wrong.append(f"volume {volume} is on {places}")
                continue
            fid = assign(master)[0]
            # a file of no volume of its own: the key is new, the volume the one that is asked
            probe = f"{volume},{fid.split(',')[1]}"
            for url in places:
                client = Client(int(url.rsplit(":", 1)[1]), timeout=15)
                answer = upload(client, probe, b"probe")
                if answer.status not in (201, 204):
                    wrong.append(f"volume {volume} at {url}: {answer.status} {answer.body[:200]!r}")
        return wrong


def holders_or_none(master, fid):
    try:
        return holders(master, int(fid.split(",")[0]))
    except OSError:
        return []
