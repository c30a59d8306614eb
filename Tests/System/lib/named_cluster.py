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
from harness import Answer, Client, fail
from masters import Server, is_one_cluster, logs, the_leader, wait_until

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


class Node(Server):
    """A server whose name and directory stay the same while its address changes."""

    def __init__(self, lab: "Lab", label: str, name: str, port: int, words: list[str], directory: Path) -> None:
        super().__init__(label, words, lab.directory / f"{label}.log", port)
        self.lab, self.hostname, self.directory = lab, name, directory
        self.url, self.arguments = f"{name}:{port}", words

    def start_at(self, address: str, publish: bool = True) -> "Node":
        self.host = address
        self.lab.network.revive(address)
        if publish:
            self.publish()
        security = [f"-config_dir={self.lab.certs}/hosts/{self.hostname}"] if self.lab.tls else []
        self.start([self.lab.weed, *security, *self.arguments, f"-ip={self.hostname}", f"-ip.bind={address}"])
        return self

    def publish(self) -> None:
        self.lab.network.publish(self.hostname, self.host)

    def die(self) -> None:
        """Ends the server as the loss of its machine does: its peers get no reset."""
        self.lab.network.silence(self.host)
        self.kill()

    def get(self, path: str, timeout: float = REQUEST_SECONDS) -> dict[str, Any]:
        """Returns the JSON of a successful GET at the server's real address, and otherwise nothing."""
        answer = NamedClient(self.url, self.lab.tls, timeout, self.host).once("GET", path)
        return answer.json() if answer.status == 200 else {}

    def status(self, timeout: float = REQUEST_SECONDS) -> dict[str, Any]:
        return self.get("/cluster/status", timeout) if self.port == MASTER_PORT else {}

    def log_lines(self) -> list[str]:
        return Path(self.log_path).read_text(errors="replace").splitlines()


class Lab:
    """The servers, mounts and certificates of one scenario. `close` removes the servers and mounts."""

    def __init__(self, weed: str, directory: Path) -> None:
        self.weed, self.directory, self.certs = weed, directory, directory / "certs"
        self.tls: ssl.SSLContext | None = None
        self.masters: list[Node] = []
        self.volume_servers: list[Node] = []
        self.cleanup = contextlib.ExitStack()
        directory.mkdir()
        self.network = Network(directory / "hosts")
        (directory / "nsswitch.conf").write_text("passwd: files\ngroup: files\nhosts: files\n")
        for name in ("hosts", "nsswitch.conf"):
            self.mount(Path("/etc", name), "--bind", str(directory / name))

    def close(self) -> None:
        self.cleanup.close()

    @property
    def nodes(self) -> list[Node]:
        return self.masters + self.volume_servers

    def mount(self, target: Path, *arguments: str) -> None:
        subprocess.run(["mount", *arguments, target], check=True)
        self.cleanup.callback(subprocess.check_call, ["umount", "--lazy", str(target)])

    def small_disk(self, name: str) -> Path:
        (path := self.directory / name).mkdir()
        self.mount(path, "-t", "tmpfs", "-o", "size=64m", "none")
        return path

    def secure(self, names: list[str]) -> None:
        """Makes all later servers and clients use mutual TLS and tokens, as `weed certs` sets them up."""
        subprocess.run([self.weed, "certs", f"-dir={self.certs}", "-inPlace", *names], check=True, stdout=subprocess.DEVNULL)
        self.tls = ssl.create_default_context(cafile=self.certs / "client/ca.crt")
        self.tls.load_cert_chain(self.certs / "client/tls.crt", self.certs / "client/tls.key")

    def add(self, label: str, name: str, port: int, words: list[str], directory: Path) -> Node:
        directory.mkdir(exist_ok=True)
        node = Node(self, label, name, port, words, directory)
        (self.masters if port == MASTER_PORT else self.volume_servers).append(node)
        self.cleanup.callback(node.kill)
        return node

    def run(self, *words: str, masters: list[Node] | None = None, seconds: float = PATIENCE) -> tuple[int | None, str]:
        """Runs a command against the masters. Returns its exit code, or None after a timeout, and its output."""
        security = [f"-config_dir={self.certs}/client"] if self.tls else []
        flag = "-master=" + ",".join(master.url for master in masters or self.masters)
        try:
            done = subprocess.run([self.weed, *security, *words, flag], cwd=self.directory, timeout=seconds,
                                  stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        except subprocess.TimeoutExpired as timeout:
            return None, (timeout.output or b"").decode(errors="replace")
        return done.returncode, done.stdout.decode(errors="replace")

    def fail(self, text: str) -> None:
        # The reason comes last too, because the logs push the first line off the screen.
        fail(f"{text}\n{logs(self.nodes)}\n--- {text.splitlines()[0]}")

    def wait(self, what: str, obstacle: Callable[[], str], seconds: float = PATIENCE, pause: float = 0.2) -> float:
        """Returns the seconds until `obstacle` returned an empty string. A failure quotes its last result."""
        began = time.monotonic()
        while reason := obstacle():
            if time.monotonic() - began > seconds:
                self.fail(f"{what}: not within {seconds} s: {reason}")
            time.sleep(pause)
        return time.monotonic() - began

    def wait_for_status(self, code: int, *texts: str, seconds: float = PATIENCE) -> float:
        """Waits until `weed status` exits with `code` and prints all of `texts`."""

        def obstacle() -> str:
            found, output = self.run("status")
            return "" if found == code and all(text in output for text in texts) else f"exit code {found}\n{output}"

        return self.wait(f"weed status exits with {code}" + "".join(f", says {t!r}" for t in texts), obstacle, seconds, 0.5)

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
