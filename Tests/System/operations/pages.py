#!/usr/bin/env python3
"""The status pages in Chromium, beside `weed cluster status`: pages.py [SCENARIO...]

Runs in network namespaces of its own. WEED_BINARY names the binary, and PAGE_SHOTS a directory for screenshots.
"""

import json
import os
import re
import shutil
import subprocess
import sys
from contextlib import closing
import urllib.parse
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
from access import KEYS, NEAR, client_context, main
from browser import Browser
from security_reloads import client, start_secured
from skips import skip

MASTERS = [f"{NEAR}:{port}" for port in (9333, 9334, 9335)]
SERVERS = [f"{NEAR}:{port}" for port in (8081, 8082)]
MASTER_FLAG = "-master=" + ",".join(MASTERS)
COLLECTION = "<img src=x>"
CONTENT = bytes(range(256))


class Tab(Browser):
    def headline(self):
        return self.evaluate("document.querySelector('h1').innerText")

    def facts(self):
        return dict(self.evaluate("[...document.querySelectorAll('dt')].map(t => [t.innerText, t.nextSibling.innerText])"))

    def column(self, table, title):
        """Returns the first line of each cell, by the heading of its row."""
        cells = self.evaluate(f"""[...document.querySelectorAll('#{table} [data-label="{title}"]')]
                                  .map(cell => [cell.parentNode.firstChild.innerText, cell.innerText])""")
        return {row: text.partition("\n")[0] for row, text in cells}

    def look_up(self, fid):
        self.evaluate(f"document.getElementById('fid').value = {json.dumps(fid)}")
        self.follow("#fid + button")
        return self.headline()

    def inspect(self, name):
        """Checks that the page fits a narrow and a wide window, and that no name has become markup."""
        for width in (500, 1100):
            self.resize(width, 1300)
            assert self.evaluate("document.documentElement.scrollWidth") <= width, f"{name} is wider than {width} px"
            if directory := os.environ.get("PAGE_SHOTS"):
                self.screenshot(Path(directory, f"{name}-{width}.png"))
        assert self.evaluate("document.images.length") == 0 and not self.errors, self.errors


def status(lab, *flags):
    return lab.outcome("cluster", "status", MASTER_FLAG, *flags).stdout


def report(lab):
    return json.loads(status(lab, "-o", "json") or "{}")


def start(lab, command, address, *flags, **options):
    lab.launch(address, command, "-port=" + address.split(":")[1], *flags, **options)


def start_cluster(lab, *flags, security=""):
    """Returns the leader, the followers, and the id of a file that has two copies."""
    for address in MASTERS:
        start(lab, "master", address, "-peers=" + ",".join(MASTERS), *flags, security=security)
    for address in SERVERS:
        start(lab, "volume", address, MASTER_FLAG, *flags, security=security)
    lab.wait("the servers", lambda: report(lab).get("serversUp") == 2)
    fid, url, token = lab.wait("a file id", lambda: lab.assign("replication=001&writableVolumeCount=2&collection=%3Cimg%20src=x%3E"))
    assert lab.http("PUT", url, CONTENT, token).status == 201
    lab.wait("a healthy cluster", lambda: "healthy: 2 volumes have 2 copies" in status(lab))
    leader = report(lab)["leader"]
    return leader, [address for address in MASTERS if address != leader], fid


def outages(lab):
    """A follower's pages follow the loss and replacement of a volume server, and then the loss of each master."""
    with closing(Tab()) as tab:
        os.environ["TZ"] = "NST3:30"
        leader, (follower, other), fid = start_cluster(lab)
        volume, version = fid.split(",")[0], report(lab)["version"]
        tab.open(f"http://{follower}/")
        lab.wait("the versions", lambda: tab.column("masters", "Version") | tab.column("servers", "Version")
                 == dict.fromkeys(MASTERS + SERVERS, version))
        assert tab.headline() == "Healthy: 2 volumes have 2 copies"
        assert tab.evaluate("document.querySelector('header time').innerText").endswith(" UTC-03:30")
        assert {"Free, raw", "Usable with 2 copies"} <= tab.facts().keys()
        tab.inspect("healthy")
        refusal = lab.outcome("upload", MASTER_FLAG, "-replication=100", __file__)
        assert refusal.returncode == 1 and "needs 2 data centers" in refusal.stderr and "waiting" not in refusal.stderr, refusal

        tab.follow(f"#volumes a[href$='id={volume}']")
        assert tab.headline() == f"Volume {volume} is healthy, with 2 copies" and tab.facts()["Collection"] == COLLECTION
        assert tab.look_up(COLLECTION) == "This is not a file id"
        tab.inspect("bad-id")
        assert tab.look_up(f" {fid} ") == "2 of 2 copies of this file are intact"
        tab.follow("nav a")

        lab.named[SERVERS[1]].kill()
        lab.wait("the page to refresh", lambda: tab.facts()["Servers up"] == "1 of 2")
        assert tab.column("servers", "State") == {SERVERS[0]: "up", SERVERS[1]: "down"}
        assert tab.facts()["Usable with 2 copies"] == "0 bytes" and tab.column("volumes", "Copies up")[volume] == "1 of 2"
        assert "1 of 2 up, 1 down" in status(lab)
        tab.inspect("server-down")
        assert tab.look_up(fid) == "1 of 2 copies of this file is intact"
        tab.inspect("file")
        tab.follow("nav a + a")
        assert tab.headline().startswith("Some files are at risk") and tab.column("replicas", "State")[SERVERS[1]] == "missing"
        tab.inspect("volume")
        tab.open(f"http://{SERVERS[0]}/ui/index.html")
        tab.inspect("volume-server")

        shutil.rmtree(lab.place(SERVERS[1]))
        start(lab, "volume", SERVERS[1], MASTER_FLAG)
        lab.wait("the replacement", lambda: report(lab).get("serversDown") == 0)
        assert "DISCONNECTED" not in status(lab)
        lab.wait("the repair", lambda: lab.outcome("volume", "repair", "-all", MASTER_FLAG).returncode == 0)
        lab.wait("the old disk to leave the report", lambda: report(lab).get("absentServers") == [])

        lab.named[other].kill()
        lab.wait("the dead master's row", lambda: f"{other} voter not responding" in " ".join(status(lab).split()))
        lab.named[leader].pause()
        tab.open(f"http://{follower}/ui/index.html")
        states = {leader: "not responding", other: "not responding", follower: "up, no leader"}
        lab.wait("the loss of the quorum", lambda: tab.column("masters", "State") == states)
        lab.named[leader].kill()
        assert "1 of 3 up, 2 down" in status(lab)
        lab.wait("the reason", lambda: tab.evaluate("document.querySelector('.troubles').innerText.includes('no quorum')"))
        tab.inspect("no-quorum")
        for path in (f"volume?id={volume}", f"file?fid={fid}"):
            assert lab.http("GET", f"http://{follower}/ui/{path}").status == 503
        lab.named[follower].kill()
        lab.wait("the banner", lambda: not tab.evaluate("document.getElementById('lost').hidden"))


def collections(lab):
    """The table of collections shows files, bytes, the quota and the work that is due."""
    with closing(Tab()) as tab:
        _, (follower, _), _ = start_cluster(lab)
        rule = ["-quota=200B", "-moveAfter=1s", "-moveTo=<b>tape", "-force", "<img*"]
        assert lab.outcome("collection", "set", MASTER_FLAG, *rule).returncode == 0
        tab.open(f"http://{follower}/")
        lab.wait("the due volume", lambda: tab.column("collections", "Due").get(COLLECTION, "").startswith("1 volume, "))
        assert tab.column("collections", "Files") == {COLLECTION: "1"}
        assert tab.column("collections", "Quota") == {COLLECTION: "200 bytes"}
        assert int(tab.column("collections", "Size")[COLLECTION].removesuffix(" bytes")) > len(CONTENT)
        text = tab.evaluate("document.body.innerText")
        assert "1 collection has reached the quota" in text and "cannot move to <b>tape" in text and "from <img*" in text, text
        assert tab.headline() == "Healthy: 2 volumes have 2 copies. 1 collection has reached the quota"
        tab.inspect("collections")


def access_rules(lab):
    """Only listed hosts look up files, on any master, and only the link to a file has its cookie and token, even after damage."""
    _, _, fid = start_cluster(lab, f"-whiteList={NEAR}", security=KEYS)
    volume, cookie = fid.split(",")[0], fid[-8:]
    wrong = f"{fid[:-8]}{int(cookie, 16) ^ 1:08x}"

    def check(master, path, far, code, text):
        answer = lab.http("GET", f"http://{master}/ui/{path}", far=far)
        page = answer.body.decode()
        assert answer.status == code and text in page, (master, path, answer.status, page[page.find("<main>"):][:1500])
        if path == f"file?fid={fid}" and not far:
            link = re.search(r'id="file" href="([^"]*)"', page)[1]
            assert lab.http("GET", urllib.parse.urljoin(f"http://{master}/", link), far=True).body == CONTENT, link
            # A PUT stores the file id as the name.
            page = page.replace(link, "").replace(f"<dt>Name</dt><dd>{fid}", "")
        assert cookie not in page and "eyJh" not in page and "authorization" not in answer.headers, (master, path, re.findall(f".{{0,60}}(?:{cookie}|eyJh)", page))

    for master in MASTERS:
        check(master, f"file?fid={fid}", True, 401, "-whiteList")
        check(master, f"file?fid={fid}", False, 200, "2 of 2 copies")
        check(master, f"file?fid={wrong}", False, 200, "No file has this id")
    lab.named[SERVERS[0]].pause()
    check(MASTERS[0], f"file?fid={fid}", False, 200, "1 of 2 copies")
    lab.named[SERVERS[0]].resume()
    for server in SERVERS:
        with next(lab.place(server).glob(f"*_{volume}.dat")).open("r+b") as data:
            data.seek(data.read().index(CONTENT))
            data.write(b"damage")
    check(MASTERS[0], f"file?fid={wrong}", False, 200, "cannot be read")
    lab.outcome("volume", "verify", "-all", MASTER_FLAG)
    lab.wait("the damage report", lambda: fid in status(lab))
    for master in MASTERS:
        check(master, f"volume?id={volume}", True, 200, fid[:-8] + "xxxxxxxx")


def tls(lab):
    """Versions, lookups and a browser that is set up by the manual work when every connection needs a certificate."""
    start_secured(lab)
    lab.wait("the version", lambda: "version" in json.loads(client(lab, "cluster", "status", "-o", "json").stdout)["servers"][0])
    fid = json.loads(client(lab, "upload", "source").stdout)[0]["fid"]
    files = lab.base / "certs/client"
    identity = client_context(files, files)
    assert b"The only copy of this file is intact" in lab.http("GET", f"https://{MASTERS[0]}/ui/file?fid={fid}", tls=identity).body

    (command,) = re.findall(r"openssl pkcs12 .*", (ROOT / "docs/operations/monitoring.md").read_text())
    subprocess.run([*command.split(), "-passout", "pass:"], cwd=lab.base, check=True)
    with closing(Tab(files / "ca.crt", lab.base / "weed.p12")) as tab:
        tab.open(f"https://{MASTERS[0]}/")
        assert tab.headline().startswith("Healthy"), tab.headline()
        tab.follow("#servers tbody a")
        assert tab.evaluate("location.origin") == f"https://{NEAR}:8080"
        tab.inspect("tls")


def seaweedfs(lab):
    """A SeaweedFS volume server is named as such, and its files can be looked up."""
    if not os.environ["GO_WEED"]:
        return skip("pages with SeaweedFS", "it is not installed")
    start(lab, "master", MASTERS[0], "-peers=none")
    start(lab, "volume", SERVERS[0], f"-mserver={MASTERS[0]}", binary=os.environ["GO_WEED"], ip="127.0.0.1")
    fid, url, _ = lab.wait("a file id", lab.assign)
    lab.wait("the version", lambda: report(lab)["servers"][0].get("version", "").startswith("SeaweedFS "))
    for method, data, text in (("PUT", CONTENT, b"is intact"), ("DELETE", None, b"No file has this id")):
        answer = lab.http(method, url, data)
        assert answer.status in (201, 202), (method, answer.status, answer.body)
        assert text in lab.http("GET", f"http://{MASTERS[0]}/ui/file?fid={fid}").body, method


if __name__ == "__main__":
    if shutil.which("chromium"):
        main(outages, collections, access_rules, tls, seaweedfs, needs_seaweedfs=True)
    else:
        skip("pages", "chromium is not installed")
