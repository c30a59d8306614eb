"""Tells a debug build of weed from a release build, for the scripts that must not use the first."""

import os
import subprocess
import sys


def require_optimized(weed: str) -> str:
    """Returns the path of a release build, and ends the script for a debug build, whose version has a second line."""
    _, *notice = subprocess.check_output([weed, "version"], text=True, env={**os.environ, "WEED_O": "text"}).splitlines()
    if notice:
        sys.exit(f"{weed} is a debug build, which is not for packages or benchmarks: {notice[0]}")
    return weed
