#!/usr/bin/env python3
"""Checks the image and the Helm chart without a container engine or a registry: containers.py [--only names,reuse,image,api,chart]

  names  The chart keeps its names, selectors and claims, and as a dependency leaves the release's name alone.
  reuse  The chart renders with the values of each earlier one, as `helm upgrade --reuse-values` makes it, and with none.
  image  buildah builds deploy/Containerfile on a base from debootstrap, and the examples of deploy.py run in it.
  api    helm lints the chart, and a real API server admits its pods under Pod Security "restricted", without a warning.
  chart  The chart runs in the image with all its options: TLS, tokens, two disks, metrics, a gateway and the backup job. A
         rolling update, in which names lag behind addresses by 30 s, must fail no upload that is retried once.

Needs root, and on the path buildah, debootstrap, helm, kubectl, kube-apiserver, kube-controller-manager and etcd.
WEED_BINARY names the binary.
"""

import argparse
import contextlib
import glob
import json
import os
import re
import secrets
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
import deploy
from deploy import ROOT, WEED, Host, Lab, curl, kubelet, skip
from releases import RELEASES, since

CHART, ALL_OPTIONS = ROOT / "deploy/helm/weed", ROOT / "Tests/Fixtures/chart-values.yaml"
NAME_LAG_SECONDS = 30
TIER_VALUES = "tier.secretName=bucket-keys,tier.caSecret=store-ca,tier.prune.secretName=delete-keys"
PROGRAMS = {
    "names": ["helm"],
    "reuse": ["helm", "git"],
    "image": ["buildah", "debootstrap"],
    "api": ["helm", "kubectl", "kube-apiserver", "kube-controller-manager", "etcd"],
    "chart": ["buildah", "debootstrap", "helm"],
}


def run(*words, **more):
    done = subprocess.run(words, capture_output=True, text=True, **more)
    assert done.returncode == 0, f"{words}: {done.stdout[-3000:]}{done.stderr[-3000:]}"
    return done.stdout


def build_image(scratch):
    """Builds the image with the binary where a checkout has it, and returns its root directory."""
    def last_stage(name):
        return re.search(r"^FROM debian.*^CMD .*?$", (ROOT / "deploy" / name).read_text(), re.M | re.S)[0]

    assert last_stage("Containerfile") == last_stage("Containerfile.source"), "the two images differ"
    base, context = scratch / "base", scratch / "context"
    run("debootstrap", "--variant=minbase", "bookworm", base)
    for name in glob.glob("/etc/apt/apt.conf.d/*proxy*"):
        shutil.copy(name, f"{base}{name}")
    shutil.copytree(ROOT / "deploy", context / "deploy")
    shutil.copy(ROOT / ".dockerignore", context)
    (context / ".build/package").mkdir(parents=True)
    shutil.copy(WEED, context / ".build/package/weed")

    def buildah(*words):
        return run("buildah", "--storage-driver=vfs", f"--root={scratch}/store", f"--runroot={scratch}/run", *words, cwd=context).strip()

    empty = buildah("from", "scratch")
    buildah("add", empty, base, "/")
    buildah("commit", "--rm", empty, "debian:bookworm-slim")
    buildah("bud", "--pull-never", "--isolation=chroot", "-f", "deploy/Containerfile", "-t", "weed", ".")
    settings = json.loads(buildah("inspect", "--type=image", "weed"))["OCIv1"]["config"]
    assert (settings["User"], settings["Entrypoint"]) == ("1000:1000", ["/entrypoint"]), settings
    root = Path(buildah("mount", buildah("from", "--pull-never", "weed")))
    for name in "hosts", "resolv.conf":
        (root / "etc" / name).touch()
    return str(root)


def check_names(scratch):
    def render(chart, *values):
        return {(one["kind"], one["metadata"]["name"]): one for one in deploy.yaml(None, run("helm", "template", "shop", chart, *values)) if one}

    alone = render(CHART, "--set", "podLabels.app=other,platformAssignsUser=true")
    assert {name for _, name in alone} == {"shop", "shop-master", "shop-volume"}, list(alone)
    for name in "shop-master", "shop-volume":
        spec = alone["StatefulSet", name]["spec"]
        assert spec["selector"] == {"matchLabels": {"app": name}} and spec["template"]["metadata"]["labels"]["app"] == name
        assert [claim["metadata"] for claim in spec["volumeClaimTemplates"]] == [{"name": "data"}]
        assert not {"runAsUser", "runAsGroup", "fsGroup"} & set(spec["template"]["spec"]["securityContext"])
    shutil.copytree(CHART, scratch / "charts/weed")
    (scratch / "Chart.yaml").write_text(
        'apiVersion: v2\nname: shop\nversion: 1.0.0\ndependencies: [{name: weed, version: "*", condition: weed.enabled}]\n')
    assert {name for _, name in render(scratch, "--set", "weed.enabled=true")} == {"shop-weed", "shop-weed-master", "shop-weed-volume"}
    assert render(scratch, "--set", "weed.fullnameOverride=shop") == render(CHART)


def check_reuse(scratch):
    def render(chart, *values):
        return run("helm", "template", "weed", chart, *values)

    values, defaults = (deploy.yaml(None, (CHART / name).read_text()) for name in ("values.yaml", "defaults.yaml"))
    assert values == defaults, "defaults.yaml must have the values of values.yaml"
    for template in (CHART / "templates").iterdir():
        assert template.suffix == ".tpl" or template.read_text().startswith('{{- include "weed.defaults" . -}}'), template
    chart = Path(shutil.copytree(CHART, scratch / "weed"))
    (chart / "values.yaml").write_text("")
    assert render(chart) == render(CHART), "a value that a release lacks does not get its default"
    # The releases before 0.4 had no chart.
    for version in since("0.4.0"):
        (chart / "values.yaml").write_text(run("git", "-C", ROOT, "show", f"{RELEASES[version]}:deploy/helm/weed/values.yaml"))
        assert ("-whiteList=10.0.0.0/8,127" in render(chart)) == (version == "0.4.0"), f"the white list of {version} has changed"
        render(chart, "-f", ALL_OPTIONS)
        assert "8333" not in render(chart), f"an upgrade from {version} starts a gateway"
        assert "8333" in render(chart, "--set", "s3.enabled=true,s3.secret=keys")
        mirror = render(chart, "--set", "mirror.peer=a1:9333")
        assert "-limitMBps=50" in mirror and "-keepDeleted=24h" in mirror, f"the mirror lacks its defaults after {version}"
    assert "250m" not in render(CHART, "--set", "volume.resources=null"), "resources cannot be removed"


def check_api(scratch):
    for values in [], ["-f", ALL_OPTIONS], ["--set", "master.stopped=true"]:
        run("helm", "lint", "--strict", CHART, *values)
    for wrong, reason in [("volume.replica=4", "replica"), ("master.replicas=2", "replicas"), ("volume.replicas=1", "needs 2 volume"),
                          ("s3.enabled=true", "s3.secret"), ("s3.enabled=true,s3.secret=a,s3.ingress.enabled=true", "s3.ingress.host")]:
        done = subprocess.run(["helm", "template", CHART, "--set", wrong], capture_output=True, text=True)
        assert done.returncode != 0 and reason in done.stderr, f"{wrong}: {done.stderr}"
    tiered = deploy.yaml(None, run("helm", "template", "weed", CHART, "-f", ALL_OPTIONS, "--set", "tier.secretName=bucket-keys"))
    assert [one["metadata"]["name"] for one in tiered if "bucket-keys" in str(one)] == ["weed-volume"], "other pods get the bucket's keys"
    tiered = deploy.yaml(None, run("helm", "template", "weed", CHART, "-f", ALL_OPTIONS, "--set", TIER_VALUES))
    for word, users in ("delete-keys", ["weed-prune"]), ("store-ca", both := ["weed-prune", "weed-volume"]), ("WEED_TIER_CA", both):
        assert sorted(one["metadata"]["name"] for one in tiered if word in str(one)) == users, f"other pods have {word}"
    assert [one["metadata"]["name"] for one in tiered if "s3-keys" in str(one)] == ["weed-s3"], "other pods get the clients' keys"
    ingress, = (one["spec"] for one in tiered if (one["kind"], one["metadata"]["name"]) == ("Ingress", "weed-s3"))
    assert [rule["host"] for rule in ingress["rules"]] == ingress["tls"][0]["hosts"] == ["s3.example", "*.s3.example"], ingress
    manifest = deploy.EXAMPLES / "kubernetes.yaml"
    assert run(ROOT / "tools/dev/generate-manifest") == manifest.read_text(), "run tools/dev/generate-manifest"

    os.chdir(scratch)
    os.environ |= {"KUBECONFIG": f"{scratch}/kubeconfig", "HOME": str(scratch)}
    token = secrets.token_hex(16)
    Path("tokens.csv").write_text(f"{token},test,1,system:masters\n")
    run("openssl", "genrsa", "-out", "accounts.key", "2048")

    def wait(what, condition):
        deadline = time.monotonic() + 180
        while not condition():
            assert time.monotonic() < deadline, f"timeout waiting for {what}:\n{Path('log').read_text()[-3000:]}"
            time.sleep(1)

    with contextlib.ExitStack() as stack, open("log", "ab") as log:
        def start(line):
            process = stack.enter_context(subprocess.Popen(line.split(), stdout=log, stderr=log))
            stack.callback(process.kill)

        start("etcd --data-dir=etcd --listen-client-urls=http://127.0.0.1:2379 --advertise-client-urls=http://127.0.0.1:2379")
        start("kube-apiserver --etcd-servers=http://127.0.0.1:2379 --bind-address=127.0.0.1 --advertise-address=127.0.0.1 "
              "--endpoint-reconciler-type=none --cert-dir=. --token-auth-file=tokens.csv --service-cluster-ip-range=10.96.0.0/16 "
              "--service-account-issuer=test --service-account-key-file=accounts.key --service-account-signing-key-file=accounts.key")
        wait("the API server's certificate", Path("apiserver.crt").exists)
        for line in ["set-cluster test --server=https://127.0.0.1:6443 --certificate-authority=apiserver.crt",
                     f"set-credentials test --token={token}", "set-context test --cluster=test --user=test", "use-context test"]:
            run("kubectl", "config", *line.split())
        wait("the API server", lambda: subprocess.run(["kubectl", "get", "--raw", "/readyz"], capture_output=True).returncode == 0)
        start("kube-controller-manager --kubeconfig=kubeconfig --secure-port=0 --leader-elect=false --controllers=statefulset,serviceaccount,job")
        for namespace in "plain", "chart":
            run("kubectl", "create", "namespace", namespace)
            run("kubectl", "label", "namespace", namespace, *(f"pod-security.kubernetes.io/{mode}=restricted" for mode in ["enforce", "warn"]))
        apply = ["kubectl", "--warnings-as-errors", "apply", "--server-side", "--validate=strict"]
        run(*apply, "-n", "plain", "-f", manifest)
        run(*apply, "-n", "chart", "--dry-run=server", "-f", "-", input=run("helm", "template", "weed", CHART, "-f", ALL_OPTIONS, "--set", TIER_VALUES))
        run("helm", "install", "-n", "chart", "weed", CHART, "-f", ALL_OPTIONS)
        run("kubectl", "--warnings-as-errors", "-n", "chart", "create", "job", "--from=cronjob/weed-backup", "now")
        wait("the admission of 13 pods", lambda: len(run("kubectl", "get", "pods", "-A", "-o", "name").split()) == 13)


class Release:
    """The chart with all its options, as a kubelet would run it in the namespace `test`."""

    def __init__(self, lab):
        self.lab, self.token_key, self.servers, self.readiness = lab, secrets.token_hex(32), {}, {}
        documents = deploy.yaml(None, run("helm", "template", "weed", CHART, "-f", ALL_OPTIONS))
        kinds = {kind: [one for one in documents if one and one["kind"] == kind] for kind in ["StatefulSet", "ConfigMap", "CronJob"]}
        self.create_secret(kinds["ConfigMap"][0]["data"])
        for statefulset in kinds["StatefulSet"]:
            name, (container,) = statefulset["metadata"]["name"], statefulset["spec"]["template"]["spec"]["containers"]
            self.readiness[name] = container["readinessProbe"]["initialDelaySeconds"]
            self.servers[name] = []
            for number in range(statefulset["spec"]["replicas"]):
                host = Host(lab, f"{name}-{number}.{name}.test.svc")
                arguments, environment, mounts = self.pod(host, container)
                probes = [kubelet(host, container, container[f"{kind}Probe"]) for kind in ["startup", "liveness", "readiness"]]
                self.servers[name].append(host.container(arguments, environment, probes, mounts))
        self.start_gateway(next(one for one in documents if one and (one["kind"], one["metadata"]["name"]) == ("Deployment", "weed-s3")))
        self.client = Host(lab, "client")
        container, = kinds["CronJob"][0]["spec"]["jobTemplate"]["spec"]["template"]["spec"]["containers"]
        self.backup, self.environment, self.mounts = self.pod(self.client, container)
        self.masters = next(word for word in self.backup if word.startswith("-master="))

    def start_gateway(self, deployment: dict) -> None:
        """Starts one pod, under the name of its Service."""
        container, = deployment["spec"]["template"]["spec"]["containers"]
        host = Host(self.lab, "weed-s3.test.svc")
        self.lab.keys = host.directory / "s3-keys/s3.json"
        run(WEED, "scaffold", "-config=s3", f"-output={self.lab.keys.parent}")
        run(WEED, "certs", f"-dir={self.lab.directory}/certs", host.name)
        shutil.copytree(self.lab.directory / "certs/hosts" / host.name, host.directory / "s3-tls")
        run("chown", "-R", "1000:1000", host.directory)
        arguments, environment, mounts = self.pod(host, container)
        host.container(arguments, environment, [kubelet(host, container, container[f"{kind}Probe"]) for kind in ["liveness", "readiness"]], mounts)

    def use_s3(self) -> None:
        deploy.use_s3(self.lab, "https://weed-s3.test.svc:8333", "--cacert", f"{self.security}/ca.crt")

    def create_secret(self, files):
        """Follows "Turn on TLS and tokens" in docs/operations/containers.md."""
        names = [f"weed-{role}-{number}.weed-{role}.test.svc" for role in ["master", "volume"] for number in range(3)]
        run(WEED, "certs", f"-dir={self.lab.directory}/certs", "+".join(["localhost", "weed.test.svc", *names]))
        self.security = self.lab.directory / "certs/hosts/localhost"
        for name, text in files.items():
            (self.security / name).write_text(text)
        run("chown", "-R", "1000:1000", self.security)

    def pod(self, host, container):
        """The arguments, the environment and the mounts of a container."""
        pod = host.name.split(".")[0]
        fields = {"metadata.name": pod, "metadata.namespace": "test", "spec.nodeName": f"node-{pod[-1]}",
                  "metadata.labels['topology.kubernetes.io/zone']": "zone-a"}
        sources = {one["name"]: one["valueFrom"] for one in container["env"] if "valueFrom" in one}
        environment = {name: self.token_key if "secretKeyRef" in source else fields[source["fieldRef"]["fieldPath"]]
                       for name, source in sources.items()}
        environment |= {one["name"]: one["value"] for one in container["env"] if "value" in one}
        arguments = [re.sub(r"\$\((\w+)\)", lambda found: environment[found[1]], word) for word in container["args"]]
        mounts = {one["mountPath"]: self.security if one["name"] == "security" else host.directory / one["name"]
                  for one in container["volumeMounts"]}
        return arguments, environment, mounts

    def weed(self, *words):
        """Runs a command in a pod like the backup job's."""
        return subprocess.run([*self.client.enter, *self.client.in_image(words, self.mounts)], capture_output=True, text=True,
                              env={"PATH": os.environ["PATH"], **self.environment})

    def wait_until_healthy(self):
        self.lab.wait("the probes", lambda: all(probe() for server in self.lab.servers for probe in server.probes))
        self.lab.wait("a healthy status", lambda: (done := self.weed("status", self.masters)).returncode == 0
                      and done.stdout.count("3 of 3 up") == 2)

    def roll(self, name):
        """Replaces the pods of a StatefulSet, each once the one before it is ready."""
        for server in reversed(self.servers[name]):
            server.process.send_signal(signal.SIGTERM)
            assert server.process.wait(60) == 0, server.log.read_text()
            server.host.renumber(lag=NAME_LAG_SECONDS)
            server.start()
            time.sleep(self.readiness[name])
            self.lab.wait(f"{server.host.name} to be ready", server.probes[-1])


def check_chart(lab):
    release = Release(lab)
    release.wait_until_healthy()
    release.use_s3()
    files, is_over, directory = {}, threading.Event(), release.mounts["/tmp"]

    def upload():
        retries = 0
        while not is_over.wait(0.5):
            name, content = f"{len(files)}.bin", os.urandom(20_000)
            (directory / name).write_bytes(content)
            command = ["upload", release.masters, f"-disk={['hdd', 'ssd'][len(files) % 2]}", f"/tmp/{name}"]
            if (done := release.weed(*command)).returncode != 0:
                retries, done = retries + 1, release.weed(*command)
            assert done.returncode == 0, f"an upload has failed twice: {done.stdout}{done.stderr}"
            files[json.loads(done.stdout)[0]["fid"]] = name, content
        return retries

    with ThreadPoolExecutor() as pool:
        uploads = pool.submit(upload)
        try:
            list(pool.map(release.roll, release.servers))
        finally:
            is_over.set()
        print(f"{len(files)} uploads during the rolling update, of which {uploads.result()} were retried")
    release.wait_until_healthy()
    release.use_s3()
    assert (done := release.weed("download", release.masters, "-dir=/tmp/back", *files)).returncode == 0, done.stdout + done.stderr
    assert files and all((directory / "back" / name).read_bytes() == content for name, content in files.values())

    volume = release.servers["weed-volume"][0]
    assert curl("--no-fail", "-k", "-o/dev/null", "-w%{http_code}", "-XDELETE", f"https://{volume.host.address}:8080/{next(iter(files))}") == "401"
    assert all("weed_tls_mode" in curl(f"{server.host.address}:9327/metrics") for server in lab.servers)
    assert '"method":"GET"' in volume.log.read_text(), "the access log is not on standard output"
    for command in release.backup, ["backup", "verify", "-dir=/data/backup"]:
        assert (done := release.weed(*command)).returncode == 0, done.stdout + done.stderr

    for master in release.servers["weed-master"]:
        master.kill()
    assert volume.probes[-1](), "a volume server needs a leader to stay ready"
    volume.kill()
    volume.start()
    lab.wait("the volume server", lambda: curl("-k", f"https://{volume.host.address}:8080/readyz") is not None)
    assert not volume.probes[-1](), "a volume server is ready although it has not joined"


def run_isolated(part):
    """Runs a part in this process, which gets a network of its own."""
    assert deploy.isolate()
    with tempfile.TemporaryDirectory() as directory:
        if part == "names":
            return check_names(Path(directory))
        if part == "reuse":
            return check_reuse(Path(directory))
        if part == "api":
            return check_api(Path(directory))
        lab = Lab(directory, "10.0.0.0/24")
        try:
            check_chart(lab)
        finally:
            lab.close()


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", default=",".join(PROGRAMS))
    parser.add_argument("--inside", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.inside:
        return run_isolated(options.inside)
    with tempfile.TemporaryDirectory() as scratch:
        for part in options.only.split(","):
            if missing := [name for name in PROGRAMS[part] if not shutil.which(name)] + ["root"] * (os.geteuid() != 0):
                skip(f"containers {part}", f"it needs {', '.join(missing)}")
                continue
            if "buildah" in PROGRAMS[part] and "IMAGE_ROOT" not in os.environ:
                os.environ["IMAGE_ROOT"] = build_image(Path(scratch))
            commands = [[deploy.__file__, name] for name in ["container", "compose", "kubernetes"]]
            for command in commands if part == "image" else [[__file__, "--inside", part]]:
                subprocess.run([sys.executable, *command], check=True)
            print(f"containers: {part} ok", flush=True)


main()
