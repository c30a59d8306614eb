#!/usr/bin/env python3
"""Runs the tests of Ceph's s3-tests that lie within the gateway's scope, from the checkout that S3TESTS names.

Tests/Fixtures/s3-tests-scope.txt lists the tests, and the commit that it was made for. A test that is skipped or absent fails the check.
The suite's packages are installed under .build-s3-ceph. The binary is WEED_BINARY. The servers use free ports on loopback.
"""

import configparser
import os
import re
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
import python_tools
from cells import check
from harness import LOOPBACK, say
from local_cluster import run_scenarios
from s3_client import AWS_VARIABLES, S3, GatewayCluster
from skips import skip

PACKAGES = "boto3==1.43.11 gevent httplib2 isodate lxml munch pytest pytz PyYAML requests"
SCOPE = re.findall(r"(?m)^test_\w+\.py::\w+$", (ROOT / "Tests/Fixtures/s3-tests-scope.txt").read_text())


def write_settings(path, s3):
    """Gives all accounts of the suite the same key, because one account owns everything."""
    settings = configparser.RawConfigParser({"host": LOOPBACK, "port": s3.port, "is_secure": "false"})
    settings["fixtures"] = {"bucket prefix": "ceph-{random}-"}
    for account in "s3 main", "s3 alt", "s3 tenant", "iam", "iam root", "iam alt root":
        settings[account] = {"access_key": s3.key, "secret_key": s3.secret, "user_id": "weed", "display_name": "weed",
                             "email": "weed@example.org", "tenant": "weed"}
    with open(path, "w") as file:
        settings.write(file)


def scope(lab, _):
    lab.start(servers=1)
    write_settings(lab.base / "s3tests.conf", S3(lab.gateway().port))
    folder, report = Path(os.environ["S3TESTS"]).resolve() / "s3tests/functional", lab.base / "report.xml"
    # A retry would hide a failed request.
    environment = {"PATH": os.environ["PATH"], "HOME": str(lab.base), "S3TEST_CONF": str(lab.base / "s3tests.conf"), "AWS_MAX_ATTEMPTS": "1", **AWS_VARIABLES}
    done = subprocess.run([sys.executable, "-B", "-m", "pytest", "-q", "--tb=line", "--disable-warnings", "-p", "no:cacheprovider", f"--junitxml={report}",
                           *(f"{folder}/{name}" for name in SCOPE)], env=environment, cwd=lab.base, capture_output=True, text=True, timeout=1800, check=False)
    # A test that has passed has no element such as `failure` or `skipped`.
    passed = sum(len(case) == 0 for case in ElementTree.parse(report).iter("testcase")) if report.exists() else 0
    say(f"{passed} of {len(SCOPE)} tests pass")
    check(done.returncode == 0 and passed == len(SCOPE), done.stdout[-4000:] + done.stderr[-2000:])


if __name__ == "__main__":
    if os.environ.get("S3TESTS"):
        python_tools.enter("s3-ceph", PACKAGES)
        run_scenarios("s3-ceph", __doc__, [scope], GatewayCluster)
    else:
        skip("Ceph's s3-tests", "S3TESTS names no checkout of https://github.com/ceph/s3-tests")
