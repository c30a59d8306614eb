"""Writes the data files of a bucket as docs/internals/format.md describes them, many times faster than puts would."""

import ctypes
import functools
import hashlib
import itertools
import struct
import time
from pathlib import Path


def write_bucket(directory: Path, count: int, age: int = 10, is_overwritten: bool = False) -> None:
    """Writes the vacuumed bucket `many`, with two replicas and objects that are `age` seconds old.

    If it `is_overwritten`, each name has a second record from just now, with another ETag.
    """
    crc = ctypes.CDLL("libisal.so.2").crc32_iscsi
    clock = itertools.count(now := time.time_ns() - age * 10**9)

    def needle(key: int, data: bytes) -> bytes:
        body = struct.pack(">IQII", 0x73336E6D, key, len(data) + 5, len(data)) + data + struct.pack(">xIQ", ~crc(data, len(data), -1) & 0xFFFFFFFF, next(clock))
        return body + bytes(8 - len(body) % 8)
    digest = functools.reduce(lambda value, byte: (value ^ byte) * 0x100000001B3 % 2**64, b"many", 0xCBF29CE484222325)
    with open(directory / f"s3names_many_{digest >> 32 | 1 << 31:x}_1.dat", "wb") as names, open(directory / "s3_many_2.dat", "wb") as chunks:
        for file, marker in (names, struct.pack(">BBQQ19x", 1, 4, 1, now // 10**6)), (chunks, b"S3 data\n"):
            file.write(b"\3\1" + bytes(6) + needle(0, marker))
        chunks.writelines(needle(number + 1, b"%32d" % number) for number in range(count))
        entries = sorted((int.from_bytes(hashlib.sha256(b"%09d" % number).digest()[:8], "big") | 3 << 62) << 32 | number for number in range(count))
        for version in range(1 + is_overwritten):
            for entry in entries:
                key, number = divmod(entry, 2**32)
                digest_of_object = hashlib.md5(b"%32d" % (number + version)).digest()
                names.write(needle(key, struct.pack(">BxQQH9sxH16s6xIIQIIBH4x", 1, key - version, now // 10**6, 9, b"%09d" % number, 16, digest_of_object,
                                                    1, 2, number + 1, 0x73336E6D, 32, 21, 1)))
            clock = itertools.count(time.time_ns())
