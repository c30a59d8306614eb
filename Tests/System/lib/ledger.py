"""Clients that go on writing through any failure, a ledger of what they were told, and the commands that weed advises.

    ledger = Ledger(cluster, generator)
    ledger.upload(20)
    with ledger.traffic():
        follow(cluster, printed_commands(cluster.run("status", code=1))[0], {"<backup>": "backup"})
        ledger.await_changes(10)
    ledger.check()
"""

import contextlib
import dataclasses
import random
import re
import shlex
import subprocess
import threading
from collections.abc import Callable, Collection, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor

import remedy_table
from cells import check
from checked_files import DELETED, Files, LookupFailure, digest, in_parallel
from harness import multipart
from local_cluster import Cluster

# The traffic stops adding files at this count, which bounds the disk space and the time of a comparison.
FILE_LIMIT = 3000


@dataclasses.dataclass
class Differences:
    """The ids of the files whose state contradicts the ledger."""

    # These were stored, and return 404.
    lost: set[str] = dataclasses.field(default_factory=set)
    # These have the content from before an acknowledged overwrite.
    stale: set[str] = dataclasses.field(default_factory=set)
    # These were deleted, and are served.
    revived: set[str] = dataclasses.field(default_factory=set)
    # These have content that no client has sent.
    wrong: set[str] = dataclasses.field(default_factory=set)
    # These return an error, or no response.
    unreadable: set[str] = dataclasses.field(default_factory=set)

    def __bool__(self) -> bool:
        return any(vars(self).values())

    def __str__(self) -> str:
        return "; ".join(f"{len(fids)} {kind}: {' '.join(sorted(fids)[:10])}" for kind, fids in vars(self).items() if fids) or "none"


class Ledger(Files):
    """Files whose changes may fail at any time. Assign to `cluster` to send the clients to another site.

    An acknowledged change leaves one possible content, a refusal (4xx) keeps the earlier ones, and any other outcome
    adds to them. The traffic changes a file at most once and spares every fourth, so that later changes hide no loss.
    """

    def __init__(self, cluster: Cluster, generator: random.Random, query: str = "collection=pics") -> None:
        super().__init__(cluster, generator)
        self.query = query
        self.content_type: str | None = None
        self.changeable: list[str] = []
        # This lists the ids of the acknowledged changes in their order, so that a test can tell which came after a backup.
        self.acknowledged: list[str] = []

    def change(self, fid: str, data: bytes | None, name: str = "file.bin") -> None:
        """Overwrites a file, or deletes it if `data` is None, and records the outcome."""
        content = DELETED if data is None else digest(data)
        method = "DELETE" if data is None else "POST"
        body, headers = (None, {}) if data is None else multipart(data, name, self.content_type)
        with self.locks[fid]:
            try:
                ports, token = self.locate(method, fid)
            except OSError:
                ports = []
            if not (ports := [port for port in ports if self.is_up(port)]):
                self.counts["refused"] += 1
                return
            is_new = self.history[fid] == {DELETED}
            self.history[fid].add(content)
            try:
                status = self.send(self.random.choice(ports), method, f"/{fid}", body, headers | token).status
            except OSError:
                status = 0
            if 200 <= status < 300:
                self.contents[fid] = {content}
                self.acknowledged.append(fid)
                if is_new and len(self.contents) % 4:
                    self.changeable.append(fid)
            elif 400 <= status < 500:
                self.counts["refused"] += 1
            else:
                self.contents[fid] = self.contents[fid] | {content}
                self.counts["unknown"] += 1

    def upload(self, count: int, size: int = 3000) -> list[str]:
        """Stores random files, with as many attempts as it takes, and returns their ids."""
        return [self.cluster.wait("an upload", lambda: self.try_upload(size)) for _ in range(count)]

    def try_assign(self) -> str | None:
        """Returns a new id, which the ledger records as absent, or None if the master gives none."""
        master = next((master for master in self.cluster.masters if master.is_running()), self.cluster.masters[0])
        try:
            answer = self.send(master.port, "GET", f"/dir/assign?{self.query}")
        except OSError:
            return None
        if answer.status != 200:
            return None
        fid: str = answer.json()["fid"]
        check(fid not in self.contents, f"{fid} was assigned twice")
        self.expect(fid, {DELETED})
        return fid

    def try_upload(self, size: int) -> str | None:
        """Returns the id of a new file, or None unless its upload was acknowledged."""
        if not (fid := self.try_assign()):
            return None
        self.change(fid, self.random.randbytes(size))
        return None if DELETED in self.contents[fid] else fid

    def step(self) -> None:
        """Uploads a file, or overwrites or deletes one."""
        size = self.random.randint(16, 4000)
        if self.changeable and self.random.random() < 0.4:
            fid = self.changeable.pop(self.random.randrange(len(self.changeable)))
            before = self.contents[fid]
            self.change(fid, self.random.choice([self.random.randbytes(size), None]))
            if self.contents[fid] == before:
                self.changeable.append(fid)
        elif len(self.contents) < FILE_LIMIT:
            self.try_upload(size)

    @contextlib.contextmanager
    def traffic(self, per_second: float = 20, step: Callable[[], object] | None = None) -> Iterator[None]:
        """Runs one client that takes at most this many steps a second. By default, each step is a change."""
        done = threading.Event()

        def work() -> None:
            while not done.wait(1 / per_second):
                (step or self.step)()

        with ThreadPoolExecutor(1) as pool:
            client = pool.submit(work)
            try:
                yield
            finally:
                done.set()
        client.result()

    def await_changes(self, count: int) -> None:
        """Waits until the traffic has had this many more changes acknowledged."""
        goal = len(self.acknowledged) + count
        self.cluster.wait(f"{count} acknowledged changes", lambda: len(self.acknowledged) >= goal)

    def compare(self, cluster: Cluster | None = None) -> Differences:
        """Reads every file from each of its running servers, by default in the clients' cluster."""
        reader = Files(cluster or self.cluster, self.random)
        differences = Differences()

        def read(fid: str) -> set[str | None]:
            try:
                ports, token = reader.locate("GET", fid)
                answers = [reader.send(port, "GET", f"/{fid}", None, token) for port in ports if reader.is_up(port)]
            except OSError as error:
                return {DELETED if isinstance(error, LookupFailure) and error.status == 404 else None}
            return {{200: digest(answer.body), 404: DELETED}.get(answer.status) for answer in answers} or {None}

        def judge(fid: str) -> None:
            with self.locks[fid]:
                for found in read(fid) - self.contents[fid]:
                    if found is None:
                        differences.unreadable.add(fid)
                    elif found == DELETED:
                        differences.lost.add(fid)
                    elif found not in self.history[fid]:
                        differences.wrong.add(fid)
                    elif self.contents[fid] == {DELETED}:
                        differences.revived.add(fid)
                    else:
                        differences.stale.add(fid)

        # The traffic adds a file's lock last, so these files have all their entries.
        in_parallel(judge, list(self.locks))
        return differences

    def check(self, cluster: Cluster | None = None, excused: Collection[str] = ()) -> Differences:
        """Fails if a file differs, and returns the differences. `excused` files may be lost, stale or revived."""
        found = self.compare(cluster)
        spared = set(excused)
        rest = Differences(found.lost - spared, found.stale - spared, found.revived - spared, found.wrong, found.unreadable)
        check(not rest, f"of {len(self.contents)} files, these differ from the ledger: {rest}")
        return found


def printed_commands(output: str) -> list[str]:
    """Returns the `weed ...` commands that an output has in backquotes, in their order, each on one line."""
    return [" ".join(command.split()) for command in re.findall(r"`(weed\s[^`]*)`", output)]


def pasted(command: str, values: Mapping[str, object] | None = None) -> str:
    """Notes that a printed command is followed, and returns it with `values` in place of its `<blanks>`."""
    remedy_table.followed.add(remedy_table.form(command.removeprefix("weed ")))
    for blank, value in (values or {}).items():
        command = command.replace(blank, str(value))
    check(not re.search(r"<[^>]*>", command), f"`{command}` has a blank that the operator cannot fill in")
    return command


def follow(cluster: Cluster, command: str, values: Mapping[str, object] | None = None, code: int | None = 0, says: str = "") -> str:
    """Runs a printed command without a terminal, and adds nothing to it."""
    return cluster.offline(*shlex.split(pasted(command, values))[1:], code=code, says=says)


def follow_in_shell(cluster: Cluster, command: str) -> None:
    """Runs a printed command that has a redirection or a pattern, or is no command of weed."""
    script = f'weed() {{ "$0" "$@"; }}; export no_proxy="*"; {pasted(command)}'
    done = subprocess.run(["bash", "-c", script, cluster.weed], cwd=cluster.base, capture_output=True, text=True, check=False)
    check(done.returncode == 0, f"`{command}` has failed: {done.stdout}{done.stderr}")
