#!/usr/bin/env python3
"""Checks that a file counts as stored only if it and all its chunks are.

    missing   a deleted chunk, with TLS and tokens: stat, a dry run and verify report it, and an upload replaces the file
    damaged   a changed byte in a plain file and in a chunk, both of which had been read before
    away      a server is away, and then lost for good
    flags     a second upload names the flags that its unchanged files do not meet
    listing   volume files tells chunks from files, across collections and in encoded volumes, or refuses
    unused    the manual's recipe finds the unused files and no others

The binary is WEED_BINARY. The servers use free ports on loopback.
"""

import json
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
from cells import check
from local_cluster import run_scenarios

UPLOAD, LARGE = "upload -dir=tree -list=list.tsv -maxMB=1", 2_500_000


def write_tree(lab, random, sizes):
    (lab.base / "tree").mkdir(exist_ok=True)
    for name, size in sizes.items():
        (lab.base / "tree" / name).write_bytes(random.randbytes(size))


def listed(lab):
    """Returns the latest id of each name."""
    rows = (line.split("\t") for line in (lab.base / "list.tsv").read_text().splitlines() if line.startswith("/"))
    return {row[1][2:]: row[0][1:] for row in rows}


def volume_of(fid):
    return int(fid.split(",")[0])


def chunks_of(lab, fid):
    """Returns a file's chunks in order."""
    rows = json.loads(lab.run("volume files -o=json -collection="))
    return [row["fid"] for row in sorted(rows, key=lambda row: row["name"]) if row.get("chunkOf") == fid]


def check_complete(lab):
    lab.run(UPLOAD, says="uploaded 0 files")
    lab.run("download -list=list.tsv -dir=copy")
    for path in (lab.base / "tree").iterdir():
        check(path.read_bytes() == (lab.base / "copy" / path.name).read_bytes(), f"{path.name} differs")


def missing(lab, random):
    lab.secure()
    lab.start(1)
    # A server reads the first chunk of a file whose name does not tell its type.
    write_tree(lab, random, {"first": LARGE, "last.mp4": LARGE, "intact.mp4": LARGE, "small": 100})
    lab.run(UPLOAD)
    lab.run("volume verify -all", says="no damage found")
    fids = listed(lab)
    gone = {fids["first"]: chunks_of(lab, fids["first"])[0], fids["last.mp4"]: chunks_of(lab, fids["last.mp4"])[-1]}
    lab.run("delete", *gone.values())
    for fid, chunk in gone.items():
        for command in f"stat {fid}", f"download -dryRun {fid}", "download -dryRun -list=list.tsv -dir=copy", f"volume verify {volume_of(fid)}":
            lab.run(command, code=1, says=f"{fid} cannot be read: its chunk {chunk} is missing")
    lab.run("stat", fids["intact.mp4"], says=f"{LARGE} bytes")
    lab.run("volume verify -all", code=1, says="damaged or unreadable: 2 chunked files")
    findings, _ = json.JSONDecoder().raw_decode(lab.run("volume verify -all -o=json", code=1))
    check({item["fid"] for item in findings if item["problems"]} == set(gone), f"verify found {findings}")
    check(lab.run(UPLOAD, "-dryRun").count("again") == 2 and listed(lab) == fids, "the dry run is wrong")
    output = lab.run(UPLOAD, says="2 unchanged")
    check(all(f"earlier id {fid} stays stored" in output for fid in gone), output)
    check_complete(lab)
    lab.run("delete", *gone)
    lab.run("volume verify -all", says="no damage found")


def damaged(lab, random):
    lab.start(1)
    write_tree(lab, random, {"plain.jpg": 900_000, "chunked.mp4": LARGE, "intact.mp4": LARGE})
    lab.run(UPLOAD)
    lab.run(UPLOAD, says="3 unchanged")
    fids = listed(lab)
    for name in "plain.jpg", "chunked.mp4":
        piece = (lab.base / "tree" / name).read_bytes()[-5000:-4000]
        (path,) = (path for path in lab.servers[0].directory.glob("*.dat") if piece in path.read_bytes())
        with open(path, "r+b") as file:
            os.pwrite(file.fileno(), bytes(1000), path.read_bytes().index(piece))
            os.fsync(file.fileno())
    lab.run("volume verify -all", code=1, says=f"{fids['chunked.mp4']} cannot be read")
    (later,) = lab.grow("", "-count=1")
    check(lab.request(lab.servers[0].port, f"/{later},ff637037d6", "PUT", b"later").status == 201, "an upload has failed")
    output = lab.run("volume files -skipChunks -collection=", code=1, says="not listed in full")
    check(fids["intact.mp4"] in output and f"{later},ff637037d6" in output, f"intact files are not listed: {output}")
    lab.run("stat", fids["chunked.mp4"], code=1, says="is damaged")
    lab.run(UPLOAD, says="1 unchanged")
    check_complete(lab)
    lab.run("delete", fids["plain.jpg"], fids["chunked.mp4"])
    lab.run("volume verify -all", says="no damage found")


def away(lab, random):
    lab.start(1)
    (first,) = lab.grow("", "-count=1")
    lab.add(1)
    victim, survivor = lab.servers
    (second,) = lab.grow("", "-count=1", f"-node={survivor.address}")
    # An upload takes its ids in batches, so one run can put all manifests on the same server.
    for run in range(10):
        write_tree(lab, random, {f"{run}-{number:02}.mp4": LARGE for number in range(12)} | {f"small{run}-{number}": 10 for number in range(30)})
        lab.run(UPLOAD)
        lost = [int(path.stem) for path in victim.directory.glob("*.dat")]
        rows = json.loads(lab.run("volume files -o=json", *lost))
        affected = {row.get("chunkOf", row["fid"]) for row in rows}
        if is_spread := {volume_of(fid) in lost for fid in affected} == {True, False}:
            break
    check(first in lost and second not in lost and is_spread, "no file spans both servers")
    changed = next(name for name, fid in listed(lab).items() if volume_of(fid) in lost)

    lab.stop(victim)
    write_tree(lab, random, {changed: 20, "z-new": 10})
    output = lab.run(UPLOAD, "-patience=1", code=1, says="uploaded 2 files")
    check(output.count("could not be checked") == len(affected) - 1, f"{len(affected)} files are affected: {output}")
    lab.run("volume files -skipChunks", second, code=1, says="cannot tell all chunks from files")
    check('"isChunk":false' not in lab.run("volume files -o=json", second, says="cannot tell"), "a possible chunk is called a file")

    lab.wait("forgetting the volumes", lambda: lab.run("volume forget", *lost))
    incomplete = [fid for fid in affected if volume_of(fid) not in lost]
    lab.run("volume verify -all", code=1, says=f"damaged or unreadable: {len(incomplete)} chunked file")
    lab.run(UPLOAD, says=f"uploaded {len(affected) - 1} files")
    check_complete(lab)
    lab.run("delete", *incomplete)
    lab.run("volume verify -all", says="no damage found")


def flags(lab, random):
    lab.start(1)
    write_tree(lab, random, {"one": 10, "two": 10})
    same = ["-collection=a", "-replication=000", "-disk=hdd", "-dataCenter=DefaultDataCenter", "-ttl=1d"]
    check("unchanged file" not in lab.run(UPLOAD, *same), "a first upload has a notice")
    for given in same, []:
        output = lab.run(UPLOAD, *given, says="2 unchanged files: the TTL of 1d still counts")
        check("not applied" not in output, output)
    for flag in "-collection=b", "-replication=001", "-disk=ssd", "-dataCenter=far", "-ttl=1y":
        output = lab.run(UPLOAD, *same, flag, says=f"2 unchanged files: {flag} is not applied")
        check(output.count("not applied") == 1, output)
    lab.run(UPLOAD, "-dryRun", "-ttl=1y", says="-ttl=1y is not applied")


def listing(lab, random):
    lab.start(3)
    (pieces,), (media,) = (lab.grow(name, "-count=1", "-replication=001") for name in ("pieces", "media"))

    def store(collection, body, query=""):
        assigned = lab.ask(f"/dir/assign?collection={collection}&replication=001")
        answer = lab.request(int(assigned["url"].split(":")[1]), f"/{assigned['fid']}{query}", "PUT", body)
        check(answer.status == 201, f"an upload: {answer.status}")
        return assigned["fid"]

    chunks, plain = [store("pieces", random.randbytes(1000)) for _ in range(3)], store("pieces", b"plain")
    manifest = {"chunks": [{"fid": fid, "offset": 1000 * number, "size": 1000} for number, fid in enumerate(chunks)]}
    whole, unflagged = store("media", json.dumps(manifest).encode(), "?cm=true"), store("media", b'{"chunks":[]}')
    store("media", b"not a manifest", "?cm=true")

    def check_listings():
        rows = json.loads(lab.run("volume files -o=json -collection=pieces"))
        check({row["fid"]: (row["isChunk"], row.get("chunkOf")) for row in rows} == dict.fromkeys(chunks, (True, whole)) | {plain: (False, None)}, f"{rows}")
        check(lab.run("volume files -skipChunks -collection=pieces").split()[::3] == [plain], "chunks are listed")
        rows = {row["fid"]: row for row in json.loads(lab.run("volume files -o=json -skipChunks -collection=media"))}
        check(len(rows) == 3 and rows[whole]["size"] == 3000 and rows[whole]["isChunked"] and "isChunked" not in rows[unflagged], f"{rows}")
        lab.run("volume verify -all", says="no damage found")

    check_listings()
    for content, code, says in (b"short", 1, f"its chunk {chunks[0]} has been overwritten"), (random.randbytes(1000), 0, "no damage found"):
        check(lab.request(lab.members(pieces)[0].port, f"/{chunks[0]}", "PUT", content).status == 201, "an overwrite has failed")
        lab.run("volume verify -all", code=code, says=says)
    lab.run("volume encode -shards=2+1", pieces, media)
    check_listings()
    lab.run("delete", chunks[1])
    lab.run("volume verify -collection=media", code=1, says=f"its chunk {chunks[1]} is missing")


def unused(lab, random):
    lab.start(1)
    write_tree(lab, random, {"large": LARGE, "small": 10, "forgotten": LARGE})
    known, forgotten = ([item["fid"] for item in json.loads(lab.run("upload -collection=pics -maxMB=1", *paths))]
                        for paths in (["tree/small", "tree/large"], ["tree/forgotten"]))
    (lab.base / "known").write_text("".join(f"{fid}\r\n" for fid in known))
    section = (ROOT / "docs/using.md").read_text().split("## Find unused files")[1].split("\n## ")[0]
    # A file that arrives between the listings stands for one that the database has yet to learn.
    script = [f'weed() {{ {shlex.quote(lab.weed)} "$@" {lab.master_flag}; }}', "sleep() { weed upload -collection=pics tree/small; }",
              *re.findall(r"^ {4}(.*)", section, re.MULTILINE), re.search("`(weed delete.*?)`", section)[1]]
    done = subprocess.run(["bash", "-ec", "\n".join(script)], cwd=lab.base, capture_output=True, text=True)
    found = [line.split("\t")[0] for line in (lab.base / "unused").read_text().splitlines()]
    check(done.returncode == 0 and found == forgotten, f"the recipe has found {found}: {done.stderr}")
    lab.run("stat", *known)
    lab.run("stat", *forgotten, code=1)


if __name__ == "__main__":
    run_scenarios("chunks", __doc__, [missing, damaged, away, flags, listing, unused])
