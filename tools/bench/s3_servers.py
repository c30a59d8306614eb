"""Starts the S3 servers that are compared, each as one process with one bucket, and signs their requests."""

import atexit
import hashlib
import hmac
import json
import os
import time
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from tempfile import mkdtemp

from cells import Fault, check, run
from cluster import Process, free_port
from harness import LOOPBACK, Client

# Garage accepts keys only in this form.
KEY = "GK" + os.urandom(12).hex()
SECRET = os.urandom(32).hex()
REGION = "us-east-1"
START_SECONDS = 90


class Server:
    def __init__(self, name: str, program: str, base: str) -> None:
        self.name = name
        self.home = Path(mkdtemp(prefix=name, dir=base)).resolve()
        self.data = self.home / "data"
        self.data.mkdir()
        self.port = free_port()
        self.address = f"{LOOPBACK}:{self.port}"
        {"MinIO": self.start_minio, "Garage": self.start_garage}.get(name, self.start_weed)(program)
        self.wait(lambda: self.send(200, "PUT", ""))
        self.wait(lambda: self.send(200, "PUT", "/ready", b"ready"))

    def save(self, name: str, content: bytes) -> str:
        (self.home / name).write_bytes(content)
        return str(self.home / name)

    def spawn(self, *words: str) -> None:
        # An empty environment keeps the user's keys and settings away from the server.
        self.process = Process(self.name, ["env", "-i", "-C", self.home, f"HOME={self.home}", *words], self.home / "log").start()
        self.pid: int = self.process.process.pid

    def wait(self, action: Callable[[], object]) -> None:
        deadline = time.monotonic() + START_SECONDS
        while True:
            try:
                action()
                return
            except (Fault, OSError) as error:
                check(self.process.is_running() and time.monotonic() < deadline, f"{self.name} does not start: {error}\n{self.process.log()}")
                time.sleep(0.2)

    def start_weed(self, program: str) -> None:
        identity = {"name": "bench", "credentials": [{"accessKey": KEY, "secretKey": SECRET}], "actions": ["Admin"]}
        flags = ["-s3", "-s3.config=" + self.save("s3.json", json.dumps({"identities": [identity]}).encode())]
        ports = {"master": free_port(), "volume": free_port(), "s3": self.port}
        if self.name == "SeaweedFS":
            ports["filer"] = free_port()
            flags += ["-master.telemetry=false", "-master.peers=none", "-volume.max=2000", "-filer.localSocket=filer.sock",
                      "-s3.localSocket=s3.sock", "-s3.port.iceberg=0", "-s3.port.lance=0", "-s3.iam=false"]
            # No flag moves these sockets into the scratch directory.
            for role, port in ports.items():
                atexit.register(Path(f"/tmp/seaweedfs-{role}-grpc-{port + 10000}.sock").unlink, missing_ok=True)
        flags += [f"-{role}.port={port}" for role, port in ports.items()]
        self.spawn(program, "server", f"-ip={LOOPBACK}", f"-ip.bind={LOOPBACK}", f"-dir={self.data}", *flags)

    def start_minio(self, program: str) -> None:
        self.spawn(f"MINIO_ROOT_USER={KEY}", f"MINIO_ROOT_PASSWORD={SECRET}", "MINIO_BROWSER=off", "MINIO_UPDATE=off", "MINIO_CALLHOME_ENABLE=off",
                   program, "server", "--quiet", "--address", self.address, str(self.data))

    def start_garage(self, program: str) -> None:
        rpc = f"{LOOPBACK}:{free_port()}"
        settings = {"metadata_dir": f"{self.data}/meta", "data_dir": f"{self.data}/blocks", "db_engine": "lmdb", "replication_factor": 1,
                    "metadata_fsync": True, "data_fsync": True, "rpc_bind_addr": rpc, "rpc_public_addr": rpc, "rpc_secret": SECRET,
                    "s3_api.s3_region": REGION, "s3_api.api_bind_addr": self.address}
        text = "".join(f"{name} = {json.dumps(value)}\n" for name, value in settings.items())
        garage = ["env", "-i", "RUST_LOG=warn", program, "-c", self.save("garage.toml", text.encode())]
        self.spawn(*garage, "server")
        self.wait(lambda: run([*garage, "status"]))
        node = run([*garage, "node", "id", "-q"]).partition("@")[0]
        for command in (f"layout assign -z one -c 100G {node}", "layout apply --version 1",
                        f"key import --yes -n bench {KEY} {SECRET}", f"key allow --create-bucket {KEY}"):
            run([*garage, *command.split()])

    def sign(self, method: str, target: str) -> dict[str, str]:
        """Returns all headers but Host and Content-Length. The target follows the bucket's name, and must be in canonical form."""
        stamp = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        scope = f"{stamp[:8]}/{REGION}/s3/aws4_request"
        path, _, query = target.partition("?")
        headers = {"x-amz-content-sha256": "UNSIGNED-PAYLOAD", "x-amz-date": stamp}
        signed = {"host": self.address} | headers
        lines = [method, f"/bench{path}", query, *(f"{name}:{value}" for name, value in signed.items()), "", ";".join(signed), "UNSIGNED-PAYLOAD"]
        digest = hashlib.sha256("\n".join(lines).encode()).hexdigest()
        key = f"AWS4{SECRET}".encode()
        for step in [*scope.split("/"), f"AWS4-HMAC-SHA256\n{stamp}\n{scope}\n{digest}"]:
            key = hmac.digest(key, step.encode(), "sha256")
        headers["authorization"] = f"AWS4-HMAC-SHA256 Credential={KEY}/{scope}, SignedHeaders={';'.join(signed)}, Signature={key.hex()}"
        return headers | ({"content-type": "application/octet-stream"} if method == "PUT" else {})

    def send(self, status: int, method: str, target: str, body: bytes = b"") -> bytes:
        with closing(Client(self.port, timeout=120)) as client:
            answer = client.request(method, f"/bench{target}", body, self.sign(method, target))
        check(answer.status == status, f"{self.name}: {method} /bench{target}: expected {status}, got {answer.status} {answer.body[:300]!r}")
        return bytes(answer.body)
