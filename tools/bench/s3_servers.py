"""Starts the S3 servers that are compared, each with one bucket, and signs their requests."""

import atexit
import base64
import hashlib
import hmac
import json
import mmap
import os
import time
from collections.abc import Callable
from contextlib import closing
from functools import cache, partial
from pathlib import Path
from tempfile import mkdtemp

import private_network
from cells import Fault, check, run
from cluster import Process, free_port
from harness import LOOPBACK, ROOT, Client

# Garage accepts keys only in this form.
KEY = "GK" + os.urandom(12).hex()
SECRET = os.urandom(32).hex()
REGION = "us-east-1"
START_SECONDS = 90
# This server is `weed server` with `weed s3` as a second process.
APART = "weed, separate gateway"


@cache
def signing_key(scope: str) -> bytes:
    key = f"AWS4{SECRET}".encode()
    for step in scope.split("/"):
        key = hmac.digest(key, step.encode(), "sha256")
    return key


class SlowSyncs:
    """Sets the delay of one server's syncs, and counts those that were delayed."""

    def __init__(self, directory: Path) -> None:
        program = str(directory / "slow_syncs")
        run([os.environ.get("CC", "cc"), "-O2", "-o", program, f"{ROOT}/tools/bench/slow_syncs.c"])
        file = os.memfd_create("control")
        os.ftruncate(file, 16)
        self.control = memoryview(mmap.mmap(file, 16)).cast("l")
        self.prefix = [program, f"/proc/{os.getpid()}/fd/{file}"]

    def delay(self, milliseconds: int) -> None:
        self.control[0] = milliseconds * 1000

    @property
    def count(self) -> int:
        return self.control[1]


class Server:
    """One store on one or more machines, each a process with a directory. Requests go to the first."""

    minio_cluster_host = LOOPBACK

    @classmethod
    def isolate(cls) -> None:
        """Where the system permits it, a namespace keeps the peers off the internet, whatever their settings."""
        if private_network.enter():
            # In a container, a MinIO cluster needs an address outside 127.0.0.0/8. This one exists only in the namespace.
            cls.minio_cluster_host = "192.0.2.1"
            run(["ip", "address", "add", f"{cls.minio_cluster_host}/32", "dev", "lo"])

    def __init__(self, name: str, program: str, base: str, machines: int = 1, is_slow: bool = False) -> None:
        self.name = name
        self.home = Path(mkdtemp(dir=base)).resolve()
        self.directories = [self.home / f"data{number}" for number in range(machines)]
        for directory in self.directories:
            directory.mkdir()
        self.ports = [free_port() for _ in range(machines)]
        self.host = self.minio_cluster_host if name == "MinIO" and machines > 1 else LOOPBACK
        self.address = f"{self.host}:{self.ports[0]}"
        self.syncs = SlowSyncs(self.home) if is_slow else None
        self.processes: list[Process] = []
        {"MinIO": self.start_minio, "Garage": self.start_garage}.get(name, self.start_weed)(program)
        self.wait(lambda: self.send(200, "PUT", ""))
        self.wait(lambda: self.send(200, "PUT", "/ready", b"ready"))

    def save(self, name: str, content: bytes) -> str:
        (self.home / name).write_bytes(content)
        return str(self.home / name)

    def spawn(self, *words: str) -> None:
        # An empty environment keeps the user's keys and settings away from the server.
        command = [*(self.syncs.prefix if self.syncs else []), "env", "-i", "-C", self.home, f"HOME={self.home}", *words]
        self.processes.append(Process(self.name, command, self.home / f"log{len(self.processes)}").start())

    def total(self, measure: Callable[[int], float]) -> float:
        """Adds up a measure of each process, which is given by its id."""
        self.check_running()
        return sum(measure(process.process.pid) for process in self.processes)

    def check_running(self) -> None:
        for process in self.processes:
            if not process.is_running():
                raise Fault(f"{self.name} has ended:\n{process.log()}")

    def wait(self, action: Callable[[], object]) -> None:
        deadline = time.monotonic() + START_SECONDS
        while True:
            try:
                action()
                return
            except (Fault, OSError) as error:
                self.check_running()
                check(time.monotonic() < deadline, f"{self.name} does not start: {error}\n{self.processes[0].log()}")
                time.sleep(0.2)

    def start_weed(self, program: str) -> None:
        identity = {"name": "bench", "credentials": [{"accessKey": KEY, "secretKey": SECRET}], "actions": ["Admin"]}
        keys = self.save("s3.json", json.dumps({"identities": [identity]}).encode())
        local = [f"-ip={LOOPBACK}", f"-ip.bind={LOOPBACK}"]
        masters = [free_port() for _ in self.ports]
        peers = ",".join(f"{LOOPBACK}:{port}" for port in masters)
        for directory, master, gateway in zip(self.directories, masters, self.ports, strict=True):
            ports = {"master": master, "volume": free_port()}
            flags = [f"-dir={directory}"]
            if self.name != APART:
                ports["s3"] = gateway
                flags += ["-s3", f"-s3.config={keys}"]
            if len(masters) > 1:
                # The last flag turns a write with only two copies into an error, which ends the run.
                flags += [f"-master.peers={peers}", f"-hostId={directory.name}", "-master.defaultReplication=002", "-master.requireAllReplicas"]
            if self.name == "SeaweedFS":
                ports["filer"] = free_port()
                flags += ["-master.telemetry=false", "-master.peers=none", "-volume.max=2000", "-filer.localSocket=filer.sock",
                          "-s3.localSocket=s3.sock", "-s3.port.iceberg=0", "-s3.port.lance=0", "-s3.iam=false"]
                # No flag moves these sockets into the scratch directory.
                for role, port in ports.items():
                    atexit.register(Path(f"/tmp/seaweedfs-{role}-grpc-{port + 10000}.sock").unlink, missing_ok=True)
            self.spawn(program, "server", *local, *flags, *(f"-{role}.port={port}" for role, port in ports.items()))
        if self.name == APART:
            self.spawn(program, "s3", *local, f"-master={peers}", f"-port={self.ports[0]}", f"-config={keys}")

    def start_minio(self, program: str) -> None:
        addresses = [f"{self.host}:{port}" for port in self.ports]
        drives = [f"http://{address}" * (len(addresses) > 1) + str(path) for address, path in zip(addresses, self.directories, strict=True)]
        for address in addresses:
            # The threshold lets a cluster keep its directories on the root file system.
            self.spawn(f"MINIO_ROOT_USER={KEY}", f"MINIO_ROOT_PASSWORD={SECRET}", "MINIO_BROWSER=off", "MINIO_UPDATE=off", "MINIO_CALLHOME_ENABLE=off",
                       "MINIO_ROOTDRIVE_THRESHOLD_SIZE=1MiB", program, "server", "--quiet", "--address", address, *drives)
        # Two of three servers would already take writes, so each must be ready.
        for port in self.ports:
            self.wait(partial(self.check_minio, port))

    def check_minio(self, port: int) -> None:
        with closing(Client(port, host=self.host)) as client:
            check(client.request("GET", "/minio/health/cluster").status == 200, f"the server on port {port} is not healthy")

    def start_garage(self, program: str) -> None:
        commands = []
        for directory, port in zip(self.directories, self.ports, strict=True):
            rpc = f"{LOOPBACK}:{free_port()}"
            settings = {"metadata_dir": f"{directory}/meta", "data_dir": f"{directory}/blocks", "db_engine": "lmdb",
                        "replication_factor": len(self.ports), "metadata_fsync": True, "data_fsync": True, "rpc_bind_addr": rpc,
                        "rpc_public_addr": rpc, "rpc_secret": SECRET, "s3_api.s3_region": REGION, "s3_api.api_bind_addr": f"{LOOPBACK}:{port}"}
            text = "".join(f"{name} = {json.dumps(value)}\n" for name, value in settings.items())
            commands.append(["env", "-i", "RUST_LOG=warn", program, "-c", self.save(f"{directory.name}.toml", text.encode())])
            self.spawn(*commands[-1], "server")
        first = commands[0]
        for zone, garage in enumerate(commands):
            self.wait(partial(run, [*garage, "status"]))
            node = run([*garage, "node", "id", "-q"]).strip()
            for earlier in commands[:zone]:
                run([*earlier, "node", "connect", node])
            self.wait(partial(run, [*first, "layout", "assign", "-z", f"zone{zone}", "-c", "100G", node.partition("@")[0]]))
        for command in ("layout apply --version 1", f"key import --yes -n bench {KEY} {SECRET}", f"key allow --create-bucket {KEY}"):
            self.wait(partial(run, [*first, *command.split()]))

    def sign(self, method: str, target: str) -> dict[str, str]:
        """Returns all headers but Host and Content-Length. The target follows the bucket's name, and must be in canonical form."""
        stamp = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        scope = f"{stamp[:8]}/{REGION}/s3/aws4_request"
        path, _, query = target.partition("?")
        headers = {"x-amz-content-sha256": "UNSIGNED-PAYLOAD", "x-amz-date": stamp}
        signed = {"host": self.address} | headers
        lines = [method, f"/bench{path}", query, *(f"{name}:{value}" for name, value in signed.items()), "", ";".join(signed), "UNSIGNED-PAYLOAD"]
        digest = hashlib.sha256("\n".join(lines).encode()).hexdigest()
        signature = hmac.digest(signing_key(scope), f"AWS4-HMAC-SHA256\n{stamp}\n{scope}\n{digest}".encode(), "sha256")
        headers["authorization"] = f"AWS4-HMAC-SHA256 Credential={KEY}/{scope}, SignedHeaders={';'.join(signed)}, Signature={signature.hex()}"
        return headers | ({"content-type": "application/octet-stream"} if method == "PUT" else {})

    def send(self, status: int, method: str, target: str, body: bytes = b"", seconds: int = 120, sink: Callable[[bytes], None] | None = None) -> bytes:
        # S3 requires the digest of a batch delete.
        digest = {"content-md5": base64.b64encode(hashlib.md5(body).digest()).decode()} if method == "POST" else {}
        with closing(Client(self.ports[0], timeout=seconds, host=self.host)) as client:
            answer = client.request(method, f"/bench{target}", body, self.sign(method, target) | digest, sink)
        check(answer.status == status, f"{self.name}: {method} /bench{target}: expected {status}, got {answer.status} {answer.body[:300]!r}")
        return bytes(answer.body)
