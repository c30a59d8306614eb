"""What is measured: each function runs one load against one server and returns a Sample."""
import itertools
import os
import random
import socket
import subprocess
import time
from dataclasses import dataclass

from harness import Client
from servers import Server, get, port

HERE = os.path.dirname(os.path.abspath(__file__))
FILE_BYTES = 1024
LARGE_BYTES = 64 << 20
# The first round of writes gets ids for this rate, and later ones for a multiple of the best rate so far.
FIRST_WRITES_A_SECOND, ID_HEADROOM = 40_000, 1.5


@dataclass
class Sample:
    """One measurement."""
    rate: float
    p50: float = 0
    p99: float = 0
    fault: str = ""
    # processor time of the server for one request, in microseconds
    cpu: float = 0
    syncs_per_write: float = 0


def wrk(server, host, script, arguments, connections, seconds):
    """Runs wrk with one thread; the answers' statuses are checked."""
    command = ["wrk", "-t1", f"-c{connections}", f"-d{seconds}s", "--timeout", "10s", "-s",
               os.path.join(HERE, script), f"http://{host}", "--"] + arguments
    return client_sample(server, command)


def client_sample(server, command):
    """Runs a client that prints the line RESULT; returns its sample and its number of requests."""
    before = server.cpu_seconds()
    result = subprocess.run(command, capture_output=True, text=True)
    spent = server.cpu_seconds() - before
    lines = [line for line in result.stdout.splitlines() if line.startswith("RESULT ")]
    if not lines:
        return Sample(0, fault=f"{command[0]}: " + (result.stderr or result.stdout).strip()[-200:]), 0
    requests, microseconds, broken, status, p50, p99 = map(float, lines[0].split()[1:])
    fault = ""
    if status:
        fault = f"{int(status)} of {int(requests)} answers were errors"
    elif broken:
        fault = f"{int(broken)} requests broke off"
    elif requests == 0:
        fault = "no answer at all"
    cpu = spent * 1e6 / requests if requests else 0
    return Sample(requests / microseconds * 1e6, p50 / 1000, p99 / 1000, fault, cpu), int(requests)


def write_lines(path, lines):
    with open(path, "w") as file:
        file.write("\n".join(lines) + "\n")
    return path


class Reads:
    """Random reads of files that were written before."""

    def __init__(self, server, base, count, size):
        self.path = write_lines(os.path.join(base, f"{server.name}.{size}.paths"), server.store(count, size))

    def run(self, server, connections, seconds):
        return wrk(server, server.volume, "get.lua", [self.path], connections, seconds)[0]


class Writes:
    """Writes of 1 KB to fresh file ids; a sample is read back and compared."""

    collections = (f"writes{number}" for number in itertools.count())

    def __init__(self, base, suffix="", query="", form="raw"):
        """`suffix` is appended to the URL of an upload, and `query` to that of an assign."""
        self.base, self.suffix, self.query, self.form = base, suffix, query, form
        self.best = {}

    def run(self, server, connections, seconds):
        best = self.best.get(server, 0)
        count = int(seconds * (best * ID_HEADROOM or FIRST_WRITES_A_SECOND))
        sample, _ = self.write(server, connections, seconds, count, 16)
        self.best[server] = max(best, sample.rate)
        return sample

    def count_syncs(self, server, connections, seconds, count):
        """Takes each id from an assign of its own, so that the master alone decides the order of the volumes."""
        before = server.syncs()
        sample, requests = self.write(server, connections, seconds, count, 1)
        sample.syncs_per_write = (server.syncs() - before) / max(requests, 1)
        return sample

    def write(self, server, connections, seconds, count, block):
        return self.upload(server, count, block, connections, lambda path: wrk(
            server, server.volume, "post.lua", [path, self.suffix, self.form], connections, seconds))

    def upload(self, server, count, block, unfinished, send):
        """Passes a file of fresh ids to `send`, which may leave `unfinished` of its uploads unanswered."""
        collection = next(self.collections)
        get(f"http://{server.master}/vol/grow?count=7&collection={collection}{self.query}")
        # This assign uses up the key 1, with which the volumes are warmed.
        server.file_ids(1, collection, self.query, 1)
        ids = server.file_ids(count, collection, self.query, block)
        # A volume's first upload waits for its other replicas and for a file of its own.
        warm = Client(int(port(server.volume)))
        for volume in {fid.partition(",")[0] for fid in ids}:
            warm.request("POST", f"{volume},0100000001", b"warm", {"Content-Type": "image/png"})
        warm.close()
        path = write_lines(os.path.join(self.base, "writes.paths"), ids)
        sample, requests = send(path)
        sample.fault = sample.fault or self.check(server, ids[:requests], unfinished)
        server.delete_collection(collection)
        return sample, requests

    def check(self, server, ids, connections):
        """Reads some files back, `ids` being as many of the first as requests were answered.

        One for each connection may have been under way when the time was up, and be missing."""
        # wrk builds the first request only to validate it, and never sends it.
        sent = range(1, len(ids))
        some = random.sample(sent, min(200, len(sent)))
        faults = self.faults(server, ids, some)
        if faults and all(fault.endswith(" 404") for fault in faults):
            faults = self.faults(server, ids, sent)
            if len(faults) <= connections:
                return ""
        return f"{faults[0]} ({len(faults)} files)" if faults else ""

    def faults(self, server, ids, indexes):
        client = Client(int(port(server.volume)))
        faults = [fault for fault in (self.fault(client, ids, index) for index in indexes) if fault]
        client.close()
        return faults

    @staticmethod
    def fault(client, ids, index):
        answer = client.request("GET", ids[index])
        status, body = answer.status, answer.body
        if status == 200 and len(body) == FILE_BYTES and body[:16] == b"%016d" % index:
            return ""
        return f"{ids[index]} was answered but reads back as {status}" + (
            "" if status == 404 else f", {len(body)} bytes")


class Paced:
    """Sends the requests of a load at `rate` per second, instead of as fast as they are answered."""

    def __init__(self, base: str, rate: int, seconds: int) -> None:
        self.base, self.rate, self.count = base, rate, rate * seconds
        self.program = os.path.join(base, "paced")
        subprocess.run([os.environ.get("CC", "cc"), "-O2", "-o", self.program, os.path.join(HERE, "paced.c")], check=True)

    def send(self, server: Server, paths: str, suffix: str, form: str) -> tuple[Sample, int]:
        return client_sample(server, [self.program, port(server.volume), str(self.rate), paths, suffix, form])

    def read(self, load: Reads, server: Server) -> Sample:
        with open(load.path) as file:
            paths = random.choices(file.read().split(), k=self.count)
        return self.send(server, write_lines(os.path.join(self.base, "paced.paths"), paths), "", "get")[0]

    def read_in_order(self, load: Reads, server: Server) -> Sample:
        with open(load.path) as file:
            paths = list(itertools.islice(itertools.cycle(file.read().split()), self.count))
        return self.send(server, write_lines(os.path.join(self.base, "paced.paths"), paths), "", "get")[0]

    def write(self, load: Writes, server: Server) -> Sample:
        return load.upload(server, self.count, 16, 0, lambda paths: self.send(server, paths, load.suffix, load.form))[0]


class OriginalBenchmark:
    """The original's own `benchmark` against a cluster of either kind; it finds volume servers by itself."""

    def __init__(self, program, base, count):
        self.program, self.base, self.count = program, base, count

    def run(self, server, connections):
        """Samples of its writes and of its reads."""
        listing = os.path.join(self.base, server.name + ".list")
        result = subprocess.run(
            [self.program, "benchmark", f"-master={server.master}", f"-n={self.count}",
             f"-c={connections}", f"-list={listing}"], capture_output=True, text=True, timeout=600)
        lines = result.stdout.splitlines()
        rates = [float(line.split()[3]) for line in lines if "per second" in line]
        failed = sum(int(line.split()[-1]) for line in lines if "Failed requests" in line)
        fault = "" if len(rates) == 2 and not failed else f"{failed} requests failed"
        rates += [0, 0]
        return Sample(rates[0], fault=fault), Sample(rates[1], fault=fault)


class MasterPaths:
    """Assigns or look-ups at the master."""

    def __init__(self, server, base, kind):
        if kind == "assign":
            # The original counts every assign as a megabyte to come, and while it makes volumes for them it
            # answers 503: there must be room for all.
            get(f"http://{server.master}/vol/grow?count=60", timeout=60)
            paths = ["/dir/assign"]
        else:
            volumes = sorted({server.assign()["fid"].split(",")[0] for _ in range(100)})
            paths = [f"/dir/lookup?volumeId={v}" for v in volumes]
        self.path = write_lines(os.path.join(base, f"{server.name}.{kind}"), paths)

    def run(self, server, connections, seconds):
        return wrk(server, server.master, "get.lua", [self.path], connections, seconds)[0]


class Large:
    """64 MB bodies, one at a time, over a plain socket: MB a second."""

    def __init__(self):
        self.body = bytearray(os.urandom(1 << 20)) * (LARGE_BYTES >> 20)
        self.number = 0
        self.fids = {}

    def put(self, server):
        self.number += 1
        self.body[:8] = self.number.to_bytes(8, "big")
        fid = server.assign(1, "large")["fid"]
        head = (f"PUT /{fid} HTTP/1.1\r\nHost: {server.volume}\r\nContent-Length: {LARGE_BYTES}\r\n"
                "Content-Type: application/octet-stream\r\n\r\n").encode()
        with connect(server.volume) as s:
            began = time.perf_counter()
            s.sendall(head)
            s.sendall(self.body)
            status = s.recv(65536).split(b" ")[1]
            seconds = time.perf_counter() - began
        if server in self.fids:
            get(f"http://{server.volume}/{self.fids[server]}", "DELETE")
        self.fids[server] = fid
        fault = "" if status == b"201" else f"PUT answered {status.decode()}"
        return Sample(LARGE_BYTES / seconds / 1e6, fault=fault)

    def get(self, server):
        request = f"GET /{self.fids[server]} HTTP/1.1\r\nHost: {server.volume}\r\n\r\n".encode()
        buffer = bytearray(1 << 20)
        with connect(server.volume) as s:
            began = time.perf_counter()
            s.sendall(request)
            first = s.recv_into(buffer)
            end = buffer.find(b"\r\n\r\n", 0, first) + 4
            status = bytes(buffer[:first]).split(b" ")[1]
            left = LARGE_BYTES - (first - end)
            while left > 0:
                count = s.recv_into(buffer)
                if count == 0:
                    return Sample(0, fault=f"GET broke off with {left} bytes to come")
                left -= count
            seconds = time.perf_counter() - began
        return Sample(LARGE_BYTES / seconds / 1e6,
                      fault="" if status == b"200" else f"GET answered {status.decode()}")


def connect(host):
    name, port = host.split(":")
    return socket.create_connection((name, int(port)), timeout=60)
