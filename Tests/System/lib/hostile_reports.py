"""Volume servers that do not exist, and report what cannot be; watchers that never listen.

Each scenario returns a fault, or None; `context.note` keeps figures."""

import time

from harness import LOOPBACK, Client
from hostile_calls import MASTER, refused
from http2 import RESOURCE_EXHAUSTED, Link, field, number_of, prefixed
from raw_connection import first_fault

MOST32, MOST64 = (1 << 32) - 1, (1 << 64) - 1
SERVER_VOLUMES = 1 << 17


def report(port, extra=b"", host=LOOPBACK, identity="", slots=0):
    """A first report. What it holds goes into a collection of its own, which nobody asks for."""
    message = field(1, host) + field(2, port) + field(20, 1) + field(22, identity)
    return message + field(4, field(1, "") + field(2, slots)) + extra


def volumes(first, count, tag=9):
    """Read-only volumes of a collection, as bytes of a list."""
    tail = field(3, "hostile") + field(7 if tag == 9 else 17, 1)
    pieces = []
    for number in range(first, first + count):
        body = b"\x08" + number_of(number) + tail
        pieces.append(number_of(tag << 3 | 2) + number_of(len(body)) + body)
    return b"".join(pieces)


def tell(link, message, seconds=20):
    """Opens a stream of reports with a first one; until it is answered or refused."""
    call = link.open(MASTER + "SendHeartbeat")
    link.write(call, prefixed(message), seconds=seconds)
    return link.wait(call, seconds, messages=1)


def too_many_volumes(context):
    """Ten million volumes: in one message, in many, as entries without content."""
    faults, port = [], context.master_rpc
    for what, lists in (
        ("10 M volumes in one message", volumes(1000, 100_000) * 100),
        ("15 M empty volumes", b"\x4a\x00" * 15_000_000),
        ("15 M empty deletions", b"\x5a\x00" * 15_000_000),
        ("one volume too many", volumes(1000, SERVER_VOLUMES + 1)),
        ("one change too many", volumes(1000, SERVER_VOLUMES + 1, tag=10)),
        ("300 directories", b"".join(field(21, f"d{n}") for n in range(300))),
    ):
        if context.quick and len(lists) > 40 << 20:
            lists = lists[: 40 << 20]
        with Link(port) as link:
            call = tell(link, report(1, lists))
            faults.append(refused(what, call))
            context.note(f"{what} ({len(lists) / 1e6:.1f} MB): {call}")
    if context.quick:
        return first_fault(faults)
    with Link(port) as link:
        call = tell(link, report(1, field(12, 1)))
        sent, count = 0, context.scale(100_000)
        while not call.ended and sent < 100:
            part = volumes(1000 + sent * count, count, tag=10)
            link.write(call, prefixed(field(1, LOOPBACK) + field(2, 1) + part))
            sent += 1
            link.pump(0.5)
        link.wait(call, 20)
        faults.append(refused(f"messages of {count} volumes", call))
        context.note(f"messages of {count} volumes each, after {sent}: {call}")
    return first_fault(faults)


def full_server(context):
    """As many volumes as a server may have come, change hands, go and come back while others work."""
    lists = volumes(1000, context.scale(SERVER_VOLUMES))
    for turn in ("taken", "taken again"):
        with Link(context.master_rpc) as link:
            began = time.monotonic()
            call = tell(link, report(1, lists))
            seconds = time.monotonic() - began
            context.note(f"{len(lists) / 1e6:.1f} MB of volumes {turn} in {seconds:.1f} s")
            if call.ended:
                return f"a server with as many volumes as it may have is refused: {call}"
            for _ in range(context.scale(10)):
                link.write(call, prefixed(report(1, lists)))
        time.sleep(context.seconds(2))
    return None


def absurd_values(context):
    """Numbers at their ends: nothing of them may reach what others are given."""
    client = Client(context.master_port)
    before = client.request("GET", "/dir/assign").json()["fid"]
    one = b"".join(
        field(tag, MOST64) for tag in (2, 4, 5, 6, 12)
    ) + b"".join(field(tag, MOST32) for tag in (8, 9, 10, 11, 16)) + field(3, "hostile")
    faults = []
    for what, extra in (
        ("a key of 2^64-1", field(5, MOST64) + field(12, 1)),
        ("a key just above what is believed", field(5, 1 << 63) + field(12, 1)),
        ("a volume id of 2^32-1", field(9, field(1, MOST32) + field(3, "hostile"))),
        ("every value at its end", field(9, field(1, 77_000) + one)),
        ("negative counts", field(9, field(1, 77_001) + field(3, "hostile") + field(4, -1) + field(12, -1))),
        ("slots without end", field(4, field(1, "") + field(2, MOST32))),
        ("slots of many types", b"".join(field(4, field(1, f"t{n}") + field(2, MOST32)) for n in range(200))),
    ):
        with Link(context.master_rpc) as link:
            call = tell(link, report(1, extra))
            if not call.data and not call.status:
                faults.append(f"{what} ended with {call}")
            after = client.request("GET", "/dir/assign")
            if after.status != 200:
                faults.append(f"after {what} assign answers {after.status} {after.body[:200]!r}")
                continue
            fid = after.json()["fid"]
            if len(fid.split(",")[1]) > len(before.split(",")[1]) + 4:
                faults.append(f"after {what} file ids go from {before} to {fid}")
            volume = int(fid.split(",")[0])
            if volume > int(before.split(",")[0]) + 10_000:
                faults.append(f"after {what} files go to volume {volume}")
    log = context.cluster.master.log(200)
    for words in ("is not writable", "a master never assigns keys"):
        if words not in log:
            faults.append(f"the master's log says nothing like {words!r}")
    return first_fault(faults)


def wrong_identity(context):
    """Servers that are somebody else, nobody, or unprintable."""
    faults, port = [], context.master_rpc
    with Link(port) as first:
        call = tell(first, report(1, field(12, 1) + field(21, "uuid-1"), identity="one"))
        if call.ended:
            return f"a plain server is refused: {call}"
        for what, message in (
            ("a foreign cluster", report(2, field(1001, "11111111-2222"))),
            ("a foreign cluster of a long name", report(2, field(1001, "x" * 100_000))),
            ("the same id elsewhere", report(2, field(21, "uuid-2"), identity="one")),
            ("the same directory elsewhere", report(2, field(21, "uuid-1"), identity="two")),
            ("no address", report(2, host="")),
            ("an address of 10,000 characters", report(2, host="h" * 10_000)),
            ("port 0", report(0)),
            ("port 4 G", report(MOST32)),
            ("an address with a line end", report(2, host="h\nERROR all is lost")),
            ("an id with a zero byte", report(2, identity="a\0b")),
            ("a rack with a line end", report(2, field(7, "r\nx"))),
            ("a rack of 10,000 characters", report(2, field(7, "r" * 10_000))),
            ("a data center of 10,000", report(2, field(6, "r" * 10_000))),
            ("a collection with a slash", report(2, field(9, field(1, 5) + field(3, "../x")))),
            ("a collection of 10,000", report(2, field(9, field(1, 5) + field(3, "c" * 10_000)))),
            ("a public address of 10,000", report(2, field(3, "p" * 10_000))),
        ):
            with Link(port) as link:
                answer = tell(link, message, 0.5)
                # The first server answers pings, as a live one does. A silent one would be replaced.
                for _ in range(200):
                    first.pump(0)
                    link.wait(answer, 0.1)
                faults.append(refused(what, answer))
                if what in ("a foreign cluster", "the same id elsewhere"):
                    context.note(f"{what}: {answer.message[:200]}")
        first.pump(0.2)
        if call.ended:
            faults.append(f"the server that was there first lost its stream: {call}")
    return first_fault(faults)


def deaf_watchers(context):
    """Clients that ask to be told of everything and never read it."""
    per, changes, links = context.scale(20_000), context.scale(400), []
    for number in range(context.scale(40)):
        link = Link(context.master_rpc, window=0, credits=False, receive_buffer=4096)
        links.append(link)
        call = link.open(MASTER + "KeepConnected")
        link.write(call, prefixed(field(1, "client") + field(3, f"deaf-{number}")))
    lists = volumes(1000, per)
    with Link(context.master_rpc) as link:
        call = tell(link, report(1, field(12, 1)))
        for number in range(changes):
            link.write(call, prefixed(report(1, field(12, 1) if number % 2 else lists)))
            link.pump(0)
        link.wait(call, 0.5)
    for one in links:
        one.close()
    context.note(f"{len(links)} watchers, {changes} changes of {per} volumes each")
    return None


def many_servers(context):
    """Servers that come and go, all under other names."""
    for number in range(context.scale(2000)):
        with Link(context.master_rpc) as link:
            call = tell(link, report(1 + number % 60_000, field(12, 1) + field(7, f"rack{number}")))
            if call.ended:
                return refused("one of many servers", call, RESOURCE_EXHAUSTED)
    return None


REPORT_SCENARIOS = {
    "rpc-too-many-volumes": too_many_volumes,
    "rpc-full-server": full_server,
    "rpc-absurd-values": absurd_values,
    "rpc-wrong-identity": wrong_identity,
    "rpc-deaf-watchers": deaf_watchers,
    "rpc-many-servers": many_servers,
}
