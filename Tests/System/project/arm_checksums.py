#!/usr/bin/env python3
"""Runs the checksum code for arm64 under qemu, with and without the CRC instructions, as gcc and Swift's clang compile it."""

import random
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
from skips import skip


def main():
    if not all(map(shutil.which, ["aarch64-linux-gnu-gcc", "qemu-aarch64"])):
        return skip("arm_checksums", "it needs a cross compiler and qemu-user (tools/setup --system installs them)")
    seed = str(random.randrange(1 << 31))
    print(f"seed {seed}")
    clang = Path(shutil.which("swiftc")).resolve().with_name("clang")
    sources = ROOT / "Sources/C/CPosix"
    with tempfile.TemporaryDirectory() as directory:
        for compiler in ["aarch64-linux-gnu-gcc"], [clang, "--target=aarch64-linux-gnu"]:
            subprocess.run([*compiler, "-O2", "-Wall", "-Werror", "-march=armv8-a", f"-I{sources}", f"-I{sources}/include", "-c",
                            Path(__file__).with_suffix(".c"), "-o", "check.o"], cwd=directory, check=True)
            subprocess.run(["aarch64-linux-gnu-gcc", "-static", "check.o", "-o", "check"], cwd=directory, check=True)
            for flags, expected in ([], "instructions"), (["hide"], "tables"):
                done = subprocess.run(["qemu-aarch64", "check", seed, *flags], cwd=directory, capture_output=True, text=True)
                assert (done.returncode, done.stdout.strip()) == (0, expected), f"{compiler}: {done}"
    print("arm_checksums: ok")


main()
