"""Network namespaces for masters, one each, and links between them that can be cut."""

import atexit
import os
import subprocess

# nobody outside sees these: the bridge lies in a network namespace of its own
NETWORK = "10.77.0"


def run(*words):
    done = subprocess.run(words, capture_output=True, text=True)
    return done.stderr.strip() or f"exit {done.returncode}" if done.returncode else ""


class Links:
    """`count` namespaces on one bridge; the clients and volume servers are at its other side.

    `problem` says why there are none.
    """

    def __init__(self, count):
        self.names = [f"weed-{os.getpid()}-{i}" for i in range(count)]
        self.hosts = [f"{NETWORK}.{i + 2}" for i in range(count)]
        self.gateway = f"{NETWORK}.1"
        self.lost, self.losses = {}, 0
        atexit.register(self.close)
        self.problem = self.make()

    def make(self):
        steps = [
            ["ip", "link", "add", "cut", "type", "bridge"],
            ["ip", "address", "add", f"{self.gateway}/24", "dev", "cut"],
            ["ip", "link", "set", "cut", "up"],
        ]
        for i, (name, host) in enumerate(zip(self.names, self.hosts)):
            steps += [
                ["ip", "netns", "add", name],
                ["ip", "link", "add", f"cut{i}", "type", "veth", "peer", "name", "up0", "netns", name],
                ["ip", "link", "set", f"cut{i}", "master", "cut", "up"],
                ["ip", "-n", name, "address", "add", f"{host}/24", "dev", "up0"],
                ["ip", "-n", name, "link", "set", "up0", "up"],
                ["ip", "-n", name, "link", "set", "lo", "up"],
            ]
        for words in steps:
            if problem := run(*words):
                return f"{' '.join(words)}: {problem}"
        return ""

    def lose(self, one, other):
        """What `one` sends to `other` is lost; the other way nothing changes.

        In turns without a word, in frames to an address that nobody has, and with a route into a black
        hole, which `one` hears of as an error.
        """
        if (one, other) in self.lost:
            return
        self.losses += 1
        name, host = self.names[one], self.hosts[other]
        if self.losses % 2:
            run("ip", "-n", name, "neighbour", "replace", host, "lladdr", "02:00:00:00:00:fe",
                "dev", "up0", "nud", "permanent")
            self.lost[one, other] = ["neighbour", "del", host, "dev", "up0"]
        else:
            run("ip", "-n", name, "route", "add", "blackhole", f"{host}/32")
            self.lost[one, other] = ["route", "del", "blackhole", f"{host}/32"]

    def part(self, one, other):
        self.lose(one, other)
        self.lose(other, one)

    def heal(self):
        for (one, _), undo in sorted(self.lost.items()):
            run("ip", "-n", self.names[one], *undo)
        self.lost.clear()

    def unplug(self, one):
        """Nothing at all reaches `one`, nor leaves it."""
        run("ip", "link", "set", f"cut{one}", "down")

    def plug(self, one):
        run("ip", "link", "set", f"cut{one}", "up")

    def close(self):
        for name in self.names:
            run("ip", "netns", "del", name)
        run("ip", "link", "del", "cut")
