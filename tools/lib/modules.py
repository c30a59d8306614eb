"""The modules under Sources and their dependencies, as SwiftPM reads them from the manifest."""

import json
import os
import subprocess
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]

# A module must not depend on these, even through others.
FORBIDDEN = {
    # What stores no files must not wait for the engine to build.
    "Master": {"Needles"},
    "MasterAPI": {"Needles"},
    "ClusterClient": {"Needles"},
    # Commands need the words of reports, but not the scheduler.
    "AdminClient": {"Needles", "Cluster"},
    "ClusterCommands": {"Needles", "Cluster"},
    "Backup": {"Cluster"},
    # The transport knows nothing of replicas and shards.
    "RPC": {"ReplicaControl"},
}

Graph = dict[str, set[str]]


def reachable(graph: Graph, start: str) -> set[str]:
    found: set[str] = set()
    pending = [start]
    while pending:
        new = graph[pending.pop()] - found
        found |= new
        pending += new
    return found


class Modules:
    def __init__(self) -> None:
        environment = {name: value for name, value in os.environ.items() if name != "WEED_TARGETS"}
        # A running build locks the usual directory.
        with tempfile.TemporaryDirectory() as scratch:
            text = subprocess.check_output(["swift", "package", "--scratch-path", scratch, "dump-package"], cwd=ROOT, env=environment)
        self.paths: dict[str, str] = {}
        self.dependencies: Graph = {}
        for target in json.loads(text)["targets"]:
            path = target.get("path") or f"Sources/{target['name']}"
            if target["type"] != "test" and path.startswith("Sources/"):
                self.paths[target["name"]] = path
                self.dependencies[target["name"]] = {entry["byName"][0] for entry in target["dependencies"]}

    def owner(self, file: str) -> str | None:
        """The module of a file, by its path from the root."""
        return next((name for name, path in self.paths.items() if file.startswith(path + "/")), None)

    def problems(self) -> list[str]:
        order = list(self.paths)
        found = [f"{name} must not depend on {other}, even indirectly" for name, others in FORBIDDEN.items()
                 for other in sorted(others & reachable(self.dependencies, name))]
        return found + [f"{name} must be listed before {other}, on which it depends" for place, name in enumerate(order)
                        for other in order[:place] if other in self.dependencies[name]]

    def picture(self) -> str:
        """A Mermaid graph of the folders of Sources, without the arrows that others imply."""
        folders = {name: path.split("/")[1] for name, path in self.paths.items()}
        graph: Graph = {folder: set() for folder in folders.values()}
        for name, folder in folders.items():
            graph[folder] |= {folders[other] for other in self.dependencies[name]} - {folder}
        # Folders can depend on each other, so each arrow is tested against those that remain.
        for folder, others in graph.items():
            for other in reversed([name for name in graph if name in others]):
                others.remove(other)
                if other not in reachable(graph, folder):
                    others.add(other)
        lines = [f"    {folder} --> {' & '.join(sorted(others))}" for folder, others in graph.items() if others]
        return "\n".join(["```mermaid", "flowchart TD", *lines, "```"])
