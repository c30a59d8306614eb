"""A bucket in memory that counts its traffic and fails on demand, and a proxy that leads only to it."""

import contextlib
import dataclasses
import http.server
import select
import socket
import ssl
import threading
import time
import urllib.parse
from collections.abc import Callable
from typing import Any

from harness import LOOPBACK


@dataclasses.dataclass
class Request:
    # The method is LIST for a listing.
    method: str
    key: str
    time: float
    size: int = 0


@dataclasses.dataclass
class Refusal:
    # Status 0 closes the connection without a response.
    status: int
    code: str = ""
    headers: dict[str, str] = dataclasses.field(default_factory=dict)
    # An early refusal closes the connection without reading the body.
    is_early: bool = False


class Listener(http.server.ThreadingHTTPServer):
    request_queue_size = 256

    def __init__(self, handler: type[http.server.BaseHTTPRequestHandler], tls: ssl.SSLContext | None = None) -> None:
        super().__init__((LOOPBACK, 0), handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def close(self) -> None:
        self.shutdown()
        self.server_close()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, format: str, *args: Any) -> None:
        pass

    def handle(self) -> None:
        with contextlib.suppress(OSError):
            super().handle()

    def reply(self, status: int, body: bytes = b"", headers: dict[str, str] | None = None) -> None:
        lines = [f"HTTP/1.1 {status} Status", f"Content-Length: {len(body)}", *map(": ".join, (headers or {}).items())]
        self.wfile.write("\r\n".join([*lines, "", ""]).encode() + body)


class Store(Listener):
    def __init__(self, tls: ssl.SSLContext | None = None) -> None:
        self.objects: dict[str, bytes] = {}
        self.requests: list[Request] = []
        self.object_headers: dict[str, str] = {}
        self.refuse: Callable[[Request], Refusal | None] = lambda _: None
        super().__init__(StoreHandler, tls)
        self.url = f"http{'s' if tls else ''}://{LOOPBACK}:{self.server_port}/cold"

    def transferred(self, method: str) -> int:
        return sum(request.size for request in self.requests if request.method == method)

    def size(self) -> int:
        return sum(map(len, self.objects.values()))


class StoreHandler(Handler):
    server: Store

    def serve(self) -> None:
        url = urllib.parse.urlsplit(self.path)
        key = urllib.parse.unquote(url.path).removeprefix("/cold").lstrip("/")
        request = Request(self.command if key else "LIST", key, time.monotonic())
        self.server.requests.append(request)
        refusal = self.server.refuse(request)
        length = int(self.headers.get("Content-Length", 0))
        body = b"" if refusal and refusal.is_early else self.rfile.read(length)
        request.size = len(body)
        if refusal or len(body) < length:
            self.fail(refusal or Refusal(0))
        elif request.method == "LIST":
            self.send_listing(urllib.parse.parse_qs(url.query)["prefix"][0])
        elif request.method == "PUT":
            self.server.objects[key] = body
            self.reply(200, headers=self.server.object_headers)
        elif request.method == "DELETE":
            self.server.objects.pop(key, None)
            self.reply(204)
        else:
            self.send_range(request)

    do_GET = do_PUT = do_DELETE = serve

    def fail(self, refusal: Refusal) -> None:
        self.close_connection = refusal.is_early or refusal.status == 0
        if refusal.status:
            self.reply(refusal.status, f"<Error><Code>{refusal.code}</Code></Error>".encode(), refusal.headers)

    def send_listing(self, prefix: str) -> None:
        rows = "".join(f"<Contents><Key>{key}</Key><Size>{len(data)}</Size></Contents>"
                       for key, data in sorted(self.server.objects.items()) if key.startswith(prefix))
        self.reply(200, f"<ListBucketResult><IsTruncated>false</IsTruncated>{rows}</ListBucketResult>".encode())

    def send_range(self, request: Request) -> None:
        if (data := self.server.objects.get(request.key)) is None:
            return self.fail(Refusal(404, "NoSuchKey"))
        first, last = map(int, self.headers["Range"].removeprefix("bytes=").split("-"))
        part = data[first:last + 1]
        request.size = len(part)
        self.reply(206, part, {"Content-Range": f"bytes {first}-{first + len(part) - 1}/{len(data)}"} | self.server.object_headers)


class Proxy(Listener):
    def __init__(self, store: Store, authorization: str) -> None:
        self.target = (LOOPBACK, store.server_port)
        self.authorization = authorization
        self.tunnels = 0
        super().__init__(ProxyHandler)


class ProxyHandler(Handler):
    server: Proxy

    def do_CONNECT(self) -> None:
        self.close_connection = True
        if self.headers["Proxy-Authorization"] != self.server.authorization:
            return self.reply(407)
        if self.path != "{}:{}".format(*self.server.target):
            return self.reply(403)
        self.server.tunnels += 1
        with socket.create_connection(self.server.target) as store:
            self.wfile.write(b"HTTP/1.1 200 Connection established\r\n\r\n")
            others = {store: self.connection, self.connection: store}
            while True:
                for side in select.select(others, [], [])[0]:
                    if not (data := side.recv(1 << 20)):
                        return
                    others[side].sendall(data)
