"""Small ICC profiles whose colors differ plainly from sRGB and from the built-in ones of libvips."""

import itertools
import struct

D50 = (0.9642, 1.0, 0.8249)


def fixed(*numbers: float) -> bytes:
    return b"".join(struct.pack(">i", round(number * 65536)) for number in numbers)


def xyz(*numbers: float) -> bytes:
    return b"XYZ " + bytes(4) + fixed(*numbers)


def gamma(exponent: float) -> bytes:
    return b"curv" + struct.pack(">4xIH2x", 1, round(exponent * 256))


def assemble(kind: bytes, tags: dict[bytes, bytes]) -> bytes:
    """A profile of version 2; `kind` is its class, color space and connection space."""
    tags = {b"wtpt": xyz(*D50), **tags}
    offsets = list(itertools.accumulate(map(len, tags.values()), initial=132 + 12 * len(tags)))
    header = struct.pack(">I4xB3x12s12x4s28x", offsets[-1], 2, kind, b"acsp") + fixed(*D50)
    directory = [name + struct.pack(">II", offset, len(data)) for (name, data), offset in zip(tags.items(), offsets, strict=False)]
    return header.ljust(128, b"\0") + struct.pack(">I", len(tags)) + b"".join([*directory, *tags.values()])


def pale_press() -> bytes:
    """A table from the 16 combinations of full inks to Lab."""
    points = [(250 - 25 * c - 35 * m - 10 * y - 120 * k, 128 - 12 * c + 22 * m, 128 - 18 * c + 30 * y)
              for c, m, y, k in itertools.product([0, 1], repeat=4)]
    curve = bytes(range(256))
    table = b"mft1" + struct.pack(">4x3Bx", 4, 3, 2) + fixed(1, 0, 0, 0, 1, 0, 0, 0, 1)
    table += 4 * curve + bytes(itertools.chain(*points)) + 3 * curve
    return assemble(b"prtrCMYKLab ", {b"A2B%d" % intent: table for intent in range(3)})


PALE_PRESS = pale_press()
LINEAR_GRAY = assemble(b"mntrGRAYXYZ ", {b"kTRC": gamma(1)})
# The primaries are those of Rec. 2020, adapted to D50.
WIDE_GAMUT = assemble(b"mntrRGB XYZ ", {
    b"rXYZ": xyz(0.6735, 0.2790, -0.0019), b"gXYZ": xyz(0.1657, 0.6753, 0.0300), b"bXYZ": xyz(0.1250, 0.0456, 0.7968),
    **{channel + b"TRC": gamma(2.2) for channel in [b"r", b"g", b"b"]}})
