"""Our commands for an operator on clusters of either kind, as part of Tests/System/interop."""

import json
import subprocess

from cells import check, run
from harness import Client, upload


class Admin:
    """Cells that the trial takes over; it brings `cluster`, `cell`, `stop` and `rng`."""

    def admin(self):
        for master, volume in (("ours", "ours"), ("ours", "go"), ("go", "ours"), ("go", "go")):
            cluster = self.cluster()
            cluster.start_master(master)
            for _ in "ab":
                cluster.start_volume(volume)
            label = f"{master} master, {volume} volume servers, weed"
            for name, body in (
                ("volume grow, list, files, verify", lambda: self.look(cluster)),
                ("volume mark", lambda: self.mark(cluster)),
                ("volume vacuum", lambda: self.vacuum(cluster)),
                ("volume replication", lambda: self.copies(cluster)),
                ("volume delete", lambda: self.away(cluster)),
                ("collection list, delete", lambda: self.collections(cluster)),
                ("refused while the shell has its lock", lambda: self.locked(cluster)),
            ):
                self.cell(f"{label} {name}", body, cluster)
            self.stop(label, cluster)

    def weed(self, cluster, words, expect=0):
        """What our program prints; JSON as a value."""
        command = [cluster.binaries["ours"], *words.split(), f"-master={cluster.address}"]
        printed = run([*command, "-o=json"], expect=expect)
        return json.loads(printed) if printed else None

    def listed(self, cluster, what=""):
        return self.weed(cluster, f"volume list {what}")

    def filled(self, cluster):
        """The volume with files; servers of the original tell of them some time after a change."""
        found = []
        cluster.wait(
            "its files",
            lambda: found.extend(v for v in self.listed(cluster, "-collection=seen") if v["files"])
            or found,
        )
        return found[0]

    def look(self, cluster):
        made = self.weed(cluster, "volume grow -count=2 -collection=seen -replication=001")
        check(len(made) == 2, f"grown: {made}")
        number = made[0]["volume"]
        place = self.listed(cluster, number)[0]["copies"][0]["node"]
        client = Client(int(place.rpartition(":")[2]))
        fids = [f"{number},{0xA0 + key:x}aabbccdd" for key in range(9)]
        files = {fid: self.rng.randbytes(100 + key) for key, fid in enumerate(fids)}
        for fid, data in files.items():
            check(upload(client, fid, data, name="a b").status == 201, f"{fid} is refused")
        found = {file["fid"]: file["size"] for file in self.weed(cluster, f"volume files {number}")}
        check(found == {fid: len(data) for fid, data in files.items()}, f"files: {found}")
        verified = self.weed(cluster, f"volume verify {number}")
        check([one["files"] for one in verified] == [9, 9], f"verified: {verified}")
        cluster.wait("the counts", lambda: self.listed(cluster, number)[0]["files"] == 9)

    def mark(self, cluster):
        number = self.listed(cluster, "-collection=seen")[0]["volume"]
        for word, state in (("readonly", False), ("writable", True)):
            self.weed(cluster, f"volume mark -{word} {number}")
            cluster.wait(word, lambda: self.listed(cluster, number)[0]["takesFiles"] == state)

    def vacuum(self, cluster):
        volume = self.filled(cluster)
        number = volume["volume"]
        client = Client(int(volume["copies"][0]["node"].rpartition(":")[2]))
        for file in self.weed(cluster, f"volume files {number}")[:5]:
            check(client.request("DELETE", f"/{file['fid']}").status in (200, 202), "it stays")
        self.weed(cluster, f"volume vacuum -garbage=0 {number}")
        cluster.wait("the rest", lambda: self.listed(cluster, number)[0]["files"] == 4)
        size = self.listed(cluster, number)[0]["bytes"]
        check(size < volume["bytes"], f"{size} of {volume['bytes']} bytes are left")

    def copies(self, cluster):
        volume = self.filled(cluster)
        number = volume["volume"]
        self.weed(cluster, f"volume replication 000 {number}")
        cluster.wait("one copy", lambda: len(self.listed(cluster, number)[0]["copies"]) == 1)
        check(len(self.weed(cluster, f"volume files {number}")) == 4, "files are missing")
        cluster.wait("files are taken", lambda: self.listed(cluster, number)[0]["takesFiles"])

    def away(self, cluster):
        volume = self.filled(cluster)
        number, node = volume["volume"], volume["copies"][0]["node"]
        refused = self.weed(cluster, f"volume delete -node={node} {number}", expect=1)
        check("last replica" in refused[0]["error"], f"delete: {refused}")
        self.weed(cluster, f"volume delete -yes {number}")
        cluster.wait("it is gone", lambda: not self.listed(cluster, number))

    def collections(self, cluster):
        self.weed(cluster, "volume grow -collection=gone")
        names = [one["collection"] for one in self.weed(cluster, "collection list")]
        check(names == ["gone", "seen"], f"collections: {names}")
        self.weed(cluster, "collection delete -yes gone")
        cluster.wait("it is gone", lambda: not self.listed(cluster, "-collection=gone"))

    def locked(self, cluster):
        number = self.listed(cluster)[0]["volume"]
        words = f"volume mark -writable {number} -master={cluster.address}".split()

        def mark():
            command = [cluster.binaries["ours"], *words]
            return subprocess.run(command, capture_output=True, text=True, check=False)

        command = [cluster.binaries["go"], "shell", f"-master={cluster.address}"]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as shell:
            shell.stdin.write(b"lock\n")
            shell.stdin.flush()
            cluster.wait("the lock", lambda: mark().returncode == 1)
            said = mark().stderr
            shell.stdin.write(b"unlock\nexit\n")
            shell.stdin.close()
        check("already locked by" in said, f"it says {said}")
        cluster.wait("it is unlocked", lambda: mark().returncode == 0)
        return said.strip()[:70]
