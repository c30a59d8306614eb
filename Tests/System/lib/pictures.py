"""Generated pictures whose parts can be recognized after resizing."""

import io
import struct
import zlib
from typing import Any

from PIL import Image  # type: ignore[import-not-found, import-untyped, unused-ignore]

COLOURS = {"r": (255, 0, 0), "g": (0, 255, 0), "b": (0, 0, 255), "w": (255, 255, 255), "k": (0, 0, 0)}
ORIENTATION = 0x0112
# How a camera stores an upright picture under each EXIF orientation.
STORED_AS = dict(zip(range(2, 9), map(Image.Transpose, [0, 3, 1, 5, 2, 6, 4]), strict=True))


def quarters(width: int = 320, height: int = 240) -> Image.Image:
    """Red and green above, blue and white below."""
    image = Image.new("RGB", (2, 2))
    image.putdata([COLOURS[name] for name in "rgbw"])
    return image.resize((width, height), Image.Resampling.NEAREST)


def encode(image: Image.Image, kind: str, **options: Any) -> bytes:
    out = io.BytesIO()
    image.save(out, kind, **options)
    return out.getvalue()


def oriented(image: Image.Image, orientation: int, **options: Any) -> bytes:
    """A JPEG that viewers show as `image`, with the EXIF field Artist."""
    exif = Image.Exif()
    exif[ORIENTATION], exif[0x013B] = orientation, "somebody"
    return encode(image.transpose(STORED_AS[orientation]) if orientation > 1 else image, "JPEG", exif=exif.tobytes(), **options)


def describe(data: bytes) -> str:
    """Format, size and the colours near the four corners, as in `PNG 32x24 rgbw`."""
    image = Image.open(io.BytesIO(data))
    corners = image.convert("RGB").resize((8, 8), Image.Resampling.BOX).tobytes()

    def nearest(pixel: bytes) -> str:
        return min(COLOURS, key=lambda name: sum(abs(a - b) for a, b in zip(COLOURS[name], pixel, strict=True)))

    return f"{image.format} {image.width}x{image.height} " + "".join(nearest(corners[3 * at:3 * at + 3]) for at in (9, 14, 49, 54))


def blank_png(side: int, deep: bool = False) -> bytes:
    """A small file of many pixels. A `deep` one is interlaced with 8 bytes a pixel, and its data ends early."""

    def chunk(kind: bytes, data: bytes) -> bytes:
        return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))

    header = struct.pack(">II5B", side, side, *((16, 6, 0, 0, 1) if deep else (1, 3, 0, 0, 0)))
    palette = b"" if deep else chunk(b"PLTE", bytes(6)) + chunk(b"tRNS", b"\xfe")
    rows = zlib.compress(bytes((1 + (side + 7) // 8) * side), 1)
    return b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR", header) + palette + chunk(b"IDAT", rows) + chunk(b"IEND", b"")
