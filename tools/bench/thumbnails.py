#!/usr/bin/env python3
"""Measures the processor time of a thumbnail of a 12 MP JPEG, for weed and for SeaweedFS in turn.

The time is that of the server and all its worker processes, their start included. Each request is for
another stored copy of the picture, so no cache answers it. Needs `tools/setup --bench`.
"""

import argparse
import io
import os
import statistics
import subprocess
import sys

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import pillow
from builds import require_optimized
from harness import ROOT, Client, Scratch, Server, assign, base_parser, fail, find_weed, say, upload
from processes import children, processor_seconds

pillow.require()
from PIL import Image  # type: ignore[import-not-found, import-untyped, unused-ignore]


def picture() -> bytes:
    """4000 x 3000 pixels with detail at three scales, which compress like a photograph."""
    size = (4000, 3000)

    def noise(scale: int, sigma: int) -> Image.Image:
        return Image.effect_noise((size[0] // scale, size[1] // scale), sigma).resize(size, Image.Resampling.BICUBIC)

    detail = Image.blend(noise(1, 16), noise(8, 40), 0.5)
    out = io.BytesIO()
    Image.merge("RGB", [Image.blend(noise(200, 90), detail, 0.6) for _ in range(3)]).save(out, "JPEG", quality=92)
    return out.getvalue()


def total_seconds(server: Server) -> float:
    return sum(processor_seconds(pid) for pid in [server.process.pid, *children(server.process.pid)])


def cost(weed: str, data: bytes, options: argparse.Namespace) -> float:
    """Milliseconds for each thumbnail, on a new server."""
    scratch = Scratch(options, "images")
    server = Server(weed, scratch.path).start()
    master, volume = Client(server.master_port), Client(server.volume_port, timeout=120)
    files = assign(master, options.count)
    for fid in files:
        if upload(volume, fid, data, "picture.jpg").status != 201:
            fail(f"{weed} did not store {fid}")
    before = total_seconds(server)
    # SeaweedFS resizes a file above 1 MiB only if the URL has an extension.
    answers = [volume.request("GET", f"/{fid}.jpg?width={options.width}") for fid in files]
    used = total_seconds(server) - before
    server.kill()
    if any(one.status != 200 or Image.open(io.BytesIO(one.body)).width != options.width for one in answers):
        fail(f"{weed} sent no thumbnail:\n{server.log()[-2000:]}")
    return used / len(files) * 1000


def main() -> None:
    parser = base_parser(__doc__)
    parser.add_argument("--picture", help="a JPEG file (default: a generated one)")
    parser.add_argument("--width", type=int, default=200, help="of the thumbnail (default: 200)")
    parser.add_argument("--count", type=int, default=20, help="thumbnails in each round (default: 20)")
    parser.add_argument("--rounds", type=int, default=3, help="default: 3")
    options = parser.parse_args()
    peer = subprocess.run([f"{ROOT}/tools/dev/go-original"], stdout=subprocess.PIPE, text=True, check=True).stdout.strip()
    programs = {"weed": require_optimized(find_weed(options.weed)), "SeaweedFS": peer}
    if options.picture:
        with open(options.picture, "rb") as file:
            data = file.read()
    else:
        data = picture()
    width, height = Image.open(io.BytesIO(data)).size
    say(f"{width} x {height} pixels, {len(data) / 1e6:.1f} MB, to a width of {options.width}")
    rounds = [{name: cost(path, data, options) for name, path in programs.items()} for _ in range(options.rounds)]
    medians = {}
    for name in programs:
        values = [one[name] for one in rounds]
        medians[name] = statistics.median(values)
        say(f"{name}: {medians[name]:.0f} ms of processor time each ({min(values):.0f} to {max(values):.0f})")
    say(f"weed takes {medians['weed'] / medians['SeaweedFS']:.2f} of the time of SeaweedFS")


main()
