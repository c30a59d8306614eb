#!/usr/bin/env python3
"""Masters find each other behind shared names and leave unused clusters: peers.py [SCENARIO...]

Runs in network and mount namespaces of its own, on loopback addresses, with a hosts file that the test
changes. WEED_BINARY names the binary.
"""

import contextlib
import json
import os
import random
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
from cells import Fault
from harness import Client
from local_cluster import Cluster, Node

WEED = os.path.abspath(os.environ.get("WEED_BINARY", ROOT / ".build/release/weed"))
HOSTS = ["127.0.0.11", "127.0.0.12", "127.0.0.13"]
FULL_LIST = ",".join(f"{host}:9333" for host in HOSTS)


def get(host, path):
    """Returns the JSON of a master's successful answer, and otherwise nothing."""
    with contextlib.suppress(OSError, ValueError), contextlib.closing(Client(9333, 10, host)) as client:
        if (answer := client.request("GET", path)).status == 200:
            return answer.json()
    return {}


def status(host):
    return get(host, "/cluster/status")


def is_one_cluster(hosts):
    states = [status(host) for host in hosts]
    voters = [[member["Role"] for member in state.get("Members", [])] for state in states]
    views = {(state.get("TopologyId"), state.get("Leader")) for state in states}
    return len(views) == 1 and None not in views.pop() and all(roles == ["voter"] * len(hosts) for roles in voters)


class Lab(Cluster):
    """Servers on the default ports, each with an address or a name of its own, and the hosts file."""

    def __init__(self, base):
        super().__init__(WEED, base, timeout=90)
        self.at = {}
        (base / "hosts").touch()
        self.publish([])
        subprocess.run(["mount", "--bind", base / "hosts", "/etc/hosts"], check=True)

    def publish(self, addresses, name="masters.test"):
        with open(self.base / "hosts", "r+") as file:
            file.write("".join(f"{line:<40}\n" for line in ["127.0.0.1 localhost", *[f"{a} {name}" for a in addresses]]))

    def start_at(self, host, role, *flags):
        """Starts a server in place of the one that this host had."""
        if host in self.at:
            self.at[host].kill()
        (directory := self.base / host).mkdir(exist_ok=True)
        words = [WEED, role, f"-ip={host}", f"-{'mdir' if role == 'master' else 'dir'}={directory}", *flags]
        self.at[host] = Node(words, directory, 8080 if role == "volume" else 9333).start()
        self.nodes.append(self.at[host])

    def says(self, host, text):
        self.wait(f"{host} to say {text!r}", lambda: text in Path(self.at[host].log_path).read_text())

    def close(self):
        super().close()
        subprocess.run(["umount", "/etc/hosts"], check=True)


def headless(lab):
    """The records of a service appear one by one."""
    for host in HOSTS:
        lab.start_at(host, "master", "-peers=masters.test:9333")
    lab.publish(HOSTS[:1])
    lab.says(HOSTS[0], "has resolved only to this master")
    assert not any("TopologyId" in status(host) for host in HOSTS)
    lab.publish(HOSTS[:2])
    lab.wait("the second record", lambda: HOSTS[1] in json.dumps(status(HOSTS[2])))
    lab.publish(HOSTS)
    lab.wait("one cluster", lambda: is_one_cluster(HOSTS))


def balance(listener):
    def copy(source, target):
        try:
            while data := source.recv(65536):
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)
        except OSError:
            pass

    while True:
        client, _ = listener.accept()
        try:
            server = socket.create_connection((random.choice(HOSTS), 9333))
        except OSError:
            client.close()
            continue
        for ends in ((client, server), (server, client)):
            threading.Thread(target=copy, args=ends, daemon=True).start()


def balanced(lab):
    """One address leads to any master: none founds a cluster, and all join the one that is told to."""
    threading.Thread(target=balance, args=[socket.create_server(("127.0.0.100", 9333))], daemon=True).start()
    lab.publish(["127.0.0.100"])
    for host in HOSTS:
        lab.start_at(host, "master", "-peers=masters.test:9333")
    for host in HOSTS:
        lab.says(host, "waiting")
    assert not any("TopologyId" in status(host) for host in HOSTS)
    lab.start_at(HOSTS[0], "master", "-peers=none")
    lab.wait("one cluster", lambda: is_one_cluster(HOSTS))


def twins(lab):
    """Masters that all advertise the load balancer's name are reported; a single one is not."""
    threading.Thread(target=balance, args=[socket.create_server(("127.0.0.101", 9333))], daemon=True).start()
    lab.publish(["127.0.0.101"])
    for host in HOSTS[:2]:
        assert "its own -ip" not in json.dumps(status(HOSTS[0]))
        lab.start_at(host, "master", "-ip=masters.test", f"-ip.bind={host}", "-peers=masters.test:9333")
        lab.wait("a leader", lambda host=host: status(host).get("IsLeader"))
    lab.says(HOSTS[0], "give each master its own -ip")
    lab.offline("cluster", "status", f"-master={HOSTS[0]}:9333", code=1)


def outage(lab):
    """Names stop resolving before the volume servers have ever connected to each other."""
    servers = {"one.test": "127.0.0.21", "two.test": "127.0.0.22"}
    hosts = lab.base / "hosts"
    hosts.write_text("".join(f"{address} {name}\n" for name, address in servers.items()))
    lab.start_at(HOSTS[0], "master", "-defaultReplication=001")
    for name in servers:
        lab.start_at(name, "volume", f"-master={HOSTS[0]}:9333")
    lab.wait("a file id", lambda: "fid" in get(HOSTS[0], "/dir/assign"))
    time.sleep(8)  # no status shows the lookups; this is more than a heartbeat interval
    hosts.write_text("")
    for address in servers.values():
        with contextlib.closing(Client(8080, 30, address)) as client:
            assert client.request("POST", "/" + get(HOSTS[0], "/dir/assign")["fid"], b"x", {"Content-Type": "text/plain"}).status == 201


def merge(lab):
    """Three servers that began alone are given the full list; the one with a volume keeps its cluster."""
    for host in HOSTS:
        lab.start_at(host, "server")
    lab.wait("three clusters", lambda: all(get(host, "/dir/status").get("Topology", {}).get("Max") for host in HOSTS))
    lab.wait("a file id", lambda: "fid" in get(HOSTS[1], "/dir/assign"))
    kept = status(HOSTS[1])["TopologyId"]
    for host in HOSTS:
        lab.start_at(host, "server", f"-master.peers={FULL_LIST}", "-volume.preStopSeconds=0")
    lab.wait("one cluster", lambda: is_one_cluster(HOSTS))
    assert status(HOSTS[0])["TopologyId"] == kept
    lab.wait("all volume servers", lambda: len(get(HOSTS[1], "/cluster/report").get("servers", [])) == 3)
    for node in lab.at.values():
        node.signal(signal.SIGTERM)
    assert [node.process.process.wait(60) for node in lab.at.values()] == [0, 0, 0]


def split(lab):
    """Two clusters with volumes stay apart, and the status says what to do."""
    for host in HOSTS[:2]:
        lab.start_at(host, "server")
        lab.wait("a file id", lambda host=host: "fid" in get(host, "/dir/assign"))
    own = status(HOSTS[0])["TopologyId"]
    lab.start_at(HOSTS[0], "server", f"-master.peers={HOSTS[1]}:9333")
    lab.says(HOSTS[0], "is in cluster")
    time.sleep(2)
    report = subprocess.run([WEED, "cluster", "status", f"-master={HOSTS[0]}:9333"], capture_output=True, text=True)
    assert report.returncode == 1 and "weed raft reset" in report.stdout, report
    assert status(HOSTS[0])["TopologyId"] == own


def wiped(lab):
    """The first master, which has no -peers, comes back with an empty directory."""
    lab.start_at(HOSTS[0], "master")
    for host in HOSTS[1:]:
        lab.start_at(host, "master", f"-peers={HOSTS[0]}:9333")
    lab.wait("one cluster", lambda: is_one_cluster(HOSTS))
    kept = status(HOSTS[0])["TopologyId"]
    lab.at[HOSTS[0]].kill()
    (lab.base / HOSTS[0]).rename(lab.base / "lost")
    lab.start_at(HOSTS[0], "master")
    lab.wait("the master to return", lambda: is_one_cluster(HOSTS))
    assert status(HOSTS[0])["TopologyId"] == kept


def remembered(lab):
    """The first server loses the disk with its master's state, and rejoins without useful -peers, which status does not mind."""
    first, disk, second = HOSTS[0], lab.base / HOSTS[0], lab.base / "second"
    second.mkdir()

    def restart(peers, *lost):
        lab.at[first].kill()
        for directory in lost:
            shutil.rmtree(directory)
            directory.mkdir()
        lab.start_at(first, "server", f"-dir={disk},{second}", f"-master.peers={peers}")

    lab.start_at(first, "server", f"-dir={disk},{second}", "-master.peers=")
    for host in HOSTS[1:]:
        lab.start_at(host, "master", f"-peers={first}:9333")
    lab.wait("one cluster", lambda: is_one_cluster(HOSTS) and "fid" in get(first, "/dir/assign"))
    lab.wait("the list of masters", lambda: all(host in (second / "cluster.json").read_text() for host in HOSTS))
    kept = status(first)["TopologyId"]
    lab.start_at("127.0.0.15", "master", "-peers=none")
    for peers in ("", "127.0.0.15:9333", f"{first}:9333,127.0.0.14:9333"):
        restart(peers, disk)
        lab.wait(f"the master to return with -peers={peers}", lambda: is_one_cluster(HOSTS))
    assert "-peers" not in json.dumps(get(HOSTS[1], "/cluster/report")["troubles"])
    restart(FULL_LIST, disk, second)
    lab.wait("the master to return without a disk", lambda: is_one_cluster(HOSTS))
    assert status(first)["TopologyId"] == kept


def late(lab):
    """A server's own name resolves only after it has started."""
    lab.start_at("masters.test", "master")
    lab.says("masters.test", "retrying")
    lab.publish(HOSTS[:2])
    lab.wait("both addresses", lambda: all(status(host).get("IsLeader") for host in HOSTS[:2]))


def main():
    if "PEERS_INSIDE" not in os.environ:
        os.execvpe("unshare", ["unshare", "-rnm", sys.executable, *sys.argv], {**os.environ, "PEERS_INSIDE": "1"})
    subprocess.run(["sh", "-ec", "ip link set lo up; mount --bind /dev/null /etc/resolv.conf"], check=True)
    scenarios = {one.__name__: one for one in (headless, balanced, twins, outage, merge, split, wiped, remembered, late)}
    for name in sys.argv[1:] or scenarios:
        with tempfile.TemporaryDirectory(prefix="weed-peers-") as directory, contextlib.closing(Lab(Path(directory))) as lab:
            try:
                scenarios[name](lab)
            except Fault as fault:
                sys.exit("".join(f"--- {host}\n{node.log()}\n" for host, node in lab.at.items()) + f"peers: {fault}")
        print(f"peers: {name} ok", flush=True)


if __name__ == "__main__":
    main()
