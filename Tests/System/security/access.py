#!/usr/bin/env python3
"""What a host outside the white list can do, and tokens in a running cluster: access.py [SCENARIO...]

Runs in two network namespaces of its own: the servers' and an outsider's. WEED_BINARY names the binary.
The scenarios with SeaweedFS use GO_WEED, or what tools/dev/go-original installs.
"""

import base64
import ctypes
import hmac
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
import http2
import private_network
from cluster import find_original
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


class Answer:
    def __init__(self, output):
        head, _, self.body = output.partition(b"\r\n\r\n")
        lines = head.decode().split("\r\n")
        self.status = int(lines[0].split()[1]) if head else 0
        self.headers = {name.lower(): value for name, _, value in (line.partition(": ") for line in lines[1:])}
        self.token = self.headers.get("authorization", "")[7:]

    def json(self):
        return json.loads(self.body) if self.status == 200 else {}


class Lab:
    def __init__(self, directory, outsider):
        self.directory, self.outsider, self.processes = Path(directory), outsider, {}
        self.there = ["nsenter", "-t", str(outsider), "-n"]
        self.environment = {k: v for k, v in os.environ.items() if not k.startswith("WEED")} | {"HOME": directory}

    def place(self, name):
        (self.directory / name).mkdir(exist_ok=True)
        return self.directory / name

    def configure(self, name, text):
        (self.place(name) / "next").write_text(text)
        (self.place(name) / "next").replace(self.place(name) / "security.toml")

    def start(self, name, command, *flags, security="", ip=NEAR, binary=WEED):
        self.configure(name, security)
        own = {"master": ["-mdir=.", "-volumeSizeLimitMB=64"], "volume": ["-dir=.", "-max=40"]}.get(command, [])
        with open(self.directory / f"{name}.log", "ab") as log:
            self.processes[name] = subprocess.Popen(
                [*(self.there if ip == FAR else []), binary, command, f"-ip={ip}", f"-ip.bind={ip}", *own, *flags],
                stdout=log, stderr=log, cwd=self.place(name), env=self.environment)

    def log(self, name):
        return (self.directory / f"{name}.log").read_text()

    def reload(self, name, text):
        before = self.log(name).count("SIGHUP: security settings reloaded")
        self.configure(name, text)
        self.processes[name].send_signal(signal.SIGHUP)
        self.wait(f"{name} to reload", lambda: self.log(name).count("SIGHUP: security settings reloaded") > before)

    def http(self, method, url, data=None, token=None, far=False, more=()):
        arguments = ["curl", "-qsi", "-m", "20", "--noproxy", "*", "-H", "Expect:", "-X", method, *more]
        arguments += ["-H", f"Authorization: Bearer {token}"] if token else []
        arguments += [] if data is None else ["--data-binary", "@-"]
        run = subprocess.run([*(self.there if far else []), *arguments, url], input=data, capture_output=True)
        return Answer(run.stdout)

    def call(self, port, method, message=b"", far=False):
        """A gRPC call to the servers' host: its status and the bytes of its response."""
        with ThreadPoolExecutor(1, initializer=self.enter_far if far else None) as thread:
            connection = thread.submit(socket.create_connection, (NEAR, port), 20).result()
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

    def enter_far(self):
        with open(f"/proc/{self.outsider}/ns/net") as namespace:
            assert ctypes.CDLL(None).setns(namespace.fileno(), 0) == 0

    def knows(self, server, master=NEAR):
        return f'"{server}"'.encode() in self.http("GET", f"http://{master}:9333/dir/status").body

    def assign(self, query="", master=NEAR):
        answer = self.http("GET", f"http://{master}:9333/dir/assign?{query}")
        found = answer.json()
        return found and (found["fid"], f"http://{found['url']}/{found['fid']}", answer.token)

    def tool(self, *arguments, far=False):
        run = subprocess.run([*(self.there if far else []), WEED, *arguments], capture_output=True, text=True,
                             cwd=self.place("tool"), env=self.environment)
        assert run.returncode == 0, f"{arguments}: {run.stdout}{run.stderr}"
        return run.stdout

    def wait(self, what, condition):
        deadline = time.monotonic() + 90
        while not (result := condition()):
            assert time.monotonic() < deadline, f"timeout waiting for {what}"
            time.sleep(0.2)
        return result

    def close(self):
        for process in self.processes.values():
            process.kill()
            process.wait()


def joining(lab):
    """A new cluster with a white list refuses an unlisted volume server, until the list has it."""
    lab.start("master", "master", f"-whiteList={NEAR}")
    lab.start("far", "volume", f"-master={NEAR}:9333", "-insecure", ip=FAR)
    lab.wait("the refusal", lambda: "add it to the master's -whiteList" in lab.log("far"))
    for method in ("Assign", "LeaseAdminToken", "VolumeList", "KeepConnected"):
        lab.wait(method, lambda method=method: lab.call(19333, f"master_pb.Seaweed/{method}", far=True)[0] == DENIED)
    assert not lab.knows(f"{FAR}:8080")
    # without a signal: the changed file is noticed
    lab.configure("master", f'guard.white_list = "{FAR}"')
    lab.wait("the listed server", lambda: lab.knows(f"{FAR}:8080"))


def s3_port_alone(lab):
    """The manual's first command for S3 opens no other port."""
    scaffold, start = (line.split("#")[0].split()[1:] for line in (ROOT / "docs/s3.md").read_text().splitlines()[:15] if line.startswith("    weed "))
    lab.tool(*scaffold)
    with open(lab.directory / "server.log", "wb") as log:
        lab.processes["server"] = subprocess.Popen([WEED, *start], stdout=log, stderr=log, cwd=lab.place("tool"), env=lab.environment)
    lab.wait("the gateway", lambda: lab.http("GET", f"http://{NEAR}:8333/", far=True).status == 403)
    listening = subprocess.run(["ss", "-Hltn"], capture_output=True, text=True, check=True).stdout
    addresses = [line.split()[3] for line in listening.splitlines()]
    assert len(addresses) == 5 and [one for one in addresses if not one.startswith(f"{LOCAL}:")] == ["0.0.0.0:8333"], addresses


def strangers(lab):
    """A cluster with S3 keeps the servers that it knows, names those that are not admitted, and takes no other."""
    def troubles():
        return {one["title"]: one for one in lab.http("GET", f"http://{NEAR}:9333/cluster/report").json().get("troubles", [])}

    def restart(name, *words, **options):
        lab.processes[name].kill(), lab.processes[name].wait()
        lab.start(name, *words, **options)

    def refused(name, *flags):
        (lab.directory / f"{name}.log").write_text("")
        lab.start(name, *volume, *flags, ip=FAR)
        lab.wait(f"the refusal of {name}", lambda: "start the master with a -whiteList" in lab.log(name))
        lab.processes[name].kill(), lab.processes[name].wait()
    volume = "volume", f"-master={NEAR}:9333", "-insecure", "-preStopSeconds=0"
    problem = "1 volume server is not admitted, but can receive S3 objects"
    lab.start("master", "master")
    lab.start("near", *volume), lab.start("old", *volume, ip=FAR)
    lab.wait("both servers", lambda: lab.knows(f"{NEAR}:8080") and lab.knows(f"{FAR}:8080") and lab.assign("replication=001"))
    assert problem not in troubles() and lab.call(19333, "master_pb.Seaweed/Assign", b"\x08\x01", far=True)[0] != DENIED

    # A gateway is enough, even for the next leader while it is away.
    lab.tool("scaffold", "-config=s3", "-output=.")
    lab.start("s3", "s3", f"-master={NEAR}:9333", f"-config={lab.place('tool')}/s3.json")
    lab.wait("the gateway", lambda: "S3 gateway connected" in lab.log("master"))
    lab.processes["s3"].kill()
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
    lab.processes["near"].terminate(), lab.processes["near"].wait()
    shutil.copy(lab.place("near") / "vol_dir.uuid", lab.place("impostor"))
    lab.processes["old"].terminate(), lab.processes["old"].wait()
    refused("impostor", "-port=8082"), refused("impostor", f"-ip={NEAR}")
    assert not lab.knows(f"{FAR}:8081") and not lab.knows(f"{FAR}:8082") and not lab.knows(f"{NEAR}:8080")
    # A known server that is away could return, so status still names it.
    assert troubles()[problem]["reasons"] == [f"{FAR}:8080 is disconnected, and may return"]

    lab.start("new", *volume, "-port=8081", ip=FAR)
    lab.configure("master", "guard.enforce = false")
    lab.wait("the released behavior", lambda: lab.knows(f"{FAR}:8081") and not any("not admitted" in title for title in troubles()))
    lab.configure("master", f'guard.white_list = "{NEAR},{FAR}"')
    lab.wait("the admission", lambda: not any("nlisted" in title or "not admitted" in title for title in troubles()))


def warning_period(lab):
    """The successor of a SeaweedFS master serves unlisted callers, without tokens, until told otherwise."""
    (lab.place("master") / "m9333").mkdir()
    (lab.place("master") / "m9333/log").write_text('{"maxVolumeId":7}')
    lab.start("master", "master", f"-whiteList={NEAR}", security=KEYS)
    lab.start("far", "volume", f"-master={NEAR}:9333", security=KEYS, ip=FAR)
    lab.wait("the unlisted server", lambda: lab.knows(f"{FAR}:8080"))
    lab.wait("a volume", lab.assign)
    unlisted, listed = (lab.call(19333, "master_pb.Seaweed/Assign", b"\x08\x01", far=far)[1] for far in (True, False))
    assert FAR.encode() in unlisted and b"eyJ" not in unlisted and b"eyJ" in listed
    assert "-guard.enforce=true" in lab.log("master")
    assert b"-guard.enforce=true" in lab.http("GET", f"http://{NEAR}:9333/cluster/report").body
    lab.reload("master", KEYS + "[guard]\nenforce = true")
    lab.wait("the end of its heartbeats", lambda: not lab.knows(f"{FAR}:8080"))


def lost_master(lab):
    """A master with an empty directory enforces, whichever cluster a volume server comes from."""
    for old in ("weed", "SeaweedFS"):
        (lab.place("master") / "m9333").mkdir()
        (lab.place("master") / "m9333/log").write_text('{"maxVolumeId":7}')
        lab.start("master", "master", f"-whiteList={NEAR}")
        lab.start(old, "volume", f"-master={NEAR}:9333", "-insecure", ip=FAR)
        fid, url, _ = lab.wait("a volume", lab.assign)
        assert lab.http("PUT", url, b"data").status == 201
        lab.close()
        shutil.rmtree(lab.place("master"))
        if old == "SeaweedFS":  # its directories do not name a cluster
            (lab.place(old) / "cluster.json").unlink()
        lab.start("master", "master", f"-whiteList={NEAR}")
        lab.start(old, "volume", f"-master={NEAR}:9333", "-insecure", ip=FAR)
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
    lab.start("master", "master", "-v=2", security=KEYS)
    lab.start("near", "volume", f"-master={NEAR}:9333", "-v=2", security=KEYS)
    lab.start("far", "volume", f"-master={NEAR}:9333", "-v=2", security=KEYS, ip=FAR)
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
    assert lab.http("PUT", url, manifest, token, far=True, more=["-H", "x-change-epoch: 1"]).status == 401
    assert lab.http("GET", url, token=sign(own, READ_KEY), far=True).body == b"own"
    assert not lab.knows(f"{FAR}:8080")

    # Servers that do not admit each other still replicate an admitted client's manifest.
    lab.reload("master", KEYS + f'[guard]\nwhite_list = "{NEAR},{FAR}"')
    lab.wait("the second server", lambda: lab.knows(f"{FAR}:8080"))
    fid, _, _ = lab.wait("a replicated volume", lambda: lab.assign("replication=001"))
    assert lab.http("PUT", f"http://{NEAR}:8080/{fid}?cm=true", manifest, sign(fid, WRITE_KEY)).status == 201
    assert lab.http("GET", f"http://{FAR}:8080/{fid}", token=sign(fid, READ_KEY)).body == b"secret"
    pages = [lab.http("GET", f"http://{NEAR}:{path}").body.decode() for path in ("9333/", "9333/cluster/report", "8080/status")]
    for text in [*pages, *map(lab.log, lab.processes)]:
        assert not any(word in text for word in (WRITE_KEY, READ_KEY, "eyJ")), "a secret is shown"


def start_local_cluster(lab, security):
    lab.start("master", "master", "-defaultReplication=001", security=security, ip=LOCAL)
    for port in (8080, 8081):
        lab.start(f"volume{port}", "volume", f"-master={LOCAL}:9333", f"-port={port}", security=security, ip=LOCAL)
    lab.wait("a volume", lambda: lab.assign(master=LOCAL))


def rotation(lab):
    """Tokens are turned on and the key is replaced, server by server, while no write fails."""
    start_local_cluster(lab, "")
    statuses, is_over = [], threading.Event()

    def write():
        while not is_over.is_set():
            _, url, token = lab.assign(master=LOCAL)
            statuses.append(lab.http("PUT", url, b"data", token).status)

    writer = threading.Thread(target=write, daemon=True)
    writer.start()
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
        writer.join()
    assert set(statuses) == {201}, statuses
    fid, url, _ = lab.assign(master=LOCAL)
    assert [lab.http("PUT", url, b"data", token).status for token in (None, sign(fid, WRITE_KEY))] == [401, 401]


def commands(lab):
    """The commands need no key of their own."""
    start_local_cluster(lab, KEYS)
    master, data = f"-master={LOCAL}:9333", os.urandom(2_500_000)
    (lab.place("tool") / "source").write_bytes(data)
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
    lab.start("filer", "filer", f"-master={LOCAL}:9333", "-maxMB=1", "-defaultStoreDir=.", "-localSocket=filer.sock",
              "-s3", "-s3.localSocket=s3.sock", security=security, ip=LOCAL, binary=peer)
    data = os.urandom(2_500_000)
    lab.wait("a bucket", lambda: lab.http("PUT", f"http://{LOCAL}:8333/bucket").status in (200, 409))
    for url in (f"http://{LOCAL}:8888/folder/file", f"http://{LOCAL}:8333/bucket/object"):
        binary = ["-H", "Content-Type: application/octet-stream"]
        lab.wait("a write", lambda url=url, binary=binary: lab.http("PUT", url, data, more=binary).status in (200, 201))
        assert lab.http("GET", url).body == data, url
        assert lab.http("DELETE", url).status == 204, url
        assert lab.http("GET", url).status == 404, url
    assert lab.http("DELETE", f"http://{LOCAL}:8333/bucket").status == 204


def connect_outsider(process):
    while os.readlink(f"/proc/{process}/ns/net") == os.readlink("/proc/self/ns/net"):
        time.sleep(0.01)
    subprocess.run(f"ip link add near type veth peer name far netns {process}".split(), check=True)
    for prefix, link, address in (([], "near", NEAR), (["nsenter", "-t", str(process), "-n"], "far", FAR)):
        for words in ("link set lo up", f"addr add {address}/24 dev {link}", f"link set {link} up"):
            subprocess.run([*prefix, "ip", *words.split()], check=True)


def main(*functions):
    scenarios = {f.__name__: f for f in functions}
    if private_network.MARKER not in os.environ:
        os.environ["GO_WEED"] = find_original(os.environ.get("GO_WEED"))[0] or ""
    if not private_network.enter():
        return skip("access", "this system does not permit network namespaces")
    outsider = subprocess.Popen(["unshare", "--net", "sleep", "3600"])
    try:
        connect_outsider(outsider.pid)
        for name in sys.argv[1:] or scenarios:
            with tempfile.TemporaryDirectory() as directory:
                lab = Lab(directory, outsider.pid)
                try:
                    scenarios[name](lab)
                except Exception:
                    print(*(f"--- {server}\n{lab.log(server)[-2500:]}" for server in lab.processes), sep="\n")
                    raise
                finally:
                    lab.close()
            print(f"access: {name}: ok", flush=True)
    finally:
        outsider.kill()


if __name__ == "__main__":
    main(joining, s3_port_alone, strangers, warning_period, lost_master, token_holder, rotation, commands, gateways)
