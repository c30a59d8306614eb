"""Masters that come from another machine, and one that takes the place of all that were lost."""

import os
import shutil
import subprocess
import time

from harness import LOOPBACK, fail, say
from masters import logs, the_leader, wait_until
from masters_links import Links
from skips import skip


class Rescue:
    """Needs `server`, `volume`, `masters`, `base`, `end`, `one_cluster`, `serving`, `weed`."""

    def command(self, *words, netns=None):
        prefix = ["ip", "netns", "exec", netns] if netns else []
        began = time.monotonic()
        while True:
            done = subprocess.run([*prefix, self.weed, *words], capture_output=True, text=True, timeout=30)
            # one that was held up for a moment is back soon
            if "too few masters are reachable" not in done.stderr or time.monotonic() - began > 20:
                break
            time.sleep(0.3)
        if done.returncode:
            fail(f"weed {' '.join(words)}: exit {done.returncode}: {done.stderr}")
        return done.stdout

    def admit(self):
        """Each master is in a namespace of its own, and no member has heard of the second."""
        links = Links(2)
        if links.problem:
            skip("admit", f"no network of its own: {links.problem}")
            return
        base = self.base()
        first, second = [
            self.server(f"master-{i}", [
                "master", "-port=9333", f"-mdir={base}/{i + 1}", f"-ip={host}", f"-ip.bind={host}",
                *([f"-peers={links.hosts[0]}:9333"] if i else [])], base, 9333, host, links.names[i])
            for i, host in enumerate(links.hosts)]
        first.start()
        self.one_cluster([first])
        second.start()
        wait_until("the second is told why", lambda: any(
            "rejects this master" in line for line in second.status().get("Waiting", [])), 10,
            [first, second])
        self.command("raft", "add", f"-master={links.hosts[0]}:9333", f"{links.hosts[1]}:9333",
                     netns=links.names[0])
        self.one_cluster([first, second])
        say("admit: a master of another machine is refused with the reason, and joins once it is named")
        self.end()
        links.close()

    def adopt(self):
        base = self.base()
        masters = self.masters(base)
        for master in masters:
            master.start()
        self.one_cluster(masters)
        volume = self.volume(base, 8080, [m.port for m in masters]).start()
        self.serving(masters, [volume])
        topology, before = masters[0].status()["TopologyId"], masters[0].assign()[1]["fid"]
        memory = f"{base}/volume-0/cluster.json"
        wait_until("the cluster is remembered", lambda: os.path.exists(memory), 10, [volume])
        early = subprocess.run(
            [self.weed, "raft", "adopt", f"-mdir={base}/early", f"-from={memory}",
             f"-address={LOOPBACK}:1"], capture_output=True, text=True, timeout=30)
        if early.returncode != 78 or "is a master of this cluster" not in early.stderr:
            fail(f"adopt beside living masters: exit {early.returncode}: {early.stderr}")
        for i, master in enumerate(masters):
            master.kill()
            shutil.rmtree(f"{base}/{i + 1}")
        self.command("raft", "adopt", f"-mdir={base}/1", f"-from={memory}",
                     f"-address={LOOPBACK}:{masters[0].port}")
        for master in masters:
            master.start()
        self.one_cluster(masters)
        self.serving(masters, [volume])
        after = masters[0].assign()[1]["fid"]
        if masters[0].status()["TopologyId"] != topology:
            fail(f"another topology id\n{logs([*masters, volume])}")
        if int(after.split(",")[1][:-8], 16) <= 1 << 40:
            fail(f"file id {after} after {before}: its key may have been given out by the lost masters")
        leader = the_leader(masters)
        others = [m for m in masters if m is not leader]
        self.command("raft", "remove", f"-master={LOOPBACK}:{others[0].port}", leader.status()["Node"])
        self.one_cluster(others)
        say(f"adopt: all masters lost, a new one took their place; file id {before} before, {after} after; "
            "its leader was removed through a follower")
        self.end()
