#!/usr/bin/env python3
"""Checks that keys mean what their file says, and that no caller or web page can take a gateway or a cluster from the others.

    key_file    variables, expiration and restrictions in a running gateway, and what its log, status and `weed config` say
    uploads     2,000 uploads that send a byte a second hold little memory, and stop nobody
    downloads   stalled anonymous downloads stay within their share of a small budget
    listings    listing many buckets takes little of a server's memory, and all of it returns
    thumbnails  strangers neither enlarge an image nor keep the workers, and their work ends when they leave
    logs        refusals with 501, and the objects of a batch delete and a form
    pages       Chromium runs stored scripts against both servers, on loopback and by a host name

The binary is WEED_BINARY. The servers use free ports on loopback.
"""

import contextlib
import json
import os
import resource
import socket
import struct
import subprocess
import sys
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
from cells import check
from harness import LOOPBACK
from local_cluster import run_scenarios
from noise_png import noise_png
from processes import anonymous_memory, peak_memory
from s3_client import S3, GatewayCluster
from s3_protocol import MIB, gives, signed_form, signed_url


class Lab(GatewayCluster):
    def watched(self, *flags):
        """Starts a cluster whose gateway serves metrics."""
        self.metrics = self.free_port()
        return self.begin(flags=[f"-metricsPort={self.metrics}", *flags])

    def gauge(self, name):
        return next(int(line.split()[1]) for line in self.request(self.metrics, "/metrics").body.decode().splitlines() if line.startswith(name + " "))


def opened(stack, port, request, source=LOOPBACK):
    """Sends the beginning of a request on a connection that takes little of the response."""
    connection = stack.enter_context(socket.socket())
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    connection.settimeout(60), connection.bind((source, 0)), connection.connect((LOOPBACK, port))
    connection.sendall(request.encode())
    return connection


def key_file(lab, _):
    def write(*identities):
        admin = {"name": "admin", "credentials": [{"accessKey": "${ADMIN_ID}", "secretKey": "${ADMIN_ID}-secret"}], "actions": ["Admin"]}
        (lab.base / "next.json").write_text(json.dumps({"identities": [admin, *identities]}))
        (lab.base / "next.json").replace(lab.base / "s3.json")

    def identity(name, **fields):
        return {"name": name, "credentials": [{"accessKey": name, "secretKey": f"{name}-secret"}], "actions": ["Read"], **fields}
    write(identity("limited", buckets=["other"]), identity("off", enabled=False), identity("plain", comment="a", actions=["Read", "Write:a,b"]))
    lab.offline("config", "s3", "-config=s3.json", code=78, says="variable ADMIN_ID")
    os.environ["ADMIN_ID"] = "admin"
    told = lab.offline("config", "s3", "-config=s3.json", says="see the warnings above")
    s3 = lab.begin()
    s3.put("pics/a", b"a")
    for key in "limited", "off":
        check(b"disabled or switched off" in S3(s3.port, key).expect("InvalidAccessKeyId", "GET", "pics/a").body, f"{key} gets no reason")
    S3(s3.port, "${ADMIN_ID}").expect("InvalidAccessKeyId", "GET", "pics/a"), S3(s3.port, "plain").get("pics/a")
    status = lab.wait("the problem", lambda: lab.run("status", code=1, says='its field "buckets"'))
    for text in told, lab.nodes[-1].log(100):
        check(all(name in text for name in ('"buckets"', '"enabled"', '"comment"', '"Write:a,b"')), f"a field is not named: {text}")
    check('"Write:a,b"' in status and "-secret" not in status + told + lab.nodes[-1].log(100), f"status says {status}")

    # The key ends by the clock, without a reload, and also for a signature whose derived key is cached.
    write(identity("brief", expiration=time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(end := int(time.time()) + 15))))
    lab.wait("the new key", lambda: S3(s3.port, "brief").get("pics/a"))
    lab.wait("the expiry", lambda: b"has expired" in S3(s3.port, "brief").expect("InvalidAccessKeyId", "GET", "pics/a").body)
    check(time.time() >= end, "the key has ended early"), lab.healthy()


def uploads(lab, random):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    lab.keys(anonymous=["Read"])
    s3, data = lab.watched(), random.randbytes(3 * MIB)
    target = signed_url(s3, "PUT", "/pics/slow")
    with contextlib.ExitStack() as stack:
        slow = [opened(stack, s3.port, f"PUT {target} HTTP/1.1\r\nHost: {LOOPBACK}:{s3.port}\r\nContent-Length: {len(data)}\r\n\r\n") for _ in range(2000)]
        for second in range(5):
            for connection in slow:
                connection.sendall(data[second:second + 1])
            s3.put("pics/own", data), gives(200, s3.fetch("PUT", signed_url(s3, "PUT", "/pics/fast"), data))
            check(S3(s3.port, None).get("pics/own") == data, "the object has changed")
            time.sleep(1)
        lab.wait("eight bytes for each upload", lambda: lab.gauge("weed_s3_transfer_bytes") == 8 * len(slow))
        slow[0].sendall(data[5:])
        check(slow[0].recv(12) == b"HTTP/1.1 200" and s3.get("pics/slow") == data, "a slow upload cannot finish")
    check((peak := peak_memory(lab.nodes[-1].pid)) < 400e6, f"the gateway has used {peak} bytes")
    lab.wait("the memory to return", lambda: lab.gauge("weed_s3_transfer_bytes") == 0)


def downloads(lab, random):
    lab.keys(anonymous=["Read"])
    lab.offline("config", "s3", "-config=s3.json", "-transferMemoryMB=1", code=2, says="from 64")
    s3, data = lab.watched("-transferMemoryMB=64"), random.randbytes(20 * MIB)
    s3.put("pics/video", data)
    with contextlib.ExitStack() as stack:
        def status(source):
            return opened(stack, s3.port, "GET /pics/video HTTP/1.1\r\nHost: a\r\n\r\n", source).recv(12)[-3:]
        check(any(status("127.0.0.2") == b"503" for _ in range(900)), "one address can take any amount")
        check(32 * MIB < lab.gauge("weed_s3_transfer_bytes") < 56 * MIB and lab.gauge("weed_s3_transfers_refused_total"), "the share is wrong")
        check(status("127.0.0.3") == b"200", "another stranger is refused")
        s3.put("pics/own", data)
        check(s3.fetch("GET", signed_url(s3, "GET", "/pics/own")).body == data, "a presigned URL is refused")
    lab.wait("the memory to return", lambda: lab.gauge("weed_s3_transfer_bytes") == 0)


def listings(lab, _):
    s3, buckets = lab.begin(), [f"tenant-{number}" for number in range(80)]
    for bucket in buckets:
        s3.put(bucket)
    server = lab.servers[0].pid
    before = anonymous_memory(server)
    for bucket in buckets:
        check(s3.names(bucket) == [], f"{bucket} is not empty")
        check((added := anonymous_memory(server) - before) < 80e6, f"listings up to {bucket} have added {added} bytes")
    lab.wait("the memory to return", lambda: anonymous_memory(server) - before < 15e6)


def thumbnails(lab, random):
    def size(client, **query):
        return struct.unpack(">II", client.get("pics/a", query=query)[16:24])
    lab.keys(anonymous=["Read"])
    s3, stranger = lab.watched("-images.workers=1"), "GET /pics/a?width={} HTTP/1.1\r\nHost: a\r\n\r\n"
    s3.put("pics/a", noise_png(random, 1200, 800))
    check([size(client, width=100, height=1600) for client in (s3, S3(s3.port, None))] == [(100, 1600), (50, 800)], "the sizes are wrong")
    queued, made = 'weed_s3_image_tasks{state="queued"}', "weed_s3_image_seconds_count"
    with contextlib.ExitStack() as stack:
        for width in range(1050, 1190):
            opened(stack, s3.port, stranger.format(width))
        lab.wait("a full queue", lambda: lab.gauge('weed_s3_image_requests_total{result="busy"}'))
        check(size(s3, width=30) == (30, 20) and lab.gauge(queued) > 64, "the owner has waited for the strangers")
    before = lab.gauge(made)
    lab.wait("an empty queue", lambda: lab.gauge(queued) == 0)
    check(lab.gauge(made) - before < 16, "the workers go on for clients that have left")


def logs(lab, _):
    log = lab.base / "access.log"
    lab.keys(folder=["Write:pics/a/*"])
    s3 = lab.begin(flags=[f"-accessLog={log}"])
    names = ["a/1", 'a/"\u00e9 2', "b"]
    objects = "".join(f"<Object><Key>{name}</Key></Object>" for name in names)
    S3(s3.port, "folder").expect(200, "POST", "pics", f"<Delete><Quiet>true</Quiet>{objects}</Delete>".encode(), {"delete": ""})
    fields = "".join(f'--b\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n'
                     for name, value in signed_form([["starts-with", "$key", "in/"]]).items())
    body = f'{fields}--b\r\nContent-Disposition: form-data; name="file"; filename="a"\r\n\r\nx\r\n--b--\r\n'.encode()
    gives(204, s3.fetch("POST", "/pics", body, {"Content-Type": "multipart/form-data; boundary=b"}))
    lab.wait("the access log", lambda: "/pics/in/a" in log.read_text())
    lines = [(line["object"], line["status"], line["user"], line.get("batch")) for line in map(json.loads, log.read_text().splitlines()) if "object" in line]
    check(sorted(lines) == [("/pics/a/%22%C3%A9%202", 204, "folder", True), ("/pics/a/1", 204, "folder", True), ("/pics/b", 403, "folder", True),
                            ("/pics/in/a", 204, "admin", None)], f"the access log has {lines}")

    for number in range(200):
        S3(s3.port, None).expect("NotImplemented", "PUT", "pics", query={f"call{number}": ""})
    s3.expect("NotImplemented", "PUT", "pics", b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>", {"versioning": ""})
    s3.expect("NotImplemented", "PUT", "pics/sealed", headers={"x-amz-server-side-encryption": "AES256"})
    text = lab.wait("the last refusal", lambda: "/pics/sealed" in (text := lab.nodes[-1].log(1000)) and text)
    check("versioning" in text and 22 <= text.count("was refused") <= 42, f"the log has {text}")


def pages(lab, _):
    s3 = lab.begin()
    master, server = lab.leader().port, lab.servers[0].port

    def store(content, kind):
        fid = lab.ask("/dir/assign?collection=files")["fid"]
        check(lab.request(server, f"/{fid}", "PUT", content, **{"Content-Type": kind}).status == 201, "the upload has failed")
        return fid
    kept, (volume,) = store(b"kept", "text/plain"), lab.volumes("s3names_")
    # A browser sends `Sec-Fetch-Site` to loopback addresses, but not to a host name over plain HTTP.
    for host in LOOPBACK, "machine.test":
        single = store(b"single", "text/plain")
        changes = [("GET", master, "/col/delete?collection=files"), ("POST", master, f"/vol/job?kind=delete&volumeId={volume}"),
                   ("GET", master, f"/delete?fid={kept}"), ("GET", server, f"/delete?fid={kept}"), ("POST", server, f"/delete?fid={kept}")]
        calls = [f'fetch("http://{host}:{port}{path}", {{mode: "no-cors", method: "{method}", referrerPolicy: "no-referrer"}})' for method, port, path in changes]
        script = f'Promise.allSettled([{",".join(calls)}]).then(() => fetch("http://{host}:{server}/{single}", {{method: "DELETE"}}))'
        page = store(f"<script>{script}</script>".encode(), "text/html")
        subprocess.run(["chromium", "--headless", "--no-sandbox", "--disable-gpu", "--disable-background-networking", "--disable-component-update",
                        "--no-proxy-server", f"--host-resolver-rules=MAP machine.test {LOOPBACK}, MAP * ~NOTFOUND, EXCLUDE {LOOPBACK}",
                        f"--user-data-dir={lab.base}/browser", "--virtual-time-budget=5000", "--dump-dom", f"http://{host}:{server}/{page}"],
                       check=True, capture_output=True, timeout=100)
        check(lab.request(server, f"/{single}").status == 404, f"the script on {host} could not delete one file")
        check(lab.request(server, f"/{kept}").body == b"kept" and not lab.active_jobs() and s3.names("pics") == [], f"a page on {host} has deleted data")


if __name__ == "__main__":
    run_scenarios("s3-safety", __doc__, [key_file, uploads, downloads, listings, thumbnails, logs, pages], Lab)
