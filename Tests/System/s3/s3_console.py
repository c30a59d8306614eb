#!/usr/bin/env python3
"""Drives Chromium through the web console, by a host name and with a key that is limited to a folder.

    brief       every task once, with small files, on plain HTTP
    http, https the same with the project's sources and a file of 200 MB
    origin      stored pages run no script, whichever URL leads to them, and no page can frame the console
    names       names with markup, dots and other scripts are listed, shown, downloaded, shared and deleted
    failures    uploads through an outage, cancelled, refused, and with a completion that fails late; a wrong clock
    admin       buckets are created and deleted with the keyboard alone, at a phone's width
    large       a folder of 100,000 objects takes the same one request as one of 1,000; prints both times
    flags       the console is off by default, and bad flags are refused
    status      the status page of a lone server begins with its buckets, and fits into two screens
    survival    that page follows a bucket through the loss of its servers
    slashes     keys that a gateway cannot reach are not confused with others, and a new folder replaces nothing

The binary is WEED_BINARY. The servers use free ports on loopback.
"""

import json
import shutil
import ssl
import statistics
import sys
from contextlib import ExitStack, closing
from pathlib import Path
from urllib.parse import quote, urlencode, urlsplit

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
from bucket_files import write_bucket
from cells import check
from console_tab import HOST, ConsoleTab
from harness import LOOPBACK, say
from local_cluster import Node, run_scenarios
from noise_png import noise_png
from s3_client import S3, GatewayCluster, sha256
from s3_protocol import MIB, claim, signed_url

SCRIPT = "<script>localStorage.ran = 1</script>"
FILE_NAMES = ["it's \"quoted\".txt", "<img src=x onerror=alert(1)>.txt", "a+b c&d=e#f?.txt", "100% %2e%2E %zz", "..a", "\u65e5\u672c\u8a9e \u05e9\u05dc\u05d5\u05dd \U0001f331",
              "\u00e9", "e\u0301"]


class Lab(GatewayCluster):
    tab = None

    def open(self, *flags, is_secure=False):
        """Starts a cluster with the bucket `pics`, of which the key `team` has one folder, and opens its console."""
        self.keys(team=[f"{action}:pics/team/*" for action in ("Read", "Write", "List")], anonymous=["Read:pics/team/public/*"])
        if not self.masters:
            self.start(1)
        self.port, tls, authority = self.free_port(), None, None
        if is_secure:
            self.offline("certs", "-dir=web", "-inPlace", HOST)
            authority, own = self.base / "web/client/ca.crt", self.base / f"web/hosts/{HOST}"
            flags += (f"-cert.file={own}/tls.crt", f"-key.file={own}/tls.key")
            tls = ssl.create_default_context(cafile=authority)
            tls.check_hostname = False
        self.node_of_gateway = self.gateway(f"-console.port={self.port}", *flags, tls=tls)
        self.s3, self.console = S3(self.node_of_gateway.port, tls=tls), S3(self.port, tls=tls)
        self.s3.put("pics")
        self.origin = f"{'https' if is_secure else 'http'}://{HOST}:{self.port}"
        self.tab = ConsoleTab(authority)
        self.tab.call("Browser.setDownloadBehavior", behavior="allow", downloadPath=str(self.base / "downloads"))
        self.tab.open(self.origin)
        return self.tab, self.s3

    def downloaded(self):
        """Returns the name and the content of the next download."""
        (path,) = self.wait("the download", lambda: [path for path in self.base.glob("downloads/*")
                                                     if path.suffix != ".crdownload" and not path.name.startswith(".org.chromium")])
        self.wait("its end", lambda: len(list(path.parent.iterdir())) == 1)
        content = path.read_bytes()
        path.unlink()
        return path.name, content

    def shared(self):
        """Returns the link to the open object, and what a stranger's browser gets from it."""
        self.tab.click("Share")
        url = urlsplit(self.tab.evaluate("new URL(document.getElementById('shared-link').value).href"))
        self.tab.press("Escape")
        return url, self.s3.fetch("GET", f"{url.path}?{url.query}", headers={"Host": url.netloc}).body

    def close(self):
        if self.tab:
            self.tab.close()
        super().close()


def tasks(lab, random, tree, large_bytes, is_secure=False):
    tab, s3 = lab.open(is_secure=is_secure)
    check(tab.evaluate("crypto.subtle !== undefined") == is_secure, "the browser does not treat the host as a remote one")
    rule = "<CORSRule><AllowedOrigin>https://other.test</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule>"
    s3.put("pics", f"<CORSConfiguration>{rule}</CORSConfiguration>".encode(), query={"cors": ""})
    s3.put("private"), s3.put("pics/other/secret")
    tab.sign_in("team", "wrong")
    tab.sees("The secret key is wrong")
    tab.sign_in("team")
    check(tab.text(".buckets b") == "pics" and "private" not in tab.text("main"), f"the buckets are {tab.text('main')}")
    tab.click("pics")
    tab.sees("may not list this folder")
    tab.enter("#own-folder", "team")
    tab.sees("This folder is empty")

    (source := lab.base / "tree/pictures").mkdir(parents=True)
    shutil.copytree(tree, lab.base / "tree/sources")
    (lab.base / "tree/nothing").mkdir()
    (source / "noise.png").write_bytes(noise_png(random, 480, 360))
    for name in FILE_NAMES:
        (lab.base / "tree" / name).write_text(name)
    (large := lab.base / "large.bin").write_bytes(random.randbytes(large_bytes))
    files = {str(path.relative_to(lab.base)): path.read_bytes() for path in [large, *lab.base.glob("tree/**/*")] if path.is_file()} | {"tree/nothing/": b""}
    tab.drag(lab.base / "tree", large)
    tab.sees(f"Uploaded {len(files):,} files", "#transfers")
    check(sorted(s3.names("pics", prefix="team/")) == sorted(f"team/{name}" for name in files), "the names differ")
    for name, content in files.items():
        check(s3.get(f"pics/team/{name}") == content, f"{name} differs")
    check("-" in s3.expect(200, "HEAD", "pics/team/large.bin").headers["etag"], "the large file was not sent in parts")

    tab.click("large.bin")
    tab.sees(f"{large_bytes:,} bytes")
    tab.click("Download")
    check(lab.downloaded() == ("large.bin", files["large.bin"]), "the download differs")
    tab.evaluate("history.back()")
    tab.click("tree")
    tab.enter("#find", "it")
    check(tab.names() == FILE_NAMES[:1], f"the search finds {tab.names()}")
    tab.click(FILE_NAMES[0])
    tab.navigate("location.reload()")
    tab.sees(FILE_NAMES[0], "pre")
    url, content = lab.shared()
    check((url.netloc, content) == (f"{HOST}:{s3.port}", FILE_NAMES[0].encode()) and "X-Amz-Expires=3600" in url.query, f"{url} gives {content}")
    tab.go("/pics/team/tree/pictures/")
    check(tab.wait("document.querySelector('.grid img')?.naturalWidth") == 360, "the gateway has not made the thumbnail")
    tab.click("noise.png")
    check(tab.wait("document.querySelector('.preview img')?.naturalWidth") == 480, "the preview is wrong")

    tab.click("team")
    tab.click("Select tree")
    tab.click("Delete")
    tab.click(f"Delete {len(files) - 1:,} objects")
    tab.sees("Deleted", "#notice")
    check(s3.names("pics") == ["other/secret", "team/large.bin"], f"{s3.names('pics')} remain")
    tab.go("/pics/other/secret")
    tab.sees("Your key may not do this")
    tab.click("Buckets")
    tab.click("New bucket")
    tab.enter("dialog input", "more")
    tab.sees("Your key may not do this", "dialog")
    tab.press("Escape")
    check(tab.evaluate("document.cookie + localStorage.length") == "0", "something outlives the tab")
    tab.navigate("document.getElementById('sign-out').click()")
    tab.sees("Sign in")
    check(tab.evaluate("sessionStorage.length") == 0, "the key remains")


def brief(lab, random):
    tasks(lab, random, ROOT / "Sources/S3/Console", 9_000_000)


def http(lab, random):
    tasks(lab, random, ROOT / "Sources", 200_000_000)


def https(lab, random):
    tasks(lab, random, ROOT / "Sources", 200_000_000, is_secure=True)


def console_url(s3, path, **parameters):
    """Signs a URL as anyone with a key can for the console's port."""
    fields = dict(sorted((claim() | {"X-Amz-Expires": 600, "X-Amz-SignedHeaders": "host"} | parameters).items()))
    query = urlencode(fields, quote_via=quote)
    request = "\n".join(["GET", path, query, "host:console\n", "host", "UNSIGNED-PAYLOAD"])
    return f"{path}?{query}&X-Amz-Signature={s3.sign(fields['X-Amz-Date'], [sha256(request.encode())])}"


def origin(lab, _):
    # With this domain, the console's host would name the bucket `files`.
    tab, s3 = lab.open("-domainName=test")
    pages = {"page.html": ("text/html", SCRIPT), "page.svg": ("image/svg+xml", f'<svg xmlns="http://www.w3.org/2000/svg">{SCRIPT}</svg>')}
    inert = {"response-content-type": "application/octet-stream", "response-content-disposition": "attachment", "response-cache-control": "no-store"}
    tab.sign_in("team")
    for name, (kind, content) in pages.items():
        path = f"/pics/team/public/{name}"
        s3.put(path[1:], content.encode(), headers={"content-type": kind, "cache-control": "public, max-age=600", "x-amz-meta-note": SCRIPT})
        tab.go(path)
        check(tab.text("pre") == content and SCRIPT in tab.text("dl"), f"{name} is not shown as source")
        tab.evaluate(f"location.href = {json.dumps(console_url(s3, path, **inert))}")
        check(lab.downloaded()[1] == content.encode(), f"{name} is not downloaded")
        for target in (path, f"{path}?{urlencode(inert)}", signed_url(lab.console, "GET", path), console_url(s3, path),
                       console_url(s3, path, **inert | {"response-content-type": kind}), console_url(s3, "/pics", cors="", **inert)):
            check(lab.console.fetch("GET", target).status == 404, f"the console's port serves {target}")
        tab.open(lab.origin + console_url(s3, path))
        tab.sees("serves only the web console", "body")
        # The browser's own style for plain text violates the policy.
        tab.errors.clear()
        tab.open(lab.origin)
    check(tab.evaluate("localStorage.length") == 0, "a stored script has run")
    policy = lab.console.fetch("GET", "/").headers["content-security-policy"]
    check("default-src 'none'" in policy and "unsafe" not in policy, f"the policy is {policy}")
    s3.put("pics/team/public/frame.html", f'{SCRIPT}<iframe src="{lab.origin}/"></iframe>'.encode(), headers={"content-type": "text/html"})
    tab.open(f"http://{LOOPBACK}:{s3.port}/pics/team/public/frame.html")
    check(tab.evaluate("localStorage.ran") == "1", "the script would not run anywhere")
    check("frame-ancestors" in str(tab.errors), f"the console can be framed: {tab.errors}")


def names(lab, _):
    tab, s3 = lab.open("-console.endpoint=https://s3.example.test")
    shown = {name: name for name in [*FILE_NAMES, "..", ".", "%2e%2e", "back\\slash", " blank ", "&amp;<Key>"]}
    shown |= {"a\x01\r\nb": r"a\u{1}\u{d}\u{a}b", "x\u202etxt.exe": r"x\u{202e}txt.exe"}
    for name in shown:
        s3.put(f"pics/team/{name}/{name}", name.encode())
    s3.put("pics/team//x"), s3.put("pics/..", b"top")
    tab.sign_in("team")
    tab.go("/pics/team/")
    check(sorted(tab.names()) == sorted([*shown.values(), "(no name)"]), f"the folders are {tab.names()}")
    for name, text in shown.items():
        tab.click(text)
        check(tab.names() == [text], f"{name!r} has {tab.names()}")
        tab.evaluate("document.querySelector('.entries a').click()")
        check(tab.wait("document.querySelector('pre')?.textContent") == name, f"{name!r} has a wrong preview")
        tab.click("Download")
        url, content = lab.shared()
        check(lab.downloaded()[1] == content == name.encode() and url[:2] == ("https", "s3.example.test"), f"{name!r} is not served by {url}")
        tab.click("team")
    tab.go("/pics/team/../")
    (lab.base / "chosen").mkdir()
    (lab.base / "chosen/new").write_text("new"), (lab.base / "chosen/a\\b").write_text("odd")
    for field, path in ("#files", "chosen/new"), ("#tree", "chosen"):
        tab.choose(field, lab.base / path)
        tab.sees(Path(path).name, ".entries")
    check(s3.get("pics/team/../new") == s3.get("pics/team/../chosen/new") == b"new", "an upload has left its folder")
    check((found := s3.names("pics", prefix="team/../chosen/a")) == ["team/../chosen/a\\b"], f"a file with a backslash is stored as {found}")
    tab.click("team")
    tab.click("Select all on this page")
    tab.click("Delete")
    tab.click(f"Delete {len(shown) + 4} objects")
    tab.sees("This folder is empty")
    check(s3.names("pics") == [".."], f"{s3.names('pics')} remain")
    tab.navigate("document.getElementById('sign-out').click()")
    tab.sign_in("admin")
    tab.go("/pics/..")
    tab.sees("top", "pre")


def failures(lab, random):
    tab, s3 = lab.open()
    (large := lab.base / "large").write_bytes(content := random.randbytes(20 * MIB))
    (small := lab.base / "small").write_text("new")

    def unfinished():
        return s3.expect(200, "GET", "pics", query={"uploads": ""}).all("Upload", "Key")

    def begin():
        tab.throttle(MIB)
        tab.drag(large)
        tab.wait("/ [1-9]\\d* %/.test(' ' + document.querySelector('.running small')?.innerText)")

    tab.evaluate("Date.now = (now => () => now() + 7200e3)(Date.now)")
    tab.sign_in("team")
    tab.go("/pics/team/")
    begin()
    tab.click("Cancel large")
    tab.sees("1 cancelled", "#transfers")
    check(s3.names("pics") == unfinished() == [], "a cancelled upload has left something")
    begin()
    lab.node_of_gateway.kill()
    tab.throttle()
    tab.sees("trying again", "#transfers")
    lab.node_of_gateway.start()
    tab.sees("Uploaded 1 file", "#transfers")
    check(s3.get("pics/team/large") == content, "the repeated upload differs")

    s3.put("pics/team/small", b"old"), s3.put("pics/team/large", b"old")
    for choice, expected in ("Keep existing", [b"old", b"old"]), ("Replace 2 objects", [b"new", content]):
        tab.drag(small, large)
        tab.sees("2 exist already", "#transfers")
        tab.click(choice)
        tab.sees("2 kept" if choice == "Keep existing" else "Uploaded 2 files", "#transfers")
        check([s3.get("pics/team/small"), s3.get("pics/team/large")] == expected, f"{choice} has another result")

    # The page gets this in place of the response to a completion.
    late = "  \n<Error><Code>InsufficientStorage</Code><Message>general</Message><Hint>add a &lt;disk&gt;</Hint></Error>"
    tab.evaluate(f"""{{
        const {{ send }} = XMLHttpRequest.prototype;
        XMLHttpRequest.prototype.send = function (body) {{
            if (!String(body).startsWith("<Complete")) return send.call(this, body);
            XMLHttpRequest.prototype.send = send;
            Object.defineProperties(this, {{ status: {{ value: 200 }}, response: {{ value: new TextEncoder().encode({json.dumps(late)}) }} }});
            this.onloadend();
        }};
    }}""")
    tab.go("/pics/team/late/")
    tab.drag(large)
    tab.sees("Details: add a <disk>", "#transfers")
    check(s3.names("pics", prefix="team/late") == unfinished() == [], "a failed upload has left something")
    tab.click("Try again")
    tab.sees("Uploaded 1 file", "#transfers")
    check(s3.get("pics/team/late/large") == content, "the second attempt differs")

    (medium := lab.base / "medium").write_bytes(content[:7 * MIB])
    tab.go("/pics/other/")
    tab.drag(medium)
    tab.sees("Your key may not do this", "#transfers")
    tab.click("Close")
    lab.run("collection set -quota=1MB s3_pics")
    lab.wait("the quota", lambda: s3.send("PUT", "pics/more", b"x").result == "QuotaExceeded")
    tab.go("/pics/team/")
    tab.drag(medium)
    tab.sees("has reached its quota", "#transfers")
    lab.node_of_gateway.kill()
    tab.click("late")
    tab.sees("The server does not respond")


def admin(lab, _):
    tab, s3 = lab.open()
    tab.resize(360, 700)

    def use(label, key="Enter"):
        """Moves the focus to a control, and presses a key."""
        for _ in range(40):
            if tab.evaluate("document.activeElement.ariaLabel ?? document.activeElement.textContent") == label and tab.evaluate("document.activeElement.tabIndex") == 0:
                tab.press(key)
                tab.settle()
                check(tab.evaluate("document.documentElement.scrollWidth") <= 360, f"the page is too wide after {label}")
                return
            tab.press("Tab")
        check(False, f"the keyboard does not reach {label} in {tab.text('body')}")

    def type_in(text):
        tab.call("Input.insertText", text=text)
        tab.press("Enter")
        tab.sees(text, "h1")

    tab.sign_in("admin")
    use("New bucket")
    type_in(bucket := "b" * 63)
    use("New folder")
    type_in("f" * 200)
    check(s3.names(bucket) == ["f" * 200 + "/"], "the folder is missing")
    use(bucket)
    use("Select " + "f" * 200, " ")
    use("Delete")
    tab.sees("This deletes 1 object", "dialog")
    use("Delete 1 object")
    tab.sees("This bucket is empty")
    use("Delete the bucket")
    use("Delete")
    tab.sees("New bucket")
    s3.expect("NoSuchBucket", "GET", bucket)


def large(lab, _):
    opening = """new Promise(done => {
        performance.clearResourceTimings();
        const began = performance.now();
        const requests = () => performance.getEntriesByType("resource").filter(one => one.name.includes("/many")).length;
        new MutationObserver(() => requestAnimationFrame(() => setTimeout(() => done([performance.now() - began, requests()]))))
            .observe(document.querySelector("main"), { childList: true });
        location.hash = "/many/";
    })"""
    tabs, times = {}, {1000: [], 100_000: []}
    with ExitStack() as stack:
        for count in times:
            own = stack.enter_context(closing(Lab(lab.weed, lab.base / str(count), lab.timeout)))
            own.start(0, flags=["-defaultReplication=001"])
            servers = [own.new_server(), own.new_server()]
            write_bucket(servers[0].directory, count)
            shutil.copytree(servers[0].directory, servers[1].directory, dirs_exist_ok=True)
            own.join(*servers)
            tabs[count], s3 = own.open()
            own.wait("the bucket", lambda s3=s3: s3.get("many"))
            tabs[count].sign_in("admin")
        # The two take turns, so that a busy machine slows both.
        for count, tab in [*tabs.items()] * 21:
            tab.go("/")
            took, requests = tab.call("Runtime.evaluate", awaitPromise=True, returnByValue=True, expression=opening)["result"]["value"]
            check(requests == 1, f"the folder takes {requests} requests")
            times[count].append(took)
        for count, tab in tabs.items():
            say(f"a folder of {count} objects opens in {statistics.median(times[count]):.0f} ms")
            for label, first in ("Next", 200), ("Next", 400), ("Previous", 200), ("First", 0):
                tab.click(label)
                check(tab.names() == [f"{number:09}" for number in range(first, first + 200)], f"{label} leads to {tab.names()[:1]}")
            tab.enter("#find", f"{count - 1:09}"[:-1])
            check(len(tab.names()) == 10, f"the search finds {tab.names()}")


def flags(lab, _):
    lab.start(1)
    check("its console is at" not in lab.gateway().log(), "the console runs unasked")
    command = ["s3", f"-ip={LOOPBACK}", lab.master_flag, "-config=s3.json", f"-port={(port := lab.free_port())}"]
    for flag, says in {f"-console.port={port}": "use the same port", "-console.port=70000": "is not a port", "-console.endpoint=s3.test/a": "is not an S3 address",
                       f"-console.port={lab.masters[0].port}": "choose another with -console.port"}.items():
        lab.offline(*command, flag, code=78 if "choose" in says else 2, says=says)


def status(lab, _):
    lab.keys()
    master, volume, port = (lab.free_port() for _ in range(3))
    words = ["server", f"-ip={LOOPBACK}", f"-dir={lab.base}/alone", f"-master.port={master}", f"-volume.port={volume}", "-volume.minFreeSpace=1MiB",
             "-s3", f"-s3.port={port}", f"-s3.config={lab.base}/s3.json"]
    lab.masters = [Node([lab.weed, *words], lab.base / "alone", master).start()]
    lab.nodes += lab.masters
    s3, counts = S3(port), {"backups": 0, "documents": 1, "photos": 12, "uploads": 2}
    lab.wait("the gateway", lambda: s3.get(""))
    for bucket, count in counts.items():
        s3.put(bucket)
        for number in [*range(count + 1), *range(count)]:
            s3.put(f"{bucket}/{number}", bytes(100_000))
        s3.expect(204, "DELETE", f"{bucket}/{count}")
    # Neither of these is an object.
    s3.upload("uploads/unfinished", b"part")
    s3.put("photos", b"<CORSConfiguration><CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>", query={"cors": ""})
    lab.run("collection set -quota=5MB s3_photos")
    lab.tab = tab = ConsoleTab()

    def rows():
        tab.open(f"http://{HOST}:{master}/")
        return tab.evaluate("[...document.querySelectorAll('section')[0].querySelectorAll('tbody tr')].map(row => [...row.cells].map(cell => cell.textContent))")

    lab.wait("the numbers of objects", lambda: {row[0]: row[1] for row in rows()} == {bucket: str(count) for bucket, count in counts.items()})
    check(rows()[2] == ["photos", "12", "1.2 MB", "5.0 MB", "not even the loss of a disk"], f"the rows are {rows()}")
    text = tab.text("body")
    check("Bucket uploads was created." in text and "s3names_" not in text and "bucket=" not in text, f"the page has {text}")
    check(tab.evaluate("document.documentElement.scrollHeight") <= 2 * 800, "the page is longer than two screens")
    tab.evaluate("document.querySelector('nav [href=\"#volumes\"]').click()")
    tab.sees("s3names_", "#volumes")
    s3.put("later")
    tab.sees("later", "#buckets")
    check("s3names_later" in tab.text("#volumes"), "a refresh has folded the section")


def survival(lab, _):
    s3 = lab.begin(servers=2)
    s3.put("pics/a", b"a")
    for text in "the loss of 1 server, but not of a machine", "not even the loss of a disk", "a part is unreachable":
        lab.wait(text, lambda text=text: text in lab.request(lab.leader().port, "/").body.decode().partition('data-label="Survives">')[2].partition("</td>")[0])
        if lab.servers:
            lab.stop(lab.servers[0])
    page = lab.request(lab.leader().port, "/").body.decode()
    check("at least" in page.partition('data-label="Size"')[2].partition("</td>")[0] and "namesUnavailable" not in page, "the page misstates an unreachable bucket")


def slashes(lab, _):
    tab, s3 = lab.open("-dropLeadingSlashes")
    exact = S3(lab.gateway().port)
    exact.put("pics//x"), exact.put("pics/kept"), exact.put("pics/m/", b"content")
    tab.sign_in("admin")
    tab.go("/pics//")
    tab.sees("cannot reach names that begin with a slash")
    tab.go("/pics/")
    tab.click("New folder")
    tab.enter("dialog input", "m")
    tab.wait("location.hash.endsWith('/m/')")
    check(s3.get("pics/m/") == b"content", "a new folder has replaced an object")


if __name__ == "__main__":
    run_scenarios("s3-console", __doc__, [brief, http, https, origin, names, failures, admin, large, flags, status, survival, slashes], Lab)
