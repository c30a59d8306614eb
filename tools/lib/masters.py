"""Several masters and their volume servers as processes, in a network of their own."""

import ctypes
import json
import os
import signal
import socket
import subprocess
import threading
import time

from cluster import Process
from freeze import freeze
from harness import LOOPBACK, Client, fail, without_overridden

CLONE_NEWNET = 0x40000000


def own_network():
    """Moves this process, and all it starts, into a network of its own; why not, when it cannot."""
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.unshare(CLONE_NEWNET) != 0:
        return f"no network namespace: {os.strerror(ctypes.get_errno())}"
    done = subprocess.run(["ip", "link", "set", "lo", "up"], capture_output=True, text=True)
    return done.stderr.strip() if done.returncode else ""


def ask(port, path, timeout=0.5, host=LOOPBACK):
    """Status and JSON of one GET on a connection of its own; (0, {}) when nothing answers."""
    try:
        with socket.create_connection((host, port), timeout) as connection:
            connection.settimeout(timeout)
            connection.sendall(
                f"GET {path} HTTP/1.1\r\nHost: {host}:{port}\r\nConnection: close\r\n\r\n".encode())
            data = b""
            while piece := connection.recv(65536):
                data += piece
    except OSError:
        return 0, {}
    head, _, body = data.partition(b"\r\n\r\n")
    try:
        status = int(head.split(b" ", 2)[1])
    except (IndexError, ValueError):
        return 0, {}
    try:
        return status, json.loads(body)
    except ValueError:
        return status, {}


class Server:
    """A master, a volume server, or both, that can be started again as it was."""

    def __init__(self, name, words, log, port, host=LOOPBACK, netns=None):
        self.name, self.words, self.log_path = name, list(words), log
        self.port, self.host, self.netns = port, host, netns
        self.process = None

    def start(self, words=None):
        if words is not None:
            self.words = list(words)
        prefix = ["ip", "netns", "exec", self.netns] if self.netns else []
        self.process = Process(self.name, prefix + without_overridden(self.words), self.log_path).start()
        self.started = time.monotonic()
        return self

    @property
    def pid(self):
        return self.process.process.pid

    def is_running(self):
        return self.process is not None and self.process.is_running()

    def kill(self):
        if self.process:
            self.process.kill()

    def signal(self, number):
        if self.is_running():
            self.process.process.send_signal(number)

    def pause(self):
        if self.is_running():
            freeze(self.pid)

    def resume(self):
        self.signal(signal.SIGCONT)

    def terminate(self, seconds=40):
        return self.process.terminate(seconds)

    def status(self, timeout=10):
        return ask(self.port, "/cluster/status", timeout, self.host)[1]

    def assign(self, timeout=10, query=""):
        """Status and answer of an assign through this master."""
        return ask(self.port, "/dir/assign" + query, timeout, self.host)

    def lookup(self, volume, timeout=10):
        """Status and answer of a look-up through this master."""
        return ask(self.port, f"/dir/lookup?volumeId={volume}", timeout, self.host)

    def log(self, lines=25):
        return self.process.log(lines) if self.process else ""


def is_leader(server, timeout=10):
    return server.status(timeout).get("IsLeader") is True


def the_leader(masters, seconds=10):
    """The one master that says it leads and that the others name; fails when there is none."""
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        leaders = [m for m in masters if m.is_running() and is_leader(m)]
        if len(leaders) == 1:
            return leaders[0]
        time.sleep(0.01)
    fail(f"not one leader within {seconds} s: {[m.status() for m in masters]}\n{logs(masters)}")


def logs(servers):
    return "\n".join(f"--- {s.name}: {s.status() if s.is_running() else 'ended'}\n{s.log()}" for s in servers)


def wait_until(what, condition, seconds, servers, pause=0.01):
    """Seconds until a condition held; fails when it does not in time."""
    began = time.monotonic()
    while not condition():
        if time.monotonic() - began > seconds:
            fail(f"{what}: not within {seconds} s\n{logs(servers)}")
        time.sleep(pause)
    return time.monotonic() - began


def is_one_cluster(masters, size):
    """Whether all masters name one leader, one topology and `size` members."""
    answers = [m.status() for m in masters]
    leaders = {v["Id"] for a in answers for v in a.get("Members", []) if v.get("IsLeader")}
    topologies = {a.get("TopologyId") for a in answers}
    leading = [a for a in answers if a.get("IsLeader") is True]
    voters = {sum(1 for v in a.get("Members", []) if v.get("Role") == "voter") for a in answers}
    return (len(leading) == 1 and len(leaders) == 1 and all(a.get("Leader") for a in answers)
            and len(topologies) == 1 and None not in topologies and voters == {size})


class IdLog:
    """Every key that any client was given; a second time is a fault."""

    def __init__(self):
        self.lock, self.keys, self.faults = threading.Lock(), {}, []
        self.assigned = 0

    def take(self, fid, count, where):
        volume, rest = fid.split(",")
        first = int(rest[:-8], 16)
        with self.lock:
            self.assigned += 1
            for key in range(first, first + count):
                if key in self.keys:
                    self.faults.append(f"key {key:x} given out twice: {self.keys[key]}, {where}")
                self.keys[key] = where


class Clients:
    """Threads that do `work(number)` until they are stopped."""

    def __init__(self, masters, threads):
        self.masters, self.lock, self.stopping = masters, threading.Lock(), threading.Event()
        self.count, self.threads = threads, []

    def start(self):
        self.stopping.clear()
        self.threads = [threading.Thread(target=self.work, args=(n,)) for n in range(self.count)]
        for thread in self.threads:
            thread.start()
        return self

    def stop(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join()


class Assigners(Clients):
    """Clients that ask for file ids all the time, through one master after the other."""

    def __init__(self, masters, threads=4, pause=0.0, timeout=0.6, ids=None):
        super().__init__(masters, threads)
        self.ids, self.pause, self.timeout = ids or IdLog(), pause, timeout
        self.good, self.bad = [], []

    def work(self, number):
        clients = [Client(m.port, self.timeout, m.host) for m in self.masters]
        at = number
        while not self.stopping.is_set():
            at = (at + 1) % len(clients)
            began = time.monotonic()
            count, why = 1 + number % 3, ""
            try:
                if count == 3:  # as early clients ask
                    answer = clients[at].request("POST", "/dir/assign", b"count=3", {
                        "Content-Type": "application/x-www-form-urlencoded"})
                else:
                    answer = clients[at].request("GET", f"/dir/assign?count={count}")
                status = answer.status
                if status == 200:
                    body = answer.json()
                    self.ids.take(body["fid"], count, self.masters[at].name)
                else:
                    why = answer.body[:300]
            except (OSError, ValueError, KeyError) as error:
                status = f"{type(error).__name__}: {error}"
            ended = time.monotonic()
            with self.lock:
                if status == 200:
                    self.good.append(ended)
                else:
                    self.bad.append((began, ended, self.masters[at].name, status, why))
            if status != 200:
                time.sleep(0.005)
            elif self.pause:
                time.sleep(self.pause)

    def longest_gap(self, after):
        """Seconds of the longest time without a success from a moment on."""
        with self.lock:
            moments = sorted(m for m in self.good if m >= after)
        gaps = [b - a for a, b in zip([after] + moments, moments)]
        return max(gaps, default=float("inf"))


class Growing(Clients):
    """Clients that make one volume after the other, each through another master.

    The history must be that of one counter: a volume asked for after another was there has a larger id.
    """

    def __init__(self, masters, threads=3):
        super().__init__(masters, threads)
        self.made = []

    def work(self, thread):
        number = 0
        while not self.stopping.is_set():
            number += 1
            master = self.masters[(thread + number) % len(self.masters)]
            name = f"grow{thread}x{number}"
            began = time.monotonic()
            status, answer = ask(
                master.port, f"/dir/assign?collection={name}&writableVolumeCount=1", 3, master.host)
            if status == 200:
                volume = int(answer["fid"].split(",")[0])
                with self.lock:
                    self.made.append((began, time.monotonic(), volume))
            ask(master.port, f"/col/delete?collection={name}", 3, master.host)
            time.sleep(0.2)

    def faults(self):
        """Pairs of volumes of which the later has no larger id, and ids given twice."""
        made, faults = sorted(self.made), []
        ended = sorted((end, volume) for _, end, volume in made)
        at, largest = 0, 0
        for began, _, volume in made:
            while at < len(ended) and ended[at][0] < began:
                largest = max(largest, ended[at][1])
                at += 1
            if volume <= largest:
                faults.append(f"volume {volume} after {largest}")
        ids = [volume for _, _, volume in made]
        return faults + [f"volume {v} twice" for v in set(ids) if ids.count(v) > 1]
