#!/usr/bin/env python3
"""A photo album whose pictures go straight from the browser to weed, and back. README.md describes it."""

import argparse
import json
import secrets
import sqlite3
import ssl
import sys
import threading
import time
import urllib.error
import urllib.parse
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

SLICE_BYTES, PHOTO_LIMIT, REQUEST_LIMIT, PAGE_PHOTOS = 4 << 20, 200 << 20, 4096, 100
# SVG is left out, because it can hold scripts.
TYPES = ["image/jpeg", "image/png", "image/gif", "image/webp"]


class Weed:
    """The calls to the cluster. The browser repeats its request if one of them fails."""

    def __init__(self, masters: list[str], certificates: Path | None) -> None:
        self.masters, self.scheme, self.tls = masters, "https" if certificates else "http", None
        if certificates:
            self.tls = ssl.create_default_context(cafile=certificates / "ca.crt")
            self.tls.load_cert_chain(certificates / "tls.crt", certificates / "tls.key")

    def send(self, method: str, url: str, body: bytes | None = None) -> tuple[Any, bytes]:
        request = urllib.request.Request(url, body, {"Content-Type": "application/json"}, method=method)
        with urllib.request.urlopen(request, timeout=30, context=self.tls) as response:
            return response.headers, response.read()

    def ask(self, path: str, **query: object) -> tuple[Any, str]:
        """Returns a master's JSON and token."""
        try:
            headers, body = self.send("GET", f"{self.scheme}://{self.masters[0]}{path}?{urllib.parse.urlencode(query)}")
        except OSError:
            self.masters = self.masters[1:] + self.masters[:1]
            raise
        return json.loads(body), headers.get("Authorization", "").partition(" ")[2]

    def url(self, server: str, fid: str, token: str) -> str:
        return f"{server if '://' in server else f'{self.scheme}://{server}'}/{fid}?jwt={token}"

    def assign(self, address: str, **limits: object) -> tuple[str, str]:
        """Returns a new file id, and its upload URL at the server's `url` or `publicUrl`."""
        assigned, token = self.ask("/dir/assign", collection="photos", **limits)
        return assigned["fid"], self.url(assigned[address], assigned["fid"], token)

    def locate(self, address: str, fid: str, **query: str) -> str:
        found, token = self.ask("/dir/lookup", fileId=fid, **query)
        # The browser's cache needs the same server each time.
        return self.url(min(server[address] for server in found["locations"]), fid, token)

    def delete(self, fid: str) -> None:
        try:
            self.send("DELETE", self.locate("url", fid))
        except urllib.error.HTTPError as error:
            if error.code != 404:
                raise


class Album:
    """The photos, and every file id that was handed out but is not part of a photo yet."""

    def __init__(self, weed: Weed, path: str) -> None:
        self.weed, self.lock, self.db = weed, threading.Lock(), sqlite3.connect(path, check_same_thread=False)
        self.db.execute("create table if not exists photos (id primary key, name, type, size, fid, active)")
        self.db.execute("create table if not exists slices (fid primary key, photo, offset)")

    def photo(self, photo: str) -> Any:
        if row := self.db.execute("select name, type, size, fid from photos where id = ?", [photo]).fetchone():
            return row
        raise ValueError("this upload has expired")

    def begin(self, name: str, mime: str, size: int) -> object:
        if mime not in TYPES or not 0 < int(size) <= PHOTO_LIMIT:
            raise ValueError(f"choose a JPEG, PNG, GIF or WebP file of up to {PHOTO_LIMIT >> 20} MiB")
        photo = secrets.token_hex(16)
        self.db.execute("insert into photos values (?, ?, ?, ?, null, ?)", [photo, str(name), mime, int(size), time.time()])
        return {"photo": photo, "sliceBytes": SLICE_BYTES}

    def slice(self, photo: str, offset: int) -> object:
        """Each attempt gets a new file id, because its token cannot overwrite a file."""
        _, mime, size, finished = self.photo(photo)
        if finished or offset not in range(0, size, SLICE_BYTES):
            raise ValueError("no such slice is missing")
        fid, url = self.weed.assign("publicUrl", maxBytes=min(SLICE_BYTES, size - offset), types=mime)
        self.db.execute("insert into slices values (?, ?, ?)", [fid, photo, offset])
        self.db.execute("update photos set active = ? where id = ?", [time.time(), photo])
        return {"url": url}

    def finish(self, photo: str) -> object:
        name, mime, size, fid = self.photo(photo)
        if fid:
            return {}
        latest = dict(self.db.execute("select offset, fid from slices where photo = ? order by rowid", [photo]))
        chunks = [{"fid": latest[offset], "offset": offset, "size": min(SLICE_BYTES, size - offset)} for offset in range(0, size, SLICE_BYTES)]
        for chunk in chunks:
            if int(self.weed.send("HEAD", self.weed.locate("url", chunk["fid"], read="yes"))[0]["Content-Length"]) != chunk["size"]:
                raise ValueError("a slice is incomplete")
        fid = latest[0]
        if len(chunks) > 1:
            # A manifest can name any file, so the browser may not write it.
            fid, url = self.weed.assign("url")
            self.weed.send("PUT", url + "&cm=true", json.dumps({"name": name, "mime": mime, "size": size, "chunks": chunks}).encode())
        self.db.execute("update photos set fid = ? where id = ?", [fid, photo])
        self.db.executemany("delete from slices where fid = :fid", chunks)
        return {}

    def newest(self) -> object:
        rows = self.db.execute("select name, fid from photos where fid is not null order by rowid desc limit ?", [PAGE_PHOTOS])
        return [{"name": name, "url": self.weed.locate("publicUrl", fid, read="yes")} for name, fid in rows]

    def remove_abandoned(self, seconds: float) -> None:
        """Keeps deleting the slices of failed attempts, and of uploads that have paused for `seconds`."""
        while True:
            time.sleep(seconds / 10)
            since = [time.time() - seconds]
            with self.lock, self.db:
                self.db.execute("delete from photos where fid is null and active < ?", since)
                rows = self.db.execute("select fid from slices where photo not in (select id from photos where active >= ?)", since).fetchall()
            for fid, in rows:
                try:
                    self.weed.delete(fid)
                    with self.lock, self.db:
                        self.db.execute("delete from slices where fid = ?", [fid])
                except OSError as error:
                    print(f"cannot delete a slice yet: {error}", file=sys.stderr)


class Handler(BaseHTTPRequestHandler):
    album: Album
    timeout = 30

    def respond(self, status: int, body: str, mime: str = "text/plain") -> None:
        self.send_response(status)
        self.send_header("Content-Type", f"{mime}; charset=utf-8")
        self.end_headers()
        self.wfile.write(body.encode())

    def do_GET(self) -> None:
        self.respond(200, Path(__file__).with_name("index.html").read_text("utf-8"), "text/html")

    def do_POST(self) -> None:
        if self.path not in ("/begin", "/slice", "/finish", "/newest"):
            return self.respond(404, "no such call")
        try:
            arguments = json.loads(self.rfile.read(min(abs(int(self.headers["Content-Length"])), REQUEST_LIMIT)))
            with self.album.lock, self.album.db:
                result = getattr(self.album, self.path[1:])(**arguments)
            self.respond(200, json.dumps(result), "application/json")
        except urllib.error.HTTPError as error:
            self.respond(error.code, f"weed: {error.read().decode() or error}")
        except OSError as error:
            self.respond(503, f"weed: {error}")
        except (ValueError, TypeError, KeyError) as error:
            self.respond(400, str(error))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--master", default="127.0.0.1:9333", help="all masters, with commas")
    parser.add_argument("--certificates", type=Path, help="for TLS, a directory with ca.crt, tls.crt and tls.key")
    parser.add_argument("--port", type=int, default=8000)
    parser.add_argument("--database", default="photos.db")
    parser.add_argument("--abandon-seconds", type=float, default=3600, help="the pause after which an upload is deleted")
    options = parser.parse_args()
    Handler.album = Album(Weed(options.master.split(","), options.certificates), options.database)
    threading.Thread(target=Handler.album.remove_abandoned, args=[options.abandon_seconds], daemon=True).start()
    print(f"Open http://127.0.0.1:{options.port}/", flush=True)
    ThreadingHTTPServer(("127.0.0.1", options.port), Handler).serve_forever()


if __name__ == "__main__":
    main()
