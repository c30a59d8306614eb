"""A light load, which checks every response against a ledger and records when each request worked.

Requests go on beginning while earlier ones hang, so the record shows when a new client would have been served.
"""

import contextlib
import dataclasses
import http.client
import random
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

from cells import check
from checked_files import DELETED
from harness import multipart
from local_cluster import fetch
from s3_client import S3, Reply, sha256

BUCKET = "photos"
MASTER_PORT, S3_PORT = 9333, 8333
# A request counts as failed after this much silence.
REQUEST_SECONDS = 15
TICK_SECONDS = 0.5
# Each time that this many more requests wait, the pause grows by one tick. Otherwise their retries could overload the host.
BACKLOG_PER_TICK = 15
LARGE_BYTES = 3 << 20
# This covers the requests of three machines that all hang until their timeout.
THREAD_LIMIT = 400


class Unserved(Exception):
    """A request got an error that a fault excuses."""


@dataclasses.dataclass
class Request:
    kind: str
    host: str
    began: float
    ended: float | None = None
    problem: str = ""

    def is_bad(self, patience: float) -> bool:
        """Returns whether the request has failed, or has taken longer than `patience` so far."""
        return bool(self.problem) or (self.ended or time.monotonic()) - self.began > patience


@dataclasses.dataclass
class History:
    """The contents that were sent for a name. The last acknowledged one and any later one are right."""

    contents: list[str] = dataclasses.field(default_factory=lambda: [DELETED])
    acknowledged: int = 0


class TimedLoad:
    """The kinds of requests are `put` (with deletes), `get`, `list`, `bucket`, `upload` and `download`; the last two are by id."""

    def __init__(self, hosts: Sequence[str], generator: random.Random) -> None:
        self.hosts, self.random = hosts, generator
        self.objects: dict[str, History] = {}
        self.files: dict[str, str] = {}
        # A name is changed once more at most, and never after a failure, which may still take effect at any time.
        self.changeable: list[str] = []
        self.requests: list[Request] = []
        self.wrong: list[str] = []
        self.lock = threading.Lock()

    @contextlib.contextmanager
    def timed(self, kind: str, host: str) -> Iterator[Request]:
        """Records the block as one request, and ends it at a failure."""
        self.requests.append(request := Request(kind, host, time.monotonic()))
        try:
            yield request
        except (OSError, http.client.HTTPException, Unserved) as error:
            request.problem = repr(error)
        request.ended = time.monotonic()

    def judge(self, is_right: bool, request: Request, what: str) -> None:
        if not is_right:
            self.wrong.append(f"{time.strftime('%T')} {request.kind} at {request.host}: {what}")
            raise Unserved(what)

    def send(self, host: str, method: str, path: str, body: bytes = b"", query: dict[str, Any] | None = None) -> Reply:
        reply = S3(S3_PORT, host=host, timeout=REQUEST_SECONDS).send(method, path, body, query)
        if reply.status >= 500:
            raise Unserved(f"{method} {path}: {reply.status} {reply.body.partition(b'<Code>')[2][:300]!r}")
        return reply

    def create(self, host: str, bucket: str) -> bool:
        """Creates a bucket and its first object, and returns whether both have succeeded."""
        with self.timed("bucket", host) as request:
            reply = self.send(host, "PUT", bucket)
            self.judge(reply.result in (200, "BucketAlreadyOwnedByYou"), request, f"{bucket}: {reply.result}")
            self.change(request, f"{bucket}/{self.random.randbytes(6).hex()}", b"first")
        return not request.problem

    def change(self, request: Request, path: str, data: bytes | None) -> None:
        with self.lock:
            history = self.objects.setdefault(path, History())
        history.contents.append(DELETED if data is None else sha256(data))
        reply = self.send(request.host, "DELETE" if data is None else "PUT", path, data or b"")
        self.judge(reply.status == (204 if data is None else 200), request, f"{path}: {reply.result}")
        history.acknowledged = len(history.contents) - 1

    def put(self, host: str, size: int) -> None:
        path = f"{BUCKET}/{self.random.randbytes(6).hex()}"
        with self.timed("put", host) as request:
            self.change(request, path, self.random.randbytes(size))
            with self.lock:
                self.changeable.append(path)

    def replace(self, host: str) -> None:
        """Overwrites or deletes an object, and reads it at once at every machine, where a stale replica would show."""
        with self.lock:
            if not self.changeable:
                return
            path = self.changeable.pop(self.random.randrange(len(self.changeable)))
        with self.timed("put", host) as request:
            self.change(request, path, self.random.choice([None, self.random.randbytes(2000)]))
        for reader in self.random.sample(self.hosts, len(self.hosts)):
            self.get(reader, path)

    def get(self, host: str, path: str = "") -> None:
        with self.lock:
            # The bucket of an object that was never acknowledged may not exist.
            path = path or self.random.choice([path for path, history in self.objects.items() if history.acknowledged])
        history = self.objects[path]
        oldest = history.acknowledged
        with self.timed("get", host) as request:
            reply = self.send(host, "GET", path)
            found = {200: sha256(reply.body), "NoSuchKey": DELETED}.get(reply.result, reply.result)
            self.judge(found in history.contents[oldest:], request, f"{path} is {found}, and not one of {history.contents[oldest:]}")

    def listing(self, host: str) -> None:
        with self.lock:
            oldest = {path: history.acknowledged for path, history in self.objects.items() if path.startswith(f"{BUCKET}/")}
        with self.timed("list", host) as request:
            listed: set[str] = set()
            query: dict[str, Any] = {"list-type": 2}
            while True:
                page = self.send(host, "GET", BUCKET, query=query)
                self.judge(page.status == 200, request, str(page.result))
                listed.update(f"{BUCKET}/{name}" for name in page.all("Contents", "Key"))
                if page.all("IsTruncated") != ["true"]:
                    break
                query["continuation-token"] = page.all("NextContinuationToken")[0]
            for path in listed | set(oldest):
                possible = self.objects.get(path, History()).contents[oldest.get(path, 0):]
                self.judge(any((content != DELETED) == (path in listed) for content in possible), request,
                           f"the listing {'has' if path in listed else 'lacks'} {path}")

    def upload(self, host: str) -> None:
        with self.timed("upload", host) as request:
            answer = fetch("GET", f"http://{host}:{MASTER_PORT}/dir/assign", timeout=REQUEST_SECONDS)
            if answer.status != 200:
                raise Unserved(f"assign: {answer.status} {answer.body[:300]!r}")
            fid, url, data = answer.json()["fid"], answer.json()["url"], self.random.randbytes(2000)
            self.judge(fid not in self.files, request, f"{fid} was assigned twice")
            body, headers = multipart(data)
            if (answer := fetch("POST", f"http://{url}/{fid}", body, headers, timeout=REQUEST_SECONDS)).status != 201:
                raise Unserved(f"{url}/{fid}: {answer.status} {answer.body[:300]!r}")
            self.files[fid] = sha256(data)

    def download(self, host: str, fid: str = "") -> None:
        fid = fid or self.random.choice([*self.files])
        with self.timed("download", host) as request:
            answer = fetch("GET", f"http://{host}:{MASTER_PORT}/dir/lookup?volumeId={fid}", timeout=REQUEST_SECONDS)
            if answer.status == 200:
                answer = fetch("GET", f"http://{self.random.choice(answer.json()['locations'])['url']}/{fid}", timeout=REQUEST_SECONDS)
            if answer.status not in (200, 404):
                raise Unserved(f"{fid}: {answer.status} {answer.body[:300]!r}")
            self.judge(sha256(answer.body) == self.files[fid], request, f"{fid}: {answer.status} {answer.body[:200]!r}")

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        """Runs the load, which needs an object and a file to exist. The end waits for the last responses."""
        done = threading.Event()
        tasks: list[Future[None]] = []
        # Each task comes with its period in ticks.
        plan: list[tuple[int, Callable[[str], None]]] = [
            (1, lambda host: self.put(host, self.random.randint(16, 20_000))), (1, self.get), (3, self.replace), (3, self.upload),
            (3, self.download), (6, self.listing), (12, lambda host: self.put(host, LARGE_BYTES))]

        def pace() -> None:
            tick = 0
            while not done.wait(TICK_SECONDS / len(self.hosts) * (1 + sum(not task.done() for task in tasks) / BACKLOG_PER_TICK)):
                turn, index = divmod(tick := tick + 1, len(self.hosts))
                tasks.extend(pool.submit(task, self.hosts[index]) for period, task in plan if (turn + index) % period == 0)

        with ThreadPoolExecutor(THREAD_LIMIT) as pool:
            pacer = pool.submit(pace)
            try:
                yield
            finally:
                done.set()
                pacer.result()
        for task in tasks:
            task.result()

    def verify(self) -> None:
        """Reads and lists everything, taking the machines in turn. No request may fail."""
        first = len(self.requests)
        paths = [path for path, history in self.objects.items() if history.acknowledged or path.startswith(f"{BUCKET}/")]
        for number, path in enumerate(paths):
            self.get(self.hosts[number % len(self.hosts)], path)
        for number, fid in enumerate(self.files):
            self.download(self.hosts[number % len(self.hosts)], fid)
        for host in self.hosts:
            self.listing(host)
            self.put(host, 2000)
            self.upload(host)
        failed = [request for request in self.requests[first:] if request.problem]
        check(not failed, f"{len(failed)} requests fail in the healthy cluster: {failed[:3]}")

    def select(self, kind: str, hosts: Sequence[str], began: float, ended: float) -> Sequence[Request]:
        return [request for request in self.requests if request.kind == kind and request.host in hosts and began <= request.began < ended]

    def recovery(self, kind: str, hosts: Sequence[str], began: float, ended: float, patience: float) -> float:
        """Returns the seconds from `began` until requests succeeded for good within `patience`: 0 if all did, or else infinity if none did."""
        requests = self.select(kind, hosts, began, ended)
        if not (bad := [request.began for request in requests if request.is_bad(patience)]):
            return 0
        return min((request.ended for request in requests if request.began > max(bad) and request.ended), default=float("inf")) - began
