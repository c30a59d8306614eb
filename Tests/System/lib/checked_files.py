"""Files in a cluster, what each may contain, and a load that checks every response against that."""

import collections
import contextlib
import hashlib
import os
import random
import threading
import time
import urllib.parse
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from cells import Fault, check
from local_cluster import Cluster
from harness import Answer, multipart

DELETED = "deleted"


class LookupFailure(OSError):
    def __init__(self, answer: Answer) -> None:
        super().__init__(f"lookup: {answer.status} {answer.body[:200]!r}")
        self.status = answer.status


def digest(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


def real_files(trees: Sequence[str], total: int, generator: random.Random) -> Iterator[Path]:
    """Yields regular files of `total` bytes in all, and turns to the next tree when one is used up."""
    largest = min(64 << 20, total // 10)
    for tree in trees:
        paths = sorted(os.path.join(top, name) for top, _, names in os.walk(tree) for name in names)
        generator.shuffle(paths)
        for path in map(Path, paths):
            if not path.is_symlink() and path.is_file() and os.access(path, os.R_OK) and 0 < (size := path.stat().st_size) <= largest:
                yield path
                if (total := total - size) <= 0:
                    return
    raise Fault(f"{', '.join(trees)}: {total} bytes too few; name more trees with --trees")


def in_parallel(work: Callable[[Any], Any], items: Iterable[Any]) -> list[Any]:
    with ThreadPoolExecutor(4) as pool:
        return list(pool.map(work, items))


class Files:
    def __init__(self, cluster: Cluster, generator: random.Random) -> None:
        self.cluster, self.random = cluster, generator
        # A file has several possible contents after a change that failed, because that may still take effect.
        self.contents: dict[str, set[str]] = {}
        self.history: dict[str, set[str]] = {}
        self.locks: dict[str, threading.Lock] = {}
        self.counts: collections.Counter[str] = collections.Counter()
        self.may_fail: set[str] = set()
        self.connections = threading.local()

    def send(self, port: int, method: str, path: str, body: bytes | None = None, headers: dict[str, str] | None = None) -> Answer:
        client = vars(self.connections).setdefault(str(port), self.cluster.client(port))
        return client.request(method, path, body, headers)

    def locate(self, method: str, fid: str) -> tuple[list[int], dict[str, str]]:
        """Returns the ports of a file's servers, and the header with the token that the request needs."""
        master = next((master for master in self.cluster.masters if master.is_running()), self.cluster.masters[0])
        found = self.send(master.port, "GET", f"/dir/lookup?fileId={fid}&read={'yes' if method == 'GET' else 'no'}")
        if found.status != 200:
            raise LookupFailure(found)
        ports = [int(place["url"].split(":")[1]) for place in found.json()["locations"]]
        return ports, {name: value for name, value in found.headers.items() if name == "authorization"}

    def request(self, method: str, fid: str, body: bytes | None = None, headers: dict[str, str] | None = None, query: str = "") -> Answer:
        """Looks a file up and asks one of its servers. A read tries the next one only if its server was stopped."""
        ports, token = self.locate(method, fid)
        headers = (headers or {}) | token
        for port in self.random.sample(ports, len(ports)):
            if self.is_up(port):
                try:
                    return self.send(port, method, f"/{fid}{query}", body, headers)
                except OSError:
                    if method != "GET" or self.is_up(port):
                        raise
        raise OSError(f"none of the servers {ports} is running")

    def is_up(self, port: int) -> bool:
        return any(server.port == port for server in self.cluster.servers)

    def attempt(self, kind: str, method: str, fid: str, *content: Any) -> Answer | None:
        """Returns the response, or None after a failure that the current fault excuses."""
        was_excused = kind in self.may_fail
        self.counts[kind] += 1
        try:
            if (answer := self.request(method, fid, *content)).status < 500:
                return answer
            problem = f"{answer.status} {answer.body[:400]}"
        except OSError as error:
            problem = repr(error)
        check(was_excused or kind in self.may_fail, f"{method} {fid}: {problem}")
        self.counts[f"failed {kind}"] += 1
        return None

    def add(self, query: str, data: bytes, name: str = "file.bin") -> str:
        answer = self.send(self.cluster.masters[0].port, "GET", f"/dir/assign?{query}")
        check(answer.status == 200, f"assign: {answer.status} {answer.body}")
        fid: str = answer.json()["fid"]
        self.expect(fid, {DELETED})
        self.change(fid, data, name)
        return fid

    def fill(self, volume: int, count: int, size: int = 10_000) -> None:
        """Stores random files in one volume, without an assign, which could create more volumes."""
        for _ in range(count):
            fid = f"{volume},{len(self.contents) + 1:02x}637037d6"
            self.expect(fid, {DELETED})
            self.change(fid, self.random.randbytes(size))

    def expect(self, fid: str, contents: set[str]) -> None:
        self.contents[fid], self.history[fid], self.locks[fid] = set(contents), set(contents), threading.Lock()

    def change(self, fid: str, data: bytes | None, name: str = "file.bin") -> None:
        """Overwrites a file, or deletes it if `data` is None."""
        content = DELETED if data is None else digest(data)
        with self.locks[fid]:
            self.history[fid].add(content)
            if data is None:
                answer = self.attempt("changes", "DELETE", fid)
                statuses = {404 if old == DELETED else 202 for old in self.contents[fid]}
            else:
                answer = self.attempt("changes", "POST", fid, *multipart(data, urllib.parse.quote(os.fsencode(name))))
                statuses = {201}
            if answer:
                check(answer.status in statuses, f"change of {fid}: expected {statuses}, got {answer.status} {answer.body[:400]}")
            self.contents[fid] = {content} if answer and answer.status != 404 else self.contents[fid] | {content}

    def read(self, fid: str) -> None:
        with self.locks[fid]:
            if answer := self.attempt("reads", "GET", fid):
                self.check_content(fid, answer, f"GET {fid}")

    def read_at(self, port: int, fids: Iterable[str]) -> None:
        """Reads files from one server, whether or not the master lists it for them. No failure is excused."""
        for fid in fids:
            with self.locks[fid]:
                self.check_content(fid, self.cluster.request(port, f"/{fid}"), f"GET {fid} at port {port}")

    def check_content(self, fid: str, answer: Answer, request: str) -> None:
        found = {200: digest(answer.body), 404: DELETED}.get(answer.status, f"status {answer.status}")
        check(found in self.contents[fid], f"{request}: expected {self.contents[fid]}, got {found}")

    def read_all(self) -> None:
        in_parallel(self.read, self.contents)

    def live(self) -> list[str]:
        return [fid for fid, contents in self.contents.items() if DELETED not in contents]

    def delete_some(self, share: float, volume: int | None = None) -> list[str]:
        live = [fid for fid in self.live() if volume is None or fid.startswith(f"{volume},")]
        chosen = self.random.sample(live, max(1, int(len(live) * share)))
        in_parallel(lambda fid: self.change(fid, None), chosen)
        return chosen

    def versions_during(self, action: Callable[[], object]) -> dict[str, set[str]]:
        """Returns every content that each file had while `action` ran."""
        for fid, lock in self.locks.items():
            with lock:
                self.history[fid] = set(self.contents[fid])
        action()
        return {fid: set(contents) for fid, contents in self.history.items()}

    @contextlib.contextmanager
    def excusing(self, *kinds: str) -> Iterator[None]:
        """Lets "reads" or "changes" fail with 5xx or without a response. Wrong content is never excused."""
        self.may_fail = set(kinds)
        yield
        self.may_fail = set()

    @contextlib.contextmanager
    def load(self) -> Iterator[None]:
        """Reads all files at random, and overwrites and deletes a tenth of them, so that the real data stays."""
        done, fids = threading.Event(), list(self.contents)
        changing = fids[::10]

        def read() -> None:
            self.read(self.random.choice(fids))

        def change() -> None:
            data = self.random.randbytes(self.random.randint(16, 8000))
            self.change(self.random.choice(changing), data if self.random.random() < 0.7 else None)
            self.read(self.random.choice(changing))

        def repeat(step: Callable[[], None], pause: float) -> None:
            try:
                while not done.wait(pause):
                    step()
            except Fault as fault:
                print(f"{time.strftime('%T')} under load: {fault}", flush=True)
                raise

        with ThreadPoolExecutor(3) as pool:
            workers = [pool.submit(repeat, read, 0.02), pool.submit(repeat, read, 0.02), pool.submit(repeat, change, 0.04)]
            try:
                yield
            finally:
                done.set()
        for worker in workers:
            worker.result()
