#!/usr/bin/env python3
"""Renewed certificates and edited security settings in running clusters: security_reloads.py [SCENARIO...]

Runs in network namespaces of its own. WEED_BINARY names the binary.
"""

import contextlib
import json
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
from access import KEYS, LOCAL, NEAR, client_context, main

AUTHORITY = """
[ca]
default_ca = own
[own]
database = index
new_certs_dir = .
rand_serial = yes
unique_subject = no
default_md = sha256
policy = policy
[policy]
commonName = supplied
"""
DAY = 86400


def issue(lab, stem, *extensions, name=NEAR, host=NEAR, issuer="ca", start=-DAY, end=DAY):
    """Returns a certificate and its key, which also stay beside the CA of `weed certs`."""
    directory = lab.base / "certs/ca"
    (directory / "index").touch()
    (directory / "authority").write_text(AUTHORITY)
    (directory / "extensions").write_text("\n".join([f"subjectAltName=IP:{host}", *extensions]))
    first, last = (time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() + offset)) for offset in (start, end))
    for command in (f"req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={name} -keyout {stem}.key -out request",
                    f"ca -batch -notext -config authority -extfile extensions -cert {issuer}.crt -keyfile {issuer}.key"
                    f" -startdate {first} -enddate {last} -in request -out {stem}.crt"):
        subprocess.run(["openssl", *command.split()], cwd=directory, check=True, capture_output=True)
    return [(directory / f"{stem}.{kind}").read_text() for kind in ("crt", "key")]


def start_secured(lab):
    """Starts a master and a volume server that allow two names; returns the directory of their files and their settings."""
    lab.tool("certs", "-dir=certs", "-inPlace", NEAR, "excluded")
    own = lab.base / f"certs/hosts/{NEAR}"
    security = (own / "security.toml").read_text().replace("[https.volume]", f'[https.volume]\nca = "{own}/ca.crt"')
    for role in ("master", "volume"):
        security = security.replace(f"[grpc.{role}]", f'[grpc.{role}]\nallowed_commonNames = "{NEAR},client"')
    (own / "security.toml").write_text(security)
    (lab.base / "source").write_text("content")
    lab.launch("master", "master", security=security)
    lab.launch("volume", "volume", f"-master={NEAR}:9333", security=security)
    lab.wait("an upload", lambda: client(lab, "upload", "source").returncode == 0)
    return own, security


def client(lab, *arguments):
    return lab.outcome(*arguments, "-config_dir=certs/client", f"-master={NEAR}:9333")


def allowed_names(lab):
    """A name that is not allowed is refused on HTTPS ports that have a CA of their own."""
    start_secured(lab)
    for place, expected in (("client", 200), ("hosts/excluded", 0)):
        files = lab.base / "certs" / place
        for path in ("9333/dir/assign", "8080/status"):
            status, tls = 0, client_context(files, files)
            with contextlib.suppress(OSError):
                status = lab.http("GET", f"https://{NEAR}:{path}", far=True, tls=tls).status
            assert status == expected, (place, path)
    assert "allowed_commonNames" in lab.outcome("volume", "list", "-config_dir=certs/hosts/excluded", f"-master={NEAR}:9333").stderr


def renewals(lab):
    """No renewal that a peer would reject replaces a working certificate."""
    own, security = start_secured(lab)

    def install(certificate, key):
        (own / "tls.crt").write_text(certificate)
        (own / "tls.key").write_text(key)

    expired, _ = issue(lab, "middle", "basicConstraints=CA:TRUE", name="middle", end=-60)
    leaf, key = issue(lab, "leaf", issuer="middle")
    for reason, files in {
        "it has expired": issue(lab, "leaf", end=-60),
        "not valid yet": issue(lab, "leaf", start=3600),
        "clientAuth": issue(lab, "leaf", "extendedKeyUsage=serverAuth"),
        "serverAuth": issue(lab, "leaf", "extendedKeyUsage=clientAuth"),
        "digitalSignature": issue(lab, "leaf", "keyUsage=keyEncipherment"),
        "allowed_commonNames": issue(lab, "leaf", name="renamed"),
        "alternative names": issue(lab, "leaf", host="192.0.2.9"),
        '"middle" is not trusted': (leaf, key),
        "its issuer": (leaf + expired, key),
    }.items():
        offsets = {name: len(lab.log(name)) for name in lab.named}
        install(*files)
        for name, offset in offsets.items():
            check = lab.outcome("config", name, f"-ip={NEAR}", f"-config_dir={own}")
            assert check.returncode == 78 and reason in check.stderr, (reason, check.stderr)
            lab.named[name].signal(signal.SIGHUP)
            lab.wait(reason, lambda name=name, offset=offset, reason=reason: any(
                "not reloaded" in line and reason in line for line in lab.log(name)[offset:].splitlines()))
        assert client(lab, "upload", "source").returncode == 0, reason
    assert client(lab, "cluster", "status").returncode == 1

    # A certificate is installed once it has become valid, without another change or signal.
    install(*issue(lab, "leaf", start=8))
    lab.wait("the retry", lambda: client(lab, "cluster", "status").returncode == 0)
    lab.wait("an upload", lambda: client(lab, "upload", "source").returncode == 0)

    for end, reports in (DAY, 2), (20 * DAY, 0):
        install(*issue(lab, "leaf", start=-700 * DAY, end=end))
        lab.wait(f"{reports} reports of an expiry", lambda reports=reports: (status := client(lab, "status")).returncode == bool(reports)
                 and status.stdout.partition("about to expire")[2].partition("Renew")[0].count(NEAR) == reports)

    # A flaw at start is a warning, and does not block the reload of other settings.
    lab.close()
    install(*issue(lab, "leaf", "extendedKeyUsage=serverAuth"))
    lab.launch("flawed", "master", security=security)
    lab.wait("the start", lambda: "ready after" in lab.log("flawed"))
    assert "clientAuth" in lab.log("flawed")
    lab.reload("flawed", security + f'white_list = "{NEAR}"')


def failed_reloads(lab):
    """Status and a metric show a failed reload on the leader, a follower or a volume server, until it is corrected."""
    ports = {"first": 9333, "second": 9334, "third": 9335, "volume": 8080}
    masters = ",".join(f"{LOCAL}:{port}" for port in range(9333, 9336))
    for name, port in ports.items():
        (lab.place(name) / "options.toml").write_text(f'whiteList = "{LOCAL}"')
        role = ["volume", f"-master={masters}"] if name == "volume" else ["master", f"-peers={masters}"]
        lab.launch(name, *role, f"-port={port}", f"-metricsPort={port + 100}", "-options=options.toml", security=KEYS, ip=LOCAL)

    def reports(names):
        status = lab.outcome("cluster", "status", f"-master={masters}", "-o=json")
        issues = json.loads(status.stdout or "{}").get("troubles", [])
        listed = {reason.split(":")[-1] for issue in issues if "reload" in issue["title"] for reason in issue["reasons"]}
        return status.returncode == bool(names) and listed == {str(ports[name]) for name in names} and all(
            f"\nweed_security_reload_failed {int(name in names)}".encode() in lab.http("GET", f"http://{LOCAL}:{port + 100}/metrics").body
            for name, port in ports.items())

    lab.wait("a healthy cluster", lambda: reports([]) and all("./security.toml" in lab.log(name) for name in ports))
    for name in ports:
        lab.configure(name, KEYS + "[guard")
    lab.wait("four failures", lambda: reports(ports))
    (lab.place("second") / "options.toml").write_text('whiteList = "no address"')
    lab.named["second"].signal(signal.SIGHUP)
    for name in ports:
        lab.configure(name, KEYS)
    lab.wait("only the invalid options", lambda: "were reloaded" in lab.log("second") and reports(["second"]))
    shutil.copy(lab.place("first") / "options.toml", lab.place("second"))
    lab.reload("second", KEYS)
    lab.wait("the recovery", lambda: reports([]))


def missing_settings(lab):
    """A file that is not read and a setting that a command lacks are named."""
    (lab.place("beside") / "weed.toml").write_text("")
    lab.configure("beside", KEYS)
    said = lab.outcome("config", "server", f"-options={lab.place('beside')}/weed.toml")
    assert "no security.toml found" in said.stdout and "beside/security.toml is ignored" in said.stderr, said

    start_secured(lab)
    lab.launch("plain", "master", "-port=9444")
    lab.wait("the plaintext master", lambda: "ready after" in lab.log("plain"))
    settings = (lab.base / "certs/client/security.toml").read_text()
    for text, port, expected in (
            ("", 9333, "[https.client]"), (settings.replace('"require"', '"allow"'), 9333, "tls.mode"), (settings, 9444, "[https.master]"),
            ('[https.client]\nenabled = true\nca = "certs/ca/ca.crt"', 9333, "https.client.cert")):
        lab.configure(".", text)
        for command in (["volume", "list"], ["download", "1,01637037d6"]):
            said = lab.outcome(*command, f"-master={NEAR}:{port}").stderr
            assert expected in said, (command, expected, said)


if __name__ == "__main__":
    main(allowed_names, renewals, failed_reloads, missing_settings)
