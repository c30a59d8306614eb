"""How a check reports a part that this machine cannot run. `tools/test` lists such parts, and CI fails on them."""

import os
import sys
import unittest

# The variable names the file in which `tools/test` collects the skips of a step, one on each line.
VARIABLE = "TEST_SKIPS"


def skip(what: str, reason: str) -> None:
    """Reports that `what` was not checked."""
    line = " ".join(f"{what}: {reason}".split())
    print(f"skipped {line}", flush=True)
    if path := os.environ.get(VARIABLE):
        with open(path, "a") as file:
            file.write(line + "\n")


def run_unit_tests(warnings: str | None = None) -> None:
    """Does what `unittest.main` does, and reports the tests that were skipped."""
    # An interruption lets the current test end, because only then does it stop its servers.
    result = unittest.main(exit=False, catchbreak=True, warnings=warnings).result
    for test, reason in result.skipped:
        skip(test.id(), reason)
    sys.exit(result.shouldStop or not result.wasSuccessful())
