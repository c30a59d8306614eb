#!/usr/bin/env python3
"""Checks that directories make the round trip through `weed upload -list` and `weed download -list`.

    names    odd names, modes and times with TLS and tokens; changed files; stat and cat
    changes  a file changes while its upload waits for a master
    lists    lists as editors and spreadsheets save them, and lists that lead outside
    patterns -include and -exclude choose the files that `git check-ignore` does
    copies   moved trees, sparse files, and links between directories
    signals  an interrupted upload from a pipe leaves no chunk
    kills    commands and servers are killed at random; TREE_FILES says how many files of /usr take part

The binary is WEED_BINARY. The servers use free ports on loopback.
"""

import csv
import hashlib
import io
import itertools
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import search_path  # noqa: F401
from cells import check
from harness import say
from local_cluster import run_scenarios

NAMES = [b"plain", b"a b,c;d|e", b"tab\tline\nreturn\r", b"\xe4", b"\xf6", "\u00e4".encode(), "a\u0308".encode(), b"=1+1", b"-rf", b" ", b"%41",
         b"'\"\\", b"#", b"007", b"n" * 255, b"packed.gz", b"\xff/deep/er"]
UPLOAD, PARALLEL = ["-dir=tree", "-list=list.tsv"], 16


def contents(root):
    return {path.relative_to(root): (path.stat().st_mode, path.stat().st_mtime_ns, path.is_file() and hashlib.sha1(path.read_bytes()).digest())
            for path in root.rglob("*")}


def compare(lab, copy):
    difference = contents(lab.base / "tree").items() ^ contents(lab.base / copy).items()
    check(not difference, f"{copy} differs: {sorted(difference, key=str)[:4]}")


def make_tree(lab, random):
    (lab.base / "tree/empty").mkdir(parents=True, mode=0o750)
    for number, name in enumerate(NAMES):
        path = lab.base / "tree" / os.fsdecode(name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(random.randbytes(number * 100))
        path.chmod(random.choice([0o600, 0o644, 0o755]))
        os.utime(path, ns=(0, random.randrange(2 * 10**18)))


def stored_files(lab):
    counts = {volume["Id"]: volume["FileCount"] - volume["DeleteCount"]
              for server in lab.servers for volume in lab.request(server.port, "/status").json()["Volumes"] or []}
    return sum(counts.values())


def names(lab, random):
    lab.secure()
    lab.start(1)
    make_tree(lab, random)
    (lab.base / "tree/chunked").write_bytes(random.randbytes(2_500_000))
    (lab.base / "tree/plain").write_text("first")
    lab.run("upload", *UPLOAD, "-maxMB=1")
    lab.run("download", "-list=list.tsv", "-dir=copy")
    compare(lab, "copy")
    count = stored_files(lab)
    earlier, = (line.split()[0][1:] for line in (lab.base / "list.tsv").read_text().splitlines() if "\t./plain\t" in line)
    (lab.base / "tree/plain").write_text("later")
    lab.run("upload", *UPLOAD, says=earlier)
    check(stored_files(lab) == count + 1, "the second run stored more than the changed file")
    check(lab.run("cat", earlier) == "first", "the earlier version is gone")
    check('"plain"' in lab.run("stat -o=json", earlier), "stat lacks the name")
    lab.run("download", "-list=list.tsv", "-dir=copy")
    compare(lab, "copy")


def changes(lab, _):
    lab.start(1)
    (lab.base / "tree").mkdir()
    (path := lab.base / "tree/file").write_text("good")
    lab.masters[0].kill()
    command = lab.spawn("upload", lab.master_flag, *UPLOAD)
    check("waiting up to 300 s" in command.stdout.readline(), "the upload does not wait for its master")
    path.write_text("torn")
    lab.masters[0].start()
    lab.finish(command, code=1, says="changed during its upload")
    check("./file" not in (lab.base / "list.tsv").read_text() and stored_files(lab) == 0, "a torn copy was kept")
    for mode in 0o600, 0o644:
        path.chmod(mode)
        lab.run("upload", *UPLOAD)
    done = subprocess.run([lab.weed, "delete", lab.master_flag, "-"], input=(lab.base / "list.tsv").read_bytes(), capture_output=True)
    check(done.returncode == 0 and stored_files(lab) == 0, f"deleting the list's files: {done}")


def lists(lab, random):
    lab.start(1)
    make_tree(lab, random)
    lab.run("upload", *UPLOAD)
    text = (lab.base / "list.tsv").read_text()

    def spreadsheet(**dialect):
        csv.writer(out := io.StringIO(), **dialect).writerows([*line.split("\t"), ""] for line in sorted(text.splitlines()))
        return out.getvalue()

    texts = [text.replace("\n", "\r\n"), text.replace("\n", "\r"), text.rstrip(), text.expandtabs(), text.replace("\n", " \n\n  "),
             spreadsheet(), "sep=;\n" + spreadsheet(delimiter=";"), spreadsheet(delimiter="\t", quoting=csv.QUOTE_ALL)]
    encoded = [*map(str.encode, texts), *(("\ufeff" + texts[0]).encode(name) for name in ["utf-8", "utf-16-le", "utf-16-be"])]
    (lab.base / "tree/added").write_text("added")
    for number, data in enumerate(encoded):
        (lab.base / "list.tsv").write_bytes(data)
        lab.run("upload", *UPLOAD)
        check(stored_files(lab) == len(NAMES) + number + 1, f"with list {number}, more than the new file was stored")
        lab.run("download", "-list=list.tsv", f"-dir=copy{number}")
        compare(lab, f"copy{number}")

    line = next(line for line in text.splitlines() if "./plain" in line)
    (lab.base / "inside").mkdir()
    (lab.base / "inside/link").symlink_to(lab.base)
    for path in "./../outside", f"./{lab.base}/outside", "./link/outside":
        (lab.base / "list.tsv").write_text(f"{line}\n{line.replace('./plain', path)}\n")
        lab.run("download", "-list=list.tsv", "-dir=inside", code=1, says="line 2")
        check(not (lab.base / "outside").exists(), f"{path} was written")


def chosen(lab, *flags):
    """Returns the paths that an upload of the tree would store."""
    steps = json.loads(re.sub(r"(?m)^weed: .*", "", lab.run("upload -dryRun -dir=tree", *flags)))
    return {step["subject"].removeprefix("tree/") for step in steps}


def patterns(lab, random):
    lab.start(1)
    leaves = ["a.jpg", "b.png", ".env", "c", "x y", "!a", "[a]"]
    paths = {"/".join([*parents, leaf]) for depth in range(4) for parents in itertools.product(["a", "b", "d.jpg"], repeat=depth) for leaf in leaves}
    paths.add("c1/c/a")
    for path in paths:
        (lab.base / "tree" / path).parent.mkdir(parents=True, exist_ok=True)
        (lab.base / "tree" / path).touch()
    git = ["git", f"--git-dir={lab.base}/git", "-c", "core.excludesFile=/dev/null"]
    subprocess.run([*git, "init", "-q"], cwd=lab.base, check=True)
    (lab.base / "git/info").mkdir(exist_ok=True)
    parts = ["a", "a", "b", "c", "*", "**", "**", "*.jpg", "?", "[ab]", "[!a]*", ".*", "x y", "\\!a", "\\[a]", "[a-c].???"]

    def pattern():
        return random.choice(["", "", "!"]) + random.choice(["", "", "/"]) + "/".join(random.choices(parts, k=random.randint(1, 3))) + random.choice(["", "", "/"])

    known = [[".env", "c"], ["a/"], ["a/b"], ["a/b/*"], ["/c"], ["c/"], ["a/**"], ["a/**/c"], ["*", "!*/", "!*.jpg"], ["a", "!a/c"]]
    for texts in known + [[pattern() for _ in range(random.randint(1, 4))] for _ in range(int(os.environ.get("PATTERN_LISTS", 15)))]:
        (lab.base / "git/info/exclude").write_text("\n".join(texts) + "\n")
        done = subprocess.run([*git, "--work-tree=.", "check-ignore", "-z", "--stdin"], cwd=lab.base / "tree", input="\0".join(paths), text=True, capture_output=True)
        check(done.returncode in (0, 1), f"git: {done.stderr}")
        ignored = set(done.stdout.split("\0")[:-1])
        for flag, expected in ("exclude", paths - ignored), ("include", ignored):
            difference = chosen(lab, *(f"-{flag}={text}" for text in texts)) ^ expected
            check(not difference, f"-{flag} with {texts} differs from git in {sorted(difference)[:5]}")

    (lab.base / "options.toml").write_text('include = ["/c", "./.env"]\n')
    check(chosen(lab, "-options=options.toml") == {"c", ".env"}, "a list in an options file")
    check(chosen(lab, "-include=/*.*", "-exclude=*.jpg") == {"b.png", ".env"}, "both flags")
    lab.run("upload -dryRun -dir=tree -exclude=tree/a", says="matches nothing")
    lab.run("upload -dryRun -dir=tree -exclude=a,b", says="repeat the flag")
    lab.run("upload -dir=tree -exclude=../a", code=2, says="can match nothing")
    check(stored_files(lab) == 0, "a refused upload has stored files")


def copies(lab, random):
    lab.start(1)
    make_tree(lab, random)
    for name, pieces in {"hole": [], "holes": [0, 4095, 3_000_001], "holes-then-data": [5_999_990]}.items():
        with open(lab.base / "tree" / name, "wb") as file:
            file.truncate(6_000_000)
            for offset in pieces:
                os.pwrite(file.fileno(), b"ten bytes.", offset)
    lab.run("upload", *UPLOAD)
    lab.run("download", "-list=list.tsv", "-dir=copy")
    compare(lab, "copy")
    for path in (lab.base / "copy").glob("hole*"):
        check(path.stat().st_blocks * 512 < 1_000_000, f"{path.name} has lost its holes")

    text = (lab.base / "list.tsv").read_text()
    for path in (lab.base / "copy").rglob("*"):
        os.utime(path, (0, path.stat().st_mtime_ns // 10**9))
    lab.run("upload", "-dir=copy", "-list=list.tsv", says="uploaded 0 files")
    check((lab.base / "list.tsv").read_text() == text, "the list has lost its exact times")
    os.utime(path := lab.base / "tree/plain", ns=(0, path.stat().st_mtime_ns ^ 1 << 10))
    lab.run("upload", *UPLOAD, says="uploaded 1 file")

    # Each package links to all later ones, which makes 2**8 paths, inside the tree and outside it.
    for number, later in itertools.combinations(range(9), 2):
        (package := lab.base / f"packages/{number}").mkdir(parents=True, exist_ok=True)
        (package / "file").touch()
        (package / f"to{later}").symlink_to(f"../{later}")
    (lab.base / "packages/8").mkdir()
    (lab.base / "packages/8/file").touch()
    (lab.base / "outer").mkdir()
    (lab.base / "outer/link").symlink_to("../packages/0")
    for directory, count in ("packages", 9 + 36), ("outer", 1 + 36):
        lab.run("upload", f"-dir={directory}", f"-list={directory}.tsv", code=1, says=f"uploaded {count} files")
    check("\t./0/to1/file\t" in (lab.base / "packages.tsv").read_text(), "a link is not followed at its own place")


def signals(lab, random):
    lab.start(1)
    (lab.base / "small").write_text("small")
    for kept, number in enumerate([signal.SIGINT, signal.SIGTERM], 1):
        # A background job inherits an ignored SIGINT.
        words = ["env", "--default-signal", lab.weed, "upload", lab.master_flag, "-maxMB=1", "small", "-"]
        with subprocess.Popen(words, cwd=lab.base, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as command:
            command.stdin.write(random.randbytes(3_500_000))
            command.stdin.flush()
            lab.wait("the chunks", lambda kept=kept: stored_files(lab) >= kept + 3)
            command.send_signal(number)
            check(command.wait(60) == -number, f"exit {command.returncode}")
            check(lab.run("cat", json.load(command.stdout)[0]["fid"]) == "small", "the stored file's id is not printed")
        check(stored_files(lab) == kept, "chunks are left")


def kills(lab, random):
    lab.start(2, 3, ["-defaultReplication=001"])
    sources = (path for path in Path("/usr").rglob("*") if os.access(path, os.R_OK) and path.is_file() and 0 < path.stat().st_size < 200_000)
    files = list(itertools.islice(sources, int(os.environ.get("TREE_FILES", 1500))))
    for path in files:
        (lab.base / f"tree{path.parent}").mkdir(parents=True, exist_ok=True)
        shutil.copy2(path, lab.base / f"tree{path}")
        (lab.base / f"tree{path}").chmod(path.stat().st_mode & 0o777)
    (lab.base / "list.tsv").touch()

    def disturb(words, progress):
        command, count = lab.spawn(*words, lab.master_flag), 0
        victims = ["command", "leader", "server"] * max(1, len(files) // 5000)
        random.shuffle(victims)
        for victim, point in zip(victims, sorted(random.sample(range(len(files) * 3 // 4), len(victims))), strict=True):
            while progress() <= point and command.poll() is None:
                time.sleep(0.02)
            if command.poll() is not None:
                break
            count += 1
            if victim == "command":
                command.kill()
                command.communicate()
                command = lab.spawn(*words, lab.master_flag)
            else:
                (node := lab.leader() if victim == "leader" else random.choice(lab.servers)).kill()
                time.sleep(random.uniform(0, 2) if words[0] == "upload" else 0)
                node.start()
        lab.finish(command)
        return count

    during_upload = disturb(["upload", *UPLOAD], lambda: (lab.base / "list.tsv").read_bytes().count(b"\n/"))
    during_download = disturb(["download", "-list=list.tsv", "-dir=copy"], lambda: sum(len(found) for *_, found in os.walk(lab.base / "copy")))
    compare(lab, "copy")
    lab.settle(0)
    twice = stored_files(lab) - len(files)
    say(f"{len(files)} files, {during_upload} kills during the upload and {during_download} during the download; {twice} stored twice")
    check(0 <= twice <= PARALLEL * during_upload, "more than the files in flight were stored twice")


if __name__ == "__main__":
    run_scenarios("trees", __doc__, [names, changes, lists, patterns, copies, signals, kills])
