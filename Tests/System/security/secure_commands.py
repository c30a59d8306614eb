#!/usr/bin/env python3
"""Runs the commands from another host against a cluster that `weed certs` secured.

Runs in network namespaces of its own. WEED_BINARY names the binary.
"""

import json
import os
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
from access import NEAR, READ_KEY, client_context, main, sign

COMMANDS = """
    cluster status {master}
    collection list {master}
    volume list {master}
    volume files {master} {volume}
    volume verify {master} -all
    compare {first} {second} -common
    benchmark {master} -n=50 -c=2 -deletePercent=50
    volume mark {master} -readonly {volume}
    volume mark {master} -writable {volume}
    volume vacuum {master} -garbage=0 {volume}
    volume move {master} -from={first} -to={spare} {volume}
    volume repair {master} -all
    volume merge {master} -all -yes
    volume balance {master}
    volume jobs {master}
    volume replication {master} 000 {volume}
    drain {master} {first}
    volume grow {master} -count=1 -collection=pics
    collection delete {master} -yes pics
    volume delete {master} -yes {volume}
""".strip().splitlines()


def certificates(lab):
    """After `weed certs`, with a read key and no white list, every command works from another host."""
    lab.tool("certs", "-dir=certs", "-inPlace", NEAR)
    certs, master = lab.base / "certs", f"-master={NEAR}:9333"
    security = (certs / f"hosts/{NEAR}/security.toml").read_text() + f'[jwt.signing.read]\nkey = "{READ_KEY}"\n'
    lab.launch("master", "master", "-defaultReplication=001", security=security)
    ports = (8080, 8081, 8082)
    for port in ports:
        lab.launch(f"volume{port}", "volume", f"-master={NEAR}:9333", f"-port={port}", f"-port.public={port + 100}",
                  "-readMode=redirect", security=security)
    trust, identity = client_context(None, certs / "client"), client_context(certs / "client", certs / "client")
    lab.wait("the servers", lambda: lab.http("GET", f"https://{NEAR}:9333/dir/status", tls=identity).body.count(b"PublicUrl") == 3)

    def run(*arguments):
        return lab.tool(f"-config_dir={certs}/client", *arguments, far=True)

    data = os.urandom(2_500_000)
    (lab.base / "source").write_bytes(data)
    run("volume", "grow", master, "-count=1")
    fid = json.loads(run("upload", master, "-maxMB=1", "source"))[0]["fid"]
    volume, token = fid.split(",")[0], sign(fid, READ_KEY)
    run("backup", master, "-dir=backup")
    run("export", master, "-o=files.tar")
    for command in (["undelete"], ["restore", "-dir=backup"]):
        run("delete", master, fid)
        assert fid in run("volume", "files", master, "-deleted", volume)
        run(*command, master, fid)
        run("download", master, f"-dir={lab.place(command[0])}", fid)
        assert (lab.place(command[0]) / "source").read_bytes() == data, command
    assert lab.http("GET", f"https://{NEAR}:8080/deleted?volumeId={volume}", far=True, tls=trust).status == 401

    # Redirects lead to a public port, in the scheme that the client came with.
    answer = lab.http("GET", f"https://{NEAR}:9333/{fid}?jwt={token}", far=True, tls=identity)
    assert answer.headers["location"].startswith(f"https://{NEAR}:818")
    assert lab.http("GET", answer.headers["location"], far=True, tls=trust).body == data
    answers = {port: lab.http("GET", f"http://{NEAR}:{port + 100}/{fid}?jwt={token}", far=True) for port in ports}
    (spare,) = (port for port in ports if answers[port].status == 301)
    assert lab.http("GET", answers[spare].headers["location"], far=True).body == data
    first, second = (f"{NEAR}:{port}" for port in ports if port != spare)

    # Raft needs a master's host besides the certificate.
    lab.tool(f"-config_dir={certs}/client", "raft", "list", master)
    for words in COMMANDS:
        run(*words.format(master=master, volume=volume, first=first, second=second, spare=f"{NEAR}:{spare}").split())


if __name__ == "__main__":
    main(certificates)
