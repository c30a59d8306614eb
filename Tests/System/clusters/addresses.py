#!/usr/bin/env python3
"""Checks that a cluster of named servers survives changed addresses, clones, and hung or full masters.

Runs in network and mount namespaces of its own, on loopback addresses, with a hosts file and a packet
filter that the test changes. WEED_BINARY names the binary.
"""

import contextlib
import errno
import json
import random
import shutil
import signal
import statistics
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
from cells import Fault
from harness import Scratch, base_parser, fail, find_weed, multipart, say, seeded
from masters import Clients, IdLog, is_leader, logs, wait_until
from named_cluster import MASTER_PORT, PATIENCE, VOLUME_PORT, Lab, NamedClient, enter_namespaces, leaves
from skips import skip

MASTERS = [f"master{n}.test" for n in (1, 2, 3)]
VOLUME_SERVERS = [f"volume{n}.test" for n in (1, 2, 3)]
CLONE = "clone.test"
# The pool is barely larger than the cluster, so that servers often take each other's former addresses.
POOL = [f"127.0.0.{n}" for n in range(11, 19)]
SLOTS = 12
LONGEST_LAG = 6
LOG_LINES_PER_ROUND = 1500
# These limits are in seconds. They leave room for a debug build on a busy machine, and are still well
# below the keepalive and request timeouts that a faulty server would wait for.
RESUME_LIMIT = 45
TAKEOVER_LIMIT = 20
HANDOVER_LIMIT = 40
COMMAND_LIMIT = 20
DISK_RECOVERY_LIMIT = 30
REPORT_LIMIT = 60
# These are the seconds for which something must not happen.
CLONE_WATCH = 8
EXIT_WATCH = 8
LEADER_WATCH = 25


def describe(answer):
    return f"{answer.status} {answer.body[:300].decode(errors='replace').strip()}"


class Files(Clients):
    """Uploads and reads through names, as an application does, and remembers what was acknowledged.

    A method that returns a string returns the reason of a failure, which is empty after a success.
    """

    def __init__(self, lab, seed):
        super().__init__(lab.masters, threads=3)
        self.lab, self.seed, self.ids = lab, seed, IdLog()
        self.acknowledged, self.faults = [], []

    def content(self, fid):
        rng = random.Random(f"{self.seed} {fid}")
        return rng.randbytes(rng.choice([10, 1000, 30_000]))

    def request(self, url, path):
        return NamedClient(url, self.lab.tls).once("GET", path)

    def assign(self, master, replication="001"):
        answer = self.request(master.address, f"/dir/assign?replication={replication}")
        if answer.status == 200:
            self.ids.take(answer.json()["fid"], 1, master.name)
        return answer

    def upload(self, url, fid, grant):
        """Uploads with the token of `grant`, which is the answer to an assign or a lookup."""
        body, headers = multipart(self.content(fid))
        if token := grant.headers.get("authorization"):
            headers["Authorization"] = token
        answer = NamedClient(url, self.lab.tls).once("POST", f"/{fid}", body, headers)
        if answer.status != 201:
            return f"the upload of {fid} to {url} returns {describe(answer)}"
        self.acknowledged.append(fid)
        return ""

    def store(self, master, replication="001"):
        answer = self.assign(master, replication)
        if answer.status != 200:
            return f"an assign through {master.name} returns {describe(answer)}"
        return self.upload(answer.json()["url"], answer.json()["fid"], answer)

    def store_in(self, volume, master):
        """Uploads to a given volume through each of its holders, since each has its own connections."""
        found = self.request(master.address, f"/dir/lookup?volumeId={volume}")
        if found.status != 200:
            return f"the lookup of volume {volume} through {master.name} returns {describe(found)}"
        for holder in found.json()["locations"]:
            answer = self.assign(master)
            if answer.status != 200:
                return f"an assign through {master.name} returns {describe(answer)}"
            # An assign cannot choose the volume, but its key is unique in the whole cluster.
            fid = f"{volume},{answer.json()['fid'].split(',')[1]}"
            if reason := self.upload(holder["url"], fid, self.request(master.address, f"/dir/lookup?fileId={fid}")):
                return reason
        return ""

    def work(self, number):
        rng = random.Random(f"{self.seed} {number}")
        while not self.stopping.wait(0.1):
            self.store(rng.choice(self.masters), rng.choice(["001", "002"]))
            if self.acknowledged and rng.random() < 0.3:
                # A read may fail while servers move, but it must never return other bytes.
                fid, server = rng.choice(self.acknowledged), rng.choice(self.lab.servers)
                answer = self.request(server.address, f"/{fid}")
                if answer.status == 200 and answer.body != self.content(fid):
                    self.faults.append(f"a read of {fid} through {server.name} returned wrong bytes")

    def copies(self, master):
        """Returns the number of replicas that each volume known to a master should have."""
        volumes = leaves(master.get("/vol/status"), "ReplicaPlacement")
        return {volume["Id"]: 1 + sum(volume["ReplicaPlacement"].values()) for volume in volumes}

    def volumes(self, master):
        # The master's list alone would omit a volume whose holders have not all returned.
        return {int(fid.split(",")[0]) for fid in self.acknowledged[:]} | set(self.copies(master))

    def wait_for_writes(self, seconds=PATIENCE, masters=None):
        """Returns the seconds until every master had assigned an id and every volume had taken an upload."""
        masters, began = masters or self.masters, time.monotonic()

        def retry(attempt, *arguments):
            while (reason := attempt(*arguments)) and time.monotonic() - began < seconds:
                time.sleep(0.25)
            return reason

        def all_at_once(attempts):
            # One upload that hangs must not delay the measurement of the others.
            with ThreadPoolExecutor(len(attempts)) as pool:
                reasons = [reason for reason in pool.map(lambda attempt: retry(*attempt), attempts) if reason]
            if reasons or time.monotonic() - began > seconds:
                self.lab.fail(f"writes have not resumed within {seconds} s: " + "\n".join(reasons))

        all_at_once([(self.store, master) for master in masters])
        all_at_once([(self.store_in, volume, masters[volume % len(masters)]) for volume in self.volumes(masters[0])])
        return time.monotonic() - began

    def verify(self, fids):
        """Fails unless every replica has these files, and the clients have seen no fault."""
        by_volume = {}
        for fid in fids:
            by_volume.setdefault(int(fid.split(",")[0]), []).append(fid)
        for volume, files in by_volume.items():
            self.lab.retry(f"reading the replicas of volume {volume}", lambda v=volume, f=files: self.read_replicas(v, f))
        if faults := self.faults + self.ids.faults:
            self.lab.fail(f"{len(faults)} faults: " + "\n".join(faults[:10]))

    def read_replicas(self, volume, fids):
        """Fails at once for a missing or wrong file, so that a later repair cannot hide it."""
        master = self.masters[0]
        holders = master.get(f"/dir/lookup?volumeId={volume}").get("locations", [])
        if len(holders) < (copies := self.copies(master).get(volume, 1)):
            return f"{len(holders)} of {copies} replicas are listed"
        for url in (holder["url"] for holder in holders):
            with contextlib.closing(NamedClient(url, self.lab.tls)) as client:
                for fid in fids:
                    try:
                        # The parameter keeps a server from fetching a file that it lacks from another one.
                        answer = client.request("GET", f"/{fid}?proxied=true")
                    except OSError as error:
                        return f"{fid} at {url}: {error!r}"
                    if answer.status == 503:
                        return f"{fid} at {url}: {describe(answer)}"
                    if answer.status != 200 or answer.body != self.content(fid):
                        found = "wrong bytes" if answer.status == 200 else describe(answer)
                        self.lab.fail(f"the acknowledged file {fid} reads at {url} as {found}")
        return ""


def add_volume_server(lab, label, name, slots=SLOTS):
    directory = lab.base / label
    words = ["volume", f"-dir={directory}", lab.master_flag, f"-max={slots}", "-preStopSeconds=0"]
    return lab.named_node(label, name, VOLUME_PORT, words, directory)


def registered(master):
    """Returns the number of slots of each volume server that a master lists."""
    return {server["Url"]: server["Max"] for server in leaves(master.get("/dir/status"), "Url")}


def start_cluster(lab, seed, masters=3, flags=(), small_disks=False):
    """Starts a healthy cluster with three volume servers and a few files, and returns its client."""
    peers = ",".join(f"{name}:{MASTER_PORT}" for name in MASTERS[:masters])
    for name in MASTERS[:masters]:
        label = name.removesuffix(".test")
        directory = lab.small_disk(label) / "state" if small_disks else lab.base / label
        words = ["master", f"-mdir={directory}", f"-peers={peers}", "-volumeSizeLimitMB=256", "-defaultReplication=001"]
        lab.named_node(label, name, MASTER_PORT, [*words, *flags], directory)
    for name in VOLUME_SERVERS:
        add_volume_server(lab, name.removesuffix(".test"), name)
    for node, address in zip(lab.nodes, POOL, strict=False):
        lab.network.publish(node.hostname, address)
    for node, address in zip(lab.nodes, POOL, strict=False):
        node.start_at(address)
    leader, files = lab.leader(), Files(lab, seed)
    lab.retry("three volume servers", lambda: "" if len(found := registered(leader)) == 3 else f"found {found}")
    for query in ("count=3&replication=001", "count=2&replication=002"):
        lab.wait(f"new volumes with {query}", lambda query=query: leader.get(f"/vol/grow?{query}"))
    files.wait_for_writes()
    lab.wait_for_status(0)
    return files


def plan_round(lab, rng, number):
    """Chooses the servers to recreate, and for each the way it ends, its new address and its delays."""
    # The first round recreates all servers, so that a short run cannot consist of easy rounds.
    nodes = rng.sample(lab.nodes, 6 if number == 1 else rng.choice([1, 2, 3, 4, 6, 6]))
    taken = {node.host for node in lab.nodes if node not in nodes}
    addresses = rng.sample([address for address in POOL if address not in taken], len(nodes))
    return [(node, rng.choice(["SIGTERM", "SIGKILL", "death"]), address, rng.uniform(0, 1),
             rng.choice([0, rng.uniform(0, LONGEST_LAG), rng.uniform(0, LONGEST_LAG)]))
            for node, address in zip(nodes, addresses, strict=True)]


def recreate(lab, plan):
    """Carries out a plan, and returns when the last name is right."""
    for node, ending, *_ in plan:
        {"SIGTERM": lambda node=node: node.signal(signal.SIGTERM), "SIGKILL": node.kill, "death": node.die}[ending]()
    wait_until("the end of the servers", lambda: not any(node.is_running() for node, *_ in plan), PATIENCE, lab.nodes, 0.02)
    events = []
    for node, _, address, delay, lag in plan:
        events.append((delay, lambda node=node, address=address, lag=lag: node.start_at(address, publish=lag == 0)))
        events.append((delay + lag, node.publish))
    began = time.monotonic()
    for moment, event in sorted(events, key=lambda event: event[0]):
        time.sleep(max(0, began + moment - time.monotonic()))
        event()


def shuffle(lab, options):
    """Servers are recreated under load at each other's addresses, and their names follow late."""
    rng, times, verified = random.Random(options.seed), [], 0
    files = start_cluster(lab, options.seed)
    lab.cleanup.callback(files.start().stop)
    for number in range(1, options.rounds + 1):
        plan, lines = plan_round(lab, rng, number), {node: len(node.log_lines()) for node in lab.nodes}
        say(f"  round {number}: " + "; ".join(
            f"{node.name} {ending}, {node.host} to {address}, name after {lag:.1f} s" for node, ending, address, _, lag in plan))
        recreate(lab, plan)
        times.append(files.wait_for_writes(RESUME_LIMIT))
        healthy = lab.wait_for_status(0)
        fids = files.acknowledged[verified:]
        files.verify(fids)
        verified += len(fids)
        growth = {node.name: len(node.log_lines()) - before for node, before in lines.items()}
        if max(growth.values()) > LOG_LINES_PER_ROUND:
            lab.fail(f"a log grew by more than {LOG_LINES_PER_ROUND} lines in one round: {growth}")
        say(f"    writes resumed after {times[-1]:.1f} s, and status was healthy {healthy:.1f} s later; "
            f"{len(fids)} files, at most {max(growth.values())} log lines")
    files.stop()
    files.verify(files.acknowledged)
    say(f"  {len(files.acknowledged)} files are on all their replicas; writes resumed after "
        f"{statistics.median(times):.1f} s (median) and {max(times):.1f} s (maximum)")


def start_clone(lab, options, name):
    """Starts a server on a copy of another's directory, and checks that the original is not disturbed."""
    # A single master cannot lose its leadership on a busy machine, which would disconnect the original.
    files = start_cluster(lab, options.seed, masters=1)
    (master,), original = lab.masters, lab.servers[0]
    original.terminate(PATIENCE)
    shutil.copytree(original.directory, lab.base / "clone")
    original.start_at(original.host)
    files.wait_for_writes()
    lab.wait_for_status(0)
    lines, volumes = len(master.log_lines()), files.volumes(master)
    clone = add_volume_server(lab, "clone", name, SLOTS + 1).start_at(POOL[-1], publish=name != original.hostname)
    lab.wait("the start of the clone", lambda: clone.get("/status"))

    def watch():
        deadline = time.monotonic() + CLONE_WATCH / 2
        while time.monotonic() < deadline:
            if any("volume server disconnected" in line for line in master.log_lines()[lines:]):
                lab.fail("a volume server was disconnected after the clone had started")
            # The number of slots tells the two apart even if they have the same name.
            if list((found := registered(master)).values()) != [SLOTS] * len(VOLUME_SERVERS):
                lab.fail(f"the clone, which has {SLOTS + 1} slots, has displaced the original: {found}")
            for volume in volumes:
                if reason := files.store_in(volume, master):
                    lab.fail(f"a write fails while the clone runs: {reason}")
            time.sleep(0.2)

    watch()
    lab.wait_for_status(1, "claim the same", seconds=REPORT_LIMIT)
    watch()
    files.verify(files.acknowledged)
    return master, original, clone


def wait_for_newcomer(lab, master, server, seconds):
    def obstacle():
        return "" if (found := registered(master)).get(server.address) == SLOTS + 1 else f"the master lists {found}"

    say(f"  the {server.name} was registered after {lab.retry(f'the registration of the {server.name}', obstacle, seconds):.1f} s")


def same_name(lab, options):
    """A clone under the original's name, which still points at the original, is rejected and reported."""
    start_clone(lab, options, VOLUME_SERVERS[0])


def other_name(lab, options):
    """A clone under another name is rejected and reported, until the original's machine dies."""
    master, original, clone = start_clone(lab, options, CLONE)
    original.die()
    lab.servers.remove(original)
    wait_for_newcomer(lab, master, clone, TAKEOVER_LIMIT)


def empty_replacement(lab, options):
    """A server with an empty directory joins under the name of one whose machine has died."""
    start_cluster(lab, options.seed, masters=1)
    dead = lab.servers.pop(0)
    dead.die()
    replacement = add_volume_server(lab, "replacement", dead.hostname, SLOTS + 1).start_at(POOL[-1])
    wait_for_newcomer(lab, lab.masters[0], replacement, PATIENCE)


def isolated_leader(lab, options):
    """A leader that no volume server can reach hands over, but not if there are no volume servers."""
    # With the default timeout, a busy machine could cause an election that the test would misread.
    files = start_cluster(lab, options.seed, flags=["-electionTimeout=2s"])
    isolated = lab.leader()
    others = [master for master in lab.masters if master is not isolated]
    lab.network.cut([(isolated.host, server.host) for server in lab.servers])
    handover = lab.retry("another leader", lambda: "" if any(map(is_leader, others)) else f"{isolated.name} still leads",
                         HANDOVER_LIMIT)
    writes = files.wait_for_writes(round(HANDOVER_LIMIT - handover, 1), others)
    say(f"  another master led after {handover:.1f} s, and writes resumed {writes:.1f} s later")
    lab.network.cut([])
    files.verify(files.acknowledged)
    leader = lab.leader()
    term = leader.status()["Term"]
    for server in lab.servers:
        server.kill()
    deadline = time.monotonic() + LEADER_WATCH
    while time.monotonic() < deadline:
        if not (status := leader.status()).get("IsLeader") or status["Term"] != term:
            lab.fail(f"{leader.name} led in term {term}, and that changed without volume servers: {status}")
        time.sleep(0.5)


def run_commands(lab, options, hang_leader):
    files = start_cluster(lab, options.seed)
    (lab.base / "source").write_bytes(files.content("source"))
    fid, leader = json.loads(lab.run("upload", "source"))[0]["fid"], lab.leader()
    hung = leader if hang_leader else next(master for master in lab.masters if master is not leader)
    others = [master for master in lab.masters if master is not hung]
    hung.pause()
    # The commands are timed in a cluster that works again, so that only their own delays count.
    say(f"  writes worked {files.wait_for_writes(masters=others):.1f} s after {hung.name} was stopped")
    faults, lab.masters = [], [hung, *others]
    for command in ("status", "upload source", f"download -dir=fetched {fid}", "volume list", "raft list",
                    "backup -dir=backup", "benchmark -n=20"):
        began, process = time.monotonic(), lab.spawn(*command.split(), lab.master_flag)
        try:
            with lab.within(COMMAND_LIMIT):
                output = lab.finish(process, code=None)
        except Fault as timeout:
            output = str(timeout)
        result = f"weed {command}: exit code {process.returncode} after {time.monotonic() - began:.1f} s"
        say(f"  {result}")
        if process.returncode not in ((0, 1) if command == "status" else (0,)):
            faults.append(f"{result}\n{output[-1000:]}".strip())
    hung.kill()
    if faults:
        lab.fail(f"{len(faults)} commands fail with a hung master first in -master:\n" + "\n".join(faults))
    if (lab.base / "fetched/source").read_bytes() != files.content("source"):
        lab.fail("weed download wrote other bytes than were uploaded")


def hung_follower(lab, options):
    """Commands end in time although the first master in -master is a stopped follower."""
    run_commands(lab, options, hang_leader=False)


def hung_leader(lab, options):
    """Commands end in time although the first master in -master is the stopped former leader."""
    run_commands(lab, options, hang_leader=True)


@contextlib.contextmanager
def kept_full(disk):
    """Takes all space of a disk, as a runaway log does, including any that a master frees."""
    done = threading.Event()

    def fill():
        try:
            while not done.is_set():
                file.write(bytes(65536))
        except OSError as error:
            if error.errno != errno.ENOSPC:
                raise

    def refill():
        while not done.wait(0.01):
            fill()

    with open(disk / "filler", "wb", buffering=0) as file:
        fill()
        (thread := threading.Thread(target=refill)).start()
        try:
            yield
        finally:
            done.set()
            thread.join()
    (disk / "filler").unlink()


def full_server(lab, options):
    """`weed server` serves reads while its master's disk is full, and recovers without a restart."""
    disk, directory = lab.small_disk("master"), lab.base / "server"
    words = ["server", f"-dir={directory}", f"-master.dir={disk}", "-master.volumeSizeLimitMB=64", "-volume.max=200"]
    server, files = lab.named_node("server", MASTERS[0], MASTER_PORT, words, directory).start_at(POOL[0]), Files(lab, options.seed)
    lab.retry("the first upload", lambda: files.store(server, "000"))
    (fid,) = files.acknowledged

    def require_running():
        if not server.is_running():
            lab.fail(f"weed server exited with {server.process.process.returncode} when its master's disk was full")

    def write_to_log():
        require_running()
        if "Stopped" in server.status():
            return True
        # Both requests append to the Raft log, which eventually needs more space.
        server.get("/dir/assign?count=100000")
        server.get("/vol/grow?count=1")
        return False

    def read():
        require_running()
        return files.read_replicas(int(fid.split(",")[0]), [fid])

    with kept_full(disk):
        say(f"  the master stopped after {wait_until('a failed write of the master', write_to_log, PATIENCE, lab.nodes, 0.05):.1f} s")
        # One read would also succeed with a server that is merely slow to exit.
        deadline = time.monotonic() + EXIT_WATCH
        while time.monotonic() < deadline:
            lab.retry("a lookup and a read with a stopped master", read, DISK_RECOVERY_LIMIT)
            time.sleep(0.2)
        lab.wait_for_status(1, "is full", seconds=REPORT_LIMIT)
    seconds = lab.retry("an upload after space was freed", lambda: files.store(server, "000"), DISK_RECOVERY_LIMIT)
    say(f"  uploads resumed {seconds:.1f} s after space was freed")
    lab.wait_for_status(0)
    files.verify(files.acknowledged)


def idle_follower(lab, options):
    """Returns a follower on a small disk, in a cluster that has no reason to write to its log."""
    # A `weed master` exits when a write fails, and an election on a busy machine would be such a write.
    start_cluster(lab, options.seed, flags=["-electionTimeout=2s"], small_disks=True)
    leader = lab.leader()
    return next(master for master in lab.masters if master is not leader)


def full_follower(lab, options):
    """Status reports a follower's full disk before a write fails there."""
    follower = idle_follower(lab, options)
    with kept_full(follower.directory.parent):
        say(f"  reported after {lab.wait_for_status(1, follower.address, 'is full', seconds=REPORT_LIMIT):.1f} s")
    lab.wait_for_status(0)


def vanished_follower(lab, options):
    """Status reports that a follower's directory was deleted."""
    follower = idle_follower(lab, options)
    shutil.rmtree(follower.directory)
    say(f"  reported after {lab.wait_for_status(1, follower.address, 'has vanished', seconds=REPORT_LIMIT):.1f} s")


# Each part gets a new cluster, so that the failure of one does not hide the result of the next.
SCENARIOS = {
    "shuffle": [shuffle],
    "clone": [same_name, other_name, empty_replacement],
    "isolated_leader": [isolated_leader],
    "hung_master": [hung_follower, hung_leader],
    "master_disk": [full_server, full_follower, vanished_follower],
}


def parse_options():
    parser = base_parser(__doc__)
    parts = [part.__name__ for parts in SCENARIOS.values() for part in parts if part.__name__ not in SCENARIOS]
    parser.add_argument("--only", type=lambda text: text.split(","), default=list(SCENARIOS),
                        help=f"scenarios ({', '.join(SCENARIOS)}) or their parts ({', '.join(parts)}), separated by commas")
    parser.add_argument("--rounds", type=int, default=3, help="rounds of shuffle for each TLS setting (default: 3)")
    parser.add_argument("--tls", choices=["on", "off", "both"], default="both",
                        help="with both, the default, shuffle runs twice and the others run without TLS")
    options = parser.parse_args()
    if unknown := set(options.only) - {*SCENARIOS, *parts}:
        parser.error(f"unknown scenarios: {', '.join(sorted(unknown))}")
    if options.rounds < 1:
        parser.error("--rounds must be at least 1")
    return options


def passes(part, lab, options, tls):
    try:
        if tls:
            lab.secure(*MASTERS, *VOLUME_SERVERS, CLONE)
        part(lab, options)
        return True
    except Fault as fault:
        say(f"{logs(lab.nodes)}\nFAILED: {fault}")
        return False
    except SystemExit:
        return False
    finally:
        lab.close()


def main():
    options = parse_options()
    # A missing binary has to be built while the real network is still there.
    weed = find_weed(options.weed)
    if reason := enter_namespaces():
        return skip("addresses", reason)
    # The default action would leave the servers running.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    options.seed = seeded(options.seed, "addresses")
    base, failed = Path(Scratch(options, "addresses").path).resolve(), []
    for part in (part for name, parts in SCENARIOS.items() for part in parts if {name, part.__name__} & set(options.only)):
        for tls in [False, True] if options.tls == "both" and part is shuffle else [options.tls == "on"]:
            label, began = part.__name__ + ("-tls" if tls else ""), time.monotonic()
            say(f"addresses: {label}")
            if passes(part, Lab(weed, base / label), options, tls):
                say(f"addresses: {label} ok in {time.monotonic() - began:.0f} s")
            else:
                failed.append(label)
    if failed:
        fail(f"{', '.join(failed)} (seed {options.seed})")


if __name__ == "__main__":
    main()
