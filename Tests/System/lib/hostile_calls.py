"""Ill-behaved gRPC callers, against a master and a volume server as processes of their own.

Each scenario returns a fault, or None; `context.note` keeps figures."""

import random
import socket
import struct
import time

from harness import LOOPBACK
from http2 import (
    CONTINUATION,
    DATA,
    DEADLINE_EXCEEDED,
    END_HEADERS,
    HEADERS,
    INVALID_ARGUMENT,
    PING,
    PREFACE,
    RESET,
    RESOURCE_EXHAUSTED,
    SETTINGS,
    UNKNOWN,
    WINDOW,
    Link,
    field,
    frame,
    literal,
    prefixed,
)
from raw_connection import first_fault

MASTER, VOLUME = "/master_pb.Seaweed/", "/volume_server_pb.VolumeServer/"


def refused(what, call, *codes):
    """A fault unless the call ended with one of the statuses (any but success) and a reason."""
    right = call.status in codes if codes else bool(call.status)
    if call.ended == "trailers" and right and call.message:
        return None
    wanted = " or ".join(map(str, codes)) or "any but 0"
    return f"{what} ended with {call}, expected status {wanted} and a reason"


def oversized(context):
    """Lengths that lie, and a message that really is too long."""
    faults, reasons = [], set()
    # above the limit of any method
    most = max(context.scale(100), 40)
    for port, path in (
        (context.master_rpc, MASTER + "Assign"),
        (context.master_rpc, MASTER + "SendHeartbeat"),
        (context.volume_rpc, VOLUME + "VolumeStatus"),
        (context.volume_rpc, VOLUME + "BatchDelete"),
    ):
        for what, size, length in (
            ("a length of 2 GiB", 100, 1 << 31),
            ("a length of 4 GiB", 100, (1 << 32) - 1),
            (f"{most} MiB", most << 20, most << 20),
        ):
            with Link(port) as link:
                call = link.open(path)
                sent = link.write(call, prefixed(bytes(size), length))
                link.wait(call, 20)
                faults.append(refused(f"{what} to {path}", call, RESOURCE_EXHAUSTED))
                reasons.add(call.message)
                if sent > 40 << 20:
                    faults.append(f"{what} to {path}: {sent} bytes were taken")
                good = link.call(path.rpartition("/")[0] + "/Ping")
                if good.status != 0:
                    faults.append(f"the next call of that connection: {good}")
    context.note(f"for example: {max(reasons)}")
    return first_fault(faults)


def half_messages(context):
    """Parts of large messages that are never completed: together they are bounded."""
    links, refusals = [], 0
    try:
        for _ in range(context.scale(40)):
            link = Link(context.master_rpc)
            links.append(link)
            call = link.open(MASTER + "SendHeartbeat")
            link.write(call, prefixed(bytes(30 << 20), 31 << 20), seconds=5)
        for link in links:
            for call in list(link.calls.values()):
                link.wait(call, 0.2)
                refusals += call.status == RESOURCE_EXHAUSTED
        context.note(f"{len(links)} unfinished messages of 30 MiB, {refusals} refused")
        wanted = len(links) - 10
        return f"only {refusals} refused" if refusals < wanted else None
    finally:
        for link in links:
            link.close()


def malformed(context):
    """Bytes that are no message, and random ones."""
    generator, faults, tried = random.Random(context.seed), [], 0
    methods = [
        (context.master_rpc, MASTER + name)
        for name in ("Assign", "LookupVolume", "SendHeartbeat", "KeepConnected", "VolumeList")
    ] + [
        (context.volume_rpc, VOLUME + name)
        for name in ("AllocateVolume", "BatchDelete", "VolumeStatus", "VacuumVolumeCompact")
    ]
    for port, path in methods:
        with Link(port) as link:
            for bad in (b"\xff" * 20, b"\x0a\xff\xff\xff\xff\x0f", b"\x0b" * 9, b"\x08" + b"\xff" * 11):
                call = link.call(path, bad)
                faults.append(refused(f"{bad!r} to {path}", call, INVALID_ARGUMENT))
            for _ in range(context.scale(200)):
                call = link.open(path)
                link.write(call, generator.randbytes(generator.randrange(1, 200)), end=True)
                link.wait(call, 20)
                tried += 1
                if not call.ended:
                    faults.append(f"random bytes to {path}: no answer")
                if link.closed:
                    link = Link(port)
    context.note(f"{tried} streams of random bytes")
    return first_fault(faults)


def garbage(context):
    """Connections that do not speak HTTP/2, or stop doing so."""
    generator, hanging = random.Random(context.seed), 0
    for number in range(context.scale(200)):
        port = (context.master_rpc, context.volume_rpc)[number % 2]
        data = generator.choice(
            [
                b"GET / HTTP/1.1\r\nHost: x\r\n\r\n",
                generator.randbytes(generator.randrange(24, 5000)),
                PREFACE.replace(b"2.0", b"2.1"),
                PREFACE + generator.randbytes(500),
                PREFACE + frame(HEADERS, END_HEADERS, 1, generator.randbytes(50)),
                PREFACE + frame(SETTINGS, 0, 0) + frame(DATA, 0, 1, b"x"),
                PREFACE + frame(SETTINGS, 0, 0, b"123"),
                PREFACE + frame(SETTINGS, 0, 0) + struct.pack(">I", 1 << 31)[:3] + b"\xff" * 40,
            ]
        )
        link = socket.create_connection((LOOPBACK, port), 5)
        try:
            link.sendall(data)
            link.shutdown(socket.SHUT_WR)
            link.settimeout(20)
            while link.recv(65536):
                pass
        except socket.timeout:
            hanging += 1
        except OSError:
            pass
        link.close()
    return f"{hanging} connections stay open after garbage" if hanging else None


def huge_headers(context):
    """Header lists without an end: in one frame after the other, and in many streams."""
    faults, most = [], 0
    for port in (context.master_rpc, context.volume_rpc):
        for what, piece in (
            ("long headers", literal("x-long", "h" * 16000)),
            ("many headers", literal("x", "y") * 3000),
            ("empty continuations", b""),
        ):
            with Link(port) as link:
                link.send(frame(HEADERS, 0, 1, link.head(MASTER + "Assign")))
                sent = 0
                while not link.closed and sent < 20_000:
                    link.send(frame(CONTINUATION, 0, 1, piece))
                    link.pump(0)
                    sent += 1
                most = max(most, sent)
                if not link.wait_until_closed():
                    faults.append(f"{what}: 20,000 continuation frames were taken")
        with Link(port) as link:
            call = link.open(MASTER + "Assign", [("x-large", "v" * 100)] * 140)
            link.wait(call, 20)
    context.note(f"at most {most} continuation frames taken before the connection was closed")
    return first_fault(faults)


def rapid_resets(context):
    """Streams that are opened and reset at once."""
    wanted, done, links = context.scale(100_000), 0, 0
    while done < wanted:
        link, links = Link(context.master_rpc if links % 2 else context.volume_rpc), links + 1
        with link:
            # A connection may reset 10,000 streams in a burst.
            head, limit = link.head(MASTER + "Assign"), done + 20_000
            while done < limit and not link.closed:
                batch = b""
                for _ in range(200):
                    batch += frame(HEADERS, END_HEADERS, link.next, head)
                    batch += frame(RESET, 0, link.next, struct.pack(">I", 8))
                    link.next += 2
                link.send(batch)
                link.pump(0)
                done += 200
            if not link.wait_until_closed():
                return "one connection may reset as often as it likes"
    context.note(f"{done} streams on {links} connections, all closed by the server")
    return None


def control_floods(context):
    """Pings and settings, far more than anybody needs, answered or not."""
    taken = []
    for port in (context.master_rpc, context.volume_rpc):
        for what, one in (
            ("pings", frame(PING, 0, 0, b"12345678")),
            ("settings", frame(SETTINGS, 0, 0)),
            ("window updates", frame(WINDOW, 0, 0, struct.pack(">I", 1))),
        ):
            with Link(port, timeout=1) as link:
                sent = 0
                try:
                    while sent < context.scale(200_000) and not link.closed:
                        link.send(one * 500)
                        sent += 500
                        link.pump(0)
                except socket.timeout:
                    pass
                taken.append(f"{sent} {what}{', then closed' if link.closed else ''}")
    context.note("; ".join(taken[:3]))
    return None


def stalled_streams(context):
    """Calls that begin and say no more; in the end they are refused one by one."""
    paths = [
        (MASTER + "SendHeartbeat", prefixed(bytes(20), 4000)),
        (MASTER + "SendHeartbeat", b""),
        (MASTER + "KeepConnected", b""),
        (MASTER + "StreamAssign", b""),
        (MASTER + "Assign", prefixed(b"", 10)[:3]),
    ]
    count, calls = context.scale(1000), []
    links = [Link(context.master_rpc) for _ in range(4)]
    try:
        for number in range(count):
            path, data = paths[number % len(paths)]
            link = links[number % len(links)]
            calls.append((link, link.open(path)))
            if data:
                link.write(calls[-1][1], data)
        if context.quick:
            time.sleep(1)
            return None
        deadline = time.monotonic() + 75
        while time.monotonic() < deadline and not all(call.ended for _, call in calls):
            for link in links:
                link.pump(0.2)
        context.note(f"{count} stalled streams, the first: {calls[0][1]}; {calls[2][1]}")
        # a volume server that says nothing is gone before its stream is too old
        wanted = [UNKNOWN if path.endswith("SendHeartbeat") else DEADLINE_EXCEEDED for path, _ in paths]
        return first_fault(
            refused(f"a stalled stream of {paths[number % len(paths)][0]}", call, wanted[number % len(paths)])
            for number, (_, call) in enumerate(calls))
    finally:
        for link in links:
            link.close()


def volume_calls(context):
    """Absurd requests to a volume server."""
    faults, most = [], (1 << 64) - 1

    def bad(name, message, *codes):
        with Link(context.volume_rpc) as link:
            call = link.call(VOLUME + name, message, 30)
        faults.append(refused(f"{name} {message[:40]!r}", call, *codes))
        return call

    before = context.files()
    for extra in (
        field(2, "../../tmp/x"), field(2, "a/b"), field(2, "a\0b"), field(2, "a\nb"), field(2, ".x"),
        field(2, "c" * 10_000), field(4, "999"), field(4, "x"), field(4, "9" * 1000),
        field(5, "5q"), field(5, "x" * 1000), field(7, "no such disk"), field(7, "d" * 10_000),
        field(8, (1 << 32) - 1), field(8, 2), field(3, (1 << 63) - 1),
    ):
        bad("AllocateVolume", field(1, 4_000_000) + extra)
    with Link(context.volume_rpc) as link:
        for id_, extra in ((4_000_001, field(3, -1)), ((1 << 32) - 1, b"")):
            call = link.call(VOLUME + "AllocateVolume", field(1, id_) + extra)
            made = call.status == 0
            if made and link.call(VOLUME + "VolumeDelete", field(1, id_)).status != 0:
                faults.append(f"volume {id_} was made and cannot be deleted")
    bad("AllocateVolume", b"")
    after = context.files()
    for _ in range(50):
        # the servers may be replacing their lists of volumes at this moment
        if after - before:
            time.sleep(0.1)
            after = context.files()
    if after - before:
        faults.append(f"left behind: {sorted(after - before)[:5]}")
    bad("BatchDelete", field(1, ["3,01637037d6"] * 1_000_000), RESOURCE_EXHAUSTED)
    bad("BatchDelete", field(1, ["1,1"] * 500_000), RESOURCE_EXHAUSTED)
    bad("BatchDelete", field(1, [""] * 4_000_000), RESOURCE_EXHAUSTED)
    for extra in (
        field(3, 1 << 62), field(3, -1), field(3, (1 << 63) - 1) + field(4, 100),
        field(4, (1 << 31) - 1), field(4, -1), field(3, 8) + field(4, 1 << 29),
    ):
        bad("ReadNeedleBlob", field(1, context.volume_id) + extra)
    for name in (
        "VacuumVolumeCheck", "VacuumVolumeCompact", "VacuumVolumeCommit", "VacuumVolumeCleanup",
        "VolumeDelete", "VolumeStatus", "ReadVolumeFileStatus", "VolumeMarkReadonly",
        "VolumeMarkWritable",
    ):
        for id_ in (0, 4_000_002, (1 << 32) - 1, most):
            # the clean-up of nothing may be a success
            if name == "VacuumVolumeCleanup":
                with Link(context.volume_rpc) as link:
                    link.call(VOLUME + name, field(1, id_))
            else:
                bad(name, field(1, id_))
    bad("DeleteCollection", b"", INVALID_ARGUMENT)
    for target, kind in (("10.255.255.1:1", "x"), ("a" * 5000, "master"), ("x:1\nx", "volumeServer")):
        bad("Ping", field(1, target) + field(2, kind))
    context.note(f"{len(faults)} absurd requests, each refused with a reason")
    return first_fault(faults)


def random_paths(context):
    """Methods that are none."""
    faults = []
    for port in (context.master_rpc, context.volume_rpc):
        with Link(port) as link:
            for path in ("/", "", "x", "/a/b/c", "/" + "p" * 5000, MASTER, "/x\0/y", MASTER + "assign"):
                call = link.open(path)
                link.write(call, prefixed(b""), end=True)
                link.wait(call, 20)
                if not call.ended or call.status == 0:
                    faults.append(f"a call of {path[:40]!r} ended with {call}")
                if link.closed:
                    link = Link(port)
    return first_fault(faults)



CALL_SCENARIOS = {
    "rpc-oversized": oversized,
    "rpc-half-messages": half_messages,
    "rpc-malformed": malformed,
    "rpc-garbage": garbage,
    "rpc-huge-headers": huge_headers,
    "rpc-rapid-resets": rapid_resets,
    "rpc-control-floods": control_floods,
    "rpc-stalled-streams": stalled_streams,
    "rpc-volume-calls": volume_calls,
    "rpc-unknown-methods": random_paths,
}
