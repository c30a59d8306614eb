#!/usr/bin/env python3
"""Checks large and many buckets, and prints their costs.

    few, many   the processor time of each request at a hundredth of S3_OBJECTS and at all of them; `many` also checks the listings
                through a restart, a vacuum and a move, prints the longest time that a change has taken during each, and checks
                that the moved replica has every acknowledged put
    upkeep      the processor time and memory of a check and of a sweep of S3_OBJECTS
    rewind      the same for the plan of a rewind, after each of S3_OBJECTS was overwritten
    idle        the processor time of an idle cluster, without buckets and with S3_BUCKETS

The large bucket has two replicas. This needs wrk, and WEED_BINARY.
"""

import os
import re
import resource
import shutil
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
from bucket_files import write_bucket
from cells import check
from harness import say
from local_cluster import run_scenarios
from processes import precise_seconds
from s3_client import S3, GatewayCluster

COUNT = int(os.environ.get("S3_OBJECTS", 1_000_000))
BUCKETS = int(os.environ.get("S3_BUCKETS", 1000))
# The names of new objects begin here, and this many of them include one checkpoint of the index.
NEW, CHECKPOINT = 10**8, 66_000
# wrk discards its first request, and ends only by time, so the script ends it once every name has been asked for.
SCRIPT = """
function init(words) kind, number, last = words[1], tonumber(words[2]) - 1, tonumber(words[3]); left = tonumber(words[4]); sent = -1; count = left end
function request()
  sent = sent + 1
  if sent > count then return wrk.format("GET", "/") end
  local name = string.format("%09d", kind == "put" and number + sent or math.random(0, last - 1001))
  if kind == "list" then return wrk.format("GET", "/many?list-type=2&start-after=" .. name) end
  if kind == "get" then return wrk.format("GET", "/many/" .. name) end
  return wrk.format("PUT", "/many/" .. name, nil, string.format("%32s", name))
end
function response(status, headers, body)
  if status ~= 200 then print(body); os.exit(1) end
  if sent <= count or not body:find("ListAllMyBuckets", 1, true) then left = left - 1 end
  if left == 0 then os.exit(0) end
end
"""


def processor_seconds(lab):
    return sum(precise_seconds(node.pid) for node in lab.nodes if node.is_running())


def await_rest(lab):
    while (before := processor_seconds(lab)) and (time.sleep(2) or processor_seconds(lab) > before + 0.1):
        pass


def send(lab, s3, kind, first, last, count):
    (lab.base / "load.lua").write_text(SCRIPT)
    done = subprocess.run(["wrk", "-t1", f"-c{4 if kind == 'list' else 64}", "-d24h", "--timeout=2m", "-s", lab.base / "load.lua", f"http://127.0.0.1:{s3.port}",
                           "--", *map(str, (kind, first, last, count))], capture_output=True, text=True)
    check(done.returncode == 0, f"{kind}: {done.stdout}{done.stderr}")


def load(lab, s3, kind, first, last, count):
    """Returns the servers' processor time for each request, in microseconds."""
    before = processor_seconds(lab)
    send(lab, s3, kind, first, last, count)
    await_rest(lab)
    return round((processor_seconds(lab) - before) / count * 1e6)


def page(s3, first):
    """Checks the page that begins with this object."""
    body = s3.get("many", query={"list-type": 2, "prefix": "0", "start-after": f"{first - 1:09}"})
    check(re.findall(rb"<Key>(\d+)", body) == [b"%09d" % number for number in range(first, min(COUNT, first + 1000))], f"the page at {first} is wrong")


def check_names(s3, prefix, expected):
    """Checks that exactly these objects have the prefix."""
    listed = s3.names("many", prefix=prefix)
    check(listed == sorted(expected), f"{prefix}* lacks {sorted(expected - set(listed))[:5]}, and should not have {sorted(set(listed) - expected)[:5]}")


def start(lab, count, **options):
    """Starts a cluster with a bucket of this size."""
    lab.timeout = 1800
    lab.keys(anonymous=["Admin"])
    lab.start(0, flags=["-defaultReplication=001"])
    servers = [lab.new_server(), lab.new_server()]
    write_bucket(servers[0].directory, count, **options)
    shutil.copytree(servers[0].directory, servers[1].directory, dirs_exist_ok=True)
    began = time.monotonic()
    lab.join(*servers)
    s3 = S3(lab.gateway().port)
    lab.wait("the bucket", lambda: s3.get("many"))
    await_rest(lab)
    say(f"{count} objects were indexed in {time.monotonic() - began:.0f} s")
    return s3


def fill(lab, count):
    """Starts a cluster with a bucket of this size, and prints what its requests cost."""
    s3 = start(lab, count)
    say(f"get {load(lab, s3, 'get', 0, count, 30_000)} µs, page {load(lab, s3, 'list', 0, count, 500)} µs, put {load(lab, s3, 'put', NEW, count, CHECKPOINT)} µs")
    return s3


def during(lab, s3, random, what, event):
    """Runs an event under steady changes, each of which the next listing must show. Returns the names of the objects that it leaves."""
    is_over, changes, listings, written = threading.Event(), [], [], set()

    def change(method, name):
        began = time.monotonic()
        lab.wait("a change", lambda: s3.send(method, f"many/{name}").status < 300)
        changes.append(time.monotonic() - began)

    def keep_changing():
        while not is_over.wait(0.01):
            name = f"steady/{random.randrange(100_000)}"
            change("PUT", name)
            written.add(name)

    def keep_listing():
        while not is_over.wait(0.2):
            name = f"probe/{time.monotonic_ns()}"
            change("PUT", name)
            began = time.monotonic()
            check(lab.wait("a listing", lambda: [s3.names("many", prefix="probe/")]) == [[name]], "a listing lacks a change")
            listings.append(time.monotonic() - began)
            page(s3, random.randrange(COUNT))
            change("DELETE", name)
    began = time.monotonic()
    with ThreadPoolExecutor(9) as pool:
        tasks = [pool.submit(work) for work in [keep_listing] + [keep_changing] * 8]
        try:
            time.sleep(2), event(), lab.healthy(), time.sleep(5)
        finally:
            is_over.set()
        for task in tasks:
            task.result()
    say(f"{what}, {time.monotonic() - began:.0f} s: {len(changes)} changes took at most {max(changes):.2f} s, and {len(listings)} listings {max(listings):.1f} s")
    return written


def replace(lab, server):
    """Moves a server's volumes to a new one. The drain comes first, or the leader would give the names a third replica."""
    lab.run("drain -patience=1", server.address, code=1)
    lab.add(1)
    lab.run("drain", server.address, says="safe to remove")


def events(lab, s3, random):
    (names,) = lab.volumes("s3names_")
    stays, leaves = lab.members(names)[:2]
    written = during(lab, s3, random, "checkpoints", lambda: send(lab, s3, "put", 2 * NEW, COUNT, CHECKPOINT))
    written |= during(lab, s3, random, "a restart", lambda: (lab.stop(stays), lab.join(stays)))
    written |= during(lab, s3, random, "a vacuum", lambda: lab.run("volume vacuum -garbageThreshold=0", names))
    written |= during(lab, s3, random, "a move", lambda: replace(lab, leaves))
    # Only the replica that the move has made is left to answer.
    lab.stop(stays)
    lab.wait("its index", lambda: s3.get("many"))
    for first in range(0, COUNT, 1000):
        page(s3, first)
    check_names(s3, "steady/", written)
    check_names(s3, "probe/", set())
    for first in NEW, 2 * NEW:
        names = [f"{number:09}" for number in range(first, first + CHECKPOINT)]
        check_names(s3, names[0][0], set(names))
        for name in random.sample(names, 500):
            check(s3.get(f"many/{name}") == name.rjust(32).encode(), f"{name} has other content")
    lab.join(stays)


def few(lab, _):
    fill(lab, COUNT // 100)


def many(lab, random):
    events(lab, fill(lab, COUNT), random)


def measure(lab, *commands):
    """Runs commands on the large bucket, each of which must print its result."""
    lab.healthy()

    def seconds():
        return processor_seconds(lab), sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    for command, result in commands:
        await_rest(lab)
        before = seconds()
        lab.run(command, "many", says=result)
        servers, own = ((after - began) / COUNT * 1e6 for after, began in zip(seconds(), before, strict=True))
        peak = resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss >> 10
        say(f"{command}: {own:.1f} µs an object in the command, and {servers:.1f} µs in the servers; no command took more than {peak} MiB")


def upkeep(lab, _):
    start(lab, COUNT)
    measure(lab, ("bucket check", f"{COUNT} checked"), ("bucket sweep -dryRun", f"0 of {COUNT}"))


def rewind(lab, _):
    start(lab, COUNT, age=7200, is_overwritten=True)
    measure(lab, ("bucket rewind -dryRun -within=1h", f"{COUNT} objects to restore"))


def idle(lab, _):
    lab.timeout = 600
    lab.start(0)
    lab.join(lab.new_server(f"-max={20 * BUCKETS}"))
    s3 = S3(lab.gateway().port)

    def share():
        """Returns the percentage of a core, over a time that begins after the last checkpoint."""
        time.sleep(90)
        before = processor_seconds(lab)
        time.sleep(120)
        return (processor_seconds(lab) - before) / 1.2
    without = share()
    for number in range(BUCKETS):
        s3.put(f"idle{number}"), s3.put(f"idle{number}/a", b"a")
    say(f"{without:.2f} % of a core without buckets, and {share():.2f} % with {BUCKETS} in {len(lab.volumes('s3'))} volumes")
    check(all(s3.get(f"idle{number}/a") == b"a" for number in range(BUCKETS)), "an object has changed")


if __name__ == "__main__":
    run_scenarios("many-objects", __doc__, [few, many, upkeep, rewind, idle], GatewayCluster)
