"""A small S3 client that can also send what real ones would not, and a cluster with gateways."""

import contextlib
import hashlib
import hmac
import http.client
import json
import ssl
import time
from collections.abc import Callable, Iterable
from typing import Any
from urllib.parse import quote, unquote
from xml.etree import ElementTree

from cells import check
from harness import LOOPBACK
from local_cluster import Cluster, Node

AWS_VARIABLES = {"AWS_ACCESS_KEY_ID": "admin", "AWS_SECRET_ACCESS_KEY": "admin-secret", "AWS_DEFAULT_REGION": "us-east-1", "AWS_EC2_METADATA_DISABLED": "true"}


def completion(*parts: bytes) -> bytes:
    listed = "".join(f"<Part><PartNumber>{number}</PartNumber><ETag>{hashlib.md5(part).hexdigest()}</ETag></Part>" for number, part in enumerate(parts, 1))
    return f"<CompleteMultipartUpload>{listed}</CompleteMultipartUpload>".encode()


def sha256(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


class Reply:
    def __init__(self, response: http.client.HTTPResponse) -> None:
        self.status, self.headers, self.body = response.status, response.headers, response.read()

    def all(self, *path: str) -> list[str]:
        return [element.text or "" for element in ElementTree.fromstring(self.body).findall("/".join("{*}" + name for name in path))]

    @property
    def result(self) -> str | int:
        """The code of an error, or else the status."""
        return self.all("Code")[0] if self.status >= 400 and self.body else self.status


class S3:
    """Each key's secret is its name with `-secret`; without a key, requests are anonymous."""

    def __init__(self, port: int, key: str | None = "admin", secret: str = "", skew: float = 0, tls: ssl.SSLContext | None = None,
                 host: str = LOOPBACK, timeout: float = 120) -> None:
        self.port, self.key, self.secret, self.skew, self.tls = port, key, secret or f"{key}-secret", skew, tls
        self.host, self.timeout = host, timeout

    def sign(self, stamp: str, lines: list[str], variant: str = "") -> str:
        scope, key = f"{stamp[:8]}/us-east-1/s3/aws4_request", f"AWS4{self.secret}".encode()
        for step in [*scope.split("/"), "\n".join(["AWS4-HMAC-SHA256" + variant, stamp, scope, *lines])]:
            key = hmac.digest(key, step.encode(), "sha256")
        return key.hex()

    def send(self, method: str, path: str, body: bytes | Callable[[str, str], bytes] = b"", query: dict[str, Any] | None = None,
             headers: dict[str, str] | None = None, unsigned: dict[str, str] | None = None) -> Reply:
        """`body` may be a function of the request's time and signature."""
        stamp = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(time.time() + self.skew))
        path = quote("/" + path)
        text = "&".join(f"{name}={quote(str(value), safe='')}" for name, value in sorted((query or {}).items()))
        digest = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD" if callable(body) else sha256(body)
        headers = dict(sorted({"host": f"{self.host}:{self.port}", "x-amz-date": stamp, "x-amz-content-sha256": digest, **(headers or {})}.items()))
        lines = [method, path, text, *(f"{name}:{value}" for name, value in headers.items()), "", ";".join(headers), headers["x-amz-content-sha256"]]
        signature = self.sign(stamp, [sha256("\n".join(lines).encode())])
        if self.key:
            headers["authorization"] = (f"AWS4-HMAC-SHA256 Credential={self.key}/{stamp[:8]}/us-east-1/s3/aws4_request, "
                                        f"SignedHeaders={';'.join(headers)}, Signature={signature}")
        return self.fetch(method, path + (f"?{text}" if text else ""), body(stamp, signature) if callable(body) else body, headers | (unsigned or {}))

    def fetch(self, method: str, target: str, body: bytes | Iterable[bytes] = b"", headers: dict[str, str] | None = None) -> Reply:
        """Sends a request as it is."""
        connection = (http.client.HTTPSConnection(self.host, self.port, timeout=self.timeout, context=self.tls) if self.tls
                      else http.client.HTTPConnection(self.host, self.port, timeout=self.timeout))
        with contextlib.closing(connection):
            connection.request(method, target, body, headers or {})
            return Reply(connection.getresponse())

    def expect(self, result: str | int, method: str, path: str, *arguments: Any, **options: Any) -> Reply:
        reply = self.send(method, path, *arguments, **options)
        check(reply.result == result, f"{method} {path[:80]!r} {options}: expected {result}, got {reply.status} {reply.body[:600]!r}")
        return reply

    def put(self, path: str, body: bytes = b"", **options: Any) -> Reply:
        return self.expect(200, "PUT", path, body, **options)

    def get(self, path: str, **options: Any) -> bytes:
        return self.expect(200, "GET", path, **options).body

    def upload(self, path: str, *parts: bytes, headers: dict[str, str] | None = None) -> tuple[dict[str, str], bytes]:
        """Uploads parts, and returns the query and the body of their completion."""
        query = {"uploadId": self.expect(200, "POST", path, query={"uploads": ""}, headers=headers).all("UploadId")[0]}
        for number, part in enumerate(parts, 1):
            self.put(path, part, query=query | {"partNumber": number})
        return query, completion(*parts)

    def names(self, bucket: str, **query: Any) -> list[str]:
        """Returns the names and common prefixes of all pages."""
        found: list[str] = []
        query = {"list-type": 2, "encoding-type": "url"} | {name.replace("_", "-"): value for name, value in query.items()}
        while True:
            page = self.expect(200, "GET", bucket, query=query)
            found += map(unquote, page.all("Contents", "Key") + page.all("CommonPrefixes", "Prefix"))
            if page.all("IsTruncated") != ["true"]:
                return found
            query["continuation-token"] = page.all("NextContinuationToken")[0]


class GatewayCluster(Cluster):
    def keys(self, **actions: list[str]) -> None:
        """Writes the key file, which always has the key `admin`."""
        identities = [{"name": name, "credentials": [{"accessKey": name, "secretKey": f"{name}-secret"}], "actions": listed}
                      for name, listed in {"admin": ["Admin"], **actions}.items()]
        (self.base / "s3.json").write_text(json.dumps({"identities": identities}))

    def gateway(self, *flags: str, tls: ssl.SSLContext | None = None) -> Node:
        if not (self.base / "s3.json").exists():
            self.keys()
        port = self.free_port()
        words = [*self.program(f"hosts/{LOOPBACK}"), "s3", f"-ip={LOOPBACK}", f"-port={port}", self.master_flag, f"-config={self.base}/s3.json", *flags]
        self.nodes.append(node := Node(words, self.base / f"s3-{port}", port).start())
        self.wait("the gateway", lambda: S3(port, key=None, tls=tls).expect(200, "GET", "healthz"))
        return node

    def begin(self, servers: int = 1, masters: int = 1, flags: Iterable[str] = ()) -> S3:
        """Starts a cluster with a gateway and the bucket `pics`."""
        self.start(servers, masters, ["-defaultReplication=001"] * (servers > 1))
        s3 = S3(self.gateway(*flags).port)
        s3.put("pics")
        return s3

    def volumes(self, prefix: str) -> list[int]:
        return [row["volume"] for row in self.ask("/vol/replicas")["volumes"] if row["collection"].startswith(prefix) and row["stage"] != "deleted"]

    def healthy(self) -> None:
        self.wait("a healthy cluster", lambda: not self.active_jobs() and self.run("status"))

    def stored_bytes(self) -> int:
        self.healthy()
        return self.vacuumed_bytes()

    def vacuumed_bytes(self) -> int:
        """Vacuums, and returns the size of the data files of all buckets."""
        self.ask("/vol/vacuum?garbageThreshold=0")
        return sum(path.stat().st_size for server in self.servers for path in server.directory.glob("s3*.dat"))
