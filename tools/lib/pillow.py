"""Finds an interpreter that has Pillow."""

import importlib.util
import os
import sys

SYSTEM_PYTHON = "/usr/bin/python3"


def require() -> None:
    """Restarts the running script with the system's interpreter, for which tools/setup installs Pillow."""
    if importlib.util.find_spec("PIL"):
        return
    if sys.executable == SYSTEM_PYTHON:
        sys.exit("Pillow is missing: run tools/setup --test")
    os.execv(SYSTEM_PYTHON, [SYSTEM_PYTHON, *sys.argv])
