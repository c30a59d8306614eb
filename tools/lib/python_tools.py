"""Runs a script with packages from PyPI, which it installs for itself."""

import os
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def enter(name: str, packages: str) -> None:
    """Installs the packages under `.build-<name>` if necessary, and restarts the script with that interpreter."""
    folder = ROOT / f".build-{name}"
    stamp = folder / "installed"
    if not stamp.exists() or stamp.read_text() != packages:
        subprocess.run([sys.executable, "-m", "venv", folder], check=True)
        subprocess.run([folder / "bin/pip", "install", "--quiet", "--disable-pip-version-check", *packages.split()], check=True)
        stamp.write_text(packages)
    if Path(sys.prefix) != folder:
        environment = {**os.environ, "PATH": f"{folder}/bin:{os.environ['PATH']}", "no_proxy": "*"}
        os.execve(folder / "bin/python", [str(folder / "bin/python"), *sys.argv], environment)
