"""The ways to start three masters, as people type them, and to start them again."""

import time

from harness import fail, say
from masters import ask, logs, wait_until

PORTS = [9333, 9334, 9335]


class Starts:
    """Needs `server`, `base`, `end`, `one_cluster`, `serving`, `random`, `options`, `running`, `weed`."""

    def listings(self):
        forms = {"server": self.listing_server, "server one by one": self.listing_joining,
                 "master and volume": self.listing_masters}
        for name, form in forms.items():
            for number in range(self.options.rounds):
                form(self.base())
                self.end()
            say(f"listings: {name}: {self.options.rounds} times one cluster, one leader, one topology id")

    def start_in_any_order(self, servers, longest=0.6):
        order = list(servers)
        self.random.shuffle(order)
        for server in order:
            server.start()
            time.sleep(self.random.random() * longest)

    def settle(self, masters, others=()):
        self.one_cluster(masters)
        self.serving(masters, others)
        return {m.status().get("TopologyId") for m in masters}

    def restart(self, base, masters, words, topology):
        """Stops or kills everything, starts it without peers, and looks for the same cluster."""
        for server in self.running:
            server.kill() if self.random.random() < 0.5 else server.terminate()
        for master, new in zip(masters, words):
            master.words = [self.weed, *new]
        self.start_in_any_order(self.running)
        if self.settle(masters) != topology:
            fail(f"another topology id after the restart\n{logs(masters)}")

    def listing_server(self, base):
        peers = ",".join(f"localhost:{p}" for p in PORTS)
        words = [["server", f"-master.port={p}", f"-dir={base}/{i + 1}", f"-volume.port={8080 + i}",
                  "-volume.max=8"] for i, p in enumerate(PORTS)]
        masters = [self.server(f"server-{i}", [*w, f"-master.peers={peers}"], base, PORTS[i])
                   for i, w in enumerate(words)]
        self.start_in_any_order(masters)
        self.restart(base, masters, words, self.settle(masters))

    def listing_joining(self, base):
        words = [["server", f"-master.port={p}", f"-dir={base}/{i + 1}", f"-volume.port={8080 + i}",
                  "-volume.max=8"] for i, p in enumerate(PORTS)]
        told = [[], ["-master.peers=localhost:9333"], ["-master.peers=localhost:9334"]]
        masters = [self.server(f"server-{i}", [*w, *told[i]], base, PORTS[i])
                   for i, w in enumerate(words)]
        self.start_in_any_order(masters)
        self.restart(base, masters, words, self.settle(masters))

    def listing_masters(self, base):
        words = [["master", f"-port={p}", f"-mdir={base}/{i + 1}"] for i, p in enumerate(PORTS)]
        told = [[], ["-peers=localhost:9333"], ["-peers=localhost:9334"]]
        masters = [self.server(f"master-{i}", [*w, *told[i]], base, PORTS[i])
                   for i, w in enumerate(words)]
        servers = [[], ["-mserver=localhost:9334"], ["-mserver=localhost:9335"]]
        volumes = [self.server(f"volume-{i}", [
            "volume", f"-dir={base}/{i + 1}", f"-port={8080 + i}", "-preStopSeconds=0", *servers[i]],
            base, 8080 + i) for i in range(3)]
        self.start_in_any_order([*masters, *volumes])
        topology = self.settle(masters, volumes)
        for volume in volumes:
            wait_until(f"{volume.name} known to the leader", lambda v=volume: any(
                str(v.port) in str(ask(m.port, "/dir/status", 1)[1]) for m in masters), 15, [*masters, *volumes])
        self.restart(base, masters, words, topology)
