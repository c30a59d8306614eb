#!/usr/bin/env python3
"""Checks what status, the pages and the metrics say about buckets and gateways.

    spare       a bucket that needs every server is a fact on two servers, and has a remedy on more
    missing     unavailable and missing names and descriptors, beside an ordinary collection, without a gateway
    given_up    the commands that give up a bucket's files leave a report of the objects that they cost
    findings    what stops a sweep is reported, also by another leader and gateway, until it is resolved
    overdue     a sweep that never ends
    key_file    a refused key file is reported until it is corrected or put back
    twins       gateways whose keys differ, and one that dies, stops or is forgotten, also under a new leader
    conditions  a gateway's clock, certificate, token key and security.toml, a server that refuses it, and its charts and pushes
    pages       the list of buckets, and hostile names in pages
    admitted    only admitted callers see names, also with TLS and tokens
    logs        the access log names a key's owner, and no log has a secret, a signature or a policy

The binary is WEED_BINARY. The servers use free ports on loopback.
"""

import contextlib
import hmac
import http.client
import http.server
import json
import os
import re
import subprocess
import sys
import threading
import time
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import quote, urlencode

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
from cells import check
from harness import LOOPBACK
from ledger import follow, printed_commands
from local_cluster import run_scenarios
from remedy_table import follows
from s3_client import S3, GatewayCluster
from s3_protocol import encoded, signed_form, signed_url


class Lab(GatewayCluster):
    def watched(self, servers, *flags):
        """Starts a cluster whose only master serves metrics."""
        self.metrics = self.free_port()
        self.start(servers, flags=[f"-metricsPort={self.metrics}", *flags])

    def gauge(self, name):
        return next(int(line.split()[1]) for line in self.request(self.metrics, "/metrics").body.decode().splitlines() if line.startswith(name + " "))

    def page_text(self):
        return re.sub(r"<[^>]*>", " ", self.request(self.leader().port, "/").body.decode())

    def issues(self, kind):
        return self.gauge(f'weed_buckets_with_issue{{issue="{kind}"}}')

    def trouble(self, title):
        return next((trouble for trouble in self.ask("/cluster/report")["troubles"] if title in trouble["title"]), None)

    def advice(self, title, code=1):
        """Waits for a problem, and returns its commands."""
        remedy = self.wait(title, lambda: self.trouble(title))["remedy"]
        self.run("status", code=code, says=title)
        return printed_commands(remedy)


@follows("volume replication")
def spare(lab, _):
    lab.watched(2, "-defaultReplication=001")
    check("Buckets" not in lab.run("status"), "a cluster without S3 speaks of buckets")
    s3 = S3((gateway := lab.gateway()).port)
    s3.put("pics"), s3.put("pics/a", b"a"), lab.healthy()
    lab.wait("the gateway", lambda: lab.run("status", says=f"Buckets:         1 (writes to 1 can stop while one server is off)\nS3 gateways:     {gateway.address}\n"))
    check([lab.gauge(name) for name in ("weed_buckets", "weed_buckets_without_spare", "weed_s3_gateways", "weed_cluster_healthy")] == [1] * 4, "wrong gauges")
    # The data needs two servers in a rack, which a second data center has.
    lab.join(*(lab.new_server("-dataCenter=far") for _ in range(2)))
    (command,) = lab.advice("only two replicas of names", code=0)
    check(lab.issues("namesWithoutSpare") == 1 and " 101 " in command, f"the bucket is not counted, or {command} is wrong")
    follow(lab, command), lab.healthy()
    lab.run("status", says="Buckets:         1\n")
    s3.put("more"), lab.join(lab.new_server(*(flag for flag in lab.members(*lab.volumes("s3names_more"))[0].words if "dataCenter" in flag)))

    def has_spare():
        """The leader may add a near replica before the operator does."""
        if trouble := lab.trouble("only two replicas of names"):
            check(trouble["effect"] == "attention", "a near server makes no difference")
            follow(lab, *printed_commands(trouble["remedy"]))
        return lab.run("status", says="Buckets:         2\n")
    lab.wait("a third replica", has_spare), lab.healthy()
    lab.stop(lab.servers[0])
    lab.wait("a put", lambda: s3.put("pics/b", b"b"))
    gateway.kill()
    lab.wait("the gateway to be missed", lambda: lab.run("status", code=None, says="S3 gateways:     none seen"))


@follows("cluster forget", "bucket create", "restore", "bucket check", "volume delete")
def missing(lab, _):
    lab.watched(1)
    lab.request(lab.servers[0].port, "/" + lab.ask("/dir/assign?collection=s3_old")["fid"], "PUT", b"ordinary")
    s3 = S3((gateway := lab.gateway()).port)
    s3.put("pics"), s3.put("pics/a", b"a"), gateway.terminate()
    follow(lab, *lab.advice("No S3 gateway is running"))
    lab.run("backup -dir=backup"), lab.healthy()
    # This is the first step of a creation, after which a gateway stores the descriptor.
    lab.request(lab.leader().port, "/bucket?action=create&bucket=unfinished", "POST")
    lab.run("status", code=1, says="no descriptor")
    check(lab.issues("descriptorMissing") == 1, "the bucket is not counted")
    follow(lab, *lab.advice("no descriptor")), lab.run("status")

    def lose_names():
        (names,) = lab.volumes("s3names_pics")
        lab.stop(server := lab.servers[0])
        for path in server.directory.glob("s3names_pics*"):
            path.unlink()
        lab.join(server)
        lab.wait("the loss", lambda: lab.run("status", code=1, says=f"volume {names} has the names of bucket pics"))
        check(lab.issues("namesUnavailable") == 1, "the bucket is not counted")
        lab.run("volume forget", names)
        lab.run("status", code=1, says="no names volume")
        check(lab.trouble("no names volume")["reasons"] == ["pics"] and lab.issues("namesMissing") == 1, "the wrong buckets are reported")
        return lab.advice("no names volume")
    look, restore, verify, _ = lose_names()
    follow(lab, look, says="s3_pics"), follow(lab, restore, {"<backup>": "backup"}), follow(lab, verify, says="1 checked"), lab.healthy()
    gateway.start()
    check(lab.wait("the object", lambda: s3.get("pics/a")) == b"a", "the object has changed")
    *_, delete = lose_names()
    follow(lab, delete, code=1, says="-yes"), follow(lab, delete + " -yes"), lab.healthy()
    s3.put("pics")


def given_up(lab, _):
    s3 = lab.begin()

    def reported():
        lab.run("status", code=1, says="objects without data")
        lab.run("bucket check -repair pics", says="1 removed"), lab.healthy()
    s3.put("pics/a", b"a"), lab.run("volume delete", *lab.volumes("s3_pics"), code=1), lab.run("status")
    text = lab.run("volume delete -yes", *lab.volumes("s3_pics"), says="lacks the data of 1 object")
    follow(lab, *printed_commands(text), code=1, says='"a": lost'), reported()

    s3.put("pics/b", b"b")
    data = lab.volumes("s3_pics")
    lab.stop(server := lab.servers[0])
    for path in server.directory.glob("s3_pics*"):
        path.unlink()
    lab.join(server)
    lab.wait("the loss", lambda: lab.run("status", code=1, says="the S3 objects that need them"))
    lab.run("volume forget", *data, says="lacks the data of 1 object"), reported()

    # A volume to which no name refers costs nothing.
    s3.put("pics/c", b"c"), s3.send("DELETE", "pics/c")
    check("lacks" not in lab.run("volume delete -yes", *lab.volumes("s3_pics")), "a loss is reported"), lab.run("status")


def delete_data(lab):
    """Deletes the bucket's data volumes through the HTTP API, which checks no bucket."""
    for volume in lab.volumes("s3_pics"):
        lab.request(lab.leader().port, f"/vol/job?kind=delete&volumeId={volume}", "POST")
    lab.wait("the deletion", lambda: not lab.volumes("s3_pics"))


def swept_by(lab, title):
    """Has a gateway find something, and replaces it and the leader by processes that never sweep."""
    gateway = lab.gateway("-sweepInterval=1s", "-sweepWait=1s")
    lab.advice(title)
    gateway.kill()
    (leader := lab.leader()).kill()
    lab.leader(), leader.start(), lab.await_servers()
    gateway = lab.gateway("-sweepInterval=0")
    return gateway, lab.advice(title)


@follows("bucket sweep -dryRun", "bucket sweep -force", "bucket check", "bucket check -repair")
def findings(lab, _):
    s3 = lab.begin(masters=3)
    s3.put("pics/kept", b"kept"), lab.run("backup -dir=backup")
    for number in range(110):
        s3.put(f"pics/{number}", b"x")
    (names,) = lab.volumes("s3names_")
    lab.run("volume delete -yes", names), lab.run("restore -dir=backup", names), lab.healthy()
    gateway, (count, force) = swept_by(lab, "so many unused files")
    follow(lab, count, says="110 of 111"), lab.run("bucket check pics"), lab.run("status", code=1)
    # The printed command would wait for twelve hours.
    follow(lab, force + " -wait=1s", says="deleted 110"), lab.run("status")

    delete_data(lab)
    gateway.kill()
    gateway, (verify, repair) = swept_by(lab, "objects without data")
    follow(lab, verify, code=1, says='"kept": lost'), lab.run("status", code=1)
    follow(lab, repair, says="1 removed"), lab.run("status")

    # A check alone reports a loss too, and a gateway that keeps running tells the next leader.
    S3(gateway.port).put("pics/new", b"new"), delete_data(lab)
    lab.run("bucket check -dryRun pics", code=1), lab.run("status")
    lab.run("bucket check pics", code=1), lab.run("status", code=1, says="objects without data")
    lab.leader().kill()
    lab.advice("objects without data")


@follows("bucket sweep")
def overdue(lab, _):
    lab.watched(2)
    s3 = S3(lab.gateway("-sweepInterval=0").port)
    s3.put("pics"), s3.put("pics/a", b"a")
    (data,), (names,) = lab.volumes("s3_pics"), lab.volumes("s3names_")
    if lab.members(data) == lab.members(names):
        lab.run("volume move", f"-from={lab.members(data)[0].address}", data)
    lab.stop(server := lab.members(data)[0])
    gateway = lab.gateway("-sweepInterval=1s", "-sweepWait=1s")
    lab.wait("the note", lambda: lab.trouble("not been swept"))
    gateway.terminate(), lab.join(server), lab.healthy()
    check(lab.issues("sweepOverdue") == 1, "the bucket is not counted")
    follow(lab, *lab.advice("not been swept", code=0))
    check(not lab.trouble("not been swept"), "the note stays after a sweep")


def key_file(lab, _):
    lab.begin(flags=[f"-metricsPort={(metrics := lab.free_port())}"])
    path = lab.base / "s3.json"
    valid = path.read_text()
    for corrected in valid, valid + "\n":
        path.write_text(valid.replace("]}]", "]},,]"))
        lab.wait("the report", lambda: lab.run("status", code=1, says="refused its changed key file"))
        check(b"weed_security_reload_failed 1" in lab.request(metrics, "/metrics").body, "no alert would fire")
        path.write_text(corrected), lab.healthy()
        check(b"weed_security_reload_failed 0" in lab.request(metrics, "/metrics").body, "the alert stays")


def twins(lab, _):
    def states():
        return {entry["address"]: entry["state"] for entry in lab.ask("/cluster/report")["gatewayServers"]}
    lab.begin(masters=3)
    first, own, copy = lab.nodes[-1], lab.base / "s3.json", lab.base / "copy.json"
    copy.write_text(json.dumps(json.loads(own.read_text()), indent=2, sort_keys=True))
    second = lab.gateway(f"-config={copy}")
    lab.wait("both gateways", lambda: states() == {first.address: "up", second.address: "up"}), lab.healthy()
    own.write_text(own.read_text().replace("admin-secret", "rotated-secret"))
    lab.advice("keys of the S3 gateways differ")
    check(sorted(line.split()[-1] for line in lab.trouble("differ")["reasons"]) == sorted([first.address, second.address]), "the gateways are not named")
    copy.write_text(own.read_text()), lab.healthy()

    second.kill()
    lab.advice("1 S3 gateway is not responding")
    (leader := lab.leader()).kill()
    lab.leader(), leader.start()
    (forget,) = lab.advice("1 S3 gateway is not responding")
    check(re.search(rf"{second.address} +not responding", lab.page_text()) and second.address in forget, "the page or the remedy lacks the gateway")
    second.start(), lab.healthy()
    second.terminate()
    check(states()[second.address] == "stopped" and lab.run("status", says="1 S3 gateway is gone"), "a planned stop is a problem")
    follow(lab, forget)
    check(list(states()) == [first.address], "the gateway is still listed")


def conditions(lab, _):
    pushed = []

    class Pushgateway(http.server.BaseHTTPRequestHandler):
        def do_PUT(self):
            pushed.append((self.path, self.rfile.read(int(self.headers["Content-Length"]))))
            self.send_response(200), self.end_headers()

        def log_message(self, *_):
            pass

    def reported(title, reason):
        lab.wait(title, lambda: any(reason in line for line in (lab.trouble(title) or {}).get("reasons", [])))
        lab.run("status", code=1, says=title)

    def settings(name, text):
        (lab.base / name).mkdir(exist_ok=True), (lab.base / name / "security.toml").write_text(text)
        return f"-config_dir={lab.base / name}"
    threading.Thread(target=(receiver := http.server.HTTPServer((LOOPBACK, 0), Pushgateway)).serve_forever, daemon=True).start()
    key = '[jwt.signing]\nkey = "{}"\n'.format
    lab.program = lambda _: [lab.weed, f"-config_dir={lab.base / 'all'}"]
    settings("all", key("right"))
    lab.watched(1, f"-metrics.address={LOOPBACK}:{receiver.server_port}", "-metrics.intervalSeconds=1")
    subprocess.run(["cc", "-shared", "-fPIC", ROOT / "Tests/System/lib/clock_shift.c", "-o", lab.base / "clock.so", "-ldl"], check=True)
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "10", "-subj", "/CN=s3", "-keyout", "s3.key", "-out", "s3.crt"],
                   cwd=lab.base, check=True, capture_output=True)
    gateway = lab.gateway(f"-metricsPort={(metrics := lab.free_port())}")
    s3, name = S3(gateway.port), f"S3 gateway {gateway.address}"
    s3.put("pics"), s3.put("pics/a", b"a"), lab.healthy()
    check(re.search(rf"{gateway.address} +up +{re.escape(lab.ask('/cluster/report')['version'])}", lab.run("status")), "the table lacks the gateway")
    lab.wait("a push", lambda: any("/job/s3/" in path and b"weed_s3_requests_total" in body for path, body in pushed))

    def chart():
        s3.get("pics/a")
        rate = re.search(r"S3 requests/s\s+([\d.]+)", lab.page_text())
        return rate and float(rate[1]) > 0
    lab.wait("the chart", chart)

    # The same process now has settings of its own, a certificate, and a clock that can be shifted.
    gateway.terminate()
    shifted = ["env", f"LD_PRELOAD={lab.base}/clock.so", f"CLOCK_SHIFT={lab.base}/shift"]
    gateway.start([*shifted, lab.weed, settings("own", key("wrong")), *gateway.words[2:],
                   f"-cert.file={lab.base}/s3.crt", f"-key.file={lab.base}/s3.key"])
    reported("do not accept the tokens", gateway.address)
    settings("own", "[jwt.signing")
    reported("the reload failed", name)
    settings("own", key("right")), lab.healthy()
    check(b'weed_tls_certificate_expiry_timestamp_seconds{endpoint="s3"}' in lab.request(metrics, "/metrics").body, "no alert covers the certificate")
    lab.run("status", says="expires in 9 days")
    os.symlink(str(9 * 86400 + 43200), lab.base / "shift")
    reported("Certificates are about to expire", name), reported("locks", name)
    check(lab.gauge("weed_clock_difference_seconds") > 86400, "no alert covers the clock")
    os.unlink(lab.base / "shift"), lab.healthy()

    gateway.terminate()
    gateway.start([word for word in gateway.words if not word.startswith(("-cert.", "-key."))])
    lab.stop(server := lab.servers[0])
    server.words.append("-whiteList=127.0.0.2")
    lab.join(server)
    lab.wait("a failure", lambda: s3.expect("InternalError", "GET", "pics/a"))
    reported("cannot use some volume servers", "add it to the volume server's -whiteList")
    lab.stop(server), server.words.pop(), lab.join(server), lab.healthy()


class Page(HTMLParser):
    """A page's tags, its links by their text, and the first cells of its rows."""

    def __init__(self, lab, port, path, status=200):
        super().__init__()
        answer = lab.request(port, path)
        check(answer.status == status, f"{path[:200]}: {answer.status} {answer.body[-600:]}")
        self.tags, self.links, self.rows, self.link, self.is_in_row = set(), {}, [], None, False
        self.feed(answer.body.decode())

    def handle_starttag(self, tag, attributes):
        self.tags |= {tag, *(name for name, _ in attributes)}
        self.link = dict(attributes).get("href") if tag == "a" else self.link
        if ("scope", "row") in attributes:
            self.is_in_row = True
            self.rows.append("")

    def handle_endtag(self, tag):
        self.link, self.is_in_row = None if tag == "a" else self.link, self.is_in_row and tag != "th"

    def handle_data(self, data):
        if self.link:
            self.links[data] = self.link
        if self.is_in_row:
            self.rows[-1] += data


def pages(lab, _):
    s3 = lab.begin(masters=3)
    port = next(master for master in lab.masters if master is not lab.leader()).port
    folders = ["<script>alert(1)<", '"><img src=x onerror=alert(1)>', "' onfocus='x", "..", ".", "", "100%25 %zz", "a+b c", "a&after=z#", "3,01637037d6", "\u00e9", "e\u0301"]
    shown = {folder + "/": folder + "/" for folder in folders} | {"\x01\n\x1b/": r'"\u{01}\n\u{1B}/"'}
    for folder in shown:
        s3.put(f"pics/{folder}x")
    many = [f"many/{number:03} +%" for number in range(205)]
    for name in many:
        s3.put(f"pics/{name}")
    top = Page(lab, port, Page(lab, port, "/").links["pics"])
    check(sorted(top.rows) == sorted([*shown.values(), "many/"]), f"the page shows {top.rows}")
    for text in shown.values():
        page = Page(lab, port, top.links[text])
        check(page.rows == [text.replace("/", "/x")], f"{text} has {page.rows}")
        check(not (page.tags | top.tags) & {"script", "img", "onerror", "onfocus"}, f"{text} has become markup")
        check(Page(lab, port, page.links["Up"]).rows == top.rows, "the link to the parent is wrong")
    found = [Page(lab, port, top.links["many/"])]
    while "Next" in found[-1].links:
        found.append(Page(lab, port, found[-1].links["Next"]))
    check([page.rows for page in found] == [many[:100], many[100:200], many[200:]], "the pages are wrong")
    check(Page(lab, port, "/ui/bucket?bucket=pics&prefix=many/20").rows == many[200:], "a prefix is ignored")
    for query, status in {"": 400, "bucket=%3Cscript%3E": 400, "bucket=other": 404, "bucket=pics&prefix=" + "x" * 1025: 400, "bucket=pics&after=%ff": 200}.items():
        check("script" not in Page(lab, port, f"/ui/bucket?{query}", status).tags, "an error has become markup")
    lab.stop(lab.servers[0])
    Page(lab, port, "/ui/bucket?bucket=pics", 503)


def admitted(lab, _):
    lab.start(1, flags=[f"-whiteList={LOOPBACK}"])
    s3 = S3(lab.gateway().port)
    s3.put("pics"), s3.put("pics/private")
    for source, path, status in (LOOPBACK, "/ui/bucket?bucket=pics", 200), ("127.0.0.2", "/ui/bucket?bucket=pics", 401), ("127.0.0.2", "/", 200):
        with contextlib.closing(http.client.HTTPConnection(LOOPBACK, lab.masters[0].port, timeout=60, source_address=(source, 0))) as connection:
            connection.request("GET", path)
            response = connection.getresponse()
            check((response.status, b"private" in response.read()) == (status, source == LOOPBACK), f"{source} gets {response.status} for {path}")
    lab.close()
    with contextlib.closing(Lab(lab.weed, lab.base / "secure", lab.timeout)) as secure:
        secure.secure()
        secure.begin().put("pics/private")
        check(Page(secure, secure.leader().port, "/ui/bucket?bucket=pics").rows == ["private"], "the names are not listed with TLS and tokens")


def logs(lab, _):
    metrics, log = lab.free_port(), lab.base / "access.log"
    (lab.base / "s3.json").write_text(json.dumps({"identities": [
        {"name": "owner", "credentials": [{"accessKey": "admin", "secretKey": "admin-secret"}], "actions": ["Admin"]}]}))
    s3 = lab.begin(flags=[f"-accessLog={log}", f"-metricsPort={metrics}"])
    end = int(time.time()) + 600
    legacy = encoded(hmac.digest(b"admin-secret", f"PUT\n\n\n{end}\n/pics/v2".encode(), "sha1"))
    current, form = signed_url(s3, "PUT", "/pics/v4"), signed_form([["starts-with", "$key", "in/"]])
    fields = "".join(f'--b\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n' for name, value in form.items())
    body = f'{fields}--b\r\nContent-Disposition: form-data; name="file"; filename="a"\r\n\r\nx\r\n--b--\r\n'.encode()
    requests = [("PUT", current, b""), ("PUT", "/pics/v2?" + urlencode({"AWSAccessKeyId": "admin", "Expires": end, "Signature": legacy}), b""), ("POST", "/pics", body)]
    for method, target, content in requests:
        headers = {"Content-Type": "multipart/form-data; boundary=b"} if content else {}
        # Each request is also sent with a signature that does not fit, which the gateway logs.
        s3.fetch(method, target, content, headers)
        s3.fetch(method, target.replace("/v", "/w"), content.replace(b'"policy"\r\n\r\n', b'"policy"\r\n\r\nAAAA'), headers)
    lab.wait("the access log", lambda: log.read_text().count('"status":403') == 3)
    lines = [(line["method"], line["path"], line["status"], line.get("user")) for line in map(json.loads, log.read_text().splitlines()) if line["path"] != "/healthz"]
    check(sorted(lines) == [("POST", "/pics", 204, "owner"), ("POST", "/pics", 403, None), ("PUT", "/pics", 200, "owner"), ("PUT", "/pics/v2", 200, "owner"),
                            ("PUT", "/pics/v4", 200, "owner"), ("PUT", "/pics/w2", 403, None), ("PUT", "/pics/w4", 403, None)], f"the access log has {lines}")
    counted = lab.request(metrics, "/metrics").body.decode()
    check('weed_s3_request_seconds_count{operation="putObject"} 4' in counted and "pics" not in counted, "the requests are not timed, or a label names a bucket")
    lab.nodes[-1].terminate()
    text = log.read_text() + lab.nodes[-1].log(10_000)
    check("SignatureDoesNotMatch" in text, "the refusals are not logged")
    for secret in "admin-secret", "Signature=", legacy, quote(legacy, safe=""), current[-64:], form["policy"][:40], form["x-amz-signature"]:
        check(secret not in text, f"a log has {secret}")


if __name__ == "__main__":
    run_scenarios("s3-status", __doc__, [spare, missing, given_up, findings, overdue, key_file, twins, conditions, pages, admitted, logs], Lab)
