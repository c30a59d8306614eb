"""Thousands of volume servers on one event loop, without data: they send heartbeats and obey directives.

They speak gRPC over raw HTTP/2 on loopback. Like real servers they send their whole list first and give up on a
master that does not answer it in time; after that they send deltas with a digest if the master accepts those.
Unlike real ones they share one search for the leader, and do not poll the other masters.
"""

import asyncio
import contextlib
import functools
import itertools
import random
import struct
from collections import Counter, deque
from collections.abc import Iterable
from typing import cast

import http2
from harness import LOOPBACK
from http2 import field, fields, frame, literal, number_of, prefixed

FIRST_PULSE, PULSE, WINDOW = 2.2, 5.0, (1 << 31) - 1
# Further pulses that a server waits for an answer, after none, one, and more timeouts.
ANSWER_PULSES = (0, 1, 4)
INACTIVE, FENCED, SINGLE, ACTIVE, COMPATIBILITY = range(5)
FENCE, ACTIVATE, AUDIT = 1, 2, 9
COLLECTIONS, SIZE, FILES, MODIFIED = 10, 1 << 28, 1000, 1_700_000_000
MASK = (1 << 64) - 1
GRPC = literal("content-type", "application/grpc")
RESPONSE_HEAD = literal(":status", "200") + GRPC
HEARTBEAT_HEAD = b"".join(literal(*pair) for pair in (
    (":method", "POST"), (":scheme", "http"), (":path", "/master_pb.Seaweed/SendHeartbeat"),
    (":authority", LOOPBACK), ("te", "trailers"))) + GRPC

# Epoch, phase, and whether the replica is a witness.
State = tuple[int, int, bool]


def mix(digest: int, word: int) -> int:
    digest = (digest ^ word) * 0x9E3779B97F4A7C15 & MASK
    return digest ^ digest >> 32


def text_hash(text: str) -> int:
    return functools.reduce(lambda value, byte: (value ^ byte) * 0x100000001B3 & MASK, text.encode(),
                            0xCBF29CE484222325)


@functools.cache
def status(open_id: int, state: State) -> bytes:
    epoch, phase, is_witness = state
    return bytes(field(1, open_id) + field(2, epoch) + field(3, phase) + field(4, int(is_witness)) + field(6, 1))


@functools.cache
def shared_part(open_id: int, state: State, collection: int, replication: int) -> tuple[bytes, int]:
    """A replica's message and its term of the digest (`ListedReplica.digest`), both without the volume id."""
    epoch, phase, is_witness = state
    name = f"c{collection}"
    message = (field(2, SIZE) + field(3, name) + field(4, FILES) + field(8, replication) + field(9, 3)
               + field(12, MODIFIED) + field(1002, status(open_id, state)))
    words = [SIZE, FILES, 0, 0, MODIFIED, 0, 0, replication, 3, 0, 0, text_hash(name), text_hash(""), 0, 0, 0,
             open_id, epoch, phase, int(is_witness), 0, 1, 0, 0, 0, 0, 0, 0, 0]
    return message, functools.reduce(mix, words, 1)


class Connection(asyncio.Protocol):
    """Either end of an HTTP/2 connection; a subclass takes the gRPC messages."""

    preface = b""

    def __init__(self, skip: int = 0) -> None:
        self.skip, self.input, self.received = skip, bytearray(), 0
        self.bodies: dict[int, bytearray] = {}
        self.output: deque[tuple[int, bytes, bytes]] = deque()
        self.window, self.initial_window = 65535, 65535
        self.used: Counter[int] = Counter()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)
        settings = struct.pack(">HI", http2.INITIAL_WINDOW_SIZE, WINDOW)
        self.transport.write(self.preface + frame(http2.SETTINGS, 0, 0, settings)
                             + frame(http2.WINDOW, 0, 0, struct.pack(">I", WINDOW - 65535)))

    def send(self, stream: int, message: bytes, trailers: bytes = b"") -> None:
        self.output.append((stream, prefixed(message), trailers))
        self.flush()

    def flush(self) -> None:
        frames = []
        while self.output:
            stream, data, trailers = self.output[0]
            size = min(len(data), self.window, self.initial_window - self.used[stream])
            if size <= 0:
                break
            frames += [frame(http2.DATA, 0, stream, data[start:min(start + 16384, size)])
                       for start in range(0, size, 16384)]
            self.window -= size
            self.used[stream] += size
            if size < len(data):
                self.output[0] = (stream, data[size:], trailers)
                break
            self.output.popleft()
            if trailers:
                frames.append(frame(http2.HEADERS, http2.END_HEADERS | http2.END_STREAM, stream, trailers))
                del self.used[stream]
        if frames and not self.transport.is_closing():
            self.transport.write(b"".join(frames))

    def data_received(self, data: bytes) -> None:
        self.input += data
        while len(self.input) >= self.skip + 9:
            start = self.skip
            end = start + 9 + int.from_bytes(self.input[start:start + 3], "big")
            if len(self.input) < end:
                return
            kind, flags, stream = struct.unpack_from(">BBI", self.input, start + 3)
            payload, self.skip = bytes(self.input[start + 9:end]), 0
            del self.input[:end]
            self.take_frame(kind, flags, stream, payload)

    def take_frame(self, kind: int, flags: int, stream: int, payload: bytes) -> None:
        if kind == http2.DATA:
            self.take_data(stream, payload)
        elif kind == http2.SETTINGS and not flags & http2.ACK:
            settings = dict(struct.iter_unpack(">HI", payload))
            self.initial_window = settings.get(http2.INITIAL_WINDOW_SIZE, self.initial_window)
            self.transport.write(frame(http2.SETTINGS, http2.ACK, 0))
        elif kind == http2.PING and not flags & http2.ACK:
            self.transport.write(frame(http2.PING, http2.ACK, 0, payload))
        elif kind == http2.WINDOW and stream == 0:
            self.window += int.from_bytes(payload, "big")
        elif kind == http2.WINDOW and stream in self.used:
            self.used[stream] -= int.from_bytes(payload, "big")
        elif kind == http2.RESET or kind == http2.HEADERS and flags & http2.END_STREAM:
            self.stream_ended()
        if self.output:
            self.flush()

    def take_data(self, stream: int, payload: bytes) -> None:
        self.received += len(payload)
        if self.received > WINDOW // 2:
            self.transport.write(frame(http2.WINDOW, 0, 0, struct.pack(">I", self.received)))
            self.received = 0
        body = self.bodies.pop(stream, bytearray()) + payload
        while len(body) >= 5 and len(body) >= (end := 5 + int.from_bytes(body[1:5], "big")):
            self.take_message(stream, bytes(body[5:end]))
            del body[:end]
        if body:
            self.bodies[stream] = body

    def take_message(self, stream: int, message: bytes) -> None:
        raise NotImplementedError

    def stream_ended(self) -> None:
        pass


class Service(Connection):
    """A master's connection to a server."""

    def __init__(self, server: "SimulatedServer") -> None:
        super().__init__(skip=len(http2.PREFACE))
        self.server = server

    def take_message(self, stream: int, message: bytes) -> None:
        self.transport.write(frame(http2.HEADERS, http2.END_HEADERS, stream, RESPONSE_HEAD))
        # Of the master's requests about volumes, only `Direct` begins with a message instead of a volume id.
        if message[:1] != b"\x0a":
            # The empty request asks for the version that status shows.
            self.server.fleet.calls["other" if message else "version"] += 1
            return self.send(stream, b"", literal("grpc-status", "12"))
        results = [field(1, field(1, index) + self.server.obey(directive))
                   for index, directive in enumerate(fields(message)[1])]
        self.send(stream, b"".join(results), literal("grpc-status", "0"))
        self.server.send_changes()


class Stream(Connection):
    """A server's heartbeats to one master."""

    preface = http2.PREFACE

    def __init__(self, server: "SimulatedServer", master: int) -> None:
        super().__init__()
        self.server, self.master = server, master
        self.is_answered = self.takes_deltas = False
        self.closed = asyncio.Event()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        super().connection_made(transport)
        self.transport.write(frame(http2.HEADERS, http2.END_HEADERS, 1, HEARTBEAT_HEAD))
        self.server.stream = self
        self.send(1, self.server.whole_list())

    def take_message(self, stream: int, message: bytes) -> None:
        response = fields(message)
        if 2 in response and not response[2][0].decode().startswith(f"{LOOPBACK}:{self.master}"):
            return self.transport.close()
        self.is_answered, self.takes_deltas = True, 1006 in response
        if 8 in response:
            self.server.fleet.calls["resend"] += 1
            self.send(1, self.server.whole_list())

    def stream_ended(self) -> None:
        self.transport.close()

    def connection_lost(self, error: Exception | None) -> None:
        self.closed.set()


class SimulatedServer:
    def __init__(self, fleet: "Fleet", number: int, slots: int) -> None:
        self.fleet, self.number, self.slots = fleet, number, slots
        self.open_id = mix(number + 1, 0) | 1
        self.states: dict[int, State] = {}
        self.entries: dict[int, bytes] = {}
        self.changed: set[int] = set()
        self.digest = 0
        self.stream: Stream | None = None

    async def listen(self) -> None:
        self.listener = await asyncio.get_running_loop().create_server(lambda: Service(self), LOOPBACK, 0)
        port, name = self.listener.sockets[0].getsockname()[1], f"simulated-{self.number}"
        self.identity = field(1, LOOPBACK) + field(2, port) + field(22, name) + field(1008, 1) + field(1021, 6)
        self.head = (self.identity + field(3, f"{name}:8080") + field(4, field(1, "") + field(2, self.slots))
                     + field(5, FILES) + field(6, "dc") + field(7, f"rack{self.number % self.fleet.copies}")
                     + field(20, port) + field(21, name) + field(1006, f"/{name}"))

    def encode(self, volume: int, state: State) -> tuple[bytes, int]:
        part, digest = shared_part(self.open_id, state, volume % COLLECTIONS, self.fleet.replication)
        message = b"\x08" + number_of(volume) + part
        return bytes([len(message)]) + message, mix(mix(digest, volume), 0)

    def set_state(self, volume: int, state: State) -> None:
        if (old := self.states.get(volume)) is not None:
            self.digest -= self.encode(volume, old)[1]
            self.fleet.inactive -= old[1] not in (ACTIVE, SINGLE)
        self.entries[volume], digest = self.encode(volume, state)
        self.states[volume], self.digest = state, self.digest + digest & MASK
        self.fleet.inactive += state[1] not in (ACTIVE, SINGLE)
        self.changed.add(volume)

    def obey(self, message: bytes) -> bytes:
        """Carries out a directive, and returns its result."""
        directive = {tag: values[0] for tag, values in fields(message).items()}
        volume, epoch, action = directive[1], directive.get(3, 0), directive[4]
        self.fleet.calls["audit" if action == AUDIT else "directive"] += 1
        newest, _, is_witness = self.states[volume]
        if directive[2] != self.open_id or action in (FENCE, ACTIVATE) and epoch < newest:
            return bytes(field(2, 2) + field(3, "stale"))
        if action == FENCE:
            self.set_state(volume, (epoch, FENCED, is_witness))
        elif action == ACTIVATE:
            self.set_state(volume, (epoch, (SINGLE, ACTIVE, COMPATIBILITY)[directive.get(6, 0)], True))
        return bytes(field(4, status(self.open_id, self.states[volume])) + field(5, volume) + field(6, FILES))

    def listed(self, tag: int, entries: Iterable[bytes]) -> bytes:
        key = number_of(tag << 3 | 2)
        return bytes(key.join([b"", *entries]) + field(1011, self.digest))

    def whole_list(self) -> bytes:
        self.changed.clear()
        return bytes(self.head + field(12, int(not self.entries)) + self.listed(9, self.entries.values()))

    def send_changes(self, is_pulse: bool = False) -> None:
        if self.stream is None or not (self.changed or is_pulse):
            return
        if is_pulse and not self.stream.takes_deltas:
            return self.stream.send(1, self.whole_list())
        head = self.head if self.stream.takes_deltas else self.identity
        self.stream.send(1, head + self.listed(28, [self.entries[volume] for volume in self.changed]))
        self.changed.clear()

    async def run(self) -> None:
        timeouts = 0
        while True:
            await self.fleet.has_leader.wait()
            master = self.fleet.leader
            try:
                _, stream = await asyncio.get_running_loop().create_connection(
                    functools.partial(Stream, self, master), LOOPBACK, master + 10000)
            except OSError:
                await asyncio.sleep(random.uniform(0.025, 0.05))
                continue
            pause, is_spread = FIRST_PULSE, False
            for number in itertools.count():
                with contextlib.suppress(TimeoutError):
                    await asyncio.wait_for(stream.closed.wait(), pause)
                    break
                # One short pause spreads the servers' pulses.
                pause = random.uniform(0, PULSE) if stream.is_answered and not is_spread else PULSE
                if stream.is_answered:
                    timeouts, is_spread = 0, True
                    self.send_changes(is_pulse=True)
                elif number >= ANSWER_PULSES[min(timeouts, 2)]:
                    self.fleet.calls["timeout"] += 1
                    timeouts += 1
                    stream.transport.abort()
                    break
            self.stream = None
            await asyncio.sleep(random.uniform(0.025, 0.05))


class Fleet:
    """Servers in as many racks as a volume has replicas; everything here runs on their event loop."""

    # Volumes that a group of servers shares before its members get other partners.
    BLOCK = 50

    def __init__(self, servers: int, volumes: int, copies: int) -> None:
        self.copies, self.replication, self.volumes = copies, 10 * (copies - 1), volumes
        self.calls: Counter[str] = Counter()
        self.inactive, self.leader, self.has_leader = 0, 0, asyncio.Event()
        self.servers = [SimulatedServer(self, number, 2 * volumes) for number in range(servers)]

    async def start(self) -> None:
        for server in self.servers:
            await server.listen()
        self.tasks = [asyncio.create_task(server.run()) for server in self.servers]

    def follow(self, leader: int) -> None:
        """Directs new streams to the master on a port; 0 makes them wait."""
        self.leader = leader
        if leader:
            self.has_leader.set()
        else:
            self.has_leader.clear()

    async def open_volumes(self) -> None:
        """Opens the replicas as fast as the master adopts them, and returns when all are active."""
        groups = len(self.servers) // self.copies
        for first in range(0, self.volumes, self.BLOCK):
            for group in range(groups):
                rows = range(first, min(first + self.BLOCK, self.volumes))
                for rack in range(self.copies):
                    server = self.servers[(group + rack * first // self.BLOCK) % groups * self.copies + rack]
                    for row in rows:
                        server.set_state(row * groups + group + 1, (0, INACTIVE if self.copies > 1 else SINGLE, False))
                    server.send_changes()
                await asyncio.sleep(0)
                while self.inactive > 2000:
                    await asyncio.sleep(0.005)
        while self.inactive:
            await asyncio.sleep(0.05)
