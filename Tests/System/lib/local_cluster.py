"""A cluster of real processes on loopback, which is the harness of the system checks."""

import contextlib
import json
import os
import random
import shutil
import ssl
import subprocess
import time
import urllib.parse
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from cells import Fault, check
from harness import LOOPBACK, Answer, Client, Scratch, base_parser, fail, find_weed, free_ports, say, seeded
from masters import Server
from processes import peak_memory

# This is the longest wait for a command or a condition.
TIMEOUT = 600


class TLSClient(Client):
    def __init__(self, port: int, timeout: float, context: ssl.SSLContext, host: str = LOOPBACK) -> None:
        super().__init__(port, timeout, host)
        self.context = context

    def connect(self) -> None:
        super().connect()
        self.socket: Any = self.context.wrap_socket(self.socket, server_hostname=self.host)


def fetch(method: str, url: str, body: bytes | None = None, headers: dict[str, str] | None = None,
          tls: ssl.SSLContext | None = None, timeout: float = 90) -> Answer:
    """Sends one request on a connection of its own. An https URL needs `tls`."""
    parts = urllib.parse.urlsplit(url)
    assert parts.hostname and parts.port and (parts.scheme == "https") == bool(tls), url
    client = TLSClient(parts.port, timeout, tls, parts.hostname) if tls else Client(parts.port, timeout, parts.hostname)
    with contextlib.closing(client):
        return client.request(method, url.partition(parts.netloc)[2], body, headers)


class Node(Server):
    """A master or volume server with a directory of its own."""

    def __init__(self, words: list[str], directory: Path, port: int, host: str = LOOPBACK) -> None:
        super().__init__(directory.name, words, f"{directory}.log", port, host)
        self.directory, self.address, self.peak = directory, f"{host}:{port}", 0

    def kill(self) -> None:
        if self.is_running():
            self.peak = max(self.peak, peak_memory(self.pid))
        super().kill()

    def shards(self, volume: int | str = "*") -> list[Path]:
        return sorted(self.directory.glob(f"*_{volume}.*.s[0-9][0-9]"))


class Cluster:
    def __init__(self, weed: str, base: Path, timeout: float = TIMEOUT) -> None:
        base.mkdir(exist_ok=True)
        self.weed, self.base, self.timeout = weed, base, timeout
        self.masters: list[Node] = []
        self.servers: list[Node] = []
        self.nodes: list[Node] = []
        self.tls: ssl.SSLContext | None = None
        self.ports: set[int] = set()

    def secure(self) -> None:
        """Makes the servers that start from now on require TLS, and tokens for reads and writes."""
        self.offline("certs", "-dir=certs", "-inPlace", LOOPBACK)
        with open(self.base / f"certs/hosts/{LOOPBACK}/security.toml", "a") as file:
            file.write(f'[jwt.signing.read]\nkey = "{os.urandom(24).hex()}"\n')
        self.tls = ssl.create_default_context(cafile=self.base / "certs/client/ca.crt")
        self.tls.load_cert_chain(self.base / "certs/client/tls.crt", self.base / "certs/client/tls.key")

    def free_port(self) -> int:
        while (port := int(free_ports()[0])) in self.ports:
            pass
        self.ports.add(port)
        return port

    def program(self, identity: str) -> list[str]:
        return [self.weed, *([f"-config_dir={self.base}/certs/{identity}"] if self.tls else [])]

    def node(self, role: str, port: int, *flags: str) -> Node:
        directory = self.base / f"{role}-{port}"
        directory.mkdir(exist_ok=True)
        place = [f"-ip={LOOPBACK}", f"-ip.bind={LOOPBACK}", f"-port={port}", f"-{'mdir' if role == 'master' else 'dir'}={directory}"]
        self.nodes.append(Node([*self.program(f"hosts/{LOOPBACK}"), role, *place, *flags], directory, port))
        return self.nodes[-1]

    def start(self, servers: int, masters: int = 1, flags: Sequence[str] = ()) -> None:
        ports = [self.free_port() for _ in range(masters)]
        peers = ",".join(f"{LOOPBACK}:{port}" for port in ports) if masters > 1 else "none"
        self.masters = [self.node("master", port, f"-peers={peers}", "-repairAfterSeconds=60", *flags).start() for port in ports]
        self.leader()
        self.add(servers)

    @property
    def master_flag(self) -> str:
        return "-master=" + ",".join(master.address for master in self.masters)

    def new_server(self, *flags: str) -> Node:
        """Returns a volume server that has not been started."""
        return self.node("volume", self.free_port(), self.master_flag, "-max=40", "-preStopSeconds=0", "-minFreeSpace=1MiB", *flags)

    def add(self, count: int) -> None:
        self.join(*(self.new_server() for _ in range(count)))

    def join(self, *servers: Node) -> None:
        self.servers = self.servers + [server.start() for server in servers]
        self.await_servers()

    def stop(self, server: Node) -> None:
        self.servers = [other for other in self.servers if other is not server]
        server.kill()
        self.await_servers()

    def destroy(self, server: Node) -> None:
        self.stop(server)
        shutil.rmtree(server.directory)

    def close(self) -> None:
        for node in self.nodes:
            node.kill()

    def client(self, port: int) -> Client:
        return TLSClient(port, 90, self.tls) if self.tls else Client(port, 90)

    def request(self, port: int, path: str, method: str = "GET", body: bytes | None = None, **headers: str) -> Answer:
        with contextlib.closing(self.client(port)) as client:
            return client.request(method, path, body, headers)

    def leader(self) -> Node:
        return self.wait("a leader", lambda: next(
            (m for m in self.masters if m.is_running() and self.request(m.port, "/cluster/status").json().get("IsLeader")), None))

    def ask(self, path: str) -> Any:
        """Returns the leader's JSON."""
        answer = self.request(self.leader().port, path)
        check(answer.status == 200, f"{path}: {answer.status} {answer.body[:200]}")
        return answer.json()

    def row(self, volume: int) -> Any:
        return self.ask(f"/vol/replicas?volumeId={volume}")["volumes"][0]

    def members(self, volume: int) -> list[Node]:
        addresses = [replica["node"] for replica in self.row(volume)["replicas"] if replica["role"] == "member"]
        return [server for server in self.servers if server.address in addresses]

    def spawn(self, *words: object) -> "subprocess.Popen[str]":
        return subprocess.Popen([*self.program("client"), *map(str, words)], cwd=self.base, text=True, errors="replace",
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def finish(self, command: "subprocess.Popen[str]", code: int | None = 0, says: str = "") -> str:
        """Waits for a command, checks its exit code and output, and returns the output."""
        try:
            output = command.communicate(timeout=self.timeout)[0]
        except subprocess.TimeoutExpired:
            command.kill()
            raise Fault(f"{command.args!r} did not end: {command.communicate()[0]}") from None
        with open(self.base / "commands.log", "a") as log:
            log.write(f"{command.args!r}: exit {command.returncode}\n{output}")
        check(code in (None, command.returncode) and says in output,
              f"{command.args!r}: expected exit {code} and {says!r}, got exit {command.returncode}:\n{output[-3000:]}")
        return output

    def offline(self, *words: object, code: int | None = 0, says: str = "") -> str:
        return self.finish(self.spawn(*words), code, says)

    def outcome(self, *words: object, cwd: Path | None = None) -> "subprocess.CompletedProcess[str]":
        """Runs a command, and returns its exit code and its two streams apart, for the caller to judge."""
        return subprocess.run([*self.program("client"), *map(str, words)], cwd=cwd or self.base, text=True,
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=self.timeout, check=False)

    def run(self, command: str, *words: object, code: int | None = 0, says: str = "") -> str:
        return self.offline(*command.split(), self.master_flag, *words, code=code, says=says)

    def listed(self, *words: object) -> Any:
        return json.loads(self.run("volume list -o=json", *words))

    def grow(self, collection: str, *flags: str) -> list[int]:
        return [item["volume"] for item in json.loads(self.run("volume grow -o=json", f"-collection={collection}", *flags))]

    def wait(self, what: str, condition: Callable[[], Any]) -> Any:
        """Returns the first true value of `condition`, and retries after its faults."""
        deadline, pause, reason = time.monotonic() + self.timeout, 0.02, ""
        while time.monotonic() < deadline:
            try:
                if value := condition():
                    return value
            except (Fault, OSError) as error:
                reason = f": {error}"
            for server in self.servers:
                check(server.is_running(), f"{server.name} has ended:\n{server.log()}")
            time.sleep(pause := min(pause * 1.5, 1))
        raise Fault(f"waited {self.timeout} s for {what}{reason}")

    def await_servers(self) -> None:
        self.wait("the list of servers", lambda: {server.address for server in self.servers}
                  == {server["address"] for server in self.ask("/cluster/report").get("servers", [])})

    def active_jobs(self) -> list[Any]:
        return [job for job in self.ask("/vol/jobs")["jobs"] if job["state"] in ("waiting", "running")]

    def settle(self, shards: int) -> None:
        """Waits until the cluster is idle and healthy, with this number of shard files."""
        def is_settled() -> bool:
            check(not (jobs := self.active_jobs()), f"jobs: {jobs}")
            check(len(self.shards()) == shards, f"{len(self.shards())} shard files")
            return bool(self.run("status"))
        self.wait(f"a healthy cluster with {shards} shards", is_settled)

    def shards(self, volume: int | str = "*") -> list[Path]:
        return [path for server in self.servers for path in server.shards(volume)]

    def fullest(self) -> Node:
        return max(self.servers, key=lambda server: len(server.shards()))

    def disk_bytes(self) -> int:
        """Returns the allocated bytes, without the reserve that even an empty server has."""
        total = 0
        for path in (path for server in self.servers for path in server.directory.iterdir() if path.name != "space.reserve"):
            with contextlib.suppress(FileNotFoundError):
                total += path.stat().st_blocks * 512
        return total


def run_scenarios(title: str, description: str, scenarios: Sequence[Callable[..., None]], kind: type[Cluster] = Cluster,
                  prepare: Callable[[Cluster, random.Random], object] = lambda _, generator: generator) -> None:
    """Runs the scenarios that `--only` names, each with a new cluster and with what `prepare` makes of a seeded generator."""
    named = {scenario.__name__: scenario for scenario in scenarios}
    parser = base_parser(description.splitlines()[0])
    parser.add_argument("--only", default=",".join(named), help="scenarios, with commas")
    options = parser.parse_args()
    weed, seed, base = find_weed(options.weed), seeded(options.seed, title), Path(Scratch(options, title).path).resolve()
    failed = []
    for name in options.only.split(","):
        began = time.monotonic()
        with contextlib.closing(kind(weed, base / name, timeout=120)) as lab:
            try:
                named[name](lab, prepare(lab, random.Random(f"{seed} {name}")))
                say(f"{name}: passed in {time.monotonic() - began:.0f} s")
            except (Fault, OSError) as fault:
                failed.append(name)
                say(f"{name}: FAILED: {fault}\n" + "\n".join(f"--- {node.name}\n{node.log(4)}" for node in lab.nodes))
    if failed:
        fail(", ".join(failed))
