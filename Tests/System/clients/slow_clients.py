#!/usr/bin/env python3
"""Holds 2,000 slow uploads and 2,000 paused downloads open on one volume server.

The binary is WEED_BINARY. The uploads are raw, forms and chunked, and some pass through the server
or the master on their way. The downloads are plain, decompressed, chunked and proxied. Fails if
another request fails or takes 8 s meanwhile, if the server's memory peaks above the figure in
docs/reference/limits.md, or if a slow client that then continues does not get the right bytes.
"""

import argparse
import gzip
import json
import os
import re
import resource
import socket
import sys
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
from harness import LOOPBACK, Client, Scratch, assign, fail, multipart, percentiles, say
from local_cluster import Cluster
from masters import ask, wait_until

BINARY = os.path.abspath(os.environ.get("WEED_BINARY", ROOT / ".build/debug/weed"))
CLIENTS = 2000
# The uploads send more than fits into memory, in rounds, and then finish.
ROUNDS, ROUND_BYTES = 10, 15_000
# Of each kind of client, so many run to their end; the others disconnect.
FINISHED = 8


class Target(Cluster):
    """A master, the volume server under test, and another with the only replica of one volume."""

    def __init__(self, base):
        super().__init__(BINARY, base, 60)
        self.start(0)
        self.master = self.masters[0]
        self.holder = self.start_volume("holder")
        self.create("collection=far")
        self.front = self.start_volume("front")
        self.create("collection=near&rack=front")
        self.create("collection=both&replication=010")

    def start_volume(self, rack):
        self.join(server := self.new_server(f"-rack={rack}", "-threads=2"))
        return server

    def create(self, query):
        self.wait("a volume", lambda: self.ask(f"/vol/grow?count=1&{query}"))

    def ids(self, collection, count=1):
        replication = "010" if collection == "both" else "000"
        return assign(Client(self.master.port), count, f"&collection={collection}&replication={replication}")

    def store(self, collection, data, headers=None, query=""):
        fid = self.ids(collection)[0]
        answer = Client(self.front.port).request("PUT", f"/{fid}{query}", data, headers)
        if answer.status != 201:
            fail(f"an upload to {collection} got {answer.status} {answer.body!r}")
        return fid

    def read(self, fid):
        return Client(self.front.port).request("GET", f"/{fid}").body


class SlowClient(Client):
    """A connection with the small buffers and packets of a real network."""

    def __init__(self, port, head):
        super().__init__(port, timeout=60)
        self.socket = socket.socket()
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
        self.socket.settimeout(self.timeout)
        self.socket.connect((LOOPBACK, port))
        self.socket.sendall(f"{head}\r\nHost: x\r\n\r\n".encode())

    def answer(self):
        return self._read("GET", None)


def pause_downloads(cluster):
    """Returns the connections, each with the bytes that it must get."""
    noise, text = os.urandom(8 << 20), os.urandom(1 << 20).hex().encode()
    chunks = [{"fid": cluster.store(collection, noise), "offset": n * len(noise), "size": len(noise)}
              for n, collection in enumerate(["far", "near"])]
    manifest = json.dumps({"name": "a.bin", "size": 2 * len(noise), "chunks": chunks}).encode()
    packed = {"Content-Encoding": "gzip"}
    files = [(chunks[0]["fid"], noise), (chunks[1]["fid"], noise),
             (cluster.store("near", manifest, query="?cm=true"), 2 * noise),
             (cluster.store("near", gzip.compress(text), packed), text),
             (cluster.store("near", gzip.compress(text[:900_000]), packed), text[:900_000])]
    downloads = [(SlowClient(cluster.front.port, f"GET /{fid} HTTP/1.1"), data)
                 for fid, data in files * (CLIENTS // len(files))]
    for client, _ in downloads:
        if (start := client.socket.recv(12, socket.MSG_PEEK)) != b"HTTP/1.1 200":
            fail(f"a download starts with {start!r}")
    return downloads[: FINISHED * len(files)], downloads


def start_uploads(cluster):
    """Returns the connections, each with its body, its file and, unless the master chooses it, its id."""
    small, large = os.urandom(1_000_000), os.urandom(6_000_000)
    form, headers = multipart(large)
    form_type = f"Content-Type: {headers['Content-Type']}\r\n"
    chunked = b"%x\r\n%s\r\n0\r\n\r\n" % (len(small), small)
    near, far = iter(cluster.ids("near", CLIENTS)), iter(cluster.ids("far", CLIENTS))
    kinds = [(near, "", small, small), (near, form_type, form, large), (near, "", chunked, small),
             (far, "", small, small), (None, form_type, form, large)]
    uploads = []
    for ids, lines, body, data in kinds * (CLIENTS // len(kinds)):
        lines += "Transfer-Encoding: chunked" if body is chunked else f"Content-Length: {len(body)}"
        fid = next(ids) if ids else None
        port, path = (cluster.front.port, fid) if fid else (cluster.master.port, "submit?collection=near")
        uploads.append((SlowClient(port, f"POST /{path} HTTP/1.1\r\n{lines}"), memoryview(body), data, fid))
    return uploads[: FINISHED * len(kinds)], uploads


def time_others(cluster):
    """Uploads and reads local, forwarded and replicated files, and returns the seconds of each pair."""
    times = []
    for collection in "near", "far", "both":
        for size in 1000, 2_000_000:
            data, began = os.urandom(size), time.monotonic()
            if cluster.read(cluster.store(collection, data)) != data:
                fail(f"a file of {size} bytes in {collection} is not read back")
            times.append(time.monotonic() - began)
    return times


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--keep", action="store_true", help="keep the data directory")
    parser.add_argument("--dir", help="where the data directory is made")
    cluster = Target(Path(Scratch(parser.parse_args(), "slow-clients").path))
    limit = int(re.search(r"stays below (\d+) MiB", (ROOT / "docs/reference/limits.md").read_text())[1])
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)

    resumed, downloads = pause_downloads(cluster)
    finished, uploads = start_uploads(cluster)
    times = []
    for start in range(0, ROUNDS * ROUND_BYTES, ROUND_BYTES):
        for client, body, _, _ in uploads:
            client.socket.sendall(body[start : start + ROUND_BYTES])
        times += time_others(cluster)
    say(f"other requests beside {len(uploads)} uploads and {len(downloads)} downloads: {percentiles(times)}")

    for client, body, data, fid in finished:
        client.socket.sendall(body[ROUNDS * ROUND_BYTES :])
        answer = client.answer()
        if answer.status != 201 or cluster.read(fid or answer.json()["fid"]) != data:
            fail(f"a slow upload got {answer.status} {answer.body!r}, or is stored wrongly")
    if any(client.answer().body != data for client, data in resumed):
        fail("a paused download has wrong bytes")
    status = Path(f"/proc/{cluster.front.pid}/status").read_text()
    peak = int(re.search(r"VmHWM:\s*(\d+)", status)[1]) >> 10
    say(f"peak resident memory: {peak} MiB, of {limit} MiB")
    if peak >= limit or max(times) >= 8:
        fail("the server needs too much memory or time")

    for client, *_ in downloads + uploads:
        client.close()
    wait_until("the uploads return their memory",
               lambda: ask(cluster.front.port, "/stats/memory", 10)[1]["Memory"]["UploadBytes"] == 0,
               30, cluster.nodes, pause=0.2)


if __name__ == "__main__":
    main()
