#!/usr/bin/env python3
"""Runs each S3 client that docs/s3.md calls tested, with the settings in its table, and the page's Python examples.

    aws, boto3, rclone, restic, mc   store a tree, which another client then compares; read it back; and delete it
    protected                        restic works with the page's key that cannot destroy
    examples                         the URLs that the examples make upload an image, and get its thumbnail

boto3 is installed under .build-s3-clients. Debian lacks MinIO's `mc`, which conda-forge has as `minio-client`.
The binary is WEED_BINARY. The servers use free ports on loopback.
"""

import json
import os
import re
import shutil
import struct
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
import python_tools
from cells import check
from harness import LOOPBACK
from local_cluster import run_scenarios
from noise_png import noise_png
from s3_client import AWS_VARIABLES, S3, GatewayCluster
from skips import skip

MANUAL = (ROOT / "docs/s3.md").read_text()
# The first code in each row of the table is the client's settings.
SETTINGS = dict(re.findall(r"(?m)^\| `?(\w+)`? \| `(.*?)`", MANUAL.split("\n## Clients\n")[1].split("\n## ")[0]))
LARGE = "large.bin"


class Lab(GatewayCluster):
    def prepare(self, random):
        """Starts a gateway with the bucket `photos`, and writes a tree of real and of awkward files."""
        self.s3 = self.begin()
        self.s3.put("photos")
        self.source = Path(shutil.copytree(ROOT / "docs", self.base / "source"))
        self.back = self.base / "back"
        awkward = {"empty": b"", "a b+c&d%20e=f~,(日本).txt": b"awkward", LARGE: random.randbytes(21_000_003)}
        for name, content in awkward.items():
            (self.source / name).write_bytes(content)
        self.files = tree(self.source)

    def here(self, text):
        """Returns a text of the manual with this gateway's address and key."""
        return text.replace("127.0.0.1:8333", f"{LOOPBACK}:{self.s3.port}").replace("<key>:<secret>", f"{self.s3.key}:{self.s3.secret}")

    def program_output(self, *words, **variables):
        """Runs a client without the settings of whoever runs this check."""
        environment = {"PATH": os.environ["PATH"], "HOME": str(self.base), **AWS_VARIABLES, **variables}
        done = subprocess.run(list(map(str, words)), env=environment, cwd=self.base, capture_output=True, text=True, timeout=300, check=False)
        check(done.returncode == 0, f"{words[:6]}: exit {done.returncode}\n{done.stdout[-1000:]}{done.stderr[-2000:]}")
        return done.stdout

    def round_trip(self, upload, download, delete):
        upload()
        check({key: self.s3.get(f"photos/{key}") for key in self.s3.names("photos")} == self.files, "the bucket differs from the tree")
        check("-" in self.s3.expect(200, "HEAD", f"photos/{LARGE}").headers["ETag"], "the large file was no multipart upload")
        download()
        check(tree(self.back) == self.files, "the download differs from the tree")
        delete()
        check(self.s3.names("photos") == [], "objects are left")


def tree(folder):
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def aws(lab, _):
    def run(*words):
        return lambda: lab.program_output("aws", *lab.here(SETTINGS["aws"]).split(), "s3", *words)
    lab.round_trip(run("sync", lab.source, "s3://photos"), run("sync", "s3://photos", lab.back), run("rm", "--recursive", "s3://photos"))


def boto3(lab, _):
    def run(code):
        start = f"""import boto3, pathlib
s3 = {lab.here(SETTINGS["boto3"])}
keys = [item["Key"] for page in s3.get_paginator("list_objects_v2").paginate(Bucket="photos", MaxKeys=7) for item in page.get("Contents", [])]
"""
        return lambda: lab.program_output(sys.executable, "-c", start + code)
    lab.round_trip(
        run(f"for key in {list(lab.files)}: s3.upload_file('source/' + key, 'photos', key)"),
        run("for key in keys: pathlib.Path('back', key).parent.mkdir(parents=True, exist_ok=True); s3.download_file('photos', key, 'back/' + key)"),
        run("s3.delete_objects(Bucket='photos', Delete={'Objects': [{'Key': key} for key in keys]})"))


def rclone(lab, _):
    def run(*words):
        # By default, rclone makes multipart uploads only from 200 MiB.
        return lambda: lab.program_output("rclone", *lab.here(SETTINGS["rclone"]).split(), "--s3-upload-cutoff=8M", *words)
    lab.round_trip(run("sync", lab.source, ":s3:photos"), run("sync", ":s3:photos", lab.back), run("delete", ":s3:photos"))


def restic(lab, _):
    def run(*words):
        lab.program_output("restic", lab.here(SETTINGS["restic"]), *words, RESTIC_PASSWORD="test")
    run("init"), run("backup", "source")
    (lab.source / LARGE).unlink()
    run("backup", "source"), run("forget", "--keep-last=1", "--prune"), run("check", "--read-data"), run("restore", "latest", "--target=back")
    check(tree(lab.back / "source") == tree(lab.source), "the restored tree differs")
    check(sum(len(lab.s3.get(f"backups/{key}")) for key in lab.s3.names("backups")) < len(lab.files[LARGE]), "the pruned data is still stored")


def protected(lab, _):
    actions = json.loads(re.search(r'\["Create:.*\]', (ROOT / "docs/operations/keys.md").read_text())[0])
    lab.keys(job=actions), lab.s3.put("backups")
    job = S3(lab.s3.port, "job")
    lab.wait("the new key", lambda: job.names("backups") == [])

    def run(*words):
        lab.program_output("restic", lab.here(SETTINGS["restic"]), *words, RESTIC_PASSWORD="test", AWS_ACCESS_KEY_ID="job", AWS_SECRET_ACCESS_KEY="job-secret")
    run("init"), run("backup", "source"), run("backup", "source")
    for key in job.names("backups"):
        job.expect("AccessDenied", "PUT", f"backups/{key}", b"encrypted by a thief"), job.expect("AccessDenied", "DELETE", f"backups/{key}")
    run("check", "--read-data"), run("restore", "latest", "--target=back")
    check(tree(lab.back / "source") == lab.files, "the restored tree differs")


def mc(lab, _):
    # Midnight Commander has the same name.
    if not shutil.which("mc") or "MinIO" not in lab.program_output("mc", "--version"):
        return skip("MinIO's mc", "it is not on the path")

    def run(*words):
        name, value = lab.here(SETTINGS["mc"]).split("=", 1)
        return lambda: lab.program_output("mc", *words, **{name: value})
    lab.round_trip(run("mirror", lab.source, "weed/photos"), run("mirror", "weed/photos", lab.back), run("rm", "--recursive", "--force", "weed/photos"))
    lab.s3.put("photos/a", b"a", headers={"x-amz-meta-owner": "shop", "content-type": "text/x", "x-amz-tagging": "year=2026"})
    # With two aliases, mc takes the buckets for two servers', and sends the bytes and the tags itself.
    hosts = dict.fromkeys(["MC_HOST_old", "MC_HOST_new"], lab.here(SETTINGS["mc"]).split("=", 1)[1])
    lab.program_output("mc", "mirror", "--preserve", "old/photos", "new/pics", **hosts)
    head = lab.s3.expect(200, "HEAD", "pics/a").headers
    check([head[name] for name in ("x-amz-meta-owner", "content-type", "x-amz-tagging-count")] == ["shop", "text/x", "1"], f"the mirror has {head}")
    check(lab.program_output("mc", "find", "--tags=year=2026", "--metadata=X-Amz-Meta-Owner=shop", "new/pics", **hosts).split() == ["new/pics/a"], "mc finds nothing")


def examples(lab, random):
    code = lab.here("\n".join(re.findall(r"(?s)```python\n(.*?)```", MANUAL))) + "print(upload)"
    thumbnail, upload = (url.removeprefix(lab.here("http://127.0.0.1:8333")) for url in lab.program_output(sys.executable, "-c", code).split())
    image = noise_png(random, 400, 100)
    # A browser adds the type, for which the manual asks for Signature Version 4.
    check(lab.s3.fetch("PUT", upload, image, {"Content-Type": "image/png"}).status == 200, "the presigned upload is refused")
    reply = lab.s3.fetch("GET", thumbnail)
    check(reply.status == 200 and struct.unpack(">II", reply.body[16:24]) == (200, 50), f"no thumbnail: {reply.status} {reply.body[:200]}")


def prepare(lab, random):
    lab.prepare(random)
    return random


if __name__ == "__main__":
    python_tools.enter("s3-clients", "boto3==1.43.11")
    clients = [aws, boto3, rclone, restic, mc]
    check(set(SETTINGS) == {client.__name__ for client in clients}, f"the manual calls {list(SETTINGS)} tested")
    run_scenarios("s3-clients", __doc__, [*clients, protected, examples], Lab, prepare)
