#!/usr/bin/env python3
"""Checks what web applications rely on, with real processes.

    tokens   a limited token admits one new file from outside the white list, and reads are cacheable but private
    proxies  the white list sees the client behind a trusted proxy
    unlisted a white list that lacks the servers is named in the log, by `weed config` and by /submit
    outages  a server that is away means 503, and a full one 406
    photos   examples/photos in Chromium, over a connection that breaks

The binary is WEED_BINARY. The servers use free ports on loopback, where 127.0.0.9 stands for an outside client.
"""

import base64
import contextlib
import http.client
import json
import os
import select
import shutil
import socket
import sys
import threading
import time
import urllib.parse
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
import private_network
from browser import Browser
from cells import check
from harness import LOOPBACK
from local_cluster import Node, run_scenarios
from skips import skip

OUTSIDE, PROXY, WHITE_LIST = "127.0.0.9", "127.0.0.5", f"-whiteList={LOOPBACK}"
UNKNOWN = "application/octet-stream"


def status(port, method, path, body=None, source=OUTSIDE, **headers):
    with contextlib.closing(http.client.HTTPConnection(LOOPBACK, port, 60, (source, 0))) as connection:
        connection.request(method, path, body, {name.replace("_", "-"): value for name, value in headers.items()})
        return connection.getresponse().status


def security(lab, name, public="true"):
    """Returns the flag for the example's settings, with keys."""
    text = (ROOT / "examples/photos/security.toml").read_text().replace("public_uploads = true", f"public_uploads = {public}\nkey = '{'w' * 32}'")
    (lab.base / name).mkdir()
    (lab.base / name / "security.toml").write_text(f"{text}key = '{'r' * 32}'\n")
    return f"-config_dir={lab.base / name}"


def signed(lab, path, fid=None):
    answer = lab.request(lab.leader().port, path)
    check(answer.status == 200, f"{path}: {answer.body}")
    return f"/{fid or answer.json()['fid']}?jwt={answer.headers['authorization'].split()[1]}"


def tokens(lab, _):
    settings = security(lab, "public")
    lab.start(0, flags=[settings, WHITE_LIST, "-defaultReplication=001"])
    lab.join(*(lab.new_server(settings, WHITE_LIST) for _ in range(3)))
    limited = "/dir/assign?maxBytes=10&types=image/*"
    for server in lab.servers:
        def put(path, body=b"0123456789", port=server.port, **headers):
            return status(port, "PUT", path, body, **{"Content_Type": "image/png", **headers})

        for what, expected, attempt in [
            ("too large", 413, lambda url: put(url, b"x" * 11)),
            ("too large, without a length", 413, lambda url: put(url, b"b\r\n0123456789a\r\n0\r\n\r\n", Transfer_Encoding="chunked")),
            ("another type", 415, lambda url: put(url, Content_Type="text/html")),
            ("a second type", 415, lambda url: put(url, Content_Type="image/png;,text/html")),
            ("a second type after a list", 415, lambda url: put(url, Content_Type="image/png;a=b,c, text/html")),
            ("a list in a parameter", 201, lambda url: put(url, Content_Type="image/avif;codecs=av01,avis")),
            ("an unknown type", 415, lambda url: put(url, Content_Type="application/octet-stream")),
            ("compressed", 415, lambda url: put(url, Content_Encoding="gzip")),
            ("stored headers", 401, lambda url: put(url, Seaweed_Content_Type="text/html")),
            ("a manifest", 401, lambda url: put(url + "&cm=true")),
            ("a replication request", 401, lambda url: put(url + "&type=replicate")),
            ("the next file", 401, lambda url: put(url.replace("?", "_1?"))),
            ("no token", 401, lambda url: put(url.split("?")[0])),
            ("an unlimited token", 401, lambda _: put(signed(lab, "/dir/assign"))),
        ]:
            check((got := attempt(signed(lab, limited))) == expected, f"{what}: {got}")
        for name, declared, expected in [("a.xyz9", UNKNOWN, 201), ("a.zip", UNKNOWN, 201), ("a.xyz9", "", 201), ("a.xyz9", "text/html", 415)]:
            form = f'--edge\r\nContent-Disposition: form-data; name="file"; filename="{name}"\r\nContent-Type: {declared}\r\n\r\ndata\r\n--edge--\r\n'
            got = put(signed(lab, f"/dir/assign?types={UNKNOWN}"), form.encode(), Content_Type="multipart/form-data; boundary=edge")
            check(got == expected, f"{name} as {declared!r} in a form: {got}")
        url = signed(lab, limited)
        got = [put(url), put(url, b"other"), status(server.port, "DELETE", url), status(server.port, "DELETE", url, source=LOOPBACK)]
        check(got == [201, 412, 401, 401], f"an upload, an overwrite and deletes: {got}")

    fid, urls = url[1:].split("?")[0], set()
    for _ in range(3):
        urls.add(url := signed(lab, f"/dir/lookup?fileId={fid}&read=yes", fid))
        left = json.loads(base64.urlsafe_b64decode(url.split(".")[1] + "=="))["exp"] - time.time()
        check(1700 < left <= 3600, f"a read token lasts {left} s")
        time.sleep(1)
    check(len(urls) < 3, "the read token changes every second")
    for server in lab.servers:
        answer = lab.request(server.port, url + "&response-cache-control=public,max-age=5")
        check((answer.body, answer.headers["cache-control"]) == (b"0123456789", "private, max-age=5"), f"a read: {answer.headers}")
        check(answer.headers.get("content-security-policy") == "script-src 'none'; form-action 'none'", "a stored page can run scripts")
        plain = lab.request(server.port, f"/{fid}", Authorization="Bearer " + url.split("=")[1]).headers
        check(plain.get("cache-control") == "private" and "content-security-policy" in plain, f"a read without a query: {plain}")
    check(lab.request(lab.leader().port, "/dir/assign?maxBytes=").status == 406, "an empty limit gives an unlimited token")
    lab.run("status")
    lab.join(closed := lab.new_server(security(lab, "closed", "false"), WHITE_LIST))
    check(put(signed(lab, limited), port=closed.port) == 401, "an outside upload needs no setting")
    lab.run("status", code=1, says=f"{closed.address} refuses them")


def proxies(lab, _):
    flags = [f"{WHITE_LIST},{PROXY},192.0.2.1", f"-trustedProxies={PROXY}"]
    lab.start(0, flags=flags)
    lab.join(server := lab.new_server(*flags, f"-accessLog={lab.base}/access.log", f"-port.public={(public := lab.free_port())}"))
    for source, header, is_admitted in [(PROXY, "192.0.2.1", True), (PROXY, f"192.0.2.1:80, {PROXY}", True), (PROXY, "192.0.2.2", False),
                                        (PROXY, "192.0.2.1, 192.0.2.2", False), (PROXY, "nonsense", False), (OUTSIDE, "192.0.2.1", False)]:
        got = [status(lab.leader().port, "GET", "/dir/assign", source=source, X_Forwarded_For=header),
               status(server.port, "PUT", "/" + lab.ask("/dir/assign")["fid"], b"x", source, X_Forwarded_For=header)]
        check(got == ([200, 201] if is_admitted else [401, 401]), f"{header} from {source}: {got}")
    lab.wait("the client in the log", lambda: '"client":"192.0.2.2"' in (lab.base / "access.log").read_text())
    check([status(public, "GET", path) for path in ["/healthz", "/readyz"]] == [200, 200], "the public port has no health checks")


def nginx(lab, _):
    """With the manual's proxy and the default lifetime of tokens, a slow upload succeeds and the proxy admits nobody."""
    (lab.base / "security.toml").write_text(f"[jwt.signing]\nkey = '{'w' * 32}'\npublic_uploads = true\n")
    flags = [f"-config_dir={lab.base}", WHITE_LIST, f"-trustedProxies={LOOPBACK}"]
    lab.start(0, flags=flags)
    lab.join(*(lab.new_server(*flags) for _ in range(3)))
    text = (ROOT / "docs/operations/tokens.md").read_text().split("```nginx")[1].split("```")[0]
    for number, server in enumerate(lab.servers, 1):
        text = text.replace(f"10.0.0.{number}:8080", server.address)
    text = text.replace("listen 80", f"listen {LOOPBACK}:{(port := lab.free_port())}")
    folders = "".join(f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (lab.base / "nginx.conf").write_text(f"daemon off; master_process off; pid pid; events {{}} http {{ access_log off; {folders} {text} }}")
    lab.nodes.append(Node(["/usr/sbin/nginx", "-e", "stderr", "-p", str(lab.base), "-c", "nginx.conf"], lab.base / "nginx", port).start())
    lab.wait("the proxy", lambda: status(port, "GET", "/healthz") == 200)
    urls = [signed(lab, "/dir/assign?uploadOnly=true") for _ in lab.servers]
    time.sleep(12)
    for url in urls:
        check((got := status(port, "PUT", url, bytes(3 << 20))) == 201, f"a late upload: {got}")
        check(lab.request(port, url).body == bytes(3 << 20), "the file differs")
    check(status(port, "PUT", signed(lab, "/dir/assign"), b"x", X_Forwarded_For=LOOPBACK) == 401, "the proxy admits its clients")


def unlisted(lab, _):
    lab.start(0)
    lab.join(server := lab.new_server(f"-whiteList={OUTSIDE}"))
    answer = lab.request(lab.leader().port, "/submit", "POST", b"data", **{"Content-Type": "text/plain"})
    check(f"access denied for {LOOPBACK}" in answer.json()["error"], f"/submit: {answer.body}")
    advice = f"add {LOOPBACK} to -whiteList"
    check(advice in server.log(100), "the server does not warn")
    lab.offline("config", "volume", f"-ip={LOOPBACK}", f"-whiteList={OUTSIDE}", says=advice)
    check(advice not in lab.offline("config", "volume", f"-ip={LOOPBACK}", WHITE_LIST), "a complete list has a warning")


def outages(lab, _):
    port, directory = lab.free_port(), lab.base / "single"
    lab.nodes.append(Node([lab.weed, "server", f"-ip={LOOPBACK}", f"-master.port={port}", f"-volume.port={lab.free_port()}",
                           f"-dir={directory}", "-volume.minFreeSpace=1MiB"], directory, port).start())
    got, deadline = 503, time.monotonic() + 60
    while got == 503 and time.monotonic() < deadline:
        with contextlib.suppress(OSError):
            got = lab.request(port, "/dir/assign").status
    check(got == 200, f"a server that starts for the first time answers {got}")
    lab.start(1)
    lab.join(fast := lab.new_server("-disk=ssd", "-max=1"))
    port = lab.leader().port
    lab.ask("/dir/assign?disk=ssd")
    lab.wait("406 from a full server", lambda: lab.request(port, "/dir/assign?disk=ssd&collection=other").status == 406)
    lab.join(roomy := lab.new_server("-disk=ssd"))
    check((got := lab.request(port, "/dir/assign?disk=ssd&replication=001").status) == 406, f"with room on one of two servers: {got}")
    lab.stop(roomy), lab.stop(fast)
    for method, path, body in ("GET", "/dir/assign", None), ("POST", "/submit", b"x"), ("GET", "/vol/grow", None):
        answer = lab.request(port, path + "?disk=ssd&count=1", method, body, **{"Content-Type": "text/plain"})
        check(answer.status == 503 and "retry-after" in answer.headers, f"{path}: {answer.status} {answer.body}")
    lab.ask("/dir/assign")


class BreakingProxy:
    """Connects from outside the white list, and cuts a connection after every 6 MB of requests."""

    def __init__(self):
        self.listener, self.target, self.sent, self.cuts = socket.create_server((LOOPBACK, 0)), 0, 0, 0
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            threading.Thread(target=self.relay, args=[self.listener.accept()[0]], daemon=True).start()

    def relay(self, client):
        with client, contextlib.suppress(OSError), socket.create_connection((LOOPBACK, self.target), 60, (OUTSIDE, 0)) as server:
            other = {client: server, server: client}
            while data := (ready := select.select(other, [], [])[0][0]).recv(65536):
                self.sent += len(data) * (ready is client)
                if self.sent > 6e6:
                    self.sent, self.cuts = 0, self.cuts + 1
                    # After the start of a response, Chromium leaves the next attempt to the page.
                    return client.sendall(b"HTTP/1.1 502 ")
                other[ready].sendall(data)


def photos(lab, _):
    if not shutil.which("chromium"):
        return skip("browsers photos", "chromium is not installed")
    settings, proxy, port = security(lab, "public"), BreakingProxy(), lab.free_port()
    lab.start(0, flags=[settings, WHITE_LIST])
    lab.join(server := lab.new_server(settings, WHITE_LIST, f"-publicUrl={LOOPBACK}:{proxy.port}"))
    proxy.target = server.port
    lab.nodes.append(Node([sys.executable, str(ROOT / "examples/photos/app.py"), f"--master={lab.leader().address}", f"--port={port}",
                           f"--database={lab.base}/photos.db", "--abandon-seconds=30"], lab.base / "app", port).start())
    lab.wait("the application", lambda: lab.request(port, "/").status == 200)

    def call(path, **values):
        return lab.request(port, path, "POST", json.dumps(values).encode()).json()

    def target(url):
        return "{0.path}?{0.query}".format(urllib.parse.urlsplit(url))

    abandoned = target(call("/slice", photo=call("/begin", name="a", mime="image/png", size=1)["photo"], offset=0)["url"])
    check(status(server.port, "PUT", abandoned, b"x", Content_Type="image/png") == 201, "a slice is refused")
    picture = (ROOT / "docs/images/thumbnails.jpg").read_bytes()
    files = {"<b>small.jpg": picture, "large.jpg": picture + os.urandom(15_000_000)}
    for name, content in {**files, "page.html": b"<p>"}.items():
        (lab.base / name).write_bytes(content)
    with contextlib.closing(Browser()) as browser:
        browser.open(f"http://{LOOPBACK}:{port}/")
        field = browser.call("Runtime.evaluate", expression="document.querySelector('input')")["result"]["objectId"]
        browser.call("DOM.setFileInputFiles", objectId=field, files=[str(lab.base / name) for name in ["page.html", *files]])
        lab.wait("two thumbnails", lambda: browser.evaluate("[...document.images].filter(image => image.naturalWidth).length") == 2)
        text = browser.evaluate("document.body.innerText")
        check("page.html: choose a JPEG" in text and "<b>small.jpg: stored" in text and not browser.errors, f"{text} {browser.errors}")
    check(proxy.cuts >= 2, "the connection did not break")
    fid = abandoned[1:].split("?")[0]
    lab.wait("the cleanup", lambda: status(server.port, "GET", signed(lab, f"/dir/lookup?fileId={fid}&read=yes", fid)) == 404)
    check({photo["name"]: lab.request(server.port, target(photo["url"])).body for photo in call("/newest")} == files, "the photos differ")


if __name__ == "__main__":
    private_network.enter()
    run_scenarios("browsers", __doc__, [tokens, proxies, unlisted, nginx, outages, photos])
