#!/usr/bin/env python3
"""Checks real servers against docs/reference/openapi.yaml, with schemathesis and with a generated client.

The binary is WEED_BINARY. The tools are installed under .build-openapi on first use. Some parameters name hosts, so the
checks run in a network namespace that has only loopback, or not at all.
"""

import contextlib
import http.client
import json
import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
import private_network
import python_tools
from api_description import PATH, Object, load, objects, operations
from harness import LOOPBACK, Client, Scratch, assign, base_parser, fail, find_weed, say, seeded, upload
from masters import Server, wait_until
from skips import skip

PACKAGES = "schemathesis==4.32.5 hypothesis==6.179.0 openapi-python-client==0.29.1"
PORTS = {"master": 9333, "volume": 8080}
NODES = [f"{LOOPBACK}:{port}" for port in (8080, 8081, 8082)]
KEYS = '[jwt.signing]\nkey = "write"\nexpires_after_seconds = 600\n[jwt.signing.read]\nkey = "read"\n'
# Schemathesis's other checks do not apply: like SeaweedFS, the servers ignore many invalid values and answer some with 500.
CHECKS = ["status_code_conformance", "content_type_conformance", "response_headers_conformance", "response_schema_conformance"]
# A random `preallocate` would fill this machine's disk. Reads return the others as headers, and schemathesis would then fail to
# decode the body.
NOT_FUZZED = ["preallocate", "Content-Encoding", "response-content-encoding", "response-content-type"]
# The first hook keeps redirects from being followed, so that each response is checked against its own operation. The second gives
# an empty file HTTP's default type, because OpenAPI cannot say that only such a file has none.
HOOKS = """
import schemathesis

@schemathesis.hook
def before_call(context, case, kwargs):
    kwargs["allow_redirects"] = False

@schemathesis.hook
def after_call(context, case, response):
    is_file = case.operation.definition.raw["operationId"].startswith("readFile")
    if is_file and response.status_code == 200 and response.headers.get("content-length") == ["0"]:
        response.headers.setdefault("content-type", ["application/octet-stream"])
"""
WAIT_SECONDS = 60
FUZZ_SECONDS = 1200


def description(server: str) -> Object:
    """The operations of one server, with schemas that reject every field that is not described."""
    document, paths = load(), {}
    for path, method, operation in operations(document, server):
        operation.pop("servers", None)
        paths.setdefault(path, {})[method] = operation
    for schema in document["components"]["schemas"].values():
        if "properties" in schema:
            schema["additionalProperties"] = False
    return {**document, "paths": paths}


@contextlib.contextmanager
def cluster(weed: str, directory: Path, *flags: str, security: str = "") -> Iterator[list[Server]]:
    """Runs a master and three volume servers, which must still be able to stop cleanly afterwards."""
    directory.mkdir()
    (directory / "security.toml").write_text(security)

    def start(role: str, port: int, *own: str) -> Server:
        words = [weed, role, f"-ip={LOOPBACK}", f"-port={port}", f"-config_dir={directory}", *own, *flags]
        return Server(f"{role}-{port}", words, f"{directory}/{port}.log", port).start()

    servers = [start("master", 9333, f"-mdir={directory}/master", "-volumeSizeLimitMB=64", "-defaultReplication=001")]
    # The low rate keeps a move running until the tour stops it.
    servers += [start("volume", port, f"-dir={directory}/{port}", "-max=40", "-preStopSeconds=0", "-maintenanceMBps=1")
                for port in (8080, 8081, 8082)]

    def is_ready() -> bool:
        with contextlib.suppress(OSError):
            return Client(9333).request("GET", "/vol/placement?replication=002").status == 200
        return False

    wait_until("the volume servers", is_ready, WAIT_SECONDS, servers)
    assign(Client(9333))
    yield servers
    for server in reversed(servers):
        if (code := server.terminate()) != 0:
            fail(f"{server.name} stopped with exit code {code}:\n{server.log()}")


class Tour:
    """Calls every operation with real ids, because random requests seldom get a successful response."""

    def __init__(self, servers: list[Server]) -> None:
        import schemathesis

        schemathesis.checks.load_all_checks()
        self.servers, self.checks = servers, [getattr(schemathesis.checks, name) for name in CHECKS]
        self.operations = {}
        for server in PORTS:
            schema = schemathesis.openapi.from_dict(document := description(server))
            self.operations |= {(server, one["operationId"]): schema[path][method] for path, method, one in operations(document, server)}
        self.unvisited = set(self.operations)

    def call(self, server: str, name: str, /, status: int = 200, headers: Object | None = None, body: Any = None, **query: Any) -> Any:
        """Validates a response, and returns its body. A 503 is retried unless it is expected."""
        operation = self.operations[server, name]
        path = {key: query.pop(key) for key in list(query) if f"{{{key}}}" in operation.path}
        case = operation.Case(path_parameters=path, query=query, headers=headers, **({} if body is None else {"body": body}))
        response = None

        def is_answered() -> bool:
            nonlocal response
            response = case.call(base_url=f"http://{LOOPBACK}:{PORTS[server]}", allow_redirects=False, timeout=WAIT_SECONDS)
            case.validate_response(response, checks=self.checks)
            return response.status_code != 503 or status == 503

        self.wait(name, is_answered)
        if response.status_code != status:
            fail(f"{name} on the {server} server returns {response.status_code}, not {status}: {response.content[:500]}")
        self.unvisited.discard((server, name))
        return response.json() if response.headers.get("content-type") == ["application/json"] else response.content

    def wait(self, what: str, condition: Callable[[], bool]) -> None:
        wait_until(what, condition, WAIT_SECONDS, [server for server in self.servers if server.is_running()])

    def files(self) -> None:
        call = self.call
        call("master", "submit", 201, body={"file": b"text"})
        fid = call("master", "assign", count=2, dataNode=NODES[0])["fid"]
        volume, key = fid.split(",")
        call("master", "lookup", fileId=fid)
        call("master", "lookup", 404, volumeId=999)
        call("master", "lookupVolumes", volumeId=[volume, "999"])
        call("volume", "uploadForm", 201, fid=fid, body={"file": b""})
        tag = call("volume", "uploadFile", 201, {"Content-MD5": "HLJR7A1WjeapKbUgxK7Y0Q=="}, b"text", fid=fid)["eTag"]
        call("volume", "uploadFile", 412, {"If-None-Match": "*"}, b"other", fid=fid)
        for name in "readFile", "readFileHeaders":
            call("master", name, 308, fid=fid)
            call("volume", name, fid=fid)
        for status, headers in [(206, {"Range": "bytes=0-0,2-2"}), (304, {"If-None-Match": f'"{tag}"'}),
                                (412, {"If-Match": '"0"'}), (416, {"Range": "bytes=9-"})]:
            call("volume", "readFileAs", status, headers, volume=volume, key=key, name="a.txt")
        manifest = {"name": "a.txt", "mime": "text/plain", "size": 4, "chunks": [{"fid": fid, "offset": 0, "size": 4}]}
        call("volume", "uploadFile", 201, body=json.dumps(manifest).encode(), fid=f"{fid}_1", cm="true")
        assert call("volume", "readFile", fid=f"{fid}_1") == b"text"
        assert len(call("volume", "listLiveFiles", volume=volume, onlyChunked="true")["files"]) == 1
        call("master", "getVolumePage", id=volume)
        call("master", "getFilePage", fid=fid)
        call("master", "getBucketPage", 400, bucket="-")
        call("volume", "preflight", fid=fid)
        call("volume", "deleteFile", 202, fid=fid)
        call("volume", "deleteFile", 404, fid=fid)
        assert call("volume", "listDeletedFiles", volume=volume)["files"]
        for server in PORTS:
            call("volume", "undeleteFile", fid=fid)
            call(server, "deleteFiles", 202, fid=[fid, "invalid"])
        call("volume", "confirmClock")
        for server in PORTS:
            call(server, "serveGateway", 400)
        call("volume", "getLeaderPage", 302, {"Accept": "text/html"})

    def jobs(self) -> None:
        call = self.call
        settings = {"collection": "large", "replication": "000", "dataNode": NODES[0]}
        call("master", "growVolumes", count=1, **settings)
        fid = call("master", "assign", **settings)["fid"]
        call("volume", "uploadFile", 201, body=os.urandom(30 << 20), fid=fid)
        volume = fid.split(",")[0]
        for name in "stopMove", "stopJob":
            call("master", name, id=call("master", "startMove", 202, volumeId=volume)["move"]["id"])
            self.wait("the end of the move", lambda: all("ended" in move for move in call("master", "listMoves")["moves"]))
        for detail in "true", "false":
            call("master", "getCollection", collection="large", detail=detail)
        call("master", "changeRule", collection="large", quota="1B", moveAfter="1s", moveTo="tape", encodeAfter="never", force="true")
        call("master", "changeRule", 400, collection="large", quota="much")
        call("master", "changeRule", 406, collection="large", disk="tape")
        call("master", "listRules")
        call("master", "changeRule", collection="large", clear="true")
        call("master", "deleteCollection", 204, collection="large")
        call("master", "vacuumVolumes", garbageThreshold=0)
        call("master", "raiseIds", maxVolumeId=100)
        call("master", "startDrain", 202, node=NODES[2])
        self.wait("the drain", lambda: call("master", "listDrains")["drains"][0]["safeToRemove"])
        call("master", "stopDrain", node=NODES[2])

    def shards(self) -> None:
        call = self.call
        fid = call("master", "assign", collection="cold", dataNode=NODES[0], writableVolumeCount=1)["fid"]
        call("volume", "uploadFile", 201, body=os.urandom(50_000), fid=fid)
        volume = fid.split(",")[0]

        def run(**request: str) -> None:
            number = call("master", "startJob", 202, volumeId=volume, **request)["job"]["id"]
            self.wait(f"the job {request}", lambda: call("master", "listJobs", id=number)["jobs"][0]["state"] == "done")

        call("master", "startJob", 406, kind="encode", volumeId=volume)
        assert call("master", "startJob", kind="encode", shards="4+2", dryRun="true", volumeId=volume)["plan"]["shards"]
        assert call("master", "planJob", kind="delete", volumeId=volume)["plan"]["steps"]
        run(kind="encode", shards="4+2")
        run(kind="verifyShards")
        assert call("master", "listReplicas", encoded="true")["volumes"][0]["ratio"] == "4+2"
        self.reports()
        run(kind="decode")
        call("master", "deleteCollection", 204, collection="cold")

    def reports(self) -> None:
        """Calls each GET that has no required parameter."""
        for (server, name), operation in self.operations.items():
            needs_input = name == "lookup" or any(one.is_required for one in operation.iter_parameters())
            if operation.method == "get" and not needs_input and (server, name) != ("volume", "getLeaderPage"):
                self.call(server, name)

    def backups(self) -> None:
        for run, result in enumerate([{}, {"error": "disk full"}]):
            self.call("master", "reportBackup", directory="/backup", volumes="1-3", run=str(run), host="store1", seconds=5, maxVolumeId=3, **result)
        self.call("master", "getClusterReport")
        for status in 200, 406:
            self.call("master", "forgetBackup", status, directory="/backup", volumes="1-3")

    def lost_server(self) -> None:
        call = self.call
        call("master", "assign", collection="lost", replication="000", dataNode=NODES[2], writableVolumeCount=1)
        call("master", "assign", collection="lost", replication="001", dataNode=NODES[2], writableVolumeCount=1)
        volumes = {one["replication"]: one["volume"] for one in call("master", "listReplicas")["volumes"] if one["collection"] == "lost"}
        self.servers.pop().kill()
        self.wait("the absent server", lambda: call("master", "getClusterReport")["absentServers"])
        self.reports()
        call("master", "lookup", 503, volumeId=volumes["000"])
        call("master", "forgetServer", 406, node=NODES[2])
        call("master", "acceptVolume", volumeId=volumes["001"])
        call("master", "startJob", 202, kind="forget", volumeId=volumes["000"])
        self.wait("the repair", lambda: not call("master", "getClusterReport")["volumesLackingCopies"])
        call("master", "forgetServer", node=NODES[2])
        call("master", "startBalance", 202)
        call("master", "getReplication")
        call("master", "chooseReplication", replication="001", dryRun="true")
        call("master", "chooseReplication", 406, replication="002")
        call("master", "chooseReplication", 400, replication="two")

    def run(self) -> None:
        for part in self.files, self.jobs, self.shards, self.reports, self.backups, self.lost_server:
            part()
        if self.unvisited:
            fail(f"the tour does not call {sorted(self.unvisited)}")
        say(f"openapi: {len(self.operations)} operations respond as described")


def check_access(source: str, refused: set[str]) -> None:
    """Checks that a caller without a token gets 401 from exactly the operations with one of these permissions."""
    document = load()
    for server, port in PORTS.items():
        for path, method, operation in operations(document, server):
            statuses = set()
            for verb in ["GET", "POST", "DELETE"] if "x-any-method" in document["paths"][path] else [method.upper()]:
                with contextlib.closing(http.client.HTTPConnection(LOOPBACK, port, WAIT_SECONDS, (source, 0))) as connection:
                    connection.request(verb, path.format(fid="1,01637037d6", volume=1, key="01637037d6", name="a"))
                    statuses.add(str(connection.getresponse().status))
            if statuses - operation["responses"].keys() or ("401" in statuses) != (operation["x-permission"][server] in refused):
                fail(f"{operation['operationId']} on the {server} server returns {statuses} to {source}")
    say(f"openapi: {source} is refused exactly for {', '.join(sorted(refused))}")


def check_client(directory: Path) -> None:
    """Runs an application with the client in this directory."""
    output = subprocess.check_output([sys.executable, ROOT / "Tests/Fixtures/generated_client.py"], text=True,
                                     env={**os.environ, "PYTHONPATH": str(directory)}, timeout=WAIT_SECONDS)
    if output.split() != ["201", "b'hello'", "202"]:
        fail(f"the generated client prints {output}")
    say("openapi: the generated client assigns, uploads, reads and deletes")


def fuzz(server: str, directory: Path, seed: int, examples: int) -> None:
    """Sends valid and invalid requests, some of which name files, volumes and servers that exist."""
    fids = assign(Client(9333), 10, "&collection=pics")
    for fid in fids:
        assert upload(Client(8080), fid, b"text " * 100, "a.txt").status == 201
    document = description(server)
    known = {"fid": fids, "fileId": fids, "key": [fid.split(",")[1] for fid in fids], "collection": ["pics"],
             **dict.fromkeys(["volume", "volumeId"], [int(fids[0].split(",")[0])]), "replication": ["000", "001"], "ttl": ["1d"],
             **dict.fromkeys(["node", "source", "target", "dataNode"], NODES)}
    for value in list(objects(document)):
        if "in" in value and value["name"] in known and value["schema"].get("type") != "array":
            value["schema"] = {"anyOf": [{"enum": known[value["name"]]}, value["schema"]]}
        if "operationId" in value:
            value["parameters"] = [one for one in value.get("parameters", []) if one.get("$ref", "").split("/")[-1] not in NOT_FUZZED]
    (directory / f"{server}.json").write_text(json.dumps(document))
    (directory / "hooks.py").write_text(HOOKS)
    subprocess.run(["schemathesis", "run", f"{server}.json", f"--url=http://{LOOPBACK}:{PORTS[server]}", f"--seed={seed}",
                    f"--max-examples={examples}", f"--checks={','.join(CHECKS)}", "--phases=coverage,fuzzing",
                    f"--request-timeout={WAIT_SECONDS}", "--generation-database=none", "--suppress-health-check=all",
                    "--warnings=off", "--no-shrink"],
                   cwd=directory, env={**os.environ, "SCHEMATHESIS_HOOKS": "hooks"}, timeout=FUZZ_SECONDS, check=True)


def main() -> None:
    parser = base_parser(__doc__)
    parser.add_argument("--examples", type=int, default=100, help="random requests for each operation; 0 leaves fuzzing out")
    options = parser.parse_args()
    weed = find_weed(options.weed)
    python_tools.enter("openapi", PACKAGES)
    if not private_network.enter():
        return skip("openapi", "it needs a network namespace")
    base, seed = Path(Scratch(options, "openapi").path), seeded(options.seed, "openapi")
    subprocess.run(["openapi-python-client", "generate", "--path", PATH, "--meta", "none", "--fail-on-warning"], cwd=base, check=True)
    with cluster(weed, base / "tour") as servers:
        check_client(base)
        Tour(servers).run()
    with cluster(weed, base / "guarded", f"-whiteList={LOOPBACK}", security=KEYS):
        check_client(base)
        check_access(LOOPBACK, {"read", "write"})
        check_access("127.0.0.2", {"read", "write", "admin"})
    for server in PORTS if options.examples else []:
        with cluster(weed, base / server):
            fuzz(server, base, seed, options.examples)


if __name__ == "__main__":
    main()
