"""Volumes that the original's shell copies and moves between servers, as part of Tests/System/interop."""

from cells import check
from harness import LOOPBACK, Client, assign, upload


class Moves:
    """Cells that the trial takes over; it brings `cluster`, `cell`, `stop`, `options` and `rng`."""

    def moves(self):
        for source, target in (("ours", "go"), ("go", "ours"), ("ours", "ours")):
            cluster = self.cluster()
            cluster.start_master("ours")
            # a server that lacks a volume must not ask the other one
            ports = [cluster.start_volume(kind, ["-readMode=local"]) for kind in (source, target)]
            label, files = f"{source} to {target}", {}
            for name, body in (
                ("volume.fix.replication", self.replicate),
                ("volume.copy", self.copy_volumes),
                ("volume.move", self.move_volumes),
            ):
                self.cell(f"{label}, {name}", lambda: body(cluster, ports, files), cluster)
            self.stop(label, cluster)

    def replicate(self, cluster, ports, files):
        """One of two copies is deleted and made again."""
        master, source = Client(cluster.master_port), Client(ports[0])
        fids = [assign(master, query="&replication=001")[0] for _ in range(self.options.files)]
        for index, fid in enumerate(fids + fids[::5]):
            files[fid] = self.rng.randbytes(self.rng.randrange(3000) if index % 50 else 0)
            status = upload(source, fid, files[fid]).status
            check(status in (201, 204), f"upload of {fid} answers {status}")
        for fid in fids[::7]:
            check(source.request("DELETE", f"/{fid}").status in (200, 202), f"{fid} stays")
            files[fid] = None
        self.drop(cluster, ports[1], files)
        printed = cluster.shell("volume.fix.replication -apply")
        self.compare(ports, files, printed)
        return f"{len(files)} files"

    def copy_volumes(self, cluster, ports, files):
        self.drop(cluster, ports[1], files)
        self.compare(ports, files, self.transport(cluster, "volume.copy", ports, files))

    def move_volumes(self, cluster, ports, files):
        self.drop(cluster, ports[1], files)
        printed = self.transport(cluster, "volume.move", ports, files)
        self.compare(ports[1:], files, printed)
        self.compare(ports[:1], dict.fromkeys(files), printed)

    def volumes(self, files):
        return sorted({fid.partition(",")[0] for fid in files})

    def drop(self, cluster, port, files):
        node = f"{LOOPBACK}:{port}"
        cluster.shell(*[f"volume.delete -node {node} -volumeId {n}" for n in self.volumes(files)])
        self.compare([port], dict.fromkeys(files), "volume.delete")
        cluster.wait("the master", lambda: self.holders(cluster, files) == 1)

    def holders(self, cluster, files):
        """The most servers that the master names for a volume."""
        master = Client(cluster.master_port)
        answers = [
            master.request("GET", f"/dir/lookup?volumeId={number}").json()
            for number in self.volumes(files)
        ]
        return max(len(answer.get("locations", [])) for answer in answers)

    def transport(self, cluster, command, ports, files):
        places = f"-source {LOOPBACK}:{ports[0]} -target {LOOPBACK}:{ports[1]}"
        commands = [f"{command} {places} -volumeId {number}" for number in self.volumes(files)]
        return cluster.shell(*commands)

    def compare(self, ports, files, printed):
        """Every server has every file, and none that is None."""
        for port in ports:
            client = Client(port)
            for fid, data in files.items():
                answer = client.request("GET", f"/{fid}")
                found = answer.body if answer.status == 200 else None
                check(
                    found == data and answer.status in (200, 404),
                    f"{fid} on port {port}: {answer.status}; the shell said {printed[-400:]}",
                )
