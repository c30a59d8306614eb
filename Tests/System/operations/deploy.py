#!/usr/bin/env python3
"""Runs the command lines and probes of the examples in deploy: deploy.py [container|package|systemd|compose|kubernetes|ipv6|source]

Each host is a network namespace with a hosts file and a data directory of its own. No container engine or
service manager takes part. Needs root; WEED_BINARY names the binary. With IMAGE_ROOT, as containers.py sets it,
containers run in that root file system, read-only and as the image's user.
"""

import contextlib
import ctypes
import fnmatch
import ipaddress
import json
import os
import random
import re
import select
import shlex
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
from skips import skip

EXAMPLES = ROOT / "deploy/cluster"
WEED = os.path.abspath(os.environ.get("WEED_BINARY", ROOT / ".build/release/weed"))
IMAGE_ROOT = os.environ.get("IMAGE_ROOT")
CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000


def shell(script, enter=()):
    subprocess.run([*enter, "sh", "-ec", script], check=True)


def yaml(name, text=None):
    """The documents of an example's YAML file or of `text`, read by the system's Python, which has the parser."""
    program = "import json, sys, yaml; json.dump(list(yaml.safe_load_all(sys.stdin)), sys.stdout)"
    text = text or (EXAMPLES / name).read_text()
    return json.loads(subprocess.check_output(["/usr/bin/python3", "-c", program], input=text, text=True))


class Host:
    """A network namespace on the bridge."""

    def __init__(self, lab, name):
        self.lab, self.name, self.directory = lab, name, lab.directory / name
        (self.directory / "data").mkdir(parents=True)
        self.holder = subprocess.Popen(["unshare", "-n", "sh", "-c", "echo; exec cat"],
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.holder.stdout.readline()
        self.enter = ["nsenter", "-n", f"-t{self.holder.pid}"]
        link = f"veth{self.holder.pid}"
        shell(f"ip link add {link} type veth peer name eth0 netns {self.holder.pid}; ip link set {link} master lan up")
        shell("ip link set lo up; ip link set eth0 up", self.enter)
        lab.hosts.append(self)
        self.renumber()

    def renumber(self, lag=0):
        """Takes the next free address, as a new container does; its name follows after `lag` seconds."""
        self.ip = str(next(self.lab.addresses))
        self.address = f"[{self.ip}]" if ":" in self.ip else self.ip
        shell(f"ip address flush dev eth0; ip address add {self.ip}/{self.lab.suffix} dev eth0", self.enter)

        def publish():
            self.published = self.ip
            self.lab.publish()

        threading.Timer(lag, publish).start() if lag else publish()

    def succeeds(self, command):
        return subprocess.run([*self.enter, *command], capture_output=True, timeout=30).returncode == 0

    def forward(self, mapping: str, from_inside: bool = False) -> None:
        """Publishes a port, given as address:outer:inner.

        A container engine connects from the bridge, and `kubectl port-forward` from inside the pod.
        """
        address, outer, inner = mapping.split(":")
        listener = socket.create_server((address, int(outer)))

        def relay(client: socket.socket) -> None:
            target = ("127.0.0.1" if from_inside else self.address, int(inner))
            with client, contextlib.suppress(OSError), socket.create_connection(target, 10) as server:
                other = {client: server, server: client}
                while data := (ready := select.select(other, [], [])[0][0]).recv(65536):
                    other[ready].sendall(data)

        def accept() -> None:
            if from_inside:
                with open(f"/proc/{self.holder.pid}/ns/net") as namespace:
                    assert ctypes.CDLL(None).setns(namespace.fileno(), CLONE_NEWNET) == 0
            while True:
                threading.Thread(target=relay, args=[listener.accept()[0]], daemon=True).start()

        threading.Thread(target=accept, daemon=True).start()

    def in_image(self, arguments, mounts):
        """The command that runs the image's entrypoint; `mounts` has the host's directory for each of the container's."""
        lines = [f"mount --bind {IMAGE_ROOT} {IMAGE_ROOT}"]
        for target, source in {"/data": self.directory / "data", **mounts}.items():
            os.makedirs(IMAGE_ROOT + target, exist_ok=True)
            os.makedirs(source, exist_ok=True)
            os.chown(source, 1000, 1000)
            lines.append(f"mount --bind {source} {IMAGE_ROOT}{target}")
        lines += [f"mount --rbind {path} {IMAGE_ROOT}{path}" for path in ["/proc", "/dev", "/etc/hosts", "/etc/resolv.conf"]]
        lines += [f"mount -o remount,bind,ro {IMAGE_ROOT}", f'exec chroot --userspec=1000:1000 {IMAGE_ROOT} /entrypoint "$@"']
        return ["unshare", "-m", "sh", "-ec", "\n".join(lines), "sh", *arguments]

    def entrypoint(self, arguments: list[str], mounts: dict[str, Path] | None = None) -> list[str]:
        """The command that a container runs, in the image if there is one."""
        if IMAGE_ROOT:
            return self.in_image(arguments, mounts or {})
        entrypoint = self.directory / "entrypoint"
        entrypoint.write_text((ROOT / "deploy/entrypoint").read_text().replace("/data", f"{self.directory}/data"))
        return ["sh", str(entrypoint), *(word.replace("=/data", f"={self.directory}/data") for word in arguments)]

    def container(self, arguments, environment, probes, mounts=None):
        """A server as the image starts it."""
        return Server(self, arguments[0], self.entrypoint(arguments, mounts), environment, probes)

    def make_keys(self, instructions: str) -> None:
        """Runs the `scaffold` command of the instructions in a container."""
        self.lab.keys = self.directory / "data/s3.json"
        command = self.entrypoint(re.search(r"run --rm .* (scaffold .*)", instructions)[1].split())
        subprocess.run([*self.enter, *command], env={"PATH": self.lab.path}, check=True)


class Server:
    def __init__(self, host, role, command, environment, probes):
        self.host, self.role, self.command, self.environment, self.probes = host, role, command, environment, probes
        self.log = host.directory / f"{role}.log"
        host.lab.servers.append(self)
        self.start()

    def start(self):
        environment = {"PATH": self.host.lab.path, **self.environment}
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen([*self.host.enter, *self.command], env=environment, stdout=log, stderr=log,
                                            cwd=self.host.directory)

    def kill(self):
        self.process.kill()
        self.process.wait()


class Lab:
    """A bridge, its hosts and their servers."""

    def __init__(self, directory, network):
        self.directory, self.hosts, self.servers = Path(directory), [], []
        self.path = f"{directory}/bin:{os.environ['PATH']}"
        self.keys = self.directory / "keys/s3.json"
        network = ipaddress.ip_network(network)
        self.addresses, self.gateway = network.hosts(), network[254]
        self.suffix = f"{network.prefixlen}" + " nodad" * (network.version == 6)
        (self.directory / "bin").mkdir()
        (self.directory / "bin/weed").symlink_to(WEED)
        self.publish()
        shell(f"mount --bind {directory}/hosts /etc/hosts; ip link add lan type bridge; "
              f"ip address add {self.gateway}/{self.suffix} dev lan; ip link set lan up")

    def publish(self):
        lines = ["127.0.0.1 localhost", *[f"{host.published} {host.name}" for host in self.hosts]]
        with open(self.directory / "hosts", "r+" if self.hosts else "w") as file:
            file.write("".join(f"{line:<80}\n" for line in lines))

    def wait(self, what, condition):
        deadline = time.monotonic() + 90
        while not (result := condition()):
            if time.monotonic() > deadline:
                logs = "".join(f"--- {one.host.name} {one.role}\n{one.log.read_text()[-2000:]}" for one in self.servers)
                sys.exit(f"{logs}\ndeploy: timeout waiting for {what}")
            time.sleep(0.2)
        return result

    def close(self):
        for server in self.servers:
            server.kill()
        for host in self.hosts:
            host.holder.kill()
            host.holder.wait()
        shell("ip link delete lan; umount /etc/hosts")


def curl(*arguments):
    """The body of a successful answer; None otherwise."""
    done = subprocess.run(["curl", "-fsS", "--noproxy", "*", "-m", "10", *arguments], capture_output=True, text=True)
    return done.stdout if done.returncode == 0 else None


def use_s3(lab: Lab, endpoint: str, *options: str) -> None:
    """Stores and reads an object with the lab's key, without which the gateway must refuse it."""
    key = json.loads(lab.keys.read_text())["identities"][0]["credentials"][0]
    signed = [*options, "--aws-sigv4", "aws:amz:us-east-1:s3", "-u", f"{key['accessKey']}:{key['secretKey']}",
              "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]
    bucket, text = f"{endpoint}/photos", os.urandom(8).hex()
    lab.wait("a bucket", lambda: curl(*signed, "-I", bucket) or curl(*signed, "-iXPUT", bucket))
    lab.wait("a put", lambda: curl(*signed, "-iXPUT", "-d", text, f"{bucket}/{text}"))
    assert lab.wait("a get", lambda: curl(*signed, f"{bucket}/{text}")) == text
    assert "AccessDenied" in curl(*options, "--no-fail", f"{bucket}/{text}")


def use_from_host(lab: Lab, is_advertised: bool) -> None:
    """Stores, reads and deletes through the published ports alone, which the master must name if they are advertised."""
    submitted = json.loads(lab.wait("an upload from the host", lambda: curl("-F", "file=text", "127.0.0.1:9333/submit")))
    url = submitted["fileUrl"] if is_advertised else f"127.0.0.1:8080/{submitted['fid']}"
    assert url.startswith("127.0.0.1:"), url
    assert curl(url) == "text"
    assert curl("-F", "file=other", url) and curl(url) == "other"
    assert curl("-X", "DELETE", url)
    if is_advertised:
        def weed(command, *words):
            return subprocess.check_output([WEED, command, "-master=127.0.0.1:9333", "-usePublicUrl", *words], cwd=lab.directory)

        fid = json.loads(weed("upload", __file__))[0]["fid"]
        weed("delete", fid), weed("undelete", fid), weed("download", fid)
        assert (lab.directory / "deploy.py").read_bytes() == Path(__file__).read_bytes()


def container(lab: Lab) -> None:
    options, arguments = re.search(r"podman run (.*) weed (server.*)", (ROOT / "deploy/Containerfile").read_text()).groups()
    host = Host(lab, "container")
    host.container(arguments.split(), {}, [])
    for mapping in re.findall(r"-p (\S+)", options):
        host.forward(mapping)
    use_from_host(lab, is_advertised=True)
    assert curl(f"{host.address}:8333/healthz") is None, "the gateway runs unasked"
    lab.servers.pop().kill()
    manual = (ROOT / "docs/operations/containers.md").read_text()
    host.make_keys(manual)
    mapping, arguments = re.search(r"podman run .* -p (\S+:8333) weed (server.*)", manual).groups()
    host.container(arguments.split(), {}, [])
    host.forward(mapping)
    use_s3(lab, "127.0.0.1:8333")


def package(lab: Lab) -> None:
    """The package's settings start a gateway only once its lines are uncommented."""
    host = Host(lab, "machine")
    shell(f"cd {lab.directory}; bin/weed scaffold -config=s3 -output=keys; bin/weed certs -dir=certs {host.ip} >certs.log; "
          f"for kind in crt key; do cp certs/hosts/{host.ip}/tls.$kind keys/s3.$kind; done")
    settings = (ROOT / "deploy/weed.toml").read_text().replace("127.0.0.1", host.ip)
    settings = settings.replace("/var/lib/weed", f"{host.directory}/data").replace("/etc/weed", str(lab.keys.parent))
    (host.directory / "weed.toml").write_text(settings)
    server = Server(host, "server", [WEED, "server"], {"WEED_OPTIONS": "weed.toml"}, [])
    lab.wait("a healthy status", lambda: host.succeeds([WEED, "status", f"-master={host.ip}:9333"]))
    assert b":8333" not in subprocess.check_output([*host.enter, "ss", "-ltn"]), "the gateway runs unasked"
    server.kill()
    settings, count = re.subn(r'^#(?="?s3)', "", settings, flags=re.M)
    assert count, "weed.toml does not show the gateway's settings"
    (host.directory / "weed.toml").write_text(settings)
    server.start()
    use_s3(lab, f"https://{host.ip}:8333", "--cacert", f"{lab.directory}/certs/client/ca.crt")


def systemd(lab):
    subprocess.run([WEED, "scaffold", "-config=s3", f"-output={lab.keys.parent}"], check=True)
    for _ in range(3):
        host = Host(lab, f"machine{len(lab.hosts)}")
        settings = (EXAMPLES / "cluster.toml").read_text().replace('ip = "10.0.0.1"', f'ip = "{host.address}"')
        settings = settings.replace("/etc/weed", str(lab.keys.parent))
        (host.directory / "cluster.toml").write_text(settings.replace("/var/lib", f"{host.directory}/data"))
        for role in "master", "volume", "s3":
            unit = dict(re.findall(r"^(\w+)=(.*)$", (EXAMPLES / f"weed-{role}.service").read_text(), re.M))
            assert unit["Type"] == "notify"
            if role != "s3":
                assert f'"/var/lib/{unit["StateDirectory"]}"' in settings
                (host.directory / "data" / unit["StateDirectory"]).mkdir()
            line = unit["ExecStart"].replace("/usr/bin/weed", WEED).replace("/etc/weed", str(host.directory))
            manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
            manager.bind(f"{host.directory}/{role}.notify")
            manager.settimeout(60)
            Server(host, role, shlex.split(line), {"NOTIFY_SOCKET": manager.getsockname()}, [])
            assert manager.recv(100) == b"READY=1"
            manager.close()


def compose(lab):
    for name, service in yaml("compose.yaml")[0]["services"].items():
        host = Host(lab, name)
        kind, *check = service["healthcheck"]["test"]
        assert kind == "CMD" and service["volumes"] == [f"{name}:/data"]
        if name == "s3":
            assert service["profiles"] == ["s3"], "the gateway runs unasked"
            host.make_keys((EXAMPLES / "compose.yaml").read_text())
        host.container(service["command"], service.get("environment", {}), [lambda h=host, c=check: h.succeeds(c)])
        for mapping in service["ports"]:
            host.forward(mapping)


def kubelet(host, container, probe):
    """A probe as a function; the kubelet asks from outside the pod."""
    action = probe.get("httpGet") or probe["tcpSocket"]
    port = next(port["containerPort"] for port in container["ports"] if port["name"] == action["port"])

    def connects():
        with socket.socket(socket.AF_INET6 if ":" in host.ip else socket.AF_INET) as link:
            link.settimeout(5)
            return link.connect_ex((host.ip, port)) == 0

    return connects if "tcpSocket" in probe else lambda: curl("-k", f"{action['scheme']}://{host.address}:{port}{action['path']}") is not None


def kubernetes(lab):
    for statefulset in [one for one in yaml("kubernetes.yaml") if one["kind"] == "StatefulSet"]:
        spec = statefulset["spec"]
        container, = spec["template"]["spec"]["containers"]
        for number in range(spec["replicas"]):
            fields = {"metadata.name": f"{statefulset['metadata']['name']}-{number}", "metadata.namespace": "test"}
            environment = {one["name"]: fields[one["valueFrom"]["fieldRef"]["fieldPath"]] for one in container["env"]}
            host = Host(lab, f"{fields['metadata.name']}.{spec['serviceName']}.test.svc")
            arguments = [re.sub(r"\$\((\w+)\)", lambda m, e=environment: e[m[1]], word) for word in container["args"]]
            probes = [kubelet(host, container, container[f"{k}Probe"]) for k in ("startup", "liveness", "readiness")]
            host.container(arguments, environment, probes)
            for port in re.findall(rf"port-forward {fields['metadata.name']} (\d+)", (EXAMPLES / "kubernetes.yaml").read_text()):
                host.forward(f"127.0.0.1:{port}:{port}", from_inside=True)


def exercise(lab, name):
    """One cluster forms, outlives its leader, and takes that master and a volume server back."""
    masters = [server for server in lab.servers if server.role == "master"]
    volumes = [server for server in lab.servers if server.role == "volume"]
    files = {}
    gateway = {"compose": "127.0.0.1:8333", "systemd": "10.0.0.3:8333"}.get(name)

    def status(master):
        return json.loads(curl(f"{master.host.address}:9333/cluster/status") or "{}")

    def healthy():
        lab.wait("the probes", lambda: all(probe() for server in lab.servers for probe in server.probes))
        address = f"{masters[0].host.address}:9333"
        lab.wait("the volume servers", lambda: (curl(f"{address}/dir/status") or "").count('"PublicUrl"') == 3)
        lab.wait("one leader", lambda: len({status(m).get("Leader") or id(m) for m in masters}) == 1)
        lab.wait("a healthy status", lambda: masters[0].host.succeeds([WEED, "cluster", "status", f"-master={address}"]))

    def store(master):
        text = f"file {len(files)}"
        url = f"{master.host.address}:9333/submit"
        files[json.loads(lab.wait("an upload", lambda: curl("-F", f"file={text};filename=a.bin", url)))["fid"]] = text

    assert (len(masters), len(volumes)) == (3, 3)
    healthy()
    store(masters[0])
    if gateway:
        use_s3(lab, gateway)
    if name != "systemd":
        use_from_host(lab, is_advertised=name == "compose")
    if name == "compose":
        shell("ip address add 192.168.99.1/32 dev lan")
        shell(f"ip route add 192.168.99.1 via {lab.gateway}", masters[0].host.enter)
        refusal = curl("--no-fail", "-w%{http_code}", "--interface", "192.168.99.1", f"{masters[0].host.address}:9333/dir/assign")
        assert refusal == "401", f"a caller from another network gets {refusal}"
    leader = lab.wait("a leader", lambda: next((m for m in masters if status(m).get("IsLeader")), None))
    leader.kill()
    store(next(master for master in masters if master is not leader))
    volumes[0].kill()
    for server in leader, volumes[0]:
        if name != "systemd":
            server.host.renumber()
        server.start()
    healthy()
    store(leader)
    for fid, text in files.items():
        for volume in volumes:
            lab.wait(f"file {fid}", lambda url=f"{volume.host.address}:8080/{fid}", text=text: curl(url) == text)
    if gateway:
        use_s3(lab, gateway)
    for server in [server for server in lab.servers if server.role == "s3"] + volumes + masters:
        server.process.send_signal(signal.SIGTERM)
        assert server.process.wait(60) == 0, server.log.read_text()


def source() -> None:
    """Loads the package from the files that .dockerignore lets into the build of Containerfile.source."""
    rules = [line for line in (ROOT / ".dockerignore").read_text().splitlines() if line and not line.startswith("#")]

    def is_copied(path: Path) -> bool:
        # The last rule that matches the file or one of its directories decides.
        names = [str(part) for part in (path, *path.parents[:-1])]
        matching = [rule for rule in rules if any(name.count("/") == rule.count("/") and fnmatch.fnmatchcase(name, rule.lstrip("!")) for name in names)]
        return not matching or matching[-1].startswith("!")

    tracked = subprocess.run(["git", "ls-files", "-z"], cwd=ROOT, capture_output=True, text=True, check=True).stdout.split("\0")[:-1]
    with tempfile.TemporaryDirectory() as context:
        for path in filter(is_copied, map(Path, tracked)):
            (context / path).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / path, context / path, follow_symlinks=False)
        for needed in re.findall(r"\b(?:tools|deploy)/[\w/]+", (ROOT / "deploy/Containerfile.source").read_text().split("\nFROM ", 1)[1]):
            assert Path(context, needed).exists(), f"the image lacks {needed}"
        subprocess.run(["swift", "package", "describe"], cwd=context, stdout=subprocess.DEVNULL, check=True)
    print("deploy: source ok")


def isolate():
    """Moves this process into a network without any other host; False if it may not."""
    if ctypes.CDLL(None).unshare(CLONE_NEWNET | CLONE_NEWNS) != 0:
        return False
    shell("mount --make-rprivate /; mount --bind /dev/null /etc/resolv.conf; ip link set lo up")
    return True


def main():
    examples = {"container": container, "package": package, "systemd": systemd, "compose": compose, "kubernetes": kubernetes, "ipv6": kubernetes}
    if len(sys.argv) == 1:
        # They mostly wait, so they run side by side.
        runs = [subprocess.Popen([sys.executable, __file__, name]) for name in [*examples, "source"]]
        sys.exit(any([run.wait() for run in runs]))
    name = sys.argv[1]
    if name == "source":
        return source()
    if not isolate():
        return skip(f"deploy {name}", "network namespaces need root")
    # Compose has to work on whatever subnet the engine gives it.
    subnet = f"172.{random.randrange(16, 32)}.{random.randrange(256)}.0/24" if name == "compose" else "10.0.0.0/24"
    if name == "ipv6":
        if not Path("/proc/net/if_inet6").exists():
            return skip("deploy ipv6", "the kernel has no IPv6")
        subnet = "fd00:10:244::/64"
    print(f"deploy: {name} on {subnet}")
    with tempfile.TemporaryDirectory() as directory:
        lab = Lab(directory, subnet)
        try:
            examples[name](lab)
            if name not in ("container", "package"):
                exercise(lab, name)
        finally:
            lab.close()
    print(f"deploy: {name} ok")


if __name__ == "__main__":
    main()
