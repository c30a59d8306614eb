"""Directories of masters that are copied, wiped, or on a full disk."""

import os
import shutil
import subprocess

from disk_trouble import mount_tmpfs
from harness import LOOPBACK, fail, say
from masters import wait_until
from skips import skip

SMALL = 2 << 20


class Disks:
    """Needs `base`, `end`, `masters`, `one_cluster`, `pick`, `server`, `weed`."""

    def refuses(self, master, *texts):
        """The master ends by itself, with the code of a mistake in its set-up, and says why."""
        wait_until(f"{master.name} ends", lambda: not master.is_running(), 60, [master])
        code, log = master.process.process.returncode, master.log(200)
        if code != 78 or any(text not in log for text in texts):
            fail(f"{master.name} ended with {code}, expected 78 and {texts}\n{log}")

    def directory(self, master):
        return next(w for w in master.words if w.startswith("-mdir=")).removeprefix("-mdir=")

    def copied(self):
        base = self.base()
        masters = self.masters(base)
        for master in masters:
            master.start()
        self.one_cluster(masters)
        victim = self.pick(masters)
        victim.kill()
        shutil.copytree(self.directory(victim), os.path.join(base, "copy"))
        victim.start()
        self.one_cluster(masters)
        peers = ",".join(f"{LOOPBACK}:{m.port}" for m in masters)
        copy = self.server("copy", [
            "master", "-port=9433", f"-mdir={base}/copy", f"-ip={LOOPBACK}",
            f"-ip.bind={LOOPBACK}", f"-peers={peers}"], base, 9433)
        copy.start()
        self.refuses(copy, "mdir was copied")
        self.one_cluster(masters)
        say("copied: a copy of a member's directory does not run beside it")
        self.end()

    def wiped(self):
        base = self.base()
        masters = self.masters(base)
        for master in masters:
            master.start()
        self.one_cluster(masters)
        topology = masters[0].status().get("TopologyId")
        victim = self.pick(masters)
        victim.kill()
        os.remove(os.path.join(self.directory(victim), "raft", "data.mdb"))
        victim.start()
        self.refuses(victim, "lost its log", "weed raft reset")
        done = subprocess.run(
            [self.weed, "raft", "reset", f"-mdir={self.directory(victim)}"], capture_output=True,
            text=True, timeout=60)
        if done.returncode:
            fail(f"weed raft reset: {done.stdout}{done.stderr}")
        victim.start()
        self.one_cluster(masters, 60)
        if {m.status().get("TopologyId") for m in masters} != {topology}:
            fail("the topology id changed")
        say("wiped: a master without its log starts nothing; reset, it joins its cluster again")
        self.end()

    def full(self):
        base = self.base()
        masters = self.masters(base)
        victim = self.pick(masters)
        place = self.directory(victim)
        os.rmdir(place)
        problem = mount_tmpfs(place, SMALL)
        if problem:
            return skip("full", f"no small disk: {problem}")
        for master in masters:
            master.start()
        self.one_cluster(masters)
        with open(os.path.join(place, "filler"), "wb", buffering=0) as filler:
            try:
                while filler.write(bytes(4096)):
                    pass
            except OSError:
                pass

        def has_ended():
            """Every hand-over adds to the logs."""
            subprocess.run(
                [self.weed, "raft", "transfer", f"-master={LOOPBACK}:{self.pick(others).port}"],
                capture_output=True, timeout=60)
            return not victim.is_running()

        others = [m for m in masters if m is not victim]
        wait_until("the master with the full disk ends", has_ended, 120, masters)
        if "no space left" not in victim.log(200):
            fail(f"{victim.name} does not say that its disk is full\n{victim.log(50)}")
        wait_until("the others have a leader", lambda: all(m.status().get("Leader") for m in others),
                   20, masters)
        os.remove(os.path.join(place, "filler"))
        victim.start()
        self.one_cluster(masters, 60)
        say("full: a master whose disk is full stops and says so; with room it is back")
        self.end()
