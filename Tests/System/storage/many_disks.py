#!/usr/bin/env python3
"""Checks that uploads spread over many disks, and that a request reads only what it sends.

WEED_BINARY names the binary.
"""

import os
import socket
import sys
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
from cells import check
from harness import say
from local_cluster import run_scenarios

VIDEO, PHOTO, LAST = "/1,0112345678", "/1,0212345678", "/1,0312345678"


def store_files(cluster, generator):
    cluster.start(0)
    cluster.join(cluster.new_server("-scrubPeriodSeconds=0"))
    cluster.grow("", "-count=1")
    (server,) = cluster.servers
    files = {VIDEO: b"%PDF-" + generator.randbytes(24 << 20), PHOTO: generator.randbytes(300 << 10), LAST: b"last"}
    tags = {path: cluster.request(server.port, path, "PUT", data).json()["eTag"] for path, data in files.items()}
    return server, files, tags


def restart_cold(cluster, server):
    server.terminate()
    server.start()
    cluster.wait("the restart", lambda: cluster.request(server.port, LAST).status == 200)
    with open(server.directory / "1.dat", "rb") as file:
        os.fsync(file)
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def cold_reads(cluster, generator):
    server, files, tags = store_files(cluster, generator)

    def bytes_read():
        return int(dict(line.split(": ") for line in Path(f"/proc/{server.pid}/io").read_text().splitlines())["read_bytes"])

    def expect(path, method, headers, status, body, slack):
        restart_cold(cluster, server)
        before = bytes_read()
        answer = cluster.request(server.port, path, method, None, **headers)
        extra = bytes_read() - before - len(body)
        say(f"  {method} {path} {headers}: {extra} bytes more than were sent")
        check((answer.status, answer.body) == (status, body), f"status {answer.status} with {len(answer.body)} bytes")
        check(answer.headers["etag"] == f'"{tags[path]}"', f"the tag is {answer.headers['etag']}")
        check(extra <= slack, "too much was read")
        return answer

    head = expect(VIDEO, "HEAD", {}, 200, b"", 64 << 10).headers
    check((head["content-type"], int(head["content-length"])) == ("application/pdf", len(files[VIDEO])), f"the headers are {head}")
    expect(PHOTO, "GET", {"If-None-Match": f'"{tags[PHOTO]}"'}, 304, b"", 64 << 10)
    expect(VIDEO, "GET", {"If-None-Match": '"other"', "Range": "bytes=9000000-9000999"}, 206, files[VIDEO][9000000:9001000], 128 << 10)
    expect(VIDEO, "GET", {"Range": "bytes=1000000-19999999"}, 206, files[VIDEO][1000000:20000000], 128 << 10)


def known_damage(cluster, generator):
    server, _, _ = store_files(cluster, generator)
    with open(server.directory / "1.dat", "r+b") as file:
        for offset in 20 << 20, (24 << 20) + 100_000:
            os.pwrite(file.fileno(), b"damage", offset)
    cluster.run("volume verify 1", code=1)
    for _ in range(2):
        statuses = [cluster.request(server.port, path, "HEAD").status for path in (VIDEO, PHOTO)]
        check(statuses == [500, 500], f"HEAD gives {statuses}")
        restart_cold(cluster, server)


def relayed_upload(cluster, generator):
    """A member gets a large upload while it arrives, and still stores it if it has lost that part."""
    cluster.start(2)
    cluster.grow("", "-count=1", "-replication=001")
    first, member = cluster.servers

    def spooled():
        files = [link.stat() for link in Path(f"/proc/{member.pid}/fd").iterdir() if str(member.directory) in os.readlink(link)]
        return sum(file.st_size for file in files if file.st_nlink == 0)

    for course in "whole", "restarted", "abandoned":
        data = generator.randbytes(12 << 20)
        cluster.wait("an active volume", lambda: cluster.request(first.port, LAST, "PUT", b"x").status < 300)
        with socket.create_connection(("127.0.0.1", first.port), timeout=60) as client:
            client.sendall(f"PUT {VIDEO} HTTP/1.1\r\nHost: a\r\nContent-Length: {len(data)}\r\n\r\n".encode() + data[:-1])
            cluster.wait("the relayed part", lambda: spooled() >= 2 << 20)
            if course == "restarted":
                member.terminate()
                member.start()
                cluster.wait("the member", lambda: cluster.request(first.port, LAST, "PUT", b"y").status < 300)
            if course != "abandoned":
                client.sendall(data[-1:])
                check(client.recv(12) == b"HTTP/1.1 201", f"the {course} upload failed")
                stored = data
        ended = time.monotonic()
        cluster.wait("the end of the spool", lambda: spooled() == 0)
        check(time.monotonic() - ended < 7, "the member kept its part until that expired")
        check(all(cluster.request(server.port, VIDEO).body == stored for server in cluster.servers), f"wrong bytes after the {course} upload")


def start_with_disks(cluster, count):
    cluster.start(0)
    disks = [cluster.base / f"disk{number}" for number in range(count)]
    cluster.join(cluster.new_server("-dir=" + ",".join(map(str, disks))))
    return disks


def upload_for(cluster, seconds, collections):
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        for collection in collections:
            fid = cluster.ask(f"/dir/assign?collection={collection}&count=16")["fid"]
            check(cluster.request(cluster.servers[0].port, f"/{fid}", "PUT", b"x").status == 201, "an upload failed")
        time.sleep(0.02)


def volume_count(cluster, collection):
    return len(list(cluster.base.glob(f"disk*/{collection}_*.dat")))


def growth(cluster, _):
    disks = start_with_disks(cluster, 12)
    cluster.run("collection set fixed -writableVolumes=2")
    cluster.run("collection set small -quota=1GB")
    cluster.ask("/dir/assign?collection=quiet")
    upload_for(cluster, 25, ["busy", "fixed", "small"])
    counts = [volume_count(cluster, name) for name in ("busy", "fixed", "small", "quiet")]
    check(counts == [12, 2, 1, 7], f"the collections have {counts} volumes")
    used = [disk for disk in disks if list(disk.glob("busy_*.dat"))]
    check(len(used) == 12, f"the busy collection uses {len(used)} disks")


def fixed_volumes(cluster, _):
    start_with_disks(cluster, 2)
    cluster.run("collection set pics -writableVolumes=0", code=2, says="from 1 to 1000")
    for count in 2, 9:
        cluster.run(f"collection set pics -writableVolumes={count}")
        cluster.wait(f"{count} volumes", lambda count=count: upload_for(cluster, 1, ["pics"]) or volume_count(cluster, "pics") == count)


if __name__ == "__main__":
    run_scenarios("many-disks", __doc__, [cold_reads, known_damage, relayed_upload, growth, fixed_volumes])
