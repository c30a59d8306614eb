"""gRPC over raw HTTP/2, for clients that misbehave on purpose: every frame can be sent by hand."""

import socket
import struct
import time

from harness import LOOPBACK

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, PRIORITY, RESET, SETTINGS, PUSH, PING, GOAWAY, WINDOW, CONTINUATION = range(10)
END_STREAM, END_HEADERS, ACK = 1, 4, 1
HEADER_TABLE_SIZE, INITIAL_WINDOW_SIZE, MAX_FRAME_SIZE = 1, 4, 5
UNKNOWN, INVALID_ARGUMENT, DEADLINE_EXCEEDED, RESOURCE_EXHAUSTED = 2, 3, 4, 8

# Lengths of the canonical Huffman code of RFC 7541, appendix B, by symbol: a is 5 bits.
LENGTHS = (
    "isxxxxxxxtzxxzxxxxxxxxzxxxxxxxxxbffhibdgffdgdbbbaaabbbbbbbcdkbhfibccccccccccccccccccccccdc"
    "dioijbkabababbbaccbbbabcbaabccccckgjixprpprrrsrssssststtrstssssqrsrsstrqprrssqrrtqrssqqrq"
    "srssprrrsrrsvvporsruvvvwwvtuoqvwwvwtqqvvxwwwptpqrqqsrruuttvsvwvvwwwwwxwwwwwvz"
)


def huffman_codes():
    codes, code, before = {}, 0, 5
    for length, symbol in sorted((ord(letter) - 92, n) for n, letter in enumerate(LENGTHS)):
        code <<= length - before
        codes[length, code], before, code = symbol, length, code + 1
    return codes


CODES = huffman_codes()


def unpack_huffman(data):
    text, code, length = bytearray(), 0, 0
    for byte in data:
        for bit in range(7, -1, -1):
            code, length = code << 1 | byte >> bit & 1, length + 1
            symbol = CODES.get((length, code))
            if symbol is not None:
                text.append(symbol & 255)
                code = length = 0
    return bytes(text)


def number(value, bits, first=0):
    """An HPACK integer with a prefix of some bits."""
    most = (1 << bits) - 1
    if value < most:
        return bytes([first | value])
    out, value = bytearray([first | most]), value - most
    while value >= 128:
        out.append(value & 127 | 128)
        value >>= 7
    out.append(value)
    return bytes(out)


def literal(name, value):
    """A header without compression or indexing."""
    name, value = (x.encode() if isinstance(x, str) else x for x in (name, value))
    return b"\0" + number(len(name), 7) + name + number(len(value), 7) + value


def unpack_headers(data):
    """Headers by name; names of the static table are left out."""
    place, found = 0, {}

    def integer(bits):
        nonlocal place
        value, shift = data[place] & (1 << bits) - 1, 0
        place += 1
        if value == (1 << bits) - 1:
            while True:
                byte = data[place]
                place += 1
                value += (byte & 127) << shift
                shift += 7
                if byte < 128:
                    break
        return value

    def text():
        nonlocal place
        packed = data[place] & 128
        length = integer(7)
        piece = data[place : place + length]
        place += length
        return (unpack_huffman(piece) if packed else piece).decode("latin-1")

    while place < len(data):
        byte = data[place]
        if byte & 128:
            integer(7)
        elif byte & 224 == 32:
            integer(5)
        else:
            index = integer(6 if byte & 64 else 4)
            name = text() if index == 0 else f"static {index}"
            found[name] = text()
    return found


def frame(kind, flags, stream, payload=b""):
    return struct.pack(">I", len(payload))[1:] + struct.pack(">BBI", kind, flags, stream) + payload


def prefixed(message, length=None):
    """A gRPC message; the length may lie."""
    return struct.pack(">BI", 0, len(message) if length is None else length) + message


def field(tag, value):
    """One field of a protobuf message: an integer, text or bytes, or a list of them."""
    if isinstance(value, (list, tuple)):
        return b"".join(field(tag, one) for one in value)
    if isinstance(value, int):
        return number_of(tag << 3) + number_of(value & (1 << 64) - 1)
    value = value.encode() if isinstance(value, str) else value
    return number_of(tag << 3 | 2) + number_of(len(value)) + value


def number_of(value):
    out = bytearray()
    while value >= 128:
        out.append(value & 127 | 128)
        value >>= 7
    out.append(value)
    return bytes(out)


def fields(message):
    """The fields of a message, each with its values, integers or bytes."""
    place, found = 0, {}

    def integer():
        nonlocal place
        value = shift = 0
        while True:
            byte = message[place]
            place += 1
            value |= (byte & 127) << shift
            shift += 7
            if byte < 128:
                return value

    while place < len(message):
        key = integer()
        if key & 7 == 0:
            value = integer()
        else:
            length = {1: 8, 5: 4}.get(key & 7) or integer()
            value = message[place : place + length]
            place += length
        found.setdefault(key >> 3, []).append(value)
    return found


class Call:
    """One stream: what came back, and how it ended (`trailers`, `reset`, `closed`)."""

    def __init__(self, stream, window):
        self.stream, self.window = stream, window
        self.status, self.message, self.ended, self.data = None, "", None, bytearray()

    def messages(self):
        """Complete messages so far; they are taken out."""
        found = []
        while len(self.data) >= 5:
            length = struct.unpack(">I", self.data[1:5])[0]
            if len(self.data) < 5 + length:
                break
            found.append(bytes(self.data[5 : 5 + length]))
            del self.data[: 5 + length]
        return found

    def __str__(self):
        if self.ended == "trailers":
            return f"status {self.status}: {self.message or '(no reason)'}"
        return self.ended or "no answer"


class Link:
    """A connection. `credits` says whether it ever lets the server send more."""

    def __init__(self, port, window=1 << 20, credits=True, timeout=10, receive_buffer=None):
        self.socket = socket.socket()
        if receive_buffer:
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_buffer)
        self.socket.settimeout(timeout)
        self.socket.connect((LOOPBACK, port))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.timeout, self.credits, self.port = timeout, credits, port
        self.calls, self.next, self.buffer = {}, 1, b""
        self.window, self.peer_window, self.peer_frame = 65535, 65535, 16384
        self.closed, self.goaway, self.block = False, "", b""
        own = struct.pack(">HIHI", HEADER_TABLE_SIZE, 0, INITIAL_WINDOW_SIZE, window)
        self.send(PREFACE + frame(SETTINGS, 0, 0, own))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.socket.close()
        self.closed = True

    def send(self, data):
        """Sends bytes as they are; an end of the connection is noticed when reading."""
        self.socket.settimeout(self.timeout)
        try:
            self.socket.sendall(data)
        except socket.timeout:
            raise
        except OSError:
            self.pump(0.2)
            self.closed = True

    def open(self, path, extra=(), end=False):
        """Begins a call."""
        call = Call(self.next, self.peer_window)
        self.next += 2
        self.calls[call.stream] = call
        self.send(frame(HEADERS, END_HEADERS | end, call.stream, self.head(path, extra)))
        return call

    def head(self, path, extra=()):
        return b"".join(
            literal(*pair)
            for pair in (
                (":method", "POST"),
                (":scheme", "http"),
                (":path", path),
                (":authority", f"{LOOPBACK}:{self.port}"),
                ("content-type", "application/grpc"),
                ("te", "trailers"),
                *extra,
            )
        )

    def write(self, call, data, end=False, seconds=30):
        """Sends data as windows allow; how much went out before the call ended."""
        sent, deadline, view = 0, time.monotonic() + seconds, memoryview(data)
        while sent < len(view) and not call.ended and not self.closed:
            size = min(self.peer_frame, self.window, call.window, len(view) - sent)
            if size <= 0:
                if time.monotonic() > deadline:
                    break
                self.pump(0.05)
                continue
            last = END_STREAM if end and sent + size == len(view) else 0
            self.send(frame(DATA, last, call.stream, bytes(view[sent : sent + size])))
            self.window, call.window, sent = self.window - size, call.window - size, sent + size
            self.pump(0)
        return sent

    def wait(self, call, seconds=10, messages=0):
        """Until the call has ended, or holds bytes of an answer when messages are waited for."""
        deadline = time.monotonic() + seconds
        while not call.ended and not self.closed and time.monotonic() < deadline:
            if messages and call.data:
                break
            self.pump(min(0.1, seconds))
        return call

    def wait_until_closed(self, seconds=10):
        """Whether the server closes the connection. It may first have to read what the sockets have buffered."""
        deadline = time.monotonic() + seconds
        while not self.closed and time.monotonic() < deadline:
            self.pump(0.1)
        return bool(self.closed)

    def call(self, path, message=b"", seconds=10):
        """A unary call with a proper message."""
        call = self.open(path)
        self.write(call, prefixed(message), end=True, seconds=seconds)
        self.wait(call, seconds)
        self.calls.pop(call.stream, None)
        return call

    def pump(self, seconds):
        """Reads what has come, waiting at most so long for the first of it."""
        self.socket.settimeout(seconds)
        try:
            piece = self.socket.recv(1 << 18)
            if not piece:
                self._over("closed")
            self.buffer += piece
        except (socket.timeout, BlockingIOError):
            return
        except OSError as error:
            self._over(f"closed ({error.strerror})")
        while len(self.buffer) >= 9:
            length = int.from_bytes(self.buffer[:3], "big")
            if len(self.buffer) < 9 + length:
                break
            kind, flags, stream = struct.unpack(">BBI", self.buffer[3:9])
            payload, self.buffer = self.buffer[9 : 9 + length], self.buffer[9 + length :]
            self._take(kind, flags, stream, payload)

    def _over(self, how):
        self.closed = True
        for call in self.calls.values():
            call.ended = call.ended or (f"{how}, {self.goaway}" if self.goaway else how)

    def _take(self, kind, flags, stream, payload):
        call = self.calls.get(stream)
        if kind == SETTINGS and not flags & ACK:
            for place in range(0, len(payload), 6):
                name, value = struct.unpack(">HI", payload[place : place + 6])
                if name == INITIAL_WINDOW_SIZE:
                    for one in self.calls.values():
                        one.window += value - self.peer_window
                    self.peer_window = value
                elif name == MAX_FRAME_SIZE:
                    self.peer_frame = value
            self.send(frame(SETTINGS, ACK, 0))
        elif kind == PING and not flags & ACK:
            self.send(frame(PING, ACK, 0, payload))
        elif kind == WINDOW:
            value = struct.unpack(">I", payload)[0]
            if stream == 0:
                self.window += value
            elif call:
                call.window += value
        elif kind == GOAWAY:
            code = struct.unpack(">I", payload[4:8])[0]
            self.goaway = f"goaway {code} {payload[8:].decode('latin-1')}".strip()
        elif call is None:
            return
        elif kind == DATA:
            call.data += payload
            if self.credits and payload:
                more = struct.pack(">I", len(payload))
                self.send(frame(WINDOW, 0, 0, more) + frame(WINDOW, 0, stream, more))
        elif kind in (HEADERS, CONTINUATION):
            self.block += payload
            if flags & END_HEADERS:
                headers, self.block = unpack_headers(self.block), b""
                if "grpc-status" in headers:
                    call.status = int(headers["grpc-status"])
                    call.message = headers.get("grpc-message", "")
                    call.ended = "trailers"
        elif kind == RESET and not call.ended:
            call.ended = f"reset {struct.unpack('>I', payload)[0]}"
