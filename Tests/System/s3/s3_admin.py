#!/usr/bin/env python3
"""Checks that an operator can manage buckets and keys by their names.

    keys         a gateway follows `weed key`, which keeps the file's mode, link, variables and other fields
    key_file     the key file is found as the server finds it, and commands that run at once lose no key
    revocation   a command that revokes a key fails until every gateway refuses it, and names those that do not
    doubts       a gateway that cannot say fails such a command, and the lack of a cluster does not
    settings     quota, public reading and inherited settings, as `weed bucket set`, `create` and `info` see them
    replication  status counts a bucket by its data, and its advice brings a new replication to that data
    hints        each kind of command that takes a collection says that it was given a bucket
    generations  `weed export -generation` reads objects and files as they were, and reports damage
    one_line     a server with -s3.buckets has its buckets when its S3 port opens

The binary is WEED_BINARY. The servers use free ports on loopback.
"""

import json
import os
import re
import signal
import subprocess
import sys
from pathlib import Path
from unittest.mock import patch

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
from cells import check
from harness import LOOPBACK
from ledger import follow, printed_commands
from local_cluster import Node, run_scenarios
from remedy_table import follows
from s3_client import AWS_VARIABLES, S3, GatewayCluster
from skips import skip

MIB = 1 << 20


class Lab(GatewayCluster):
    def key(self, port, *words):
        """Runs a command that prints a key, and returns a client with that key."""
        done = self.outcome("key", *words)
        match = re.fullmatch(r"export AWS_ACCESS_KEY_ID=(\S+)\nexport AWS_SECRET_ACCESS_KEY=(\S+)\n", done.stdout)
        check(match and match[2] not in done.stderr, f"{words}: {done.stdout}{done.stderr}")
        return S3(port, match[1], match[2])

    def info(self, bucket):
        return json.loads(self.run("bucket info -o=json", bucket))

    def remedy(self, title):
        troubles = self.wait(title, lambda: [one for one in self.ask("/cluster/report")["troubles"] if title in one["title"]])
        return printed_commands(troubles[0]["remedy"])[0]


def keys(lab, _):
    lab.start(1)
    real = lab.base / "real.json"
    before = '\ufeff{"identities": [\r\n\t{"name": "admin", "team": 1.0, "credentials": [{"accessKey": "admin", "secretKey": "${SECRET}"}], "actions": ["Admin"]}\r\n]}'.encode()
    real.write_bytes(before), real.chmod(0o640), (lab.base / "s3.json").symlink_to(real)
    with patch.dict(os.environ, SECRET="admin-secret"):
        admin = S3(lab.gateway().port)
    admin.put("shop"), admin.put("wiki")
    lab.offline("key", "create", "shop", "-bucket=shop", "-dryRun", says="would be created")
    for flags in [], ["-bucket="], ["-readOnly"], ["-bucket=shop", "-actions=Fly"], ["-bucket=shop", "-endpoint=a:1"]:
        lab.offline("key", "create", "shop", *flags, code=2)
    check(real.read_bytes() == before, "a dry run or a refusal has changed the file")
    shop, reader = lab.key(admin.port, "create", "shop", "-bucket=shop"), lab.key(admin.port, "add", "reader", "--bucket", "shop", "--read-only")
    lab.wait("the keys", lambda: shop.put("shop/a", b"a") and reader.get("shop/a"))
    shop.expect("AccessDenied", "PUT", "wiki/a"), reader.expect("AccessDenied", "PUT", "shop/a")
    for listing in lab.offline("key", "list"), lab.offline("key", "list", "-o=json"):
        check(shop.key in listing and "Write:shop" in listing and shop.secret not in listing and "SECRET" not in listing, listing)
    lab.offline("key", "rotate", "admin", code=1, says="change SECRET there")
    new_shop, new_reader = lab.key(admin.port, "rotate", "shop"), lab.key(admin.port, "rotate", "reader", "-grace=1h")
    new_shop.put("shop/a", b"b"), new_reader.get("shop/a")
    shop.expect("InvalidAccessKeyId", "GET", "shop/a"), reader.get("shop/a")
    lab.offline("key", "delete", "shop"), lab.offline("key", "delete", "reader")
    for one in new_shop, reader, new_reader:
        one.expect("InvalidAccessKeyId", "GET", "shop/a")
    lab.offline("key", "create", "typo", "-bucket=shpo", says="no bucket shpo, but one named shop")
    check("no bucket" not in lab.offline("key", "create", "right", "-bucket=shop,wi*"), "a bucket that exists draws a warning")
    lab.offline("key", "delete", "typo", "-master=none"), lab.offline("key", "delete", "right", "-master=none")
    lab.offline("key", "delete", "admin", code=1, says="create another key first")
    check(real.read_bytes() == before and real.stat().st_mode & 0o777 == 0o640 and (lab.base / "s3.json").is_symlink(), "the file is not as it was")


def key_file(lab, _):
    (lab.base / "etc").mkdir(parents=True)
    path = lab.base / "etc/keys.json"
    (lab.base / "none.toml").write_text("")
    lab.offline("key", "list", "-options=none.toml", code=2, says="-config=<file>")
    commands = [lab.spawn("key", "create", f"app{number}", "-admin", f"-config={path}") for number in range(8)]
    for command in commands:
        lab.finish(command)
    check(path.stat().st_mode & 0o777 == 0o600 and os.listdir(path.parent) == ["keys.json"], "others can read the new file, or a copy is left")
    lab.keys()
    (lab.base / "one.toml").write_text(f's3 = true\n"s3.config" = "{path}"\n[volume]\nmax = 0\n')
    (lab.base / "cluster.toml").write_text(f'[s3]\nconfig = "{path}"\n')
    for flags, variables in (["-options=one.toml"], {}), (["-options=cluster.toml"], {}), ([f"-s3.config={path}"], {}), ([], {"WEED_S3_CONFIG": str(path)}):
        with patch.dict(os.environ, variables):
            names = sorted(key["name"] for key in json.loads(lab.outcome("key", "list", "-o=json", *flags).stdout))
        check(names == [f"app{number}" for number in range(8)], f"{flags} {variables}: {names}")


def revocation(lab, _):
    lab.start(1), lab.keys(shop=["Admin"], wiki=["Admin"], blog=["Admin"])
    own, copy = lab.base / "s3.json", lab.base / "copy.json"
    copy.write_bytes(own.read_bytes())
    first, second = lab.gateway(), lab.gateway(f"-config={copy}")

    def statuses(*key):
        return [S3(node.port, *key).send("GET", "").status for node in (first, second)]
    told = lab.offline("key", "delete", "shop", code=1, says=f"{second.address} still accepts")
    check(first.address not in told and statuses("shop") == [403, 200], told)
    lab.offline("key", "delete", "shop", f"-config={copy}", says="confirmed")
    check(statuses("shop") == [403, 403], "the deleted key works")
    lab.offline("key", "delete", "shop", says="already deleted"), lab.offline("key", "delete", "shpo", code=1, says="no key shpo")

    rotated = lab.outcome("key", "rotate", "wiki", "-o=json")
    check(rotated.returncode == 1 and second.address in rotated.stderr, rotated.stderr)
    copy.write_bytes(own.read_bytes())
    again, new = lab.outcome("key", "rotate", "wiki", "-o=json"), json.loads(rotated.stdout)
    check(again.returncode == 0 and again.stdout == rotated.stdout, f"the repetition is no check: {again.stderr}")
    check(statuses("wiki") == [403, 403] and statuses(new["accessKey"], new["secretKey"]) == [200, 200], "the rotation is incomplete")

    # The second gateway keeps its keys while its file is invalid, but not for an unfilled variable.
    copy.write_text("{")
    lab.offline("key", "disable", "blog", code=1, says=f"{second.address} still accepts the key: it cannot load")
    copy.write_text(own.read_text().replace("admin-secret", "$(SECRET)"))
    lab.offline("key", "disable", "blog"), lab.run("status", code=1, says="filled in")
    check(statuses("blog") == [403, 403] and statuses("admin", "$(SECRET)") == [403, 403], "a disabled key or an unfilled variable works")
    lab.offline("key", "enable", "blog", says=f"{second.address} does not accept")
    check(statuses("blog") == [200, 403] and not list(lab.base.glob("*.unconfirmed")), "the key is not enabled, or a record is left")


def doubts(lab, _):
    lab.start(1), lab.keys(**{name: ["Admin"] for name in ("shop", "wiki", "blog", "news")})
    # A namespace of its own keeps this command from whatever has the default port.
    if subprocess.run(["unshare", "-rn", "true"], capture_output=True, check=False).returncode:
        skip("a key command without a cluster", "no network namespace")
    else:
        alone = subprocess.run(["unshare", "-rn", lab.weed, "key", "delete", "news"], cwd=lab.base, capture_output=True, text=True, timeout=5, check=False)
        check(alone.returncode == 0 and "no gateway was asked" in alone.stderr, alone.stderr)
    lab.run("key delete blog", says="no gateway was asked")
    with patch.dict(os.environ, AWS_ACCESS_KEY_ID="shop", AWS_SECRET_ACCESS_KEY="<your-secret>"):
        lab.offline("config", "s3", code=78, says="AWS_SECRET_ACCESS_KEY has a variable or an example")
    with patch.dict(os.environ, AWS_ACCESS_KEY_ID="shop", AWS_SECRET_ACCESS_KEY="shop-secret"):
        gateway = lab.gateway("-config=")
    lab.wait("its report", lambda: lab.ask("/cluster/report").get("gateways"))
    for _ in range(2):
        lab.run("key delete shop", code=1, says=f"{gateway.address} still accepts the key: it has its key from")
    os.kill(gateway.pid, signal.SIGSTOP)
    lab.run("key disable wiki", code=1, says=f"{gateway.address} has not answered")
    (forget,) = printed_commands(lab.run("key disable wiki", code=1, says=f"{gateway.address} does not report"))
    gateway.kill(), follow(lab, forget), lab.run("key disable wiki"), lab.run("key delete shop")
    lab.offline("key", "delete", "wiki", f"-master={LOOPBACK}:{lab.free_port()}", code=1, says="cannot be asked")


@follows("bucket set")
def settings(lab, random):
    s3 = lab.begin()
    everyone = S3(s3.port, key=None)
    lab.run("bucket set absent -quota=1MB", code=1, says="no bucket absent"), lab.run("bucket info absent", code=1, says="no bucket absent")
    lab.run("bucket create shop -replication=001", code=1), lab.run("bucket create shop -quota=1MB -public -dryRun", says="would become public")
    check(not lab.ask("/col/rules")["rules"] and not lab.volumes("s3names_shop"), "a refusal or a dry run has left something")
    lab.run("collection set s3_* -encodeAfter=30d"), lab.run("bucket set pics -encodeAfter=none", code=1, says="follow the rule")
    lab.run("bucket create shop -quota=1MB -public")
    s3.put("shop/large", data := random.randbytes(2 * MIB))
    check(everyone.get("shop/large") == data, "the public object differs")
    everyone.expect("AccessDenied", "GET", "shop"), everyone.expect("AccessDenied", "PUT", "shop/a")
    lab.wait("the quota", lambda: s3.expect("QuotaExceeded", "PUT", "shop/more", b"x"))
    info = lab.wait("the use", lambda: (found := lab.info("shop"))["overQuota"] and found["diskBytes"] > 2 * MIB and found)
    check(info["bytes"] == 2 * MIB + info["objects"] - 1 and info["public"] and info["survives"]["servers"] == 0, str(info))
    check(info["settings"]["quotaBytes"] == 10**6 and info["settings"]["encodeAfterSeconds"] == 30 * 86400, f"the pattern's setting is lost: {info}")
    follow(lab, lab.remedy("1 bucket has reached the quota"), {"<size>": "1GB"})
    lab.wait("the higher quota", lambda: s3.put("shop/more", b"x"))
    s3.upload("shop/abandoned", b"a"), s3.upload("shop/abandoned", b"b")
    lab.run("bucket info shop", says="2 multipart uploads")
    # Each request puts the policy into the gateway's cache just before it changes.
    everyone.get("shop/more"), lab.run("bucket set shop -public=false"), everyone.expect("AccessDenied", "GET", "shop/more")
    lab.run("bucket set shop -public"), everyone.get("shop/more")


@follows("bucket set")
def replication(lab, _):
    s3 = lab.begin()
    s3.put("pics/a", b"a"), lab.add(2), lab.run("collection set s3_* -replication=001")
    lab.wait("three replicas of the names", lambda: len(lab.members(lab.volumes("s3names_")[0])) == 3), lab.healthy()
    lab.run("status", says="Cluster is healthy: 1 bucket has one copy.")
    check(lab.info("pics")["survives"]["servers"] == 0, "the names count as protection")
    command = lab.remedy("older data with fewer copies")
    follow(lab, command, code=1, says="pass -yes")
    check(len(lab.ask("/col/rules")["rules"]) == 1, "the rule has changed without a confirmation")
    follow(lab, command + " -yes"), lab.healthy()
    check("older data" not in lab.run("status", says="Cluster is healthy: 1 bucket has 2 copies."), "the note stays")
    check(lab.info("pics")["survives"]["servers"] == 1, "the data has one copy")
    first, second = lab.members(lab.volumes("s3_")[0])
    lab.stop(first)
    check(s3.get("pics/a") == b"a", "the object is lost")
    lab.wait("the report", lambda: lab.run("status", code=1, says="1 bucket is lacking copies: pics"))
    lab.run("bucket set pics -replication=000 -yes", code=1, says="could not get the replication")
    check(lab.row(lab.volumes("s3_")[0])["replication"] == "001", "-yes has given up an absent replica")
    lab.stop(second)
    lab.wait("the report", lambda: lab.run("status", code=1, says="unreadable: pics"))


def hints(lab, _):
    s3 = lab.begin()
    s3.put("pics/a", b"a"), lab.run("backup -dir=backup")
    data = f"-dir={lab.servers[0].directory}"
    lab.run("collection set pics -quota=1MB", code=1, says="weed bucket set pics -quota=1MB")
    check(not lab.ask("/col/rules")["rules"], "the refused rule is stored")
    lab.run("collection set pic* -quota=1MB", says="does not apply to bucket pics"), lab.run("collection rules", says="s3_pics")
    for command in ("volume list", "volume vacuum", "volume verify", "volume replication 001", "volume encode", "volume mark -readonly", "volume grow -dryRun",
                    "export", "backup -dir=other", "restore -dir=backup", "upload -dryRun s3.json"):
        lab.run(command, "-collection", "pics", code=None, says="pics is a bucket, whose collection is s3_pics")
    lab.run("collection delete -yes pics", code=1, says="s3_pics")
    for command in ["export", data], ["index", "stats", data], ["backup", "verify", "-dir=backup"], ["compare", "backup", lab.servers[0].directory]:
        lab.offline(*command, "-collection=pics", code=None, says="pics is a bucket")
    check("is a bucket" not in lab.run("volume list -collection=other") + lab.run("volume list -collection=s3_pics"), "a collection is called a bucket")
    lab.run("bucket info s3_pics", code=2, says="did you mean pics?"), lab.run("collection set pics -quota=1MB -force", says="s3_pics")


def generations(lab, random):
    s3 = lab.begin()
    (lab.base / "file").write_bytes(large := random.randbytes(2 * MIB + 1))
    fid = json.loads(lab.run("upload -collection=files -maxMB=1 file"))[0]["fid"]
    states = [{"page": b"first", "gone": b"gone"}, {"page": b"second", "new": b"new"}, {"page": b"third", "new": b"new"}]
    for number, state in enumerate(states, 1):
        for name, body in state.items():
            s3.put(f"pics/{name}", body)
        if number == 2:
            s3.expect(204, "DELETE", "pics/gone"), lab.run("delete", fid)
        if number == 3:
            lab.vacuumed_bytes()
        lab.run("backup -dir=backup")
    lab.close()

    def export(number, *flags, **expected):
        lab.offline("export", "-dir=backup", f"-generation={number}", f"-o={(out := lab.base / str(random.random()))}/", *flags, **expected)
        return {path.name: path.read_bytes() for path in out.rglob("*") if path.is_file()}
    for number, state in enumerate(states, 1):
        check(export(number, "-bucket=pics") == state, f"generation {number} differs")
        files = export(number, "-collection=files", "-skipChunks", "-fileNameFormat={{.Name}}")
        check(files == ({"file": large} if number == 1 else {}), f"generation {number} has the files {list(files)}")
    export(4, "-bucket=pics", code=1, says="no generation 4"), export(1, "-bucket=absent", code=1)
    for path in (lab.base / "backup/generations/volumes").glob("*/*.dat"):
        if b"gone" in (content := path.read_bytes()) and b"page" in content:
            os.truncate(path, content.index(b"new") // 8 * 8)
    export(2, "-bucket=pics", code=1)


def one_line(lab, _):
    lab.base.mkdir(parents=True, exist_ok=True)
    master, volume, port = (lab.free_port() for _ in range(3))
    words = [lab.weed, "server", f"-dir={lab.base}/data", f"-ip={LOOPBACK}", f"-master.port={master}", f"-volume.port={volume}", "-s3", f"-s3.port={port}"]
    s3 = S3(port)
    with patch.dict(os.environ, AWS_VARIABLES):
        lab.offline(*words[1:], "-s3.buckets=shop,Wiki", code=2, says="Wiki")
        for start, flag in enumerate(["-s3.buckets=shop,wiki", "-s3.buckets=new, shop"]):
            lab.nodes.append(node := Node([*words, flag], lab.base / f"data{start}", master).start())
            lab.wait("the S3 port", lambda: s3.send("GET", "healthz"))
            s3.put(f"shop/{start}", b"x"), s3.put("new/a" if start else "wiki/a", b"x")
            lab.wait("the report", lambda node=node: f"try it: aws --endpoint-url http://{LOOPBACK}:{port}" in node.log())
            check("/submit" not in node.log() and s3.get("shop/0") == b"x", node.log())
            node.terminate()


if __name__ == "__main__":
    run_scenarios("s3_admin", __doc__, [keys, key_file, revocation, doubts, settings, replication, hints, generations, one_line], Lab)
