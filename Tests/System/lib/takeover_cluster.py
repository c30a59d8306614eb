"""A cluster of the Go original, with filer and S3 gateway, whose servers are exchanged one after the other."""

import json
import os
import re
import subprocess

from harness import LOOPBACK, Client, fail, free_ports, say
from masters import Server, ask, is_leader, wait_until

READY_SECONDS = 60


def known_flags(binary, command, *flags):
    """Those of the flags that this release of the original has."""
    usage = subprocess.run([binary, command, "-h"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    known = re.findall(r"^\s+(-[\w.]+)", usage.stdout, re.MULTILINE)
    return [flag for flag in flags if flag.split("=")[0] in known]


class RunningCluster:
    """Three masters and three volume servers of either kind, each started again with the flags it had."""

    def __init__(self, base, ours, original, volume_flags=()):
        self.base, self.binaries, self.known = base, {"ours": ours, "go": original}, {}
        ports = set()
        while len(ports) < 8:
            ports.update(free_ports())
        ports = sorted(ports)[:8]
        self.addresses = ",".join(f"{LOOPBACK}:{port}" for port in ports[:3])
        # what such a cluster is started with; ours take the same
        master = [f"-peers={self.addresses}", "-defaultReplication=001", "-volumeSizeLimitMB=1000",
                  "-telemetry=false"]
        volume = [f"-mserver={self.addresses}", "-max=100", "-preStopSeconds=1", "-readMode=local",
                  *known_flags(original, "volume", "-volume.allowUntrustedRemoteEndpoints")]
        self.masters = [
            self.server("master", f"master-{n}", port, ["-mdir={}", *master])
            for n, port in enumerate(ports[:3], 1)]
        self.volumes = [
            self.server("volume", f"volume-{n}", port, [
                "-dir={}", *volume, *[flag.format(f"{base}/index-{n}") for flag in volume_flags]])
            for n, port in enumerate(ports[3:6], 1)]
        self.filer = self.server("filer", "filer", ports[6], [
            "-defaultStoreDir={}", f"-master={self.addresses}", "-defaultReplicaPlacement=001", "-maxMB=1"])
        self.s3 = Server("s3", [
            original, "s3", f"-filer={LOOPBACK}:{ports[6]}", f"-ip.bind={LOOPBACK}", f"-port={ports[7]}",
            *known_flags(original, "s3", "-port.iceberg=0", "-port.lance=0", "-iam=false")],
            os.path.join(base, "s3.log"), ports[7])

    def server(self, command, name, port, flags):
        directory = os.path.join(self.base, name)
        os.makedirs(directory)
        os.makedirs(directory.replace("volume-", "index-"), exist_ok=True)
        words = [self.binaries["go"], command, f"-ip={LOOPBACK}", f"-ip.bind={LOOPBACK}", f"-port={port}"]
        flags = [flag.replace("{}", directory) for flag in flags]
        return Server(name, words + flags, directory + ".log", port)

    @property
    def all(self):
        return [*self.masters, *self.volumes, self.filer, self.s3]

    def start(self):
        for server in self.masters:
            server.start()
        self.wait("a leading master", self.leader)
        for server in self.volumes:
            server.start()
        self.wait("the volume servers", self.is_whole)
        self.filer.start()
        self.wait("the filer", lambda: ask(self.filer.port, "/", 2)[0])
        self.s3.start()
        self.wait("the S3 gateway", self.makes_bucket)

    def makes_bucket(self):
        try:
            return Client(self.s3.port).request("PUT", "/bucket").status == 200
        except OSError:
            return False

    def wait(self, what, condition):
        return wait_until(what, condition, READY_SECONDS, [s for s in self.all if s.process], pause=0.05)

    def leader(self):
        """The master that leads, or None."""
        return next((m for m in self.masters if m.is_running() and is_leader(m, 5)), None)

    def is_ours(self, server):
        return server is not None and server.words[0] == self.binaries["ours"]

    def is_whole(self):
        """Whether the leading master names every running volume server."""
        leader = self.leader()
        if leader is None:
            return False
        known = json.dumps(ask(leader.port, "/dir/status", 5)[1])
        return all(f":{server.port}" in known for server in self.volumes if server.is_running())

    def stop(self, *servers):
        for server in servers:
            code = server.terminate()
            if code != 0 and self.is_ours(server):
                fail(f"{server.name} stopped with {code}:\n{server.log()}")

    def exchange(self, kind, *servers):
        """Starts these servers as the other program, with the same flags."""
        self.stop(*servers)
        for server in servers:
            server.start([self.binaries[kind], *server.words[1:]])
        self.settle(*servers)

    def settle(self, *servers):
        """Waits until servers answer, and until the leading master knows all that run."""
        for server in servers:
            self.wait(server.name, lambda server=server: self.answers(server))
        self.wait("a whole cluster", self.is_whole)

    def answers(self, server):
        if not server.is_running():
            fail(f"{server.name} ended:\n{server.log()}")
        return ask(server.port, "/status", 2)[0]

    def holders(self, volume):
        """The ports of the volume servers that say they have a volume."""
        return self.known.get(volume, [])

    def look(self):
        """Asks every running volume server what it has."""
        self.known = {}
        for server in self.volumes:
            if server.is_running():
                for volume in Client(server.port).request("GET", "/status").json()["Volumes"] or []:
                    self.known.setdefault(volume["Id"], []).append(server.port)

    def has_last(self, server):
        """Whether the volume that was made last is on this server alone."""
        self.look()
        return self.known[max(self.known)] == [server.port]

    def vacuum(self):
        # release 4.18 of the original takes minutes for it
        status, answer = ask(self.leader().port, "/vol/vacuum?garbageThreshold=0.0001", 900)
        if status != 200:
            fail(f"vacuum: {status} {answer}")
