#!/usr/bin/env python3
"""Resizes images with real servers and the real libvips. The binary is WEED_BINARY."""

import base64
import contextlib
import gzip
import hashlib
import hmac
import io
import json
import math
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
import pillow

pillow.require()
import processes
import profiles
import skips
import unit_filter
from freeze import freeze
from harness import Server, assign, multipart
from local_cluster import Cluster
from pictures import ORIENTATION, blank_png, describe, encode, oriented, quarters
from PIL import Image, ImageCms

BINARY = os.path.abspath(os.environ.get("WEED_BINARY", ROOT / ".build/debug/weed"))
PNG, JPEG = encode(quarters(), "PNG"), encode(quarters(), "JPEG")
SRGB = ImageCms.ImageCmsProfile(ImageCms.createProfile("sRGB")).tobytes()
NOISE = Image.frombytes("RGB", (1500, 1000), os.urandom(4_500_000))


class ServerTest(unittest.TestCase):
    """The tests of a class share one `weed server` with one worker."""

    flags, environment = [], {}

    @classmethod
    def setUpClass(cls):
        cls.base = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="weed-images-")))
        cls.cluster = cls.enterClassContext(contextlib.closing(Cluster(BINARY, cls.base, timeout=60)))
        cls.metrics_port = cls.cluster.free_port()
        flags = ["-volume.images.workers=1", f"-metricsPort={cls.metrics_port}", *cls.flags]
        cls.server = Server(BINARY, f"{cls.base}/data", flags, cls.environment, max_volumes=30)
        cls.addClassCleanup(cls.server.kill)
        cls.start()

    @classmethod
    def start(cls):
        cls.server.start()

    def request(self, method, path, body=None, headers=None, port=None):
        return self.cluster.request(port or self.server.volume_port, "/" + path, method, body, **headers or {})

    def get(self, path, port=None, **headers):
        return self.request("GET", path, None, {name.replace("_", "-"): value for name, value in headers.items()}, port)

    def assign(self, query=""):
        client = self.cluster.client(self.server.master_port)
        self.addCleanup(client.close)
        return assign(client, query=query)[0]

    def store(self, name, data, fid=None, query="", extra=()):
        fid = fid or self.assign()
        answer = self.request("POST", fid + query, *multipart(data, name, extra=extra))
        self.assertEqual(answer.status, 201, answer.body)
        return fid

    def expect(self, path, expected, port=None):
        """`expected` is the body, or its description."""
        answer = self.get(path, port)
        self.assertEqual(answer.status, 200, path)
        if isinstance(expected, bytes):
            self.assertTrue(answer.body == expected, f"{path} is not the stored file")
        else:
            self.assertEqual(describe(answer.body), expected, f"{path}\n{self.server.log()[-600:]}")
            self.assertEqual(answer.headers["content-type"], "image/" + expected.split()[0].lower())
        return answer

    def metric(self, name):
        lines = self.get("metrics", self.metrics_port).body.decode().splitlines()
        return next(float(line.split()[-1]) for line in lines if line.startswith(name + " "))

    def worker(self):
        self.expect(self.store("a.png", PNG) + "?width=32", "PNG 32x24 rgbw")
        return self.cluster.wait("one worker", lambda: len(found := processes.children(self.server.process.pid)) == 1 and found[0])


class Resizing(ServerTest):
    def test_formats_sizes_and_regions(self):
        for kind in ["JPEG", "PNG", "GIF", "WEBP"]:
            data = encode(quarters(), kind)
            fid = self.store("a." + kind, data)
            for query, expected in {
                "width=50": "50x38 rgbw", "width=500&height=40": "500x40 rgbw", "width=90&height=90&mode=fit": "90x67 rgbw",
                "width=31&height=77&mode=fill": "31x77 rgbw", "crop_x1=170&crop_x2=320&crop_y2=240": "150x240 ggww",
                "crop_y1=130&crop_x2=320&crop_y2=230&height=25": "80x25 bwbw",
            }.items():
                self.expect(f"{fid}?{query}", f"{kind} {expected}")
            self.expect(fid + "?width=320", data)
            self.expect(fid + ".webp?width=32", "WEBP 32x24 rgbw")
            self.expect(fid.replace(",", "/") + "/b.Jpg?width=32", "JPEG 32x24 rgbw")
            self.expect(fid + ".bin?width=32", f"{kind} 32x24 rgbw")
            self.expect(self.store("no-extension", data) + "?width=32", f"{kind} 32x24 rgbw")
            nameless = self.assign()
            self.assertEqual(self.request("PUT", nameless, data, {"Content-Type": "application/octet-stream"}).status, 201)
            self.expect(nameless + "?width=32", f"{kind} 32x24 rgbw")

    def test_orientation_is_applied_and_metadata_dropped(self):
        for orientation in range(1, 9):
            fid = self.store("a.jpg", oriented(quarters(), orientation, icc_profile=SRGB))
            self.expect(fid + "?width=90&height=20", "JPEG 90x20 rgbw")
            self.expect(fid + "?width=90&height=20&mode=fill", "JPEG 90x20 rgbw")
            self.expect(fid + "?crop_x1=170&crop_x2=320&crop_y2=240&width=50", "JPEG 50x80 ggww")
        for kind in ["JPEG", "PNG", "WEBP"]:
            body = self.expect(f"{fid}.{kind}?width=40", kind + " 40x30 rgbw").body
            self.assertNotIn(b"somebody", body)
            self.assertFalse(Image.open(io.BytesIO(body)).info.get("icc_profile"), kind)

    def test_unusable_profiles_are_ignored(self):
        self.expect(self.store("a.jpg", encode(quarters(), "JPEG", icc_profile=b"junk" * 50)) + "?width=40", "JPEG 40x30 rgbw")
        self.expect(self.store("a.jpg", encode(quarters().convert("L"), "JPEG", icc_profile=SRGB)) + "?width=40", "JPEG 40x30 kwkw")

    def test_colors_follow_a_matching_profile_only(self):
        def color(image, profile, query, kind="JPEG"):
            body = self.get(self.store("a." + kind, encode(image, kind, icc_profile=profile)) + ".png" + query).body
            return Image.open(io.BytesIO(body)).convert("RGB").getpixel((5, 5))

        samples = [("CMYK", (0, 255, 40, 0), profiles.PALE_PRESS), ("L", 90, profiles.LINEAR_GRAY), ("RGB", (190, 90, 60), profiles.WIDE_GAMUT)]
        for query in ["?width=40", "?width=30&height=10&mode=fill", "?crop_x1=10&crop_x2=200&crop_y2=200&width=20"]:
            for mode, value, profile in samples:
                image = Image.new(mode, (800, 600), value)
                wanted = ImageCms.profileToProfile(image, io.BytesIO(profile), io.BytesIO(SRGB), 1, "RGB").getpixel((5, 5))
                plain = color(image, None, query)
                self.assertGreater(math.dist(plain, wanted), 20, mode)
                self.assertLess(math.dist(color(image, profile, query), wanted), 8, (mode, query))
                for other in [sample[2] for sample in samples if sample[0] != mode]:
                    self.assertLess(math.dist(color(image, other, query), plain), 8, (mode, query))

    def test_a_converted_image_is_named_after_its_format(self):
        fid = self.store("photo.jpg", JPEG)
        self.assertIn('photo.webp', self.get(fid + ".webp?width=40&dl=true").headers["content-disposition"])
        self.assertIn('photo.jpg', self.get(fid + "?width=40").headers["content-disposition"])

    def test_transparency_is_kept_or_becomes_white(self):
        image = quarters().convert("RGBA")
        image.paste((0, 0, 0, 0), (0, 0, 160, 120))
        fid = self.store("a.png", encode(image, "PNG"))
        for kind in ["png", "gif", "webp"]:
            alpha = Image.open(io.BytesIO(self.get(f"{fid}.{kind}?width=40").body)).convert("RGBA").getchannel("A")
            self.assertEqual((alpha.getpixel((3, 3)), alpha.getpixel((36, 26))), (0, 255), kind)
        self.expect(fid + ".jpg?width=40", "JPEG 40x30 wgbw")

    def test_what_cannot_be_resized_is_sent_as_stored(self):
        frames = {"save_all": True, "append_images": [quarters().rotate(180)]}
        self.expect(self.store("a.gif", encode(quarters(), "GIF", **frames)) + "?width=40", "GIF 40x30 rgbw")
        whole = [encode(NOISE.crop((0, 0, 320, 240)), kind) for kind in ["JPEG", "PNG", "GIF", "WEBP"]]
        for data in [encode(quarters(), "WEBP", **frames), encode(quarters(), "TIFF"), b"<svg width='99' height='99'/>",
                     b"", *(data[:len(data) // 2] for data in whole)]:
            fid = self.store("a.png", data)
            for query in ["?width=40", "?crop_x2=300&crop_y2=240"]:
                with self.subTest(data=data[:8], query=query):
                    self.assertEqual(self.expect(fid + query, data).headers["etag"], self.get(fid).headers["etag"])
        self.assertEqual(self.server.log().count(f"image {fid} is left unchanged"), 1)

    def test_large_gzipped_and_chunked_files(self):
        image = quarters(1500, 1000)
        data = encode(image, "PNG", compress_level=0)
        self.expect(self.store("a.png", data) + "?width=30", "PNG 30x20 rgbw")
        for stored, expected in (data, "PNG 30x20 rgbw"), (PNG, "PNG 30x23 rgbw"):
            fid = self.store("a.png", gzip.compress(stored, 1), extra=[("Content-Encoding", "gzip")])
            self.assertEqual(self.get(fid + "?width=30", Accept_Encoding="gzip").body, self.expect(fid + "?width=30", expected).body)
        step = 1_700_000
        chunks = [{"fid": self.store("part", data[at:at + step]), "offset": at, "size": len(data[at:at + step])} for at in range(0, len(data), step)]
        manifest = json.dumps({"name": "a.png", "size": len(data), "chunks": chunks}).encode()
        fid = self.store("manifest", manifest, query="?cm=true")
        self.expect(fid + "?width=30", "PNG 30x20 rgbw")
        self.expect(fid + ".png?width=30&cm=false", manifest)
        self.request("DELETE", chunks[1]["fid"])
        self.assertEqual(self.get(fid + "?width=30").status, 500)

    def test_tags_ranges_and_head_refer_to_the_result(self):
        fid = self.store("a.png", PNG)
        url = fid + "?width=40"
        whole, others = self.get(url), [self.get(path).headers["etag"] for path in [fid, fid + "?width=41", fid + ".gif?width=40"]]
        tag = whole.headers["etag"]
        self.assertEqual(len({tag, *others}), 4)
        head = self.request("HEAD", url).headers
        self.assertEqual((head["etag"], int(head["content-length"])), (tag, len(whole.body)))
        part = self.get(url, Range="bytes=5-20", If_Range=tag)
        self.assertEqual((part.body, part.headers["content-range"]), (whole.body[5:21], f"bytes 5-20/{len(whole.body)}"))
        self.assertEqual(self.get(url, If_None_Match=tag).status, 304)
        self.assertEqual(self.get(url, If_Modified_Since=whole.headers["last-modified"]).status, 304)
        for other in others:
            self.assertEqual(self.get(url, If_None_Match=other, Range="bytes=5-20", If_Range=other).body, whole.body)
            self.assertEqual(self.get(url, If_Match=other).status, 412)
        self.store("a.png", encode(quarters().rotate(180), "PNG"), fid)
        self.assertEqual(describe(self.get(url, If_None_Match=tag).body), "PNG 40x30 wbgr")

    def test_cookie_and_deletion_come_before_the_cache(self):
        fid = self.store("a.png", PNG)
        before = self.metric("weed_image_seconds_count")
        with ThreadPoolExecutor(8) as threads:
            list(threads.map(lambda _: self.expect(fid + "?width=40", "PNG 40x30 rgbw"), range(16)))
        self.assertEqual(self.metric("weed_image_seconds_count"), before + 1)
        self.assertEqual(self.get(fid[:-1] + "01"[fid[-1] == "0"] + "?width=40").status, 404)
        self.request("DELETE", fid)
        self.assertEqual(self.get(fid + "?width=40").status, 404)


class Containment(ServerTest):
    def test_worker_is_confined(self):
        worker = Path(f"/proc/{self.worker()}")
        self.assertEqual((worker / "environ").read_bytes(), b"")
        self.assertEqual(sorted(os.readlink(path).split(":")[0] for path in (worker / "fd").iterdir()), ["/dev/null", "pipe", "pipe"])
        self.assertRegex((worker / "limits").read_text(), r"Max data size +805306368 +805306368(.|\n)*core file size +0 +0")

    def test_limits_of_pixels_and_memory(self):
        worker = self.worker()
        for data, query, reason in [
            (blank_png(20_000), "?width=200", "it has 20000 x 20000 pixels"),
            (blank_png(10_000, deep=True), "?width=200", ""),
            (PNG, "?width=200&height=90000", "the result has 200 x 90000 pixels"),
        ]:
            fid = self.store("a.png", data)
            self.expect(fid + query, data)
            self.assertIn(f"image {fid} is left unchanged: {reason}", self.server.log())
        self.assertEqual(self.worker(), worker)
        self.assertLess(processes.peak_memory(worker), 768 << 20)
        self.assertLess(processes.peak_memory(self.server.process.pid), 256 << 20)

    def interrupt(self, number, result):
        worker, data = self.worker(), blank_png(10_000)
        fid, before = self.store("a.png", data), processes.processor_seconds(worker)
        with ThreadPoolExecutor() as threads:
            pending = threads.submit(self.expect, fid + "?width=200", data)
            deadline = time.monotonic() + 60
            # The growing pauses of the cluster's wait could outlast the work.
            while processes.processor_seconds(worker) <= before + 0.03:
                self.assertLess(time.monotonic(), deadline)
                time.sleep(0.01)
            os.kill(worker, number)
            self.expect(fid, data)
            self.assertEqual(pending.result().headers["cache-control"], "no-store")
        self.assertEqual(self.metric(f'weed_image_requests_total{{result="{result}"}}'), 1)
        self.assertNotEqual(self.worker(), worker)

    def test_killed_worker(self):
        self.interrupt(signal.SIGKILL, "crashed")

    def test_hung_worker(self):
        self.interrupt(signal.SIGSTOP, "timeout")

    def test_worker_ends_with_the_server_and_not_before(self):
        worker = self.worker()
        os.kill(worker, signal.SIGTERM)
        self.assertEqual(self.worker(), worker)
        freeze(worker)
        self.server.kill()
        self.server.start()
        self.cluster.wait("the end of the worker", lambda: not os.path.exists(f"/proc/{worker}") or processes.stat(worker)[0] == "Z")


class SeveralServers(ServerTest):
    """Beside the server that turns uploads, one that only redirects, and one with a replica."""

    flags = ["-volume.images.fix.orientation", "-rack=a"]

    @classmethod
    def start(cls):
        cls.server.start()
        cls.proxy, cls.redirect = cls.cluster.free_port(), cls.cluster.free_port()
        for port, flags in (cls.proxy, ["-rack=b"]), (cls.redirect, ["-readMode=redirect", "-disk=other"]):
            cls.cluster.node("volume", port, f"-mserver=127.0.0.1:{cls.server.master_port}", *flags).start()

    def setUp(self):
        self.cluster.wait("both volume servers", lambda: all(
            str(port).encode() in self.get("dir/status", self.server.master_port).body for port in [self.proxy, self.redirect]))

    def test_parameters_survive_proxies_and_redirects(self):
        path = self.store("a.png", PNG, self.assign("&rack=a")) + ".jpg?width=40"
        tag = self.expect(path, "JPEG 40x30 rgbw", self.proxy).headers["etag"]
        self.assertEqual(self.get(path, self.proxy, If_None_Match=tag).status, 304)
        for port in [self.redirect, self.server.master_port]:
            self.assertIn(f":{self.server.volume_port}/{path}", self.get(path, port).headers["location"])

    def test_replicas_store_the_same_upright_upload(self):
        large = quarters(3000, 2000)
        large.paste(NOISE, (750, 500))
        for image in [quarters(), large]:
            data, fid = oriented(image, 6, quality=100, subsampling=0), self.assign("&replication=010")
            self.store("a.JPG", data, fid, extra=[("Content-MD5", base64.b64encode(hashlib.md5(data).digest()).decode())])
            stored = self.expect(fid, f"JPEG {image.width}x{image.height} rgbw").body
            self.expect(fid + "?proxied=true", stored, self.proxy)
            exif = Image.open(io.BytesIO(stored)).getexif()
            self.assertEqual((exif.get(ORIENTATION, 1), exif[0x013B]), (1, "somebody"))
        data = oriented(quarters(), 8)
        self.assertEqual(self.request("POST", fid, *multipart(data, "a.jpg"), self.proxy).status, 201)
        self.expect(fid, data)

    def test_only_whole_turned_jpeg_files_are_changed(self):
        data, fid = oriented(quarters(), 8), self.assign("&rack=a")
        answer = self.request("PUT", fid, data, {"Content-Type": "image/jpeg"})
        stored = self.expect(fid, "JPEG 320x240 rgbw")
        self.assertEqual((answer.json()["size"], answer.headers["etag"]), (len(stored.body), stored.headers["etag"]))
        for name, kept in ("a.jpg", oriented(quarters(), 1)), ("a.jpg", data[:-600]), ("a.jpg", PNG), ("a.bin", data):
            self.expect(self.store(name, kept, fid), kept)
        self.expect(self.store("a.jpg", data, fid, extra=[("Idempotency-Key", "a filer's chunk")]), data)

    def test_abandoned_upload_does_not_overwrite_a_later_one(self):
        fid, worker, data = self.assign("&rack=a"), self.worker(), oriented(quarters(), 8)
        head = f"PUT /{fid} HTTP/1.1\r\nHost: a\r\nContent-Type: image/jpeg\r\nContent-Length: {len(data)}\r\n\r\n"
        freeze(worker)
        with socket.create_connection(("127.0.0.1", self.server.volume_port), timeout=60) as first:
            first.sendall(head.encode() + data)
            first.shutdown(socket.SHUT_WR)
            self.cluster.wait("a running task", lambda: self.metric('weed_image_tasks{state="running"}') == 1)
            self.store("a.txt", b"newer", fid)
            time.sleep(1.1)
            os.kill(worker, signal.SIGCONT)
            self.assertIn(b" 503 ", first.recv(100))
        self.expect(fid, b"newer")


class Tokens(ServerTest):
    environment = {"WEED_JWT_SIGNING_READ_KEY": "k" * 32}

    def test_token_comes_before_the_cache(self):
        fid = self.store("a.png", PNG)
        parts = [json.dumps(part).encode() for part in [{"alg": "HS256", "typ": "JWT"}, {"fid": fid, "exp": int(time.time()) + 600}]]
        signed = b".".join(base64.urlsafe_b64encode(part).rstrip(b"=") for part in parts)
        token = signed + b"." + base64.urlsafe_b64encode(hmac.digest(b"k" * 32, signed, "sha256")).rstrip(b"=")
        self.expect(f"{fid}?width=40&jwt={token.decode()}", "PNG 40x30 rgbw")
        self.assertEqual(self.get(fid + "?width=40").status, 401)


class WithoutLibrary(ServerTest):
    flags = ["-volume.images.fix.orientation"]

    @classmethod
    def start(cls):
        if subprocess.run(["unshare", "-rm", "true"], check=False).returncode != 0:
            raise unittest.SkipTest("no mount namespace")
        script = cls.base / "without-libvips"
        hide = 'for file in /usr/lib/*/libvips.so.42; do mount --bind /dev/null "$file"; done; exec "$0" "$@"'
        script.write_text(f"#!/bin/sh\nexec unshare -rm sh -c '{hide}' '{BINARY}' \"$@\"\n")
        script.chmod(0o755)
        cls.server.weed = str(script)
        cls.server.start()

    def test_files_are_served_as_stored_and_the_package_is_named_once(self):
        for data in [JPEG, oriented(quarters(), 6)]:
            answer = self.expect(self.store("a.jpg", data) + "?width=40", data)
            self.assertEqual(answer.headers["cache-control"], "no-store")
        self.assertEqual(self.server.log().count("install the package libvips42"), 1)


@unittest.skipUnless(shutil.which("systemd-analyze"), "needs systemd-analyze")
class UnderSystemdFilter(ServerTest):
    @classmethod
    def start(cls):
        # Filters belong to a thread.
        with ThreadPoolExecutor(1) as thread:
            thread.submit(unit_filter.apply, ROOT / "deploy/weed.service").result()
            thread.submit(cls.server.start).result()

    def test_worker_needs_no_call_that_the_unit_denies(self):
        self.assertRegex(Path(f"/proc/{self.worker()}/status").read_text(), r"Seccomp:\s+2")
        for kind in ["JPEG", "GIF", "WEBP"]:
            self.expect(self.store("a." + kind, encode(quarters(), kind)) + "?width=40", kind + " 40x30 rgbw")


if __name__ == "__main__":
    skips.run_unit_tests(warnings="ignore")
