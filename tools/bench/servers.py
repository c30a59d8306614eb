"""Starting and stopping the servers that are compared."""
import json
import os
import shutil
import subprocess
import sys
import time
import urllib.error
import urllib.request

from cluster import free_port
from harness import Client, free_ports

MOST_VOLUMES = 200
START_SECONDS = 60


def get(url, method="GET", timeout=30):
    """Status and body of a request, whatever the status."""
    request = urllib.request.Request(url, method=method)
    try:
        with urllib.request.urlopen(request, timeout=timeout) as answer:
            return answer.status, answer.read()
    except urllib.error.HTTPError as error:
        return error.code, error.read()


class Server:
    """One `weed server` process with a data directory of its own."""

    def __init__(self, name, program, base, flags):
        self.name = name
        self.dir = os.path.join(base, name)
        shutil.rmtree(self.dir, ignore_errors=True)
        os.makedirs(self.dir)
        master, volume = free_ports()
        self.master, self.volume = f"127.0.0.1:{master}", f"127.0.0.1:{volume}"
        self.command = [
            program, "server", f"-dir={self.dir}", "-ip=127.0.0.1", "-ip.bind=127.0.0.1",
            f"-master.port={master}", f"-volume.port={volume}", "-master.peers=none",
            f"-volume.max={MOST_VOLUMES}"] + flags
        self.version = subprocess.run(
            [program, "version"], capture_output=True, text=True).stdout.strip()
        self.process, self.processes = None, []

    def start(self):
        self.log = open(os.path.join(self.dir, "..", self.name + ".log"), "w")
        self.process = subprocess.Popen(self.command, stdout=self.log, stderr=self.log)
        self.processes = [self.process]
        end = time.time() + START_SECONDS
        while time.time() < end:
            if self.process.poll() is not None:
                break
            try:
                if "fid" in json.loads(get(f"http://{self.master}/dir/assign", timeout=2)[1]):
                    return
            except (OSError, ValueError):
                pass
            time.sleep(0.1)
        self.stop()
        sys.exit(f"{self.name} does not start; see {self.log.name}")

    def stop(self):
        """Kills the processes and removes their data; the log stays."""
        for process in self.processes:
            process.kill()
            process.wait()
        shutil.rmtree(self.dir, ignore_errors=True)

    def cpu_seconds(self):
        """Processor time spent so far."""
        with open(f"/proc/{self.process.pid}/stat") as file:
            user, system = file.read().rsplit(")", 1)[1].split()[11:13]
        return (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")

    def memory_mb(self):
        """Anonymous memory in MB."""
        with open(f"/proc/{self.process.pid}/status") as file:
            for line in file:
                if line.startswith("RssAnon:"):
                    return int(line.split()[1]) // 1024
        return 0

    def assign(self, count=1, collection="", query=""):
        """An answer of the master; waits while it makes volumes."""
        url = f"http://{self.master}/dir/assign?count={count}&collection={collection}{query}"
        end = time.time() + START_SECONDS
        while True:
            status, body = get(url)
            if status == 200:
                return json.loads(body)
            if time.time() > end:
                sys.exit(f"{self.name}: assign answers {status} {body.decode(errors='replace')}")
            time.sleep(0.1)

    def file_ids(self, count, collection, query, block):
        """`count` fresh ids of files, in the order they are handed out, `block` to an assign."""
        ids = []
        self.assign(1, collection, query)  # waits until there are volumes
        connection = Client(int(port(self.master)))
        while len(ids) < count:
            response = connection.request("GET", f"/dir/assign?count={block}&collection={collection}{query}")
            answer = response.json() if response.status == 200 else self.assign(block, collection, query)
            volume, rest = answer["fid"].split(",")
            key, cookie = int(rest[:-8], 16), rest[-8:]
            ids.extend(f"/{volume},{hex_key(key + i)}{cookie}" for i in range(block))
        connection.close()
        return ids[:count]

    def store(self, count, size):
        """Uploads random files and returns their URL paths."""
        paths, connection = self.file_ids(count, "reads", "", 16), Client(int(port(self.volume)))
        for path in paths:
            status = connection.request("POST", path, os.urandom(size), {"Content-Type": "image/png"}).status
            if status != 201:
                sys.exit(f"{self.name}: the upload of {path} answers {status}; see {self.log.name}")
        connection.close()
        return paths

    def delete_collection(self, name):
        get(f"http://{self.master}/col/delete?collection={name}")


class MeteredServer(Server):
    """A weed server in a named data center, with metrics."""

    DATA_CENTER = "dc1"

    def __init__(self, name, program, base):
        self.metrics_port = free_port()
        super().__init__(name, program, base, [f"-dataCenter={self.DATA_CENTER}", f"-metricsPort={self.metrics_port}"])

    def syncs(self):
        """The number of syncs that writes have waited for so far."""
        lines = get(f"http://127.0.0.1:{self.metrics_port}/metrics")[1].decode().splitlines()
        return next(int(line.split()[1]) for line in lines if line.startswith("weed_sync_seconds_count "))


class Cluster(Server):
    """A master and volume servers, each a process of its own; the load goes to the first volume server."""

    def __init__(self, name, program, base, master_flags, volume_flags, volumes=2):
        super().__init__(name, program, base, [])
        common = ["-ip=127.0.0.1", "-ip.bind=127.0.0.1"]
        master = os.path.join(self.dir, "master")
        os.makedirs(master)
        self.commands = [
            [program, "master", f"-mdir={master}", f"-port={port(self.master)}", "-peers=none"]
            + common + master_flags]
        for number in range(volumes):
            address = self.volume if number == 0 else f"127.0.0.1:{free_port()}"
            directory = os.path.join(self.dir, f"volume{number}")
            os.makedirs(directory)
            self.commands.append(
                [program, "volume", f"-dir={directory}", f"-port={port(address)}",
                 f"-mserver={self.master}", f"-max={MOST_VOLUMES}"] + common + volume_flags)

    def start(self):
        self.log = open(os.path.join(self.dir, "..", self.name + ".log"), "w")
        query = "&replication=001" if len(self.commands) > 2 else ""
        for command in self.commands:
            self.processes.append(subprocess.Popen(command, stdout=self.log, stderr=self.log))
            end = time.time() + START_SECONDS
            while "master" in command[1] and time.time() < end:
                try:
                    get(f"http://{self.master}/cluster/status", timeout=2)
                    break
                except OSError:
                    time.sleep(0.1)
        self.process = self.processes[1]
        self.assign(1, "", query)

    def cpu_seconds(self):
        """Processor time all its processes have spent so far."""
        return self.total(super().cpu_seconds)

    def memory_mb(self):
        """Anonymous memory of all its processes in MB."""
        return self.total(super().memory_mb)

    def total(self, measure):
        total = 0
        for self.process in self.processes:
            total += measure()
        return total


def port(address):
    return address.split(":")[1]


def hex_key(key):
    """A key as file ids write it: whole bytes."""
    text = f"{key:x}"
    return text if len(text) % 2 == 0 else "0" + text
