"""PNG files of random pixels, for checks that run without Pillow."""

import struct
import zlib
from random import Random


def noise_png(random: Random, width: int, height: int) -> bytes:
    """Returns a PNG of random RGB pixels, which takes about three bytes a pixel."""
    pixels = b"".join(b"\0" + random.randbytes(3 * width) for _ in range(height))
    chunks = [b"IHDR" + struct.pack(">IIBB3x", width, height, 8, 2), b"IDAT" + zlib.compress(pixels), b"IEND"]
    return b"\x89PNG\r\n\x1a\n" + b"".join(struct.pack(">I", len(chunk) - 4) + chunk + struct.pack(">I", zlib.crc32(chunk)) for chunk in chunks)
