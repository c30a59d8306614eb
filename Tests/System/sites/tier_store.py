#!/usr/bin/env python3
"""Checks what the tier asks of its store, and how it copes with the store's faults.

    downloads   every row of the manual's table of downloads
    throttled   jobs obey Retry-After, and outlast errors and broken connections
    resumed     an upload continues after a refusal and restarts, and replaces a wrong part; leftovers can be pruned
    unfinished  the stored cluster with an unfinished upload opens whole, and continues
    watched     status reports refused reads and an announced expiry
    network     a private CA, a proxy, a folder, and a refusal that comes before the body
    backups     a backup continues from another replica

The binary is WEED_BINARY. The servers use free ports on loopback, and the store is a mock.
"""

import base64
import itertools
import json
import os
import re
import ssl
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
from cells import check
from checked_files import Files
from harness import LOOPBACK, say
from local_cluster import run_scenarios
from mirror import Sites
from mock_store import Proxy, Refusal, Store
from tier import filled, folders

MIB = 1 << 20
DENIED = Refusal(403, "AccessDenied")


class Lab(Sites):
    """A store, whose settings every later process inherits, and up to two clusters."""

    def start_store(self, tls=None):
        for name in [name for name in os.environ if name.startswith("WEED_TIER_") or name.upper().endswith("_PROXY")]:
            del os.environ[name]
        self.store = Store(tls)
        os.environ.update(WEED_TIER_URL=self.store.url, WEED_TIER_ACCESS_KEY="key", WEED_TIER_SECRET_KEY="secret")
        return self.store

    def restart(self, **variables):
        os.environ.update(variables)
        for server in (servers := self.a.servers):
            server.terminate(), self.a.stop(server)
        self.store.requests.clear()
        self.a.join(*servers)

    def close(self):
        super().close()
        self.store.close()


def downloads(lab, files):
    a, store = lab.a, lab.start_store()
    a.start(2, flags=["-defaultReplication=001"]), lab.b.start(2)
    (volume,) = a.grow("pics", "-count=1")
    a.run("collection set pics -writableVolumes=1")
    (a.base / "tree").mkdir()
    sizes = {"large": 9 * MIB, "video": 3 * MIB} | {f"photo{number}": 50_000 for number in range(30)}
    for name, size in sizes.items():
        (a.base / f"tree/{name}.jpg").write_bytes(files.random.randbytes(size))
    a.run(again := "upload -collection=pics -dir=tree -list=list.tsv -maxMB=16 -parallel=1")
    fids = {row["name"].removesuffix(".jpg"): row["fid"] for row in json.loads(a.run("volume files -o=json", volume))}
    total, count, problems, rows = sum(sizes.values()), len(sizes), [], set()

    def costs(row, action, size, requests, least=0):
        store.requests.clear()
        a.run(action) if isinstance(action, str) else action()
        found = store.transferred("GET"), len(store.requests)
        say(line := f"{row} ({action if isinstance(action, str) else 'HTTP or several'}): {found[0]} bytes in {found[1]} requests")
        rows.add(row)
        if not (least <= found[0] <= size and found[1] <= requests):
            problems.append(line)

    def whole(row, action, size, requests=20):
        costs(row, action, size * 1.02, requests, least=size * 0.98)

    def request(method, name, status, body=None, **headers):
        def send():
            answer = a.request(a.members(volume)[0].port, f"/{fids[name]}", method, body, **headers)
            check(answer.status == status, f"{method} {name}: {answer.status} {answer.body[:200]}")
        return send

    def restart():
        lab.restart(), a.settle(0)
        a.wait("the checks", lambda: len(store.requests) >= 4)

    whole("Tiering", f"volume tier {volume}", total)
    # The restart makes sure that the first checks are over, and counted.
    costs("Check", restart, 16, 4)
    costs("Check", "volume verify -all", 32, 8)
    for name in "large", "photo0":
        costs("Metadata", request("HEAD", name, 200), 768, 2)
        costs("Metadata", request("GET", name, 304, **{"If-None-Match": "*"}), 768, 2)
        costs("Metadata", f"stat {fids[name]}", 768, 2)
    costs("Listing", f"volume files {volume}", 256 * count, count)
    for command in again, "download -dryRun -list=list.tsv -dir=copy":
        costs("Metadata", command, 768 * count, 2 * count)
    whole("Read of a file", request("GET", "photo0", 200), 50_000, 1)
    costs("Read of a range", part := request("GET", "video", 206, Range="bytes=2000000-2000999"), 3.01 * MIB, 4)
    costs("Check", restart, 16, 4)
    costs("Read of a range", part, 132_000, 4)
    costs("Read of a file", request("GET", "large", 200), 18.2 * MIB, 10, least=9 * MIB)
    whole("Read of a file", request("GET", "large", 200), 9 * MIB)
    whole("Backup", "backup -dir=backup", total)
    costs("Backup", "backup -dir=backup", 256, 2)
    for action in "restore -dir=backup", f"volume merge {volume}", lambda: a.offline("compare", *(server.address for server in a.servers)):
        costs("Comparison", action, 2 * 256 * count, 2 * count)
    costs("Search for damage", "restore -dir=backup -damaged", 2.04 * total, 3 * count, least=total)
    whole("Export", f"export -o=all.tar {volume}", total)
    whole("Export", lambda: a.run("export", volume, says="weed volume files"), total)
    costs("First copy to a standby", lambda: (lab.follow(), lab.await_sync(lab.b)), 1.02 * (total + 12 * MIB), count, least=total)
    lab.process.kill()
    for action in (request("PUT", "photo1", 201, b"new"), request("DELETE", "photo2", 202), f"volume vacuum {volume}", "volume merge -all",
                   f"export -o=all.tar -dryRun {volume}", "volume list", "collection list"):
        costs("Others", action, 0, 0)
    costs("Listing", f"volume files -deleted {volume}", 512, 2)
    costs("Undelete", f"undelete {fids['photo2']}", 51_000, 4)
    a.add(1)
    for command in f"volume move -from={a.servers[0].address} {volume}", f"volume replication 002 {volume}", f"volume replication 001 {volume}":
        costs("Check", command, 64, 16)
    whole("Decode", f"volume decode {volume}", 2 * total, 24)
    check(not problems, "\n".join(problems))
    table = (ROOT / "docs/operations/tier.md").read_text().split("## What is downloaded")[1].split("\n## ")[0]
    check(rows == set(re.findall(r"^\| \*\*(.*?):?\*\*", table, re.MULTILINE)), "the manual has other rows")


def throttled(lab, files):
    a, store = lab.a, lab.start_store()
    a.start(1)
    volume = filled(files, large=17 * MIB)
    slow = Refusal(503, "SlowDown", {"Retry-After": "2"})
    faults = {"LIST": iter([slow]), "PUT": iter([Refusal(0)]), "GET": iter([None, Refusal(429), Refusal(500), Refusal(0), Refusal(502)])}
    store.refuse = lambda request: next(faults[request.method], None)
    a.run("volume tier", volume)
    check(store.requests[1].time - store.requests[0].time >= 2, "Retry-After was ignored")
    check(store.transferred("PUT") == store.size() + 16 * MIB and len(folders(a)) == 1, "more than the failed part was sent again")
    lab.restart(), a.wait("the check", lambda: len(store.requests) >= 2)
    for command in "export -o=all.tar", "volume decode":
        faults["GET"] = itertools.repeat(Refusal(503, "SlowDown", {"Retry-After": "3"}), 4)
        a.run(command, volume)
    check("waiting for the object store" in a.servers[0].log(100), "the wait is not logged")
    files.read_all()


def resumed(lab, files):
    a, store = lab.a, lab.start_store()
    a.start(1)
    volume, abandoned = filled(files, large=33 * MIB), filled(files, large=17 * MIB)
    store.refuse = lambda request: DENIED if re.match(rf"weed/({volume}/.*2|{abandoned}/.*1)$", request.key) else None
    for _ in range(2):
        a.run("volume tier", volume, abandoned, code=1, says="AccessDenied")
    check(len(store.objects) == 3, f"the attempts have left {list(store.objects)}")
    first, second = sorted(store.objects)[:2]
    store.objects[second] = store.objects[second][::-1]
    a.masters[0].kill(), a.masters[0].start(), lab.restart()
    files.change(files.live()[0], b"changed since"), files.change(files.live()[1], None)
    store.refuse = lambda _: None
    a.run("volume tier", volume)
    check(sorted(request.key for request in store.requests if request.method == "PUT") == [second, first[:-1] + "2"], "other parts were sent")
    a.run("tier prune -yes", says="deleted 1 object")
    check([folder["state"] for folder in folders(a)] == ["used"], "leftovers stay")
    a.run("volume tier", abandoned), a.settle(0)
    files.read_all()


def unfinished(lab, files):
    a, store = lab.a, lab.start_store()
    subprocess.run(["tar", "-xzf", ROOT / "Tests/Fixtures/tier/unfinished.tar.gz", "-C", a.base], check=True)
    expected = json.loads((a.base / "expected.json").read_text())
    store.objects = {key: bytes.fromhex(content) for key, content in expected["objects"].items()}
    for fid, content in expected["files"].items():
        files.expect(fid, {content})
    a.start(0, flags=[f"-mdir={a.base}/master"])
    a.join(a.new_server(f"-dir={a.base}/volume")), a.settle(0)
    check([rule["writableVolumes"] for rule in a.ask("/col/rules")["rules"]] == [2], "the rule has changed")
    a.run("volume tier 1")
    check(store.transferred("PUT") == 0, "the upload began anew")
    store.requests.clear()
    check(files.request("GET", files.live()[-1], headers={"Range": "bytes=1000000-1000009"}).status == 206, "a range cannot be read")
    check(store.transferred("GET") < MIB, "the stored block checksums were not used")
    files.read_all()


def watched(lab, files):
    a, store = lab.a, lab.start_store()
    a.start(1)
    a.run("volume tier", filled(files, large=33 * MIB))
    store.refuse = lambda request: DENIED if request.method == "GET" else None
    lab.restart()
    a.wait("the report", lambda: a.run("status", code=1, says="AccessDenied"))
    # A restart begins the rotation anywhere, but must not forget the object that has failed.
    failed = next(request.key for request in store.requests if request.method == "GET")
    store.refuse = lambda request: DENIED if request.key == failed else None
    for _ in range(3):
        lab.restart()
        a.wait("the report", lambda: a.run("status", code=1, says="AccessDenied"))
    a.run("volume verify -all", code=1)
    store.refuse = lambda _: None
    store.object_headers = {"x-amz-expiration": 'expiry-date="Fri, 01 Jan 2100 00:00:00 GMT", rule-id="old"'}
    a.run("volume verify -all")
    a.wait("the warning", lambda: a.run("status", code=1, says="tier.ignore_expiry"))
    a.run("volume tier", volume := filled(files), code=1, says="tier.ignore_expiry")
    lab.restart(WEED_TIER_IGNORE_EXPIRY="true")
    a.run("volume tier", volume), a.run("volume verify -all"), a.settle(0)
    files.read_all()


def network(lab, files):
    a, certificates = lab.a, lab.base / f"certs/hosts/{LOOPBACK}"
    lab.offline("certs", "-dir=certs", LOOPBACK)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificates / "tls.crt", certificates / "tls.key")
    store = lab.start_store(tls)
    proxy = Proxy(store, "Basic " + base64.b64encode(b"weed:p@ss").decode())
    a.start(1)
    a.run("volume tier", volume := filled(files, large=17 * MIB), code=1, says="tier.ca")
    lab.restart(WEED_TIER_CA=str(certificates / "ca.crt"), WEED_TIER_FOLDER="site-a/cold")
    store.refuse = lambda request: Refusal(403, "AccessDenied", is_early=True) if request.method == "PUT" else None
    a.run("volume tier", volume, code=1, says="AccessDenied")
    store.refuse = lambda _: None

    os.environ["HTTPS_PROXY"] = f"http://weed:mistyped@{LOOPBACK}:{proxy.server_port}"
    check("mistyped" not in a.run("tier list", code=1, says="HTTPS_PROXY"), "the password is shown")
    os.environ["NO_PROXY"] = "example.org, 127.0.0.0/8"
    a.run("tier list")
    lab.restart(NO_PROXY="", HTTPS_PROXY=f"http://weed:p%40ss@{LOOPBACK}:{proxy.server_port}")
    a.run("volume tier", volume)
    files.read_all()
    check(proxy.tunnels > 0 and all(key.startswith("site-a/cold/weed/") for key in store.objects), f"objects: {list(store.objects)}")
    a.run("volume decode", volume), a.run("tier prune -yes", says="site-a/cold/weed/")
    check(not store.objects, "objects are left")
    proxy.close()


def backups(lab, files):
    a, store = lab.a, lab.start_store()
    a.start(2)
    a.run("volume tier", volume := filled(files, "001", 5 * MIB)), a.run("backup -dir=backup")
    store.requests.clear()
    for server in a.servers * 2:
        files.change(files.live()[0], None), files.change(files.live()[0], files.random.randbytes(100)), files.fill(volume, 1)
        a.stop(server), a.run("backup -dir=backup"), a.join(server), a.settle(0)
    check(store.transferred("GET") < 10_000, f"the backups have downloaded {store.transferred('GET')} bytes")
    a.offline("backup", "verify", "-dir=backup")
    lab.b.start(2), lab.b.run(f"restore -dir={a.base}/backup")
    files.cluster = lab.b
    files.read_all()


if __name__ == "__main__":
    run_scenarios("tier-store", __doc__, [downloads, throttled, resumed, unfinished, watched, network, backups], Lab,
                  lambda lab, generator: Files(lab.a, generator))
