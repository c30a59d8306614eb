#!/usr/bin/env python3
"""Lists a volume's LMDB index, even while its server runs: read_index.py data/1.1.lmdb

This needs only the module `lmdb`, and follows "Index" in docs/internals/format.md. A running server adds its changes to the
index at the next checkpoint, up to 30 s later. `weed index list` also shows those changes.
"""

import struct
import sys

import lmdb  # type: ignore[import-not-found, import-untyped, unused-ignore]

FORMAT_VERSION = 1
CHECKPOINT_KEY = (0).to_bytes(8, "big")
DELETED = 1


def crc32c(data: bytes) -> int:
    """Python's library has only the other CRC-32. For a large index, use a package such as `crc32c`."""
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = (crc >> 1) ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def verified(name: str, record: bytes) -> bytes:
    """Returns a record without the CRC at its end. LMDB itself has no checksums."""
    if crc32c(record[:-4]) != int.from_bytes(record[-4:], "big"):
        sys.exit(f"{name} is damaged: its CRC does not match")
    return record[:-4]


def list_index(path: str) -> None:
    # Keep LMDB's locking on, because it stops the server from reusing the pages that this reader needs.
    with lmdb.open(path, subdir=False, readonly=True, max_dbs=2) as database:
        meta = database.open_db(b"meta", create=False)
        needles = database.open_db(b"needles", create=False)
        # One transaction sees a checkpoint together with exactly the entries that it covers.
        with database.begin() as transaction:
            checkpoint = verified("the checkpoint", transaction.get(CHECKPOINT_KEY, db=meta))
            version, revision, watermark = struct.unpack_from(">IIQ", checkpoint)
            if version != FORMAT_VERSION:
                sys.exit(f"{path} has format version {version}, and this script reads {FORMAT_VERSION}")
            print(f"compaction revision {revision}; the index covers the first {watermark} bytes of the data file")
            for key, value in transaction.cursor(needles):
                # An entry's CRC covers its key too.
                number, eighths, flags, size = struct.unpack(">Q5sB2xI", verified(f"the entry of key {key.hex()}", key + value))
                offset = int.from_bytes(eighths, "big") * 8
                print(f"key {number:x}: offset {offset}, size {size}, {'deleted' if flags & DELETED else 'live'}")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    try:
        list_index(sys.argv[1])
    except lmdb.Error as error:
        sys.exit(f"cannot read {sys.argv[1]} as a volume's index: {error}")
