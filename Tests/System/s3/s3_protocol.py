#!/usr/bin/env python3
"""Checks what S3's clients and browsers expect of the gateway, beyond plain objects.

    urls       signed URLs of both versions, and what makes them invalid
    forms      uploads by form, and every part of their policy
    cors       preflights, and the headers of other responses
    public     a public-read policy and ACLs, at two gateways
    refusals   a setting that would not be obeyed is refused
    checksums  those of uploads in parts and of copies, and a body without a length
    expiry     lifecycle rules delete old objects, and no others
    images     the image parameters
    crowd      hundreds of slow downloads leave room for other transfers
    browser    Chromium uses presigned URLs and a form from another origin, but reads no unsigned response without a rule
    client     the AWS command line syncs a tree there and back

The binary is WEED_BINARY. The servers use free ports on loopback.
"""

import base64
import contextlib
import hashlib
import hmac
import json
import os
import shutil
import socket
import struct
import subprocess
import sys
import time
import zlib
from pathlib import Path
from urllib.parse import quote, urlencode

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
from browser import Browser
from bucket_files import write_bucket
from cells import check
from harness import LOOPBACK
from local_cluster import run_scenarios
from noise_png import noise_png
from s3_client import AWS_VARIABLES, S3, GatewayCluster, sha256

MIB = 1 << 20


def encoded(data):
    return base64.b64encode(data).decode()


def gives(result, reply):
    check(reply.result == result, f"expected {result}, got {reply.status} {reply.body[:600]!r}")
    return reply


def claim(key="admin", age=0):
    stamp = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(time.time() - age))
    return {"X-Amz-Algorithm": "AWS4-HMAC-SHA256", "X-Amz-Credential": f"{key}/{stamp[:8]}/us-east-1/s3/aws4_request", "X-Amz-Date": stamp}


def signed_url(s3, method, path, age=0):
    fields = claim(age=age) | {"X-Amz-Expires": 600, "X-Amz-SignedHeaders": "host"}
    request = "\n".join([method, path, urlencode(fields), f"host:{LOOPBACK}:{s3.port}\n", "host", "UNSIGNED-PAYLOAD"])
    return f"{path}?{urlencode(fields)}&X-Amz-Signature={s3.sign(fields['X-Amz-Date'], [sha256(request.encode())])}"


def signed_form(conditions, signer="admin", age=0):
    fields = claim(signer)
    conditions = [{"bucket": "pics"}, *conditions, *({name: value} for name, value in fields.items())]
    document = encoded(json.dumps({"expiration": time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.gmtime(time.time() + 600 - age)), "conditions": conditions}).encode())
    code = f"AWS4{signer}-secret".encode()
    for step in [*fields["X-Amz-Credential"].split("/")[1:], document]:
        code = hmac.digest(code, step.encode(), "sha256")
    return fields | {"key": "in/${filename}", "policy": document, "x-amz-signature": code.hex()}


def urls(lab, _):
    metrics, log = lab.free_port(), lab.base / "access.log"
    s3, path = lab.begin(flags=[f"-metricsPort={metrics}", f"-accessLog={log}", "-domainName=s3.test"]), quote("/pics/a b+\u00e9")

    def current(method, age=0):
        return signed_url(s3, method, path, age)

    def legacy(method, age=0):
        end = int(time.time()) + 600 - age
        code = hmac.digest(b"admin-secret", f"{method}\n\n\n{end}\n{path}".encode(), "sha1")
        return f"{path}?{urlencode({'AWSAccessKeyId': 'admin', 'Expires': end, 'Signature': encoded(code)})}"
    for sign in current, legacy:
        gives(200, s3.fetch("PUT", sign("PUT"), sign.__name__.encode()))
        gives("AccessDenied", s3.fetch("GET", sign("GET", age=700)))
        gives("SignatureDoesNotMatch", s3.fetch("DELETE", url := sign("GET")))
        for altered in url.replace("/a", "/b"), url.replace("Expires=", "Expires=1"), url + "&acl", url + "&response-content-type=text/html":
            gives("SignatureDoesNotMatch", s3.fetch("GET", altered))
        gives("SignatureDoesNotMatch", s3.fetch("PUT", sign("PUT") + "&x-amz-copy-source=pics/b"))
        check(s3.fetch("PUT", sign("PUT"), headers={"x-amz-meta-a": "b"}).status == 403, "an unsigned header is taken")
        check(s3.fetch("GET", url).body == sign.__name__.encode(), "a refused request has had an effect")
    for host, result in ("pics.s3.test", 200), ("pics/other.s3.test", "InvalidBucketName"):
        gives(result, s3.fetch("PUT", legacy("PUT").removeprefix("/pics"), headers={"host": host}))
    reply = gives("SignatureDoesNotMatch", s3.fetch("GET", url := current("GET"), headers={"host": "rewritten"}))
    check(reply.all("RequestId") == [reply.headers["x-amz-request-id"]], "the error has another id than its response")
    lab.wait("the host in the log", lambda: "rewritten" in lab.nodes[-1].log())
    lab.wait("the access log", lambda: log.read_text().count('"status":403') == 17)
    check(url[-64:] not in lab.nodes[-1].log() + log.read_text(), "a log has a signature")
    users = {(line["status"], line.get("user")) for line in map(json.loads, log.read_text().splitlines()) if line["path"] == path}
    check(users == {(200, "admin"), (403, None)}, f"the access log names {users}")
    check(b'weed_s3_requests_total{operation="deleteObject",code="403"} 2' in lab.request(metrics, "/metrics").body, "the requests are not counted")


def forms(lab, random):
    lab.keys(reader=["Read"])
    s3, data = lab.begin(), random.randbytes(4 * MIB)

    def post(content=b"wrong", signer="admin", age=0, path="/pics", cut=None, **changes):
        conditions = [["starts-with", "$key", "in/"], ["starts-with", "$Content-Type", "image/"], ["content-length-range", 2, len(data)],
                      ["starts-with", "$success_action_redirect", ""], ["starts-with", "$tagging", ""]]
        fields = signed_form(conditions, signer, age) | {"Content-Type": "image/png", **changes}
        head = "".join(f'--boundary\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n' for name, value in fields.items() if value is not None)
        body = f'{head}--boundary\r\nContent-Disposition: form-data; name="file"; filename="a.png"\r\n\r\n'.encode() + content + b"\r\n--boundary--\r\n"
        return s3.fetch("POST", path, body[:cut], {"Content-Type": "multipart/form-data; boundary=boundary"})
    location = gives(303, post(data[:2 * MIB], success_action_redirect="https://app.test/?a=b")).headers["location"]
    check(location == f"https://app.test/?a=b&bucket=pics&key=in/a.png&etag=%22{hashlib.md5(data[:2 * MIB]).hexdigest()}%22", location)
    gives(204, post(data))
    for changes in ({"key": "out"}, {"age": 700}, {"path": "/other"}, {"signer": "reader"}, {"x-amz-meta-a": "b"}, {"Content-Type": "image/png, text/html"},
                    {"policy": None, "x-amz-signature": None}):
        gives("AccessDenied", post(**changes))
    gives("SignatureDoesNotMatch", post(policy="e30="))
    gives("EntityTooLarge", post(data + b"x")), gives("EntityTooSmall", post(b"x"))
    gives("MalformedPOSTRequest", post(cut=-10)), gives("MalformedPOSTRequest", post(b"cut\r\n--boundary\r\nshort\r\n\r\n"))
    gives("MaxPostPreDataLengthExceededError", post(long="x" * 30_000)), gives("MalformedXML", post(tagging="a=b"))
    reply = s3.expect(200, "GET", "pics/in/a.png")
    check((reply.body, reply.headers["content-type"], s3.names("pics")) == (data, "image/png", ["in/a.png"]), "a refused form has had an effect")
    lab.wait("the refused files to be deleted", lambda: lab.stored_bytes() < len(data) + 10_000)


def cors(lab, _):
    s3 = lab.begin()

    def preflight(origin="https://a.app.test", method="PUT", names="X-Amz-Date, content-type"):
        return s3.fetch("OPTIONS", "/pics/a", headers={"Origin": origin, "Access-Control-Request-Method": method, "Access-Control-Request-Headers": names})
    gives("AccessForbidden", preflight())
    s3.put("pics", b"<CORSConfiguration><CORSRule><AllowedOrigin>https://*.app.test</AllowedOrigin><AllowedMethod>PUT</AllowedMethod><AllowedHeader>x-amz-*</AllowedHeader>"
           b"<AllowedHeader>Content-Type</AllowedHeader><ExposeHeader>ETag</ExposeHeader></CORSRule></CORSConfiguration>", query={"cors": ""})
    check(gives(200, preflight()).headers["access-control-allow-headers"] == "x-amz-date, content-type", "the headers are not allowed")
    for reply in preflight(origin="https://a.app.test.other"), preflight(origin="http://a.app.test"), preflight(method="DELETE"), preflight(names="range"):
        check("access-control-allow-origin" not in gives("AccessForbidden", reply).headers, "a refusal allows its origin")
    for client, result in (s3, 200), (S3(s3.port, None), "AccessDenied"):
        headers = client.expect(result, "PUT", "pics/a", unsigned={"Origin": "https://a.app.test"}).headers
        check((headers["access-control-allow-origin"], headers["access-control-expose-headers"]) == ("https://a.app.test", "ETag"), f"{headers}")
    s3.expect(204, "DELETE", "pics", query={"cors": ""})
    gives("AccessForbidden", preflight())


def policy(**changes):
    return json.dumps({"Statement": [{"Effect": "Allow", "Principal": {"AWS": ["*"]}, "Action": "s3:GetObject", "Resource": "arn:aws:s3:::pics/open/*", **changes}]}).encode()


def public(lab, _):
    s3 = lab.begin()
    stranger = S3(lab.gateway().port, None)
    s3.put("pics/closed")
    stranger.expect("AccessDenied", "GET", "pics/open/a"), stranger.expect("AccessDenied", "GET", "absent/a")
    s3.expect(204, "PUT", "pics", policy(), {"policy": ""})
    s3.put("pics/open/a", b"a", headers={"x-amz-acl": "public-read"})
    for name, acl, result in ("closed", "public-read", 200), ("open/a", "private", "NotImplemented"):
        s3.expect(result, "PUT", f"pics/{name}", query={"acl": ""}, headers={"x-amz-acl": acl})
        check((b"AllUsers" in s3.get(f"pics/{name}", query={"acl": ""})) == (name != "closed"), f"the ACL of {name} is wrong")
    time.sleep(1)
    check(stranger.get("pics/open/a") == b"a" and s3.get("pics", query={"policy": ""}) == policy(), "the policy is not in effect")
    stranger.expect("AccessDenied", "GET", "pics/closed"), stranger.expect("NoSuchKey", "GET", "pics/open/../closed")
    listing = policy(Action="s3:ListBucket", Resource="arn:aws:s3:::pics", Condition={"StringEquals": {"s3:prefix": ["open"]}})
    s3.expect(204, "PUT", "pics", listing, {"policy": ""})
    check(S3(s3.port, None).names("pics", prefix="open") == ["open/a"], "a public prefix cannot be listed")
    S3(s3.port, None).expect("AccessDenied", "GET", "pics", query={"prefix": "o"})
    s3.expect(204, "PUT", "pics", listing.replace(b'"open"', b'"*"'), {"policy": ""})
    S3(s3.port, None).expect("AccessDenied", "GET", "pics"), S3(s3.port, None).expect("AccessDenied", "GET", "pics", query={"versioning": ""})
    s3.expect(204, "PUT", "pics", policy(), {"policy": ""})
    for path in "pics/closed", "pics/open/a", "pics":
        s3.expect(204, "DELETE", path)
    s3.put("pics"), s3.put("pics/open/a"), time.sleep(1)
    stranger.expect("AccessDenied", "GET", "pics/open/a")


def lifecycle(*rules):
    return ("<LifecycleConfiguration>" + "".join(f"<Rule>{rule}</Rule>" for rule in rules) + "</LifecycleConfiguration>").encode()


def rule(selection="", days=1, status="Enabled", more=""):
    return f"<Filter>{selection}</Filter><Status>{status}</Status><Expiration><Days>{days}</Days></Expiration>{more}"


def refusals(lab, _):
    s3 = lab.begin()
    for changes in {"Effect": "Deny"}, {"Action": "s3:*"}, {"Principal": {"AWS": "shop"}}, {"Condition": {"Bool": {"a": True}}}, {"Resource": "arn:aws:s3:::pics/?.png"}:
        s3.expect("NotImplemented", "PUT", "pics", policy(**changes), {"policy": ""})
    for document in b"{", policy().replace(b'"Action"', b'"Effect": "Deny", "Action"'), policy(Resource="arn:aws:s3:::pics2/*"), policy(Resource="arn:aws:s3:::pics"):
        s3.expect("MalformedPolicy", "PUT", "pics", document, {"policy": ""})
    for text, result in {rule("<Tag/>"): "NotImplemented", rule("<And><Prefix>a</Prefix><ObjectSizeLessThan>1</ObjectSizeLessThan></And>"): "NotImplemented",
                         rule(more="<Transition/>"): "NotImplemented", rule().replace("Days", "Date"): "NotImplemented", rule("logs/"): "MalformedXML",
                         rule(more="<Prefix>a</Prefix>"): "MalformedXML", rule("<Prefix><a>b</a></Prefix>"): "MalformedXML", rule(days=0): "InvalidArgument"}.items():
        s3.expect(result, "PUT", "pics", lifecycle(text), {"lifecycle": ""})
    s3.expect("NotImplemented", "PUT", "pics/a", headers={"x-amz-checksum-algorithm": "SHA512"})
    s3.expect("NotImplemented", "POST", "pics/a", query={"uploads": ""}, headers={"x-amz-checksum-sha512": "AA=="})
    s3.expect("InvalidArgument", "PUT", "pics/a", query={"x-amz-meta-a": "two\nlines"})
    for name, status in {"policy": 404, "lifecycle": 404, "encryption": 404, "object-lock": 404, "website": 404, "versioning": 200, "logging": 200, "notification": 200}.items():
        if name not in ("policy", "lifecycle"):
            s3.expect("MalformedXML" if status == 200 else "NotImplemented", "PUT", "pics", b"<a/>", {name: ""})
        check(s3.send("GET", "pics", query={name: ""}).status == status, f"the bucket seems to have {name}")


def checksums(lab, random):
    lab.keys(anonymous=["Write"])
    s3, parts = lab.begin(), [random.randbytes(5 * MIB), b"end"]

    def crc(data):
        return zlib.crc32(data).to_bytes(4, "big")

    def stored(name):
        headers = s3.expect(200, "HEAD", f"pics/{name}", headers={"x-amz-checksum-mode": "ENABLED"}).headers
        return headers["x-amz-checksum-type"], headers["x-amz-checksum-crc32"]
    whole = ("FULL_OBJECT", encoded(crc(b"".join(parts))))
    for kind, value in whole, ("COMPOSITE", encoded(crc(b"".join(map(crc, parts)))) + "-2"):
        query, document = s3.upload("pics/a", *parts, headers={"x-amz-checksum-algorithm": "CRC32", "x-amz-checksum-type": kind})
        s3.expect("BadDigest", "POST", "pics/a", document, query, {"x-amz-checksum-crc32": encoded(crc(b"other"))})
        s3.expect("InvalidRequest", "POST", "pics/a", document, query, {"x-amz-mp-object-size": "1"})
        s3.expect(200, "POST", "pics/a", document, query, {"x-amz-checksum-crc32": value})
        s3.put("pics/copy", headers={"x-amz-copy-source": "pics/a"})
        check((stored("a"), stored("copy")) == ((kind, value), whole), f"a checksum of the type {kind} is wrong")
    for size in 0, 2 * MIB, 2 * MIB + 1:
        gives(200, s3.fetch("PUT", "/pics/streamed", iter([parts[0][:size]]), {"Expect": ""}))
        check(s3.get("pics/streamed") == parts[0][:size], f"{size} bytes without a length have changed")


def expiry(lab, _):
    lab.start(0, flags=["-defaultReplication=001"])
    servers = [lab.new_server(), lab.new_server()]
    write_bucket(servers[0].directory, 130, age=3 * 86_400)
    shutil.copytree(servers[0].directory, servers[1].directory, dirs_exist_ok=True)
    lab.join(*servers)
    s3 = S3(lab.gateway("-sweepInterval=1s").port)
    lab.wait("the bucket", lambda: s3.put("many/000000007", b"new"))
    s3.put("many/000000008", b"<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>", query={"tagging": ""})
    lab.run("backup -dir=backup")
    s3.put("many", lifecycle(rule(status="Disabled"), rule(days=4), rule("<Prefix>0000000</Prefix>", days=2)), query={"lifecycle": ""})
    # Servers that find only old files at their start cannot tell that their clock is right.
    lab.wait("the servers to doubt the date", lambda: "postponed=99 removed=0" in lab.nodes[-1].log())
    for server in servers:
        lab.request(server.port, "/clock/confirm", "POST", b"")
    lab.wait("the expiry", lambda: "postponed=0" in lab.nodes[-1].log())
    check(s3.names("many") == [f"{number:09}" for number in [7, *range(100, 130)]], "the wrong objects have expired")
    lab.run("bucket undelete -within=1h -prefix=00000001 many", says="10 objects overdue")
    lab.run("restore -dir=backup -bucket=many -object=000000020", says="1 object overdue")


def images(lab, random):
    s3 = lab.begin()
    # The noise makes the file longer than one chunk.
    original = s3.put("pics/a", noise_png(random, 1200, 600))
    small = s3.expect(200, "GET", "pics/a", query=(query := {"width": 40}))
    check((struct.unpack(">II", small.body[16:24]), small.headers["content-type"]) == ((40, 20), "image/png"), "the image is not resized")
    s3.expect(304, "GET", "pics/a", query=query, headers={"if-none-match": small.headers["etag"]})
    part = s3.expect(206, "GET", "pics/a", query=query, headers={"range": "bytes=10-", "if-none-match": original.headers["etag"]})
    check(part.body == small.body[10:], "the range is not one of the resized image")
    s3.put("pics/a", b"text")
    check(s3.get("pics/a", query=query) == b"text", "the thumbnail outlives its object")


def crowd(lab, random):
    lab.keys(anonymous=["Read"])
    s3, data = lab.begin(), random.randbytes(12 * MIB + 1)
    s3.put("pics/video", data)
    with contextlib.ExitStack() as readers:
        for number in range(500):
            reader = readers.enter_context(socket.socket())
            reader.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            reader.connect((LOOPBACK, s3.port))
            reader.sendall(b"GET /pics/video HTTP/1.1\r\nHost: a\r\n\r\n")
            check(reader.recv(12) == b"HTTP/1.1 200", f"reader {number} is refused")
        s3.put("pics/new", data)
        check(s3.expect(206, "GET", "pics/new", headers={"range": "bytes=1-"}).body == data[1:], "a download in small pieces is wrong")


def browser(lab, _):
    s3 = lab.begin()
    s3.put("pics/page", b"<p>An application", headers={"content-type": "text/html"})
    s3.expect(204, "PUT", "pics", policy(Resource="arn:aws:s3:::pics/page"), {"policy": ""})
    other = f"http://{LOOPBACK}:{s3.port}"
    script = f"""(async () => {{
        const form = new FormData();
        for (const [name, value] of Object.entries({json.dumps(signed_form([["starts-with", "$key", "in/"]]))})) form.append(name, value);
        form.append("file", new File(["by form"], "\u00e9.txt"));
        const put = await fetch("{other}{signed_url(s3, "PUT", "/pics/a")}", {{method: "PUT", body: new Blob(["by URL"], {{type: "image/png"}})}});
        const post = await fetch("{other}/pics", {{method: "POST", body: form}});
        return [put.headers.get("ETag"), post.status, await (await fetch("{other}{signed_url(s3, "GET", "/pics/a")}")).text()];
    }})().catch(error => error.name)"""
    unsigned = f'fetch("{other}/pics/page", {{cache: "no-store"}}).then(response => response.text(), error => error.name)'
    with contextlib.closing(Browser()) as page:
        def run(text=script):
            return page.call("Runtime.evaluate", expression=text, awaitPromise=True, returnByValue=True)["result"]["value"]
        page.open(f"http://{LOOPBACK}:{lab.gateway().port}/pics/page")
        expected = [f'"{hashlib.md5(b"by URL").hexdigest()}"', 204, "by URL"]
        check((found := run()) == expected, f"without rules, the page gets {found}")
        check(run(unsigned) == "TypeError", "a page may read an unsigned response without a rule")
        s3.put("pics", b"<CORSConfiguration><CORSRule><AllowedOrigin>https://other.test</AllowedOrigin><AllowedMethod>PUT</AllowedMethod></CORSRule></CORSConfiguration>",
               query={"cors": ""})
        # The browser keeps the answer to a preflight, so only the response shows the rule at once.
        check(run() == "TypeError", "a page may use a bucket whose rules exclude it")
        methods = "".join(f"<AllowedMethod>{method}</AllowedMethod>" for method in ("GET", "PUT", "POST"))
        s3.put("pics", f"<CORSConfiguration><CORSRule><AllowedOrigin>http://{LOOPBACK}:*</AllowedOrigin>{methods}<AllowedHeader>*</AllowedHeader>"
               "<ExposeHeader>ETag</ExposeHeader></CORSRule></CORSConfiguration>".encode(), query={"cors": ""})
        check((found := [run(), run(unsigned)]) == [expected, "<p>An application"], f"the page gets {found}")
        s3.expect(204, "DELETE", "pics", query={"cors": ""})
        listed = lab.gateway(f"-allowedOrigins=http://{LOOPBACK}:*").port
        check(run(unsigned.replace(f":{s3.port}/", f":{listed}/")) == "<p>An application", "a listed origin may not read")
    check(s3.get("pics/in/\u00e9.txt") == b"by form", "the form's file has changed")


def client(lab, random):
    s3 = lab.begin()
    shutil.copytree(ROOT / "docs", lab.base / "tree")
    (lab.base / "tree/large + %20 \u00e9").write_bytes(random.randbytes(9 * MIB)), (lab.base / "tree/empty").touch()
    for words in "sync tree s3://pics/a", "mv --recursive s3://pics/a s3://pics/b", "sync s3://pics/b back", "rb --force s3://pics":
        subprocess.run(["aws", f"--endpoint-url=http://{LOOPBACK}:{s3.port}", "s3", *words.split()], cwd=lab.base, env=os.environ | AWS_VARIABLES, stdout=subprocess.DEVNULL, check=True)
    check(subprocess.run(["diff", "-rq", "tree", "back"], cwd=lab.base).returncode == 0, "the tree has changed")
    s3.expect(404, "HEAD", "pics")


if __name__ == "__main__":
    run_scenarios("s3-protocol", __doc__, [urls, forms, cors, public, refusals, checksums, expiry, images, crowd, browser, client], GatewayCluster)
