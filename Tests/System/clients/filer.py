#!/usr/bin/env python3
"""Follows docs/operations/filer.md with SeaweedFS's filer and gateway, and Debian's PostgreSQL.

The names must survive a power cut, and come back from the backup after the loss of the database and of the whole machine.
Needs root, because the manual's ports and paths are those of private namespaces. WEED_BINARY names the binary.
"""

import contextlib
import os
import re
import shutil
import signal
import subprocess
import sys
import textwrap
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
import private_network
from cells import check, run
from local_cluster import Cluster, run_scenarios
from loop_disk import Disk, enter_private_mounts
from skips import skip
from tmpfs import mount_tmpfs

PAGE = (ROOT / "docs/operations/filer.md").read_text()
FILER_PORT, GATEWAY_PORT = 8888, 8333


def commands(heading):
    """Returns the indented commands of a section, each with the output that the manual shows."""
    text = re.sub(r"```.*?```", "", PAGE.split(f"## {heading}\n")[1].split("\n## ")[0], flags=re.DOTALL)
    found = []
    for block in re.findall(r"(?:^ {4,}.*\n)+", text, re.MULTILINE):
        block = textwrap.dedent(block)
        found += re.findall(r"^\$ (.*)\n(.*)", block, re.MULTILINE) or [(line, "") for line in block.splitlines()]
    return found


class Machine(Cluster):
    """One machine, whose weed server and database share a disk."""

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.cleanups, self.processes, self.files = contextlib.ExitStack(), [], {}
        (self.base / "bin").mkdir()
        (self.base / "bin/weed").symlink_to(self.weed)
        (self.base / "bin/seaweedfs").symlink_to(SEAWEEDFS)
        (self.base / "hello.txt").write_text("hello, world\n")
        (self.base / "filer.toml").write_text(textwrap.dedent(re.search(r"```toml\n(.*?) *```", PAGE, re.DOTALL)[1]))
        self.environment = {name: value for name, value in os.environ.items() if not re.match(r"(?i)WEED_|PG|AWS_|.*_proxy$", name)}
        self.environment |= {"PATH": f"{self.base}/bin:{os.environ['PATH']}", "AWS_EC2_METADATA_DISABLED": "true"}
        for path in "/srv", "/etc/postgresql", "/var/log/postgresql", "/var/run/postgresql":
            Path(path).mkdir(exist_ok=True)
            mount_tmpfs(path)
            self.cleanups.callback(run, ["umount", "--lazy", path])
        self.disk = Disk(self.base / "disk", "ext4")
        self.cleanups.callback(self.switch_off)

    def close(self):
        self.cleanups.close()

    def shell(self, command, shown=""):
        if command.startswith("export "):
            self.environment |= dict(word.split("=") for word in command.split()[1:])
        elif command.endswith(" &"):
            with open(self.base / "servers.log", "ab") as log:
                self.processes.append(subprocess.Popen(["bash", "-c", "exec " + command.removesuffix(" &")], cwd=self.base, env=self.environment,
                                                       stdin=subprocess.DEVNULL, stdout=log, stderr=log))
        else:
            done = subprocess.run(["bash", "-ec", command], cwd=self.base, env=self.environment, capture_output=True, text=True, timeout=self.timeout)
            check(done.returncode == 0 and shown in done.stdout, f"{command}: exit {done.returncode}\n{done.stdout}{done.stderr}")

    def install(self):
        """Sets up an empty disk, and the database as Debian's package and the manual's first step do."""
        self.disk.mount_empty()
        (self.disk.path / "postgresql").mkdir()
        run(["mount", "--bind", str(self.disk.path / "postgresql"), "/var/lib/postgresql"])
        shutil.rmtree(f"/etc/postgresql/{VERSION}", ignore_errors=True)
        self.shell(f"pg_createcluster {VERSION} main")
        self.start_stores()
        for command, _ in commands("Start a filer")[:2]:
            self.shell(command)
        run(["sync", "-f", str(self.disk.path)])

    def start_stores(self):
        self.shell(f"pg_ctlcluster {VERSION} main start")
        self.shell(f"weed server -ip=127.0.0.1 -dir={self.disk.directory} -volume.max=40 -volume.minFreeSpace=1MiB &")
        self.wait("weed", lambda: self.shell("weed status") is None)

    def start_filer(self):
        self.shell(commands("Start a filer")[2][0])
        self.wait("the filer", lambda: self.request(FILER_PORT, "/").status == 200)

    def start_gateway(self):
        for command, _ in commands("Start an S3 gateway")[:2]:
            self.shell(command)
        self.wait("the gateway", lambda: self.request(GATEWAY_PORT, "/status").status == 200)

    def kill(self, first=0):
        for process in self.processes[first:]:
            process.kill()
            process.wait()
        del self.processes[first:]

    def switch_off(self):
        """Ends all processes without letting them write, and unmounts the disk."""
        self.kill()
        for path in Path("/var/run/postgresql").glob("*.pid"):
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(path.read_text()), signal.SIGQUIT)
        for path in "/var/lib/postgresql", self.disk.path:
            if os.path.ismount(path):
                self.wait(f"the unmount of {path}", lambda path=path: run(["umount", str(path)]) == "")

    def cut_power(self):
        # An open descriptor keeps the loop device, and so the disk's content, across the unmount.
        with open(self.disk.device, "rb"):
            run(["xfs_io", "-x", "-c", "shutdown", str(self.disk.path)])
            self.switch_off()
            run(["mount", self.disk.device, str(self.disk.path)])
        run(["mount", "--bind", str(self.disk.path / "postgresql"), "/var/lib/postgresql"])
        self.start_stores()

    def store(self, generator, folder, count, size=5000):
        for path in (f"{folder}/{number}" for number in range(count)):
            self.files[path] = generator.randbytes(size)
            check(self.request(FILER_PORT, path, "PUT", self.files[path]).status == 201, f"{path} was not stored")

    def read_all(self):
        wrong = [path for path, data in self.files.items() if self.request(FILER_PORT, path).body != data]
        check(not wrong, f"{len(wrong)} of {len(self.files)} files are lost or wrong: {wrong[:5]}")

    def follow(self, heading, first=0):
        for command, shown in commands(heading)[first:]:
            self.shell(command, shown)


def recipe(machine, generator):
    machine.install()
    machine.start_filer()
    machine.follow("Start a filer", 3)
    machine.shell("\n".join(command for command, _ in commands("Resume uploads with tus")), "Upload-Offset: 7")
    machine.start_gateway()
    machine.follow("Start an S3 gateway", 2)
    ports = {int(port) for port in re.findall(r':(\d+) .*"seaweedfs"', run(["ss", "-ltnp"]))}
    check(ports == {8888, 18888, 8333, 18333}, f"the filer and the gateway listen on {ports}")
    machine.files = {"/notes/resumed.txt": b"hello, world", "/buckets/s3-photos/hello.txt": b"hello, world\n"}
    machine.store(generator, "/large", 1, 9 << 20)
    machine.store(generator, "/buckets/s3-photos/old", 10)
    machine.follow("Back up the names")
    saved = dict(machine.files)

    # The filer deletes the chunks that these overwrites replace, which the old names need again.
    machine.store(generator, "/buckets/s3-photos/old", 5)
    machine.store(generator, "/new", 20)
    machine.wait("the deletes", lambda: machine.shell("weed volume list -collection=s3-photos -o json | jq -e 'map(.files) | add == 11'") is None)
    machine.kill(1)
    machine.follow("Restore the names")
    machine.start_filer()
    machine.files = dict(saved)
    machine.read_all()

    machine.store(generator, "/buckets/s3-photos/old", 5)
    machine.store(generator, "/new", 40)
    machine.cut_power()
    machine.start_filer()
    machine.read_all()

    machine.switch_off()
    machine.install()
    machine.follow("Restore the names")
    machine.start_filer()
    machine.start_gateway()
    machine.files = saved
    machine.read_all()
    machine.shell("aws --region us-east-1 --endpoint-url http://127.0.0.1:8333 s3 cp s3://s3-photos/hello.txt -", "hello, world")


if __name__ == "__main__":
    if missing := [name for name in ("pg_createcluster", "aws", "jq", "ss") if not shutil.which(name)]:
        sys.exit(skip("filer", f"it needs {', '.join(missing)}"))
    # SeaweedFS is installed first, because the private network reaches no registry.
    SEAWEEDFS = subprocess.run([ROOT / "tools/dev/go-original"], stdout=subprocess.PIPE, text=True, check=False).stdout.strip()
    if not SEAWEEDFS:
        sys.exit(skip("filer", "SeaweedFS cannot be installed"))
    if os.geteuid() != 0 or not enter_private_mounts() or not private_network.enter():
        sys.exit(skip("filer", "it needs root, and namespaces"))
    VERSION = max(os.listdir("/usr/lib/postgresql"), key=float)
    run_scenarios("filer", __doc__, [recipe], Machine)
