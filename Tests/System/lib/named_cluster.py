"""Servers that know each other by name, on loopback addresses that a test can reassign and cut off.

Everything here changes mounts and packet filters, so `enter_namespaces` must have succeeded first.
"""

import contextlib
import ctypes
import os
import shutil
import ssl
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import private_network
from cells import check
from harness import Answer, Client, fail
from local_cluster import Cluster, Node
from masters import is_one_cluster, logs, the_leader, wait_until

CLONE_NEWNS = 0x20000
MASTER_PORT, VOLUME_PORT = 9333, 8080
# This limit applies to steps whose duration is not under test, so it only has to end a hung run.
PATIENCE = 120
REQUEST_SECONDS = 10
HOSTS_LINES, HOSTS_WIDTH = 16, 64
NFT = shutil.which("nft", path=os.environ.get("PATH", "") + ":/usr/sbin:/sbin") or ""


def enter_namespaces() -> str:
    """Restarts the script in its own network and mount namespaces. Returns the reason if it cannot."""
    if not NFT:
        return "nft is not installed"
    if not private_network.enter():
        return "network namespaces are not permitted"
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS) != 0:
        return f"mount namespaces are not permitted: {os.strerror(ctypes.get_errno())}"
    # Shared mounts would carry the test's hosts file to the rest of the machine.
    for command in (["mount", "--make-rprivate", "/"], [NFT, "list", "ruleset"]):
        done = subprocess.run(command, capture_output=True, text=True)
        if done.returncode:
            return f"{' '.join(command)} fails: {done.stderr}"
    return ""


class Network:
    """The names and the packet filter of the namespace."""

    def __init__(self, hosts: Path) -> None:
        self.hosts = hosts
        self.names = {"localhost": "127.0.0.1"}
        self.dead: set[str] = set()
        self.cuts: list[tuple[str, str]] = []
        hosts.touch()
        self.publish("localhost", "127.0.0.1")
        self.apply_rules()

    def publish(self, name: str, address: str) -> None:
        """Points a name at an address."""
        self.names[name] = address
        # A bind mount cannot be replaced by a rename. Every name keeps its offset and the file keeps
        # its size, so that a concurrent reader never finds a name missing.
        lines = [f"{address:<16}{name}" for name, address in self.names.items()]
        lines += [""] * (HOSTS_LINES - len(lines))
        with open(self.hosts, "r+b", buffering=0) as file:
            file.write("".join(line.ljust(HOSTS_WIDTH - 1) + "\n" for line in lines).encode())

    def silence(self, address: str) -> None:
        """Drops all packets from and to an address."""
        self.dead.add(address)
        self.apply_rules()

    def revive(self, address: str) -> None:
        if address in self.dead:
            self.dead.remove(address)
            self.apply_rules()

    def cut(self, pairs: list[tuple[str, str]]) -> None:
        """Drops the packets between these pairs of addresses, and lifts earlier cuts."""
        self.cuts = pairs
        self.apply_rules()

    def apply_rules(self) -> None:
        rules = [f"ip {end} {address} drop" for address in self.dead for end in ("saddr", "daddr")]
        rules += [f"ip saddr {a} ip daddr {b} drop" for pair in self.cuts for a, b in (pair, pair[::-1])]
        # The input hook drops silently, whereas the output hook would return an error to the sender.
        script = ["add table ip faults", "add chain ip faults input { type filter hook input priority 0; }",
                  "flush chain ip faults input", *(f"add rule ip faults input {rule}" for rule in rules)]
        subprocess.run([NFT, "-f", "-"], input="\n".join(script) + "\n", text=True, check=True)


class NamedClient(Client):
    """A connection to `name:port`, with TLS if there is a context. `address` bypasses the hosts file."""

    def __init__(self, url: str, tls: ssl.SSLContext | None, timeout: float = REQUEST_SECONDS, address: str = "") -> None:
        self.name, _, port = url.partition(":")
        self.tls = tls
        super().__init__(int(port), timeout, address or self.name)

    def connect(self) -> None:
        super().connect()
        if self.tls:
            self.socket: Any = self.tls.wrap_socket(self.socket, server_hostname=self.name)

    def once(self, method: str, path: str, body: bytes | None = None, headers: dict[str, str] | None = None) -> Answer:
        """Sends one request and closes the connection. A failure is an answer with status 0."""
        try:
            return self.request(method, path, body, headers)
        except OSError as error:
            return Answer(0, {}, repr(error).encode(), True)
        finally:
            self.close()


class NamedNode(Node):
    """A server whose name and directory stay the same while its address changes."""

    def __init__(self, lab: "Lab", label: str, hostname: str, port: int, words: list[str], directory: Path) -> None:
        super().__init__([*lab.program(f"hosts/{hostname}"), *words, f"-ip={hostname}"], directory, port)
        # The log stays outside the directory's disk, which a test may fill.
        self.name, self.log_path = label, lab.base / f"{label}.log"
        self.lab, self.hostname, self.address, self.command = lab, hostname, f"{hostname}:{port}", self.words

    def start_at(self, address: str, publish: bool = True) -> "NamedNode":
        self.host = address
        self.lab.network.revive(address)
        if publish:
            self.publish()
        self.start([*self.command, f"-ip.bind={address}"])
        return self

    def publish(self) -> None:
        self.lab.network.publish(self.hostname, self.host)

    def die(self) -> None:
        """Ends the server as the loss of its machine does: its peers get no reset."""
        self.lab.network.silence(self.host)
        self.kill()

    def get(self, path: str, timeout: float = REQUEST_SECONDS) -> dict[str, Any]:
        """Returns the JSON of a successful GET at the server's real address, and otherwise nothing."""
        answer = NamedClient(self.address, self.lab.tls, timeout, self.host).once("GET", path)
        return answer.json() if answer.status == 200 else {}

    def status(self, timeout: float = REQUEST_SECONDS) -> dict[str, Any]:
        return self.get("/cluster/status", timeout) if self.port == MASTER_PORT else {}

    def log_lines(self) -> list[str]:
        return Path(self.log_path).read_text(errors="replace").splitlines()


class Lab(Cluster):
    """A cluster of named servers, with the mounts that they need."""

    def __init__(self, weed: str, base: Path) -> None:
        super().__init__(weed, base, PATIENCE)
        self.cleanup, self.network = contextlib.ExitStack(), Network(base / "hosts")
        (base / "nsswitch.conf").write_text("passwd: files\ngroup: files\nhosts: files\n")
        for name in ("hosts", "nsswitch.conf"):
            self.mount(Path("/etc", name), "--bind", str(base / name))

    def close(self) -> None:
        super().close()
        self.cleanup.close()

    def mount(self, target: Path, *arguments: str) -> None:
        subprocess.run(["mount", *arguments, target], check=True)
        self.cleanup.callback(subprocess.check_call, ["umount", "--lazy", str(target)])

    def small_disk(self, name: str) -> Path:
        (path := self.base / name).mkdir()
        self.mount(path, "-t", "tmpfs", "-o", "size=64m", "none")
        return path

    def secure(self, *names: str) -> None:
        """Makes all later servers and clients use mutual TLS and tokens, as `weed certs` sets them up for these names."""
        self.offline("certs", "-dir=certs", "-inPlace", *names)
        self.tls = ssl.create_default_context(cafile=self.base / "certs/client/ca.crt")
        self.tls.load_cert_chain(self.base / "certs/client/tls.crt", self.base / "certs/client/tls.key")

    def named_node(self, label: str, hostname: str, port: int, words: list[str], directory: Path) -> NamedNode:
        directory.mkdir(exist_ok=True)
        node = NamedNode(self, label, hostname, port, words, directory)
        (self.masters if port == MASTER_PORT else self.servers).append(node)
        self.nodes.append(node)
        return node

    def fail(self, text: str) -> None:
        """Ends the scenario even from within a wait, which would retry after a `Fault`."""
        # The reason comes last too, because the logs push the first line off the screen.
        fail(f"{text}\n{logs(self.nodes)}\n--- {text.splitlines()[0]}")

    @contextlib.contextmanager
    def within(self, seconds: float) -> Iterator[None]:
        """Limits each wait and command of the block."""
        self.timeout = seconds
        try:
            yield
        finally:
            self.timeout = PATIENCE

    def retry(self, what: str, obstacle: Callable[[], str], seconds: float = PATIENCE) -> float:
        """Returns the seconds until `obstacle` returned an empty string. A failure quotes its last result."""
        def is_clear() -> bool:
            check(not (reason := obstacle()), reason)
            return True

        began = time.monotonic()
        with self.within(seconds):
            self.wait(what, is_clear)
        return time.monotonic() - began

    def wait_for_status(self, code: int, *texts: str, seconds: float = PATIENCE) -> float:
        """Waits until `weed status` exits with `code` and prints all of `texts`."""
        def obstacle() -> str:
            output = self.run("status", code=code)
            return "" if all(text in output for text in texts) else f"it prints:\n{output}"

        return self.retry(f"weed status to exit with {code}" + "".join(f" and say {text!r}" for text in texts), obstacle, seconds)

    def leader(self) -> Node:
        """Waits until all masters agree on a leader, and returns it."""
        wait_until("one cluster", lambda: is_one_cluster(self.masters, len(self.masters)), PATIENCE, self.masters, 0.1)
        return the_leader(self.masters, PATIENCE)


def leaves(tree: Any, key: str) -> Iterator[dict[str, Any]]:
    """Yields the objects of a JSON tree that have `key`, whichever data center and rack they are in."""
    if isinstance(tree, dict) and key in tree:
        yield tree
    elif isinstance(tree, (dict, list)):
        for branch in tree.values() if isinstance(tree, dict) else tree:
            yield from leaves(branch, key)
