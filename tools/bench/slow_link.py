"""A link with a delay, for kernels without netem. It needs a private network namespace."""

import atexit
import fcntl
import os
import select
import struct
import subprocess
import time
from collections import deque
from multiprocessing import Process

NEAR, FAR = "192.0.2.1", "192.0.2.2"
TUNSETIFF, IFF_TUN_WITHOUT_INFO = 0x400454CA, 0x1001


def reflect(device: int, seconds: float) -> None:
    """Returns each packet with its addresses swapped, which leaves its checksums valid."""
    waiting: deque[tuple[float, bytes]] = deque()
    while True:
        if select.select([device], [], [], max(0.0, waiting[0][0] - time.monotonic()) if waiting else None)[0]:
            packet = os.read(device, 65536)
            if packet[0] >> 4 == 4:
                waiting.append((time.monotonic() + seconds, packet))
        while waiting and waiting[0][0] <= time.monotonic():
            view = memoryview(waiting.popleft()[1])
            os.writev(device, [view[:12], view[16:20], view[12:16], view[20:]])


def start(round_trip_seconds: float) -> str:
    """Returns an address at which this namespace's own ports answer after the round trip."""
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"slow", IFF_TUN_WITHOUT_INFO))
    for words in f"address add {NEAR}/24 dev slow", "link set slow mtu 65000 txqueuelen 10000 up":
        subprocess.run(["ip", *words.split()], check=True)
    process = Process(target=reflect, args=(device, round_trip_seconds / 2), daemon=True)
    process.start()
    atexit.register(process.kill)
    return FAR
