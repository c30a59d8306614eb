"""Masters that are killed, paused and cut off at random, under clients that note every id."""

import time

from harness import fail, say
from masters import Assigners, Growing, logs
from masters_links import NETWORK, Links
from skips import skip


class Chaos:
    """Needs `server`, `base`, `end`, `one_cluster`, `serving`, `pick`, `check_ids`, `random`, `options`."""

    def chaos(self):
        """Each master is in a namespace of its own; clients reach it while its peers do not."""
        links = Links(3)
        if links.problem:
            skip("chaos", f"no network that can be cut: {links.problem}")
            return
        base = self.base()
        peers = ",".join(f"{host}:9333" for host in links.hosts)
        masters = [
            self.server(f"master-{i}", [
                "master", "-port=9333", f"-mdir={base}/{i + 1}", f"-ip={host}", f"-ip.bind={host}",
                f"-peers={peers}", f"-whiteList={NETWORK}.0/24"], base, 9333, host, links.names[i])
            for i, host in enumerate(links.hosts)]
        for master in masters:
            master.start()
        self.one_cluster(masters)
        volume = self.server("volume-0", [
            "volume", "-port=8080", f"-dir={base}/1", f"-ip={links.gateway}",
            f"-ip.bind={links.gateway}", "-max=60", "-preStopSeconds=0",
            f"-mserver={links.hosts[0]}:9333"], base, 8080, links.gateway).start()
        self.serving(masters, [volume])
        load = Assigners(masters, threads=4, pause=0.002).start()
        growing = Growing(masters).start()
        ends = time.monotonic() + self.options.minutes * 60
        counts = dict.fromkeys(["kill", "kill two", "pause", "part", "one way", "alone", "unplug"], 0)
        while time.monotonic() < ends:
            time.sleep(self.random.random() * 1.5)
            one = self.random.randrange(3)
            other = (one + self.random.randrange(1, 3)) % 3
            what = self.pick(list(counts))
            counts[what] += 1
            self.trouble(what, one, other, masters, links)
        load.stop()
        growing.stop()
        self.one_cluster(masters)
        self.serving(masters, [volume])
        total = self.check_ids(load)
        if faults := growing.faults():
            fail(f"volume ids: {faults[:5]}")
        say(f"chaos: {self.options.minutes} minutes, {counts}, {total} assigns, {len(load.bad)} refused or "
            f"broken, {len(growing.made)} volumes: no id twice, volume ids those of one counter")
        self.end()
        links.close()

    def trouble(self, what, one, other, masters, links):
        """One fault, and its end some time later."""
        for master in masters:
            if not master.is_running():
                fail(f"{master.name} ended by itself, before {what}\n{logs(masters)}")
        if what == "kill two":
            masters[other].kill()
        if what in ("kill", "kill two"):
            masters[one].kill()
        elif what == "pause":
            masters[one].pause()
        elif what == "part":
            links.part(one, other)
        elif what == "one way":
            links.lose(one, other)
        elif what == "alone":
            for peer in {0, 1, 2} - {one}:
                links.part(one, peer)
        elif what == "unplug":
            links.unplug(one)
        time.sleep(self.random.random() * 2)
        links.heal()
        links.plug(one)
        masters[one].resume()
        for master in masters:
            if not master.is_running():
                master.start()
