"""Objects in buckets, what each may contain, and an S3 load that checks every response against that."""

import collections
import contextlib
import http.client
import random
import threading
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from cells import check
from checked_files import DELETED
from s3_client import S3, Reply, sha256


class Objects:
    """One thread at a time uses this, so a request never races with another."""

    def __init__(self, gateways: Sequence[S3], generator: random.Random) -> None:
        self.gateways, self.random = gateways, generator
        # An object has several possible contents after a change that failed, because that may still take effect.
        self.contents: dict[str, set[str]] = {}
        self.counts: collections.Counter[str] = collections.Counter()
        self.may_fail = False

    def fill(self, bucket: str, count: int) -> None:
        """Creates a bucket with small objects, and with one of several chunks that was uploaded in parts."""
        s3 = self.random.choice(self.gateways)
        s3.put(bucket)
        for number in range(count):
            self.contents[f"{bucket}/{number}"] = {DELETED}
            self.change(f"{bucket}/{number}", self.random.randbytes(3000))
        parts = self.random.randbytes(5 << 20), b"end"
        query, completion = s3.upload(f"{bucket}/parts", *parts)
        s3.expect(200, "POST", f"{bucket}/parts", completion, query)
        self.contents[f"{bucket}/parts"] = {sha256(b"".join(parts))}

    def attempt(self, s3: S3, method: str, path: str, *body: Any) -> Reply | None:
        """Returns the response, or None after a failure under load. Wrong content is never excused."""
        try:
            if (reply := s3.send(method, path, *body)).status < 500:
                self.counts[method] += 1
                return reply
            problem = f"{reply.status} {reply.body[:400]!r}"
        except (OSError, http.client.HTTPException) as error:
            problem = repr(error)
        check(self.may_fail, f"{method} {path}: {problem}")
        self.counts[f"failed {method}"] += 1
        return None

    def change(self, path: str, data: bytes | None) -> None:
        """Overwrites an object, or deletes it if `data` is None."""
        method, status, content = ("DELETE", 204, DELETED) if data is None else ("PUT", 200, sha256(data))
        if reply := self.attempt(self.random.choice(self.gateways), method, path, data or b""):
            check(reply.status == status, f"{method} {path}: {reply.status} {reply.body[:400]!r}")
            self.contents[path].clear()
        self.contents[path].add(content)

    def read(self, s3: S3, path: str) -> None:
        if reply := self.attempt(s3, "GET", path):
            found = {200: sha256(reply.body), "NoSuchKey": DELETED}.get(reply.result, reply.result)
            check(found in self.contents[path], f"GET {path}: expected {self.contents[path]}, got {found}")

    def read_all(self) -> None:
        """Reads and lists all objects through each gateway."""
        buckets = {path.partition("/")[0] for path in self.contents}
        certain = {path for path, contents in self.contents.items() if DELETED not in contents}
        possible = {path for path, contents in self.contents.items() if contents != {DELETED}}
        for s3 in self.gateways:
            listed = {f"{bucket}/{name}" for bucket in buckets for name in s3.names(bucket)}
            check(certain <= listed <= possible, f"the listings lack {certain - listed}, and should not have {listed - possible}")
            for path in self.contents:
                self.read(s3, path)

    @contextlib.contextmanager
    def load(self) -> Iterator[None]:
        """Reads the small objects at random, and overwrites and deletes a third of them. Requests may fail, but not most of them."""
        done, small = threading.Event(), [path for path in self.contents if not path.endswith("/parts")]

        def work() -> None:
            while not done.wait(0.02):
                path = self.random.choice(small[::3])
                self.change(path, self.random.randbytes(self.random.randint(16, 100_000)) if self.random.random() < 0.7 else None)
                self.read(self.random.choice(self.gateways), path)
                self.read(self.random.choice(self.gateways), self.random.choice(small))

        before, self.may_fail = self.counts.copy(), True
        with ThreadPoolExecutor(1) as pool:
            worker = pool.submit(work)
            try:
                yield
            finally:
                done.set()
        self.may_fail = False
        worker.result()
        counts = self.counts - before
        check(all(counts[method] > counts[f"failed {method}"] for method in ("GET", "PUT")), f"too few requests have succeeded: {dict(counts)}")
