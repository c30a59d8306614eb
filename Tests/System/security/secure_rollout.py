#!/usr/bin/env python3
"""TLS in a running cluster: secure_rollout.py [SCENARIO...]

rollout  Three masters and three volume servers go from plaintext to mutual TLS with tokens under load, then
         rotate the token key and the CA. No request may fail after one retry.
raft     With TLS for gRPC only, Raft refuses a host that its address admits but that has no certificate.
stalls   Unfinished handshakes are bounded in number and time, and do not keep other clients out.

Runs in network namespaces of its own. WEED_BINARY names the binary.
"""

import contextlib
import json
import os
import random
import resource
import socket
import sys
import threading
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
from access import FAR, LOCAL, NEAR, client_context, main, sign
from local_cluster import fetch

MASTERS = [f"{LOCAL}:{port}" for port in (9333, 9334, 9335)]
VOLUMES = [f"{LOCAL}:{port}" for port in (8080, 8081, 8082)]
RETRY_PAUSE = 0.5
RAFT_PREFACE = b"\xd3WEEDRF\x01"


def request(context, method, url, body=None, token=None):
    """Status, body and token of the response; without a context the request is plaintext."""
    answer = fetch(method, f"{'https' if context else 'http'}://{url}", body, {"Authorization": token} if token else {}, context, timeout=30)
    return answer.status, answer.body, answer.headers.get("authorization")


def certs(lab, name, host):
    """The directories that `weed certs` writes for a host and for clients, under a new CA."""
    lab.offline("certs", f"-dir={lab.base / name}", "-inPlace", host)
    return lab.base / name / "hosts" / host, lab.base / name / "client"


def start(lab, address, command, *flags):
    host, port = address.split(":")
    size = "-volumeSizeLimitMB=256" if command == "master" else "-max=30"
    lab.launch(address, command, f"-port={port}", size, *flags, security=None, ip=host)


def settings(mode=None, key=None, accepted=None, enforce=True, https=True):
    identity = 'cert = "tls.crt"\nkey = "tls.key"\n'
    text = '[grpc]\nca = "ca.crt"\n' + "".join(f"[grpc.{role}]\n{identity}" for role in ("master", "volume", "client"))
    if https:
        text += f'[https.master]\nca = "ca.crt"\n{identity}[https.volume]\n{identity}'
        text += f'[https.client]\nenabled = true\nca = "ca.crt"\n{identity}'
    if mode:
        text += f'[tls]\nmode = "{mode}"\n'
    if key:
        text += f'[jwt.signing]\nkey = "{key}"\nenforce = {json.dumps(enforce)}\n'
        text += f'accepted_keys = ["{accepted}"]\n' if accepted else ""
    return {"security.toml": text}


def contents(directory, *names):
    return {name: (directory / name).read_text() for name in names or ("ca.crt", "tls.crt", "tls.key")}


class Load:
    """Clients that write to three replicas, read and delete; each operation is retried once."""

    def __init__(self, lab, seed):
        self.lab, self.context = lab, None
        self.live, self.deleted, self.retried, self.failed = {}, [], [], []
        self.operations, self.is_over = 0, False
        self.threads = [threading.Thread(target=self.work, args=(random.Random(seed + n),), daemon=True)
                        for n in range(3)]
        for thread in self.threads:
            thread.start()

    def expect(self, statuses, *arguments):
        status, body, token = request(self.context, *arguments)
        assert status in statuses, f"{arguments[0]} {arguments[1]}: {status} {body[:200]!r}"
        return body, token

    def write(self, chance, data):
        body, token = self.expect([200], "GET", f"{chance.choice(MASTERS)}/dir/assign?replication=002")
        found = json.loads(body)
        self.expect([201], "PUT", f"{found['url']}/{found['fid']}", data, token)
        return found["fid"]

    def read(self, chance, fid, data):
        assert self.expect([200], "GET", f"{chance.choice(VOLUMES)}/{fid}")[0] == data, f"{fid}: other bytes"
        return True

    def delete(self, chance, fid):
        token = self.expect([200], "GET", f"{chance.choice(MASTERS)}/dir/lookup?fileId={fid}")[1]
        self.expect([202, 404], "DELETE", f"{chance.choice(VOLUMES)}/{fid}", None, token)
        return True

    def attempt(self, operation, *arguments):
        self.operations += 1
        for failures in (self.retried, self.failed):
            try:
                return operation(*arguments)
            except (AssertionError, OSError, ValueError, IndexError) as error:
                failures.append(f"{time.strftime('%T')} {operation.__name__}: {error!r}")
                time.sleep(RETRY_PAUSE)
        return None

    def work(self, chance):
        while not self.is_over:
            data = chance.randbytes(chance.choice([100, 1000, 20_000, 300_000]))
            if (fid := self.attempt(self.write, chance, data)) and self.attempt(self.read, chance, fid, data):
                if chance.random() < 0.7:
                    if self.attempt(self.delete, chance, fid):
                        self.deleted.append(fid)
                else:
                    self.live[fid] = data
            time.sleep(0.02)

    def run_on(self, operations=30):
        goal = self.operations + operations
        self.lab.wait("the load", lambda: self.operations >= goal or self.failed)
        assert not self.failed, self.failed

    def stop(self):
        self.is_over = True
        for thread in self.threads:
            thread.join()


def rollout(lab):
    seed = int(os.environ.get("SEED", random.randrange(1 << 32)))
    print(f"seed {seed}", flush=True)
    chance = random.Random(seed)
    (old, old_client), (new, new_client) = certs(lab, "old", LOCAL), certs(lab, "new", LOCAL)
    for address in MASTERS:
        start(lab, address, "master", "-peers=" + ",".join(MASTERS))
    for address in VOLUMES:
        start(lab, address, "volume", "-master=" + ",".join(MASTERS))
    lab.wait("a writable volume", lambda: request(None, "GET", f"{MASTERS[0]}/dir/assign?replication=002")[0] == 200)
    load = Load(lab, seed)

    def step(name, files, signals=True):
        for address in chance.sample(MASTERS + VOLUMES, 6):
            lab.reload(address, files=files, signals=signals)
            load.run_on()
        print(f"{name}: {load.operations} operations, {len(load.retried)} retried", flush=True)

    def status(address):
        return json.loads(request(load.context, "GET", f"{address}/stats/tls")[1])["TLS"]

    def plaintext_connections(address):
        return sum(peer["Open"] for port in status(address)["Endpoints"] for peer in port.get("PlaintextPeers", []))

    try:
        load.run_on()
        step("allow", contents(old) | settings("allow", "first", enforce=False))
        load.context = client_context(old_client, old)
        assert all(plaintext_connections(address) for address in MASTERS)
        step("prefer", settings("prefer", "first", enforce=False))
        lab.wait("the last plaintext connection", lambda: not any(map(plaintext_connections, MASTERS + VOLUMES)))
        step("require", settings("require", "first"))
        step("accept the new key", settings("require", "first", "second"))
        step("sign with the new key", settings("require", "second", "first"))
        step("drop the old key", settings("require", "second"))
        step("trust both CAs", {"ca.crt": contents(old)["ca.crt"] + contents(new)["ca.crt"]})
        load.context = client_context(new_client, old, new)
        step("new certificates, without a signal", contents(new, "tls.crt", "tls.key"), signals=False)
        step("drop the old CA", contents(new, "ca.crt"))
    finally:
        load.stop()
        print("\n".join("retried: " + line for line in load.retried), flush=True)
    assert not load.failed, load.failed
    for address in VOLUMES:
        for fid, data in load.live.items():
            assert request(load.context, "GET", f"{address}/{fid}")[:2] == (200, data), f"{fid} on {address}"
        for fid in load.deleted[::10]:
            assert request(load.context, "GET", f"{address}/{fid}")[0] == 404, f"{fid} on {address}"
    check_closed(lab, load, client_context(old_client, new), new_client)


def check_closed(lab, load, old_context, client):
    """Plaintext, the old key and the old CA open nothing, and the commands work."""
    fid = next(iter(load.live))
    for address in MASTERS + VOLUMES:
        assert request(None, "GET", f"{address}/healthz")[0] == 400
    for token in (None, "Bearer " + sign(fid, "first")):
        assert request(load.context, "DELETE", f"{VOLUMES[0]}/{fid}", None, token)[0] == 401
    with contextlib.suppress(OSError):
        raise AssertionError(f"the old CA still works: {request(old_context, 'GET', f'{MASTERS[0]}/dir/status')}")
    masters, own = "-master=" + ",".join(MASTERS), f"-config_dir={client}"
    report = lab.wait("a healthy cluster", lambda: (done := lab.outcome(own, "cluster", "status", masters)).returncode == 0 and done)
    assert report.stdout.count(" require ") == 6, report.stdout
    for command in (["raft", "list"], ["volume", "list"], ["download", fid], ["delete", fid]):
        at = 2 if command[1] == "list" else 1
        lab.offline(own, *command[:at], masters, *command[at:])


def raft(lab):
    (host, client), (_, foreign) = certs(lab, "ours", NEAR), certs(lab, "theirs", NEAR)
    masters = [f"{NEAR}:9333", f"{NEAR}:9334"]
    grpc_only = settings(https=False)
    lab.install("member", contents(client) | grpc_only)
    lab.install("foreign", contents(foreign) | contents(client, "ca.crt") | grpc_only)
    for address in masters:
        lab.install(address, contents(host) | grpc_only)
        start(lab, address, "master", "-peers=" + ",".join(masters), f"-whiteList={NEAR},{FAR}")
    lab.wait("a leader", lambda: b'"Leader"' in request(None, "GET", f"{masters[0]}/cluster/status")[1])

    def from_afar(name, command, *words):
        return lab.on_host(True, lambda: lab.outcome("raft", command, f"-master={masters[0]}", *words, cwd=lab.place(name)))

    listed = from_afar("member", "list")
    assert listed.returncode == 0 and masters[1] in listed.stdout, listed
    for name, reason in (("plain", "Raft requires mutual TLS"), ("foreign", "rejected our certificate")):
        for command in (["list"], ["remove", masters[1]]):
            done = from_afar(name, *command)
            assert done.returncode != 0 and reason in done.stderr, done
    # HTTPS that asks for no certificate is no way in either, and Raft's session serves no HTTP.
    lab.reload(masters[0], grpc_only["security.toml"] + '[https.master]\ncert = "tls.crt"\nkey = "tls.key"\n')
    for identity, protocol, sent, answer in ((None, "http/1.1", RAFT_PREFACE, b"Raft requires mutual TLS"),
                                             (client, "weed-raft", b"GET /dir/status HTTP/1.1\r\nHost: a\r\n\r\n", b"")):
        context = client_context(identity, host)
        context.set_alpn_protocols([protocol])
        with context.wrap_socket(socket.create_connection((NEAR, 9333), 30), server_hostname=NEAR) as connection:
            connection.sendall(sent)
            received = connection.recv(1000)
            assert answer in received and bool(answer) == bool(received), received


def stalls(lab):
    limit, timeout, extra = 2048, 10, 300
    host, _ = certs(lab, "ours", LOCAL)
    lab.install(VOLUMES[0], contents(host) | settings())
    start(lab, VOLUMES[0], "volume", f"-master={MASTERS[0]}")
    context = client_context(None, host)
    lab.wait("the server", lambda: request(context, "GET", f"{VOLUMES[0]}/status")[0] == 200)
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)

    def descriptors():
        return len(os.listdir(f"/proc/{lab.named[VOLUMES[0]].pid}/fd"))

    idle = descriptors()
    with contextlib.ExitStack() as stack:
        for number in range(limit + extra):
            stack.enter_context(socket.create_connection((LOCAL, 8080), 30)).sendall(b"\x16\x03\x01\x02"[:number % 5])
        assert request(context, "GET", f"{VOLUMES[0]}/status")[0] == 200
        assert descriptors() < idle + limit + extra / 2
        lab.wait(f"the handshake timeout of {timeout} s", lambda: descriptors() < idle + 10)


if __name__ == "__main__":
    main(rollout, raft, stalls)
