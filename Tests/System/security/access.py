#!/usr/bin/env python3
"""What a host outside the white list can do, and tokens in a running cluster: access.py [SCENARIO...]

Runs in two network namespaces of its own: the servers' and an outsider's. WEED_BINARY names the binary.
The scenarios with SeaweedFS use GO_WEED, or what tools/dev/go-original installs.
"""

import base64
import contextlib
import ctypes
import hmac
import json
import os
import resource
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
import http2
import private_network
from cells import check
from cluster import find_original
from local_cluster import Cluster, Node, fetch
from skips import skip

WEED = os.path.abspath(os.environ.get("WEED_BINARY", ROOT / ".build/release/weed"))
NEAR, FAR, LOCAL = "192.0.2.1", "192.0.2.2", "127.0.0.1"
WRITE_KEY, READ_KEY, NEXT_KEY = "first-write-key", "first-read-key", "second-write-key"
KEYS = f'[jwt.signing]\nkey = "{WRITE_KEY}"\n[jwt.signing.read]\nkey = "{READ_KEY}"\n'
DENIED = "7"


def sign(fid, key):
    def encode(data):
        return base64.urlsafe_b64encode(data).rstrip(b"=").decode()

    text = ".".join(encode(json.dumps(part).encode()) for part in ({"alg": "HS256"}, {"fid": fid}))
    return f"{text}.{encode(hmac.digest(key.encode(), text.encode(), 'sha256'))}"


def client_context(identity, *authorities):
    """Presents the certificate in the directory `identity`, if any, and trusts the CAs in the other directories."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    for directory in authorities:
        context.load_verify_locations(directory / "ca.crt")
    if identity:
        context.load_cert_chain(identity / "tls.crt", identity / "tls.key")
    return context


def enter_network(process):
    with open(f"/proc/{process}/ns/net") as namespace:
        assert ctypes.CDLL(None).setns(namespace.fileno(), 0) == 0


class Lab(Cluster):
    """Named servers on fixed ports of two hosts. Each runs in its own directory, and reads its security.toml there."""

    def __init__(self, base, outsider):
        super().__init__(WEED, base, timeout=90)
        self.outsider, self.named = outsider, {}

    def on_host(self, far, action):
        """Calls `action`, whose sockets and processes belong to the outsider if `far` is set."""
        if not far:
            return action()
        # A network namespace is a property of a thread.
        with ThreadPoolExecutor(1, initializer=enter_network, initargs=[self.outsider]) as thread:
            return thread.submit(action).result()

    def place(self, name):
        (self.base / name).mkdir(exist_ok=True)
        return self.base / name

    def install(self, name, files):
        for file, text in files.items():
            (self.place(name) / "next").write_text(text)
            (self.place(name) / "next").replace(self.place(name) / file)

    def configure(self, name, text):
        self.install(name, {"security.toml": text})

    def launch(self, name, command, *flags, security="", ip=NEAR, binary=WEED):
        """Starts a server. If `security` is None, its directory stays as it is."""
        if security is not None:
            self.configure(name, security)
        own = {"master": ["-mdir=.", "-volumeSizeLimitMB=64"], "volume": ["-dir=.", "-max=40"]}.get(command, [])
        self.launch_exactly(name, [binary, command, f"-ip={ip}", f"-ip.bind={ip}", *own, *flags], far=ip == FAR)

    def launch_exactly(self, name, words, far=False):
        self.named[name] = node = Node(["env", "-C", self.place(name), *words], self.place(name), 0)
        self.nodes.append(node)
        self.on_host(far, node.start)

    def log(self, name):
        return Path(self.named[name].log_path).read_text()

    def reload(self, name, text=None, files=None, signals=True):
        """Replaces security.toml or other files, and waits until the server has taken them: on SIGHUP, or by itself."""
        done = "SIGHUP: security settings reloaded" if signals else "changed and were reloaded"
        before = self.log(name).count(done)
        self.install(name, files or {"security.toml": text})
        if signals:
            self.named[name].signal(signal.SIGHUP)
        self.wait(f"{name} to reload", lambda: self.log(name).count(done) > before)

    def http(self, method, url, data=None, token=None, far=False, tls=None, headers=None):
        headers = (headers or {}) | ({"Authorization": f"Bearer {token}"} if token else {})
        headers |= {} if data is None else {"Content-Type": "application/octet-stream"}
        if tls:
            # Browsers and curl offer both, and the server must choose the one that it speaks.
            tls.set_alpn_protocols(["h2", "http/1.1"])
        return self.on_host(far, lambda: fetch(method, url, data, headers, tls, timeout=20))

    def call(self, port, method, message=b"", far=False):
        """A gRPC call to the servers' host: its status and the bytes of its response."""
        connection = self.on_host(far, lambda: socket.create_connection((NEAR, port), 20))
        head = {":method": "POST", ":scheme": "http", ":path": f"/{method}", ":authority": NEAR,
                "content-type": "application/grpc"}
        with connection, connection.makefile("rb") as frames:
            connection.sendall(
                http2.PREFACE + http2.frame(http2.SETTINGS, 0, 0)
                + http2.frame(http2.HEADERS, http2.END_HEADERS, 1, b"".join(http2.literal(*pair) for pair in head.items()))
                + http2.frame(http2.DATA, http2.END_STREAM, 1, http2.prefixed(message)))
            body = b""
            while True:
                start = frames.read(9)
                payload = frames.read(int.from_bytes(start[:3], "big"))
                if start[3] == http2.DATA:
                    body += payload
                elif start[3] == http2.HEADERS and start[4] & http2.END_STREAM:
                    return http2.unpack_headers(payload)["grpc-status"], body

    def knows(self, server, master=NEAR):
        return f'"{server}"'.encode() in self.http("GET", f"http://{master}:9333/dir/status").body

    def assign(self, query="", master=NEAR):
        answer = self.http("GET", f"http://{master}:9333/dir/assign?{query}")
        check(answer.status == 200, f"assign: {answer.status} {answer.body[:200]}")
        found = answer.json()
        return found["fid"], f"http://{found['url']}/{found['fid']}", answer.headers.get("authorization", "")[7:]

    def tool(self, *words, far=False, cwd=None):
        """Returns the standard output of a command that must succeed."""
        done = self.on_host(far, lambda: self.outcome(*words, cwd=cwd))
        assert done.returncode == 0, done
        return done.stdout


def joining(lab):
    """A new cluster with a white list refuses an unlisted volume server, until the list has it."""
    lab.launch("master", "master", f"-whiteList={NEAR}")
    lab.launch("far", "volume", f"-master={NEAR}:9333", "-insecure", ip=FAR)
    lab.wait("the refusal", lambda: "add it to the master's -whiteList" in lab.log("far"))
    for method in ("Assign", "LeaseAdminToken", "VolumeList", "KeepConnected"):
        lab.wait(method, lambda method=method: lab.call(19333, f"master_pb.Seaweed/{method}", far=True)[0] == DENIED)
    assert not lab.knows(f"{FAR}:8080")
    # without a signal: the changed file is noticed
    lab.configure("master", f'guard.white_list = "{FAR}"')
    lab.wait("the listed server", lambda: lab.knows(f"{FAR}:8080"))


def s3_port_alone(lab):
    """The manual's first command for S3 opens no other port."""
    create_key, start = (line.split("#")[0].split()[1:] for line in (ROOT / "docs/s3.md").read_text().splitlines()[:15] if line.startswith("    weed "))
    lab.tool(*create_key, cwd=lab.place("server"))
    lab.launch_exactly("server", [WEED, *start])
    lab.wait("the gateway", lambda: lab.http("GET", f"http://{NEAR}:8333/", far=True).status == 403)
    listening = subprocess.run(["ss", "-Hltn"], capture_output=True, text=True, check=True).stdout
    addresses = [line.split()[3] for line in listening.splitlines()]
    assert len(addresses) == 5 and [one for one in addresses if not one.startswith(f"{LOCAL}:")] == ["0.0.0.0:8333"], addresses


def behind_proxy(lab):
    """A gateway that listens only for a local proxy is known by its machine's address."""
    lab.tool("scaffold", "-config=s3", "-output=.")
    lab.launch("server", "server", "-dir=.", "-s3", f"-s3.config={lab.base}/s3.json", f"-s3.ip.bind={LOCAL}")
    gateways = lab.wait("the gateway", lambda: lab.http("GET", f"http://{NEAR}:9333/cluster/report").json().get("gatewayServers"))
    assert [gateway["address"] for gateway in gateways] == [f"{NEAR}:8333"], gateways


def first_cluster(lab):
    """Status names what keeps a second machine from working: `localhost` as an address, and a volume server without a white list."""
    def trouble(title):
        troubles = lab.http("GET", f"http://{NEAR}:9333/cluster/report").json().get("troubles", [])
        return next((one for one in troubles if title in one["title"]), None)

    def restart(name, *words, far=False):
        if name in lab.named:
            lab.named[name].kill()
        lab.launch_exactly(name, [WEED, name, *words], far=far)
    listed = "-whiteList=192.0.2.0/24"
    master, volume = ("master", "-mdir=.", listed), ("volume", "-dir=.", f"-ip={FAR}", f"-mserver={NEAR}:9333")
    restart(*master, "-ip=localhost")
    lab.wait("a leader", lambda: lab.http("GET", f"http://{LOCAL}:9333/cluster/status").json().get("IsLeader"))
    restart(*master), restart(*volume, far=True)
    assert "-ip=" in lab.wait("the stored address", lambda: trouble("cannot join a master at localhost:9333"))["remedy"]
    lab.wait("the volume server's advice", lambda: "restart that master with -ip=" in lab.log("volume"))
    shown = subprocess.check_output([WEED, "config", *master], cwd=lab.place("master"), text=True)
    assert [line.split()[1] for line in shown.splitlines() if line.startswith("ip ")] == ["localhost"], shown

    restart(*master, f"-ip={NEAR}")
    closed = lab.wait("the closed server", lambda: trouble("only from their own machine"))
    assert (closed["effect"], closed["reasons"]) == ("unwritable", [f"{FAR}:8080"]) and not trouble("cannot join"), closed
    restart("volume", "-dir=.", "-ip=localhost", "-ip.bind=0.0.0.0", f"-mserver={NEAR}:9333", listed, far=True)
    lab.wait("the server", lambda: lab.knows("localhost:8080"))
    failed = lab.wait("a failed upload", lambda: lab.http("GET", f"http://{NEAR}:9333/dir/assign").status != 200 and trouble("first volume"))
    assert failed["effect"] == "unwritable" and f"-ip={FAR}" in failed["remedy"], failed
    restart(*volume, listed, far=True)
    lab.wait("an upload", lambda: lab.http("PUT", lab.assign()[1], b"data").status == 201)
    assert not trouble("only from their own machine") and not trouble("first volume")


def strangers(lab):
    """A cluster keeps the servers that it knows, names those that are not admitted, and takes no other."""
    def troubles():
        answer = lab.http("GET", f"http://{NEAR}:9333/cluster/report")
        check(answer.status == 200, f"the report: {answer.status} {answer.body[:200]}")
        return {one["title"]: one for one in answer.json().get("troubles", [])}

    def restart(name, *words, **options):
        lab.named[name].kill()
        lab.launch(name, *words, **options)

    def refused(name, *flags):
        (lab.base / f"{name}.log").write_text("")
        lab.launch(name, *volume, *flags, ip=FAR)
        lab.wait(f"the refusal of {name}", lambda: "start the master with a -whiteList" in lab.log(name))
        lab.named[name].kill()
    volume = "volume", f"-master={NEAR}:9333", "-insecure", "-preStopSeconds=0"
    problem = "1 volume server is not admitted, but can receive S3 objects"
    lab.launch("master", "master")
    refused("old")
    assert troubles()["Unlisted callers were refused"]["reasons"] == [FAR]
    for method in ("Assign", "LeaseAdminToken", "VolumeList", "CollectionList", "LookupVolume", "KeepConnected"):
        assert lab.call(19333, f"master_pb.Seaweed/{method}", far=True)[0] == DENIED, method

    restart("master", "master", "-guard.enforce=false")
    lab.launch("near", *volume), lab.launch("old", *volume, ip=FAR)
    lab.wait("both servers", lambda: lab.knows(f"{NEAR}:8080") and lab.knows(f"{FAR}:8080") and lab.assign("replication=001"))
    assert problem not in troubles() and lab.call(19333, "master_pb.Seaweed/Assign", b"\x08\x01", far=True)[0] != DENIED
    restart("master", "master")
    lab.wait("the known server", lambda: troubles().get("1 volume server is not admitted, but can receive files", {}).get("reasons")
             == [f"{FAR}:8080 calls from {FAR}"])
    # The server still finds the volumes of others.
    fid, url, _ = lab.wait("a volume", lambda: lab.assign(f"collection=near&dataNode={NEAR}:8080"))
    assert lab.http("PUT", url, b"data").status == 201 and lab.http("GET", f"http://{FAR}:8080/{fid}").body == b"data"
    refused("new", "-port=8081")

    # A gateway is enough, even for the next leader while it is away.
    lab.tool("scaffold", "-config=s3", "-output=.")
    lab.launch("s3", "s3", f"-master={NEAR}:9333", f"-config={lab.base}/s3.json")
    lab.wait("the gateway", lambda: "S3 gateway connected" in lab.log("master"))
    lab.named["s3"].kill()
    restart("master", "master"), restart("old", *volume, ip=FAR)
    refused("new", "-port=8081")
    lab.wait("the known server", lambda: troubles().get(problem, {}).get("reasons") == [f"{FAR}:8080 calls from {FAR}"])
    assert troubles()["Unlisted callers were refused"]["reasons"] == [FAR]

    # So is a bucket.
    lab.wait("the end of the warm-up", lambda: lab.assign("collection=other"))
    lab.tool("bucket", "create", f"-master={NEAR}:9333", "pics"), lab.tool("cluster", "forget", f"-master={NEAR}:9333", f"{NEAR}:8333")
    refused("new", "-port=8081")
    for method in ("Assign", "LeaseAdminToken"):
        assert lab.call(19333, f"master_pb.Seaweed/{method}", far=True)[0] == DENIED, method

    # The id of an admitted server, which its page shows, opens nothing, with its address or with another.
    assert lab.named["near"].terminate(90) is not None
    shutil.copy(lab.place("near") / "vol_dir.uuid", lab.place("impostor"))
    assert lab.named["old"].terminate(90) is not None
    refused("impostor", "-port=8082"), refused("impostor", f"-ip={NEAR}")
    assert not lab.knows(f"{FAR}:8081") and not lab.knows(f"{FAR}:8082") and not lab.knows(f"{NEAR}:8080")
    # A known server that is away could return, so status still names it.
    assert troubles()[problem]["reasons"] == [f"{FAR}:8080 is disconnected, and may return"]

    lab.launch("new", *volume, "-port=8081", ip=FAR)
    lab.configure("master", "guard.enforce = false")
    lab.wait("the released behavior", lambda: lab.knows(f"{FAR}:8081") and not any("not admitted" in title for title in troubles()))
    lab.configure("master", f'guard.white_list = "{NEAR},{FAR}"')
    lab.wait("the admission", lambda: not any("nlisted" in title or "not admitted" in title for title in troubles()))


def warning_period(lab):
    """The successor of a SeaweedFS master serves unlisted callers, without tokens, until told otherwise."""
    (lab.place("master") / "m9333").mkdir()
    (lab.place("master") / "m9333/log").write_text('{"maxVolumeId":7}')
    lab.launch("master", "master", f"-whiteList={NEAR}", security=KEYS)
    lab.launch("far", "volume", f"-master={NEAR}:9333", security=KEYS, ip=FAR)
    lab.wait("the unlisted server", lambda: lab.knows(f"{FAR}:8080"))
    lab.wait("a volume", lab.assign)
    unlisted, listed = (lab.call(19333, "master_pb.Seaweed/Assign", b"\x08\x01", far=far)[1] for far in (True, False))
    assert FAR.encode() in unlisted and b"eyJ" not in unlisted and b"eyJ" in listed
    assert "-guard.enforce=true" in lab.log("master")
    assert b"-guard.enforce=true" in lab.http("GET", f"http://{NEAR}:9333/cluster/report").body
    lab.reload("master", KEYS + "[guard]\nenforce = true")
    lab.wait("the end of its heartbeats", lambda: not lab.knows(f"{FAR}:8080"))


def migration_ends(lab):
    """A week after a master has replaced SeaweedFS's, it takes no new server that is not admitted, but still serves filers."""
    (lab.place("master") / "m9333").mkdir()
    (lab.place("master") / "m9333/log").write_text('{"maxVolumeId":7}')
    volume = "volume", f"-master={NEAR}:9333", "-insecure"
    lab.launch("master", "master"), lab.launch("old", *volume, ip=FAR)
    lab.wait("the unlisted server", lambda: lab.knows(f"{FAR}:8080") and lab.assign())
    lab.named["master"].kill()
    identity = lab.place("master") / "raft/IDENTITY"
    began = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() - 7 * 86400 - 60))
    identity.write_text(f"{identity.read_text().partition('created ')[0]}created {began}\n")
    lab.launch("master", "master"), lab.launch("new", *volume, "-port=8081", ip=FAR)
    lab.wait("the refusal", lambda: "start the master with a -whiteList" in lab.log("new"))
    lab.wait("the known server", lambda: lab.knows(f"{FAR}:8080") and lab.assign())
    assert lab.call(19333, "master_pb.Seaweed/Assign", b"\x08\x01", far=True)[0] == "0"


def bucket_names(lab):
    """No page, report, metric or error tells an outsider a bucket's name, and a follower tells an operator everything."""
    name, gone, ports = "layoffs-in-march", "merger-talks", (9333, 9334, 9335)
    peers = ",".join(f"{NEAR}:{port}" for port in ports)
    for port in ports:
        lab.launch(f"master{port}", "master", f"-port={port}", f"-peers={peers}", f"-metricsPort={port + 100}")
    lab.launch("volume", "volume", f"-master={peers}", "-metricsPort=9327")
    lab.wait("a volume", lambda: lab.assign("collection=ordinary"))
    for words in (["create", name], ["create", gone], ["delete", gone], ["set", name, "-quota=1MB"]):
        lab.tool("bucket", *words, f"-master={peers}")
    volumes = lab.http("GET", f"http://{NEAR}:8080/status").json()["Volumes"]
    names, collection = next((one["Id"], one["Collection"]) for one in volumes if name in one["Collection"])
    lab.named["volume"].kill()
    lab.wait("the issue", lambda: f"names of bucket {name}".encode() in lab.http("GET", f"http://{NEAR}:9333/cluster/report").body)

    def compare(pages):
        for page in pages:
            assert name.encode() in lab.http("GET", f"http://{NEAR}:{page}").body, f"an operator misses the name at {page}"
            for headers in ({}, {"X-Weed-Forwarded": "0123456789abcdef, admitted"}):
                seen = lab.http("GET", f"http://{NEAR}:{page}", far=True, headers=headers).body.decode()
                assert "layoffs" not in seen and "merger" not in seen, f"{page}: {seen}"
    master_pages = [f"{port}{path}" for port in ports for path in ("/", "/cluster/report", f"/ui/volume?id={names}")]
    compare(master_pages)
    report = lab.http("GET", f"http://{NEAR}:9333/cluster/report", far=True).json()
    assert "unreadable" in [trouble["effect"] for trouble in report["troubles"]], report
    lab.launch("volume", "volume", f"-master={peers}", "-metricsPort=9327")
    lab.wait("the server", lambda: lab.knows(f"{NEAR}:8080") and name.encode() in lab.http("GET", f"http://{NEAR}:9327/metrics").body)
    leader = int(lab.http("GET", f"http://{NEAR}:9333/cluster/report").json()["leader"].split(":")[1])
    compare([*master_pages, "8080/status", "8080/ui/index.html", "9327/metrics", f"{leader + 100}/metrics"])

    # An outsider keeps every series and the ordinary collections, but cannot search for a name.
    inside, outside = (lab.http("GET", f"http://{NEAR}:9327/metrics", far=far).body.decode() for far in (False, True))
    assert outside.count('collection="s3') == inside.count('collection="s3') and 'collection="ordinary"' in outside
    assert b"s3names_" not in lab.http("GET", f"http://{NEAR}:8080/ui/index.html?q=layo", far=True).body
    assert [b"see this server's log" in lab.http("GET", f"http://{NEAR}:8080/ui/index.html", far=far).body for far in (False, True)] == [False, True]
    guesses = {lab.http("GET", f"http://{NEAR}:{leader}/{names},0100000000?collection={guess}", far=True).status
               for guess in (collection, collection.replace("march", "april"))}
    assert len(guesses) == 1, guesses
    lab.wait("a backup", lambda: lab.outcome("backup", f"-master={peers}", f"-bucket={name}", f"-dir={lab.base}/{name}").returncode == 0)
    compare([f"{leader}/cluster/report", f"{leader}/", f"{leader + 100}/metrics"])
    refusal = lab.http("GET", f"http://{NEAR}:8080/{names},0100000000", far=True)
    assert refusal.status == 401 and "layoffs" not in str(refusal.headers)


def lent_addresses(lab):
    """Proxies, web pages, links and foreign host names do not get the rights of the machine that they come from."""
    lab.launch("master", "master", f"-peers={NEAR}:9333,{NEAR}:9334", "-allowedHosts=ops.example")
    lab.launch("other", "master", f"-peers={NEAR}:9333,{NEAR}:9334", "-allowedHosts=ops.example", "-port=9334")
    lab.launch("volume", "volume", f"-master={NEAR}:9333", "-publicUrl=files.example:8080")
    fid, url, _ = lab.wait("a volume", lambda: lab.assign("collection=kept"))
    deleted = lab.assign("collection=kept")[1]
    assert [lab.http("PUT", url, b"kept").status, lab.http("PUT", deleted, b"gone").status, lab.http("DELETE", deleted).status] == [201, 201, 202]
    browser = {"User-Agent": "Mozilla/5.0 AppleWebKit/537.36"}
    senders = [(401, {header: NEAR}) for header in ("X-Forwarded-For", "X-Real-IP", "Via")] + [
        (401, {"Forwarded": f"for={NEAR}"}), (403, {"Origin": "http://a.example"}), (403, {"Sec-Fetch-Site": "cross-site"}),
        (403, browser | {"Host": "rebound.example", "Referer": "http://rebound.example/"})]
    nodes = [lab.http("GET", f"http://{NEAR}:{port}/cluster/status").json()["Node"] for port in (9334, 9333)]
    for port, other_node in zip((9333, 9334), nodes, strict=True):
        def ask(path, headers, method="GET", port=port):
            return lab.http(method, f"http://{NEAR}:{port}{path}", headers=headers).status
        for status, headers in senders:
            for claim in ({}, {"X-Weed-Forwarded": other_node}):
                for path in ("/dir/assign", "/dir/status", f"/dir/lookup?fileId={fid}", "/col/delete?collection=kept"):
                    assert ask(path, headers | claim) == status, (port, path, headers, claim)
        for path in ("/dir/assign", "/vol/grow?count=1", "/vol/vacuum", "/col/delete?collection=kept", f"/delete?fid={fid}"):
            assert ask(path, browser | {"Sec-Fetch-Site": "none"}) == 403, path
            assert ask(path, {"Host": "master.lan"}) == (200 if path == "/dir/assign" else 403), path
        for host in ("localhost", "OPS.example:80", socket.gethostname(), "[::1]:9333"):
            assert ask("/dir/status", browser | {"Host": host}) == ask("/vol/grow?count=1", {"Host": host}) == 200, host
        assert ask("/vol/grow?count=1", {"Host": "master.lan"}, "POST") == 200
    for status, headers in senders:
        assert [lab.http(method, url, data, headers=headers).status for method, data in (("PUT", b"new"), ("DELETE", None))] == [status] * 2, headers
        assert lab.http("GET", f"{deleted}?readDeleted=true", headers=headers).status == 404, headers
        assert lab.http("GET", url, headers=headers).body == b"kept", headers
    assert [lab.http("GET", f"{deleted}?readDeleted=true", far=far).status for far in (False, True)] == [200, 404]
    listing = f"http://{NEAR}:8080/live?volume={fid.split(',')[0]}"
    assert [lab.http("GET", listing, headers={"Host": host}).status for host in ("files.example", "rebound.example")] == [200, 403]

    # Behind a trusted proxy, the client counts, also at the master or server that the request is passed to.
    for name, words in (("master", []), ("other", ["-port=9334"])):
        lab.named[name].kill()
        lab.launch(name, "master", f"-peers={NEAR}:9333,{NEAR}:9334", f"-trustedProxies={FAR}", *words)
    lab.launch("relay", "volume", f"-master={NEAR}:9333", "-port=8081", f"-trustedProxies={FAR}")
    proxied = {"X-Forwarded-For": NEAR, "X-Real-IP": NEAR, "X-Forwarded-Proto": "https", "Via": "1.1 proxy"}
    for port in (9333, 9334):
        lab.wait("an assign", lambda port=port: lab.http("GET", f"http://{NEAR}:{port}/dir/assign", far=True, headers=proxied).status == 200)
    lab.wait("an upload", lambda: lab.http("PUT", f"http://{NEAR}:8081/{fid}", b"new", far=True, headers=proxied).status == 201)
    # A trusted proxy that is admitted itself must still name its client, and in one way.
    lab.launch("local", "volume", f"-master={NEAR}:9333", "-port=8082", f"-trustedProxies={NEAR}")
    lab.wait("a local upload", lambda: lab.http("PUT", f"http://{NEAR}:8082/{fid}", b"new").status == 201)
    for headers in ({"X-Forwarded-Proto": "https"}, {"X-Real-IP": FAR, "X-Forwarded-For": NEAR}):
        assert lab.http("PUT", f"http://{NEAR}:8082/{fid}", b"new", headers=headers).status == 401, headers


def many_connections(lab):
    """An outsider that keeps opening connections, idle or not, shuts nobody else out of any port."""
    lab.launch_exactly("server", ["prlimit", "--nofile=1024:1024", WEED, "server", f"-ip={NEAR}", "-dir=."])
    url = lab.wait("a volume", lab.assign)[1]
    assert lab.http("PUT", url, b"data").status == 201
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    kinds = [(8080, b""), (9333, b"GET / HTTP/1.1\r\n"), (8080, b"GET /healthz HTTP/1.1\r\nHost: h\r\nX-Weed-Peer: h\r\n\r\n"), (19333, http2.PREFACE)]
    for port, greeting in kinds:
        with contextlib.ExitStack() as held:
            def flood(port=port, greeting=greeting, held=held):
                for _ in range(1200):
                    with contextlib.suppress(OSError):
                        held.enter_context(socket.create_connection((NEAR, port), 5)).sendall(greeting)
            lab.on_host(True, flood)
            assert lab.http("GET", url).body == b"data" and lab.assign(), (port, greeting)
            assert lab.call(19333, "master_pb.Seaweed/Assign", b"\x08\x01")[0] == "0", (port, greeting)
        lab.wait("the outsider's turn", lambda: lab.http("GET", url, far=True).body == b"data")


def lost_master(lab):
    """A master with an empty directory enforces, whichever cluster a volume server comes from."""
    for old in ("weed", "SeaweedFS"):
        (lab.place("master") / "m9333").mkdir()
        (lab.place("master") / "m9333/log").write_text('{"maxVolumeId":7}')
        lab.launch("master", "master", f"-whiteList={NEAR}")
        lab.launch(old, "volume", f"-master={NEAR}:9333", "-insecure", ip=FAR)
        fid, url, _ = lab.wait("a volume", lab.assign)
        assert lab.http("PUT", url, b"data").status == 201
        lab.close()
        shutil.rmtree(lab.place("master"))
        if old == "SeaweedFS":  # its directories do not name a cluster
            (lab.place(old) / "cluster.json").unlink()
        lab.launch("master", "master", f"-whiteList={NEAR}")
        lab.launch(old, "volume", f"-master={NEAR}:9333", "-insecure", ip=FAR)
        lab.wait("the refusal", lambda old=old: "add it to the master's -whiteList" in lab.log(old))
        assert not lab.knows(f"{FAR}:8080")
        lab.reload("master", f'guard.white_list = "{FAR}"')
        lab.wait("the file", lambda fid=fid: lab.http("GET", f"http://{NEAR}:9333/{fid}").status == 308)
        lab.reload("master", "")
        assert lab.call(19333, "master_pb.Seaweed/Assign", far=True)[0] == DENIED
        lab.close()
        shutil.rmtree(lab.place("master"))


def token_holder(lab):
    """With keys and no white list, an outsider's token reaches its own file and nothing else."""
    lab.launch("master", "master", "-v=2", security=KEYS)
    lab.launch("near", "volume", f"-master={NEAR}:9333", "-v=2", security=KEYS)
    lab.launch("far", "volume", f"-master={NEAR}:9333", "-v=2", security=KEYS, ip=FAR)
    secret, secret_url, _ = lab.wait("a volume", lab.assign)
    assert lab.http("PUT", secret_url, b"secret", sign(secret, WRITE_KEY)).status == 201
    own, url, _ = lab.assign()
    token = sign(own, WRITE_KEY)
    assert lab.http("PUT", f"{url}?jwt={token}", b"own", far=True).status == 201
    assert lab.http("GET", f"{url}?jwt={token}", far=True).status == 401
    volume = bytes([8, int(secret.split(",")[0])])
    for method in ("VolumeDelete", "CopyFile", "ReadNeedleBlob", "BatchDelete"):
        assert lab.call(18080, f"volume_server_pb.VolumeServer/{method}", volume, far=True)[0] == DENIED, method
    manifest = json.dumps({"size": 6, "chunks": [{"fid": secret, "offset": 0, "size": 6}]}).encode()
    for query in ("cm=true", "cm=1&type=replicate", "cm=true&proxied=true", "%63m=True"):
        assert lab.http("PUT", f"{url}?{query}", manifest, token, far=True).status == 401, query
    assert lab.http("PUT", url, manifest, token, far=True, headers={"x-change-epoch": "1"}).status == 401
    assert lab.http("GET", url, token=sign(own, READ_KEY), far=True).body == b"own"
    assert not lab.knows(f"{FAR}:8080")

    # Servers that do not admit each other still replicate an admitted client's manifest.
    lab.reload("master", KEYS + f'[guard]\nwhite_list = "{NEAR},{FAR}"')
    lab.wait("the second server", lambda: lab.knows(f"{FAR}:8080"))
    fid, _, _ = lab.wait("a replicated volume", lambda: lab.assign("replication=001"))
    assert lab.http("PUT", f"http://{NEAR}:8080/{fid}?cm=true", manifest, sign(fid, WRITE_KEY)).status == 201
    assert lab.http("GET", f"http://{FAR}:8080/{fid}", token=sign(fid, READ_KEY)).body == b"secret"
    pages = [lab.http("GET", f"http://{NEAR}:{path}").body.decode() for path in ("9333/", "9333/cluster/report", "8080/status")]
    for text in [*pages, *map(lab.log, lab.named)]:
        assert not any(word in text for word in (WRITE_KEY, READ_KEY, "eyJ")), "a secret is shown"


def token_limits(lab):
    """With only a write key, a token reaches neither the ids beyond its assign, nor other files through a manifest."""
    keys = f'[jwt.signing]\nkey = "{WRITE_KEY}"\n'
    lab.launch("master", "master", security=keys), lab.launch("near", "volume", f"-master={NEAR}:9333", security=keys)
    fid, url, token = lab.wait("a volume", lambda: lab.assign("count=2"))
    assert [lab.http("PUT", url + suffix, b"data", token, far=True).status for suffix in ("", "_1", "_2")] == [201, 201, 401]
    one = lab.http("GET", f"http://{NEAR}:9333/dir/lookup?fileId={fid}_1").headers["authorization"][7:]
    assert [lab.http("DELETE", url + suffix, token=one, far=True).status for suffix in ("", "_1")] == [401, 202]
    _, own, token = lab.assign()
    manifest = json.dumps({"size": 4, "chunks": [{"fid": fid, "offset": 0, "size": 4}]}).encode()
    assert [lab.http("PUT", f"{own}?cm=true", manifest, token, far=far).status for far in (True, False)] == [401, 201]
    # A page on an admitted machine needs a token, and then has only what that covers.
    page = {"Origin": "http://a.example"}
    assert [lab.http("PUT", own + query, b"data", token, headers=page).status for query in ("", "?cm=true", "?type=replicate")] == [201, 403, 403]


def start_local_cluster(lab, security):
    lab.launch("master", "master", "-defaultReplication=001", security=security, ip=LOCAL)
    for port in (8080, 8081):
        lab.launch(f"volume{port}", "volume", f"-master={LOCAL}:9333", f"-port={port}", security=security, ip=LOCAL)
    lab.wait("a volume", lambda: lab.assign(master=LOCAL))


def rotation(lab):
    """Tokens are turned on and the key is replaced, server by server, while no write fails."""
    start_local_cluster(lab, "")
    statuses, is_over = [], threading.Event()

    def write():
        while not is_over.is_set():
            _, url, token = lab.assign(master=LOCAL)
            statuses.append(lab.http("PUT", url, b"data", token).status)

    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            for stage in (f'key = "{WRITE_KEY}"\nenforce = false', f'key = "{WRITE_KEY}"',
                          f'key = "{WRITE_KEY}"\naccepted_keys = ["{NEXT_KEY}"]',
                          f'key = "{NEXT_KEY}"\naccepted_keys = ["{WRITE_KEY}"]', f'key = "{NEXT_KEY}"'):
                for name in ("volume8080", "master", "volume8081"):
                    lab.reload(name, f"[jwt.signing]\n{stage}")
                    count = len(statuses)
                    lab.wait("more writes", lambda count=count: len(statuses) > count + 3)
        finally:
            is_over.set()
            writer.result()
    assert set(statuses) == {201}, statuses
    fid, url, _ = lab.assign(master=LOCAL)
    assert [lab.http("PUT", url, b"data", token).status for token in (None, sign(fid, WRITE_KEY))] == [401, 401]


def commands(lab):
    """The commands need no key of their own."""
    start_local_cluster(lab, KEYS)
    master, data = f"-master={LOCAL}:9333", os.urandom(2_500_000)
    (lab.base / "source").write_bytes(data)
    fid = json.loads(lab.tool("upload", master, "-maxMB=1", "source"))[0]["fid"]
    lab.tool("download", master, f"-dir={lab.place('downloads')}", fid)
    assert (lab.place("downloads") / "source").read_bytes() == data
    lab.tool("backup", master, "-dir=backup")
    lab.tool("export", master, "-o=files.tar")
    for command in (["undelete"], ["restore", "-dir=backup"]):
        lab.tool("delete", master, fid)
        assert fid in lab.tool("volume", "files", master, "-deleted", fid.split(",")[0])
        lab.tool(*command, master, fid)
        assert lab.http("GET", f"http://{LOCAL}:8080/{fid}", token=sign(fid, READ_KEY)).body == data, command
    lab.tool("compare", f"{LOCAL}:8080", f"{LOCAL}:8081")
    lab.tool("benchmark", master, "-n=50", "-c=2", "-deletePercent=50")
    lab.tool("volume", "verify", master, "-all")


def gateways(lab):
    """SeaweedFS's filer and S3 gateway store, read and delete with both keys in force."""
    peer = os.environ.get("GO_WEED")
    if not peer:
        return skip("gateways", "SeaweedFS is not available")
    security = KEYS + f'[guard]\nwhite_list = "{LOCAL}"\n'
    start_local_cluster(lab, security)
    lab.launch("filer", "filer", f"-master={LOCAL}:9333", "-maxMB=1", "-defaultStoreDir=.", "-localSocket=filer.sock",
              "-s3", "-s3.localSocket=s3.sock", security=security, ip=LOCAL, binary=peer)
    data = os.urandom(2_500_000)
    lab.wait("a bucket", lambda: lab.http("PUT", f"http://{LOCAL}:8333/bucket").status in (200, 409))
    for url in (f"http://{LOCAL}:8888/folder/file", f"http://{LOCAL}:8333/bucket/object"):
        lab.wait("a write", lambda url=url: lab.http("PUT", url, data).status in (200, 201))
        assert lab.http("GET", url).body == data, url
        assert lab.http("DELETE", url).status == 204, url
        assert lab.http("GET", url).status == 404, url
    assert lab.http("DELETE", f"http://{LOCAL}:8333/bucket").status == 204


@contextlib.contextmanager
def far_host():
    """Yields the id of a process in a second network namespace, which has the address FAR."""
    with subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec sleep 3600"], stdout=subprocess.PIPE) as holder:
        try:
            holder.stdout.readline()
            subprocess.run(f"ip link add near type veth peer name far netns {holder.pid}".split(), check=True)
            for prefix, link, address in (([], "near", NEAR), (["nsenter", "-t", str(holder.pid), "-n"], "far", FAR)):
                for words in ("link set lo up", f"addr add {address}/24 dev {link}", f"link set {link} up"):
                    subprocess.run([*prefix, "ip", *words.split()], check=True)
            yield holder.pid
        finally:
            holder.kill()


def main(*functions, needs_seaweedfs=False):
    title, scenarios = Path(sys.argv[0]).stem, {f.__name__: f for f in functions}
    if set(sys.argv[1:]) - set(scenarios):
        sys.exit(sys.modules["__main__"].__doc__)
    if needs_seaweedfs and private_network.MARKER not in os.environ:
        os.environ["GO_WEED"] = find_original(os.environ.get("GO_WEED"))[0] or ""
    if not shutil.which("ip") or not private_network.enter():
        return skip(title, "it needs `ip` and network namespaces")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    # Variables and files of the user must not configure the servers.
    environment = {name: value for name, value in os.environ.items() if not name.startswith("WEED")}
    with far_host() as outsider:
        for name in sys.argv[1:] or scenarios:
            with (tempfile.TemporaryDirectory() as base, mock.patch.dict(os.environ, environment, clear=True, HOME=base),
                  contextlib.closing(Lab(Path(base), outsider)) as lab):
                try:
                    scenarios[name](lab)
                except Exception:
                    print(*(f"--- {node.name}\n{node.log()}" for node in lab.named.values()), sep="\n")
                    raise
            print(f"{title}: {name}: ok", flush=True)


if __name__ == "__main__":
    main(joining, s3_port_alone, behind_proxy, first_cluster, strangers, warning_period, migration_ends, bucket_names, lent_addresses,
         many_connections, lost_master, token_holder, token_limits, rotation, commands, gateways, needs_seaweedfs=True)
