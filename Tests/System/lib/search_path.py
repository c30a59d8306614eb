"""Makes the scripts' shared code, and the checks of every folder, importable by their plain names."""

import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]

sys.path.insert(1, str(ROOT / "tools/lib"))
# The checks come last, so that none of them hides a module of Python.
sys.path += sorted(str(folder) for folder in (ROOT / "Tests/System").iterdir() if folder.is_dir())
