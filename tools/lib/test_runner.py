"""Runs the steps of `tools/test`: times each, keeps its log, and resumes an unfinished run."""

import contextlib
import dataclasses
import enum
import hashlib
import os
import re
import signal
import subprocess
import time
from collections.abc import Sequence
from pathlib import Path

import skips

LOG_TAIL_LINES = 25
POLL_SECONDS = 0.05
STOP_SECONDS = 10
# Swift Testing prints two lines for each test. They stay in the log, and the terminal shows the rest.
PROGRESS = re.compile(r"◇ |✔ (Suite|Test (?!run with))|↳ (Testing Library|Target Platform)")
# The first line of a test case has its arguments, which may be long and have line breaks.
CASE_START, CASE_END = "◇ Test case passing ", " started."
# A build prints a line for each file, of which the terminal shows one in this many seconds.
BUILD_PROGRESS, BUILD_PROGRESS_SECONDS = re.compile(r"\[\d+/\d+\] "), 10
# These variables choose binaries, seeds or sizes, so a step that passed with other values proves nothing.
SETTINGS = re.compile(r"(WEED|SIMULATION|CLUSTER|MASTERS|RAFT)_\w+|\w+_WEED|SEED|TEST_STRICT")
STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
# Each step starts with this. It interrupts the step when the runner closes its standard input, or is killed.
WATCHDOG = "exec 3<&0 </dev/null; { read -ru 3 || kill -INT 0; } & exec 3<&-; "


class Lane(enum.Enum):
    """Each lane runs one step at a time, beside those of the other lanes."""

    # Only this lane shows its output at once. The others show it in one piece when a step ends.
    MAIN = "main"
    # These steps mostly wait for timers, or are short, so they hardly disturb the main lane.
    SIDE = "side"
    # These steps only compute. They get the processor time that the other lanes leave.
    BACKGROUND = "background"


@dataclasses.dataclass(frozen=True)
class Step:
    """One shell command that passes by exiting with 0."""

    name: str
    command: str
    # These steps must have passed first, and are run when only this one is asked for.
    needs: tuple[str, ...] = ()
    lane: Lane = Lane.MAIN
    # Other steps use what this one builds or installs, so a resumed run repeats it.
    prepares: bool = False
    # Background steps get four times as long, because they wait for the processor.
    limit_seconds: float = 1800
    # The build step has to compile these test targets of the package for this step.
    targets: tuple[str, ...] = ()


class Outcome(enum.Enum):
    PASSED = "ok"
    RESUMED = "passed earlier"
    INCOMPLETE = "ok, but skipped"
    FAILED = "FAILED"
    NOT_RUN = "not run"


@dataclasses.dataclass(frozen=True)
class Result:
    outcome: Outcome
    seconds: float = 0
    processor_seconds: float = 0
    detail: str = ""

    def __str__(self) -> str:
        times = f"{self.seconds:.0f} s" if self.seconds else ""
        if self.processor_seconds >= 1:
            times += f" ({self.processor_seconds:.0f} s of processor time)"
        return ", ".join(filter(None, [self.outcome.value + (self.detail and f": {self.detail}"), times]))


def git(root: Path, *words: str) -> bytes:
    """What git prints; nothing if it fails, as it does outside a checkout."""
    try:
        return subprocess.run(["git", *words], cwd=root, capture_output=True, check=True).stdout
    except (OSError, subprocess.CalledProcessError):
        return b""


class Tree:
    """What a step's result depends on: the source files, the last commit, which some steps clone, and the settings."""

    def __init__(self, root: Path) -> None:
        listed = git(root, "ls-files", "-z", "--cached", "--others", "--exclude-standard")
        self.is_known = bool(listed)
        settings = sorted((name, value) for name, value in os.environ.items() if SETTINGS.fullmatch(name))
        self.context = repr((git(root, "rev-parse", "HEAD"), settings))
        # A setting may name a binary, which can change under the same name.
        names = {*map(os.fsdecode, listed.split(b"\0")), *(value for _, value in settings)}
        self.paths = [root / name for name in sorted(names) if os.path.isfile(root / name) or os.path.islink(root / name)]

    def fingerprint(self) -> str:
        """A hash of the contents."""
        digest = hashlib.sha256(self.context.encode())
        for path in self.paths:
            link = path.is_symlink() and os.readlink(path)
            content = path.is_file() and hashlib.sha256(path.read_bytes()).digest()
            digest.update(repr((str(path), link, os.access(path, os.X_OK), content)).encode())
        return digest.hexdigest()

    def stamp(self) -> object:
        """A value that also differs after an edit that was undone, which a build may have seen."""
        try:
            return self.context, [(path, path.lstat().st_mtime_ns) for path in self.paths]
        except FileNotFoundError:
            return object()


class Record:
    """The steps of an unfinished run that have passed, with the fingerprint of the tree that they tested."""

    def __init__(self, path: Path, root: Path) -> None:
        self.path, self.root = path, root
        tree = Tree(root)
        self.stamp, self.fingerprint = tree.stamp(), tree.fingerprint() if tree.is_known else None
        first, *names = path.read_text(errors="replace").split("\n") if path.exists() else [""]
        self.passed = set(filter(None, names)) if first == self.fingerprint else set()

    @property
    def is_tree_unchanged(self) -> bool:
        return Tree(self.root).stamp() == self.stamp

    def save(self, passed: set[str]) -> None:
        self.passed = passed
        self.path.write_text("\n".join([self.fingerprint or "", *sorted(passed)]))


class RunningStep:
    """A step's process group and its log."""

    def __init__(self, step: Step, root: Path, logs: Path) -> None:
        self.step, self.began = step, time.monotonic()
        self.log, self.skips = logs / f"{step.name}.log", logs / f"{step.name}.skips"
        self.skips.unlink(missing_ok=True)
        self.shown, self.progress_shown_at, self.is_in_arguments = 0, self.began, False
        with self.log.open("wb") as log:
            self.process = subprocess.Popen(
                ["bash", "-euo", "pipefail", "-c", WATCHDOG + step.command], cwd=root, preexec_fn=self.detach,
                env={**os.environ, skips.VARIABLE: str(self.skips), "PYTHONUNBUFFERED": "1"},
                stdin=subprocess.PIPE, stdout=log, stderr=log)

    def detach(self) -> None:
        # Linux shares the processors equally between sessions, so the idle policy works only within ours.
        os.setpgid(0, 0)
        if self.step.lane is Lane.BACKGROUND:
            with contextlib.suppress(OSError):
                os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))

    def show(self, is_final: bool = False) -> None:
        """Prints the lines of the log that are new."""
        with self.log.open("rb") as log:
            log.seek(self.shown)
            data = log.read()
        if not is_final:
            data = data[:data.rfind(b"\n") + 1]
        self.shown += len(data)
        for line in data.decode(errors="replace").splitlines():
            if self.is_in_arguments or line.startswith(CASE_START):
                self.is_in_arguments = not line.endswith(CASE_END)
                continue
            if BUILD_PROGRESS.match(line):
                if is_final or time.monotonic() < self.progress_shown_at + BUILD_PROGRESS_SECONDS:
                    continue
                self.progress_shown_at = time.monotonic()
            if not PROGRESS.match(line):
                print(line, flush=True)

    def poll(self) -> Result | None:
        """The result, once the step has ended or reached its limit."""
        pid, status, usage = os.wait4(self.process.pid, os.WNOHANG)
        seconds = time.monotonic() - self.began
        if not pid and seconds < self.step.limit_seconds * (4 if self.step.lane is Lane.BACKGROUND else 1):
            return None
        if not pid:
            self.stop()
            return Result(Outcome.FAILED, seconds, detail="it reached its time limit")
        self.process.returncode = code = os.waitstatus_to_exitcode(status)
        # A server that a check left behind would disturb the next step.
        self.signal(signal.SIGKILL)
        self.interrupt()
        used = usage.ru_utime + usage.ru_stime
        if code != 0:
            return Result(Outcome.FAILED, seconds, used, f"exit code {code}")
        if self.skips.exists():
            return Result(Outcome.INCOMPLETE, seconds, used, "; ".join(self.skips.read_text().splitlines()))
        return Result(Outcome.PASSED, seconds, used)

    def signal(self, number: int) -> bool:
        """Signals the step's processes; False if none is left."""
        try:
            os.killpg(self.process.pid, number)
        except (ProcessLookupError, PermissionError):
            return False
        return True

    def interrupt(self) -> None:
        if self.process.stdin:
            self.process.stdin.close()

    def stop(self) -> None:
        """Interrupts the step, so that it removes its servers, mounts and files, and kills what does not end."""
        self.interrupt()
        deadline = time.monotonic() + STOP_SECONDS
        while (self.process.poll() is None or self.signal(0)) and time.monotonic() < deadline:
            time.sleep(POLL_SECONDS)
        self.signal(signal.SIGKILL)
        self.process.wait()


def with_needs(steps: Sequence[Step], names: Sequence[str]) -> list[Step]:
    """The named steps and all that they need, in the order of `steps`, where a step follows its needs."""
    wanted = set(names)
    for step in reversed(steps):
        if step.name in wanted:
            wanted.update(step.needs)
    return [step for step in steps if step.name in wanted]


class Runner:
    """Runs each step when its needs have passed and its lane is free; earlier steps go first."""

    def __init__(self, root: Path, logs: Path, record: Record, *, resumes: bool, is_strict: bool, keeps_going: bool,
                 footnote: str = "") -> None:
        self.root, self.logs, self.record, self.footnote = root, logs, record, footnote
        self.resumes, self.is_strict, self.keeps_going = resumes, is_strict, keeps_going
        self.results: dict[str, Result] = {}
        self.running: list[RunningStep] = []

    def run(self, steps: Sequence[Step]) -> bool:
        """Whether every step passed. Prints a table of the results, also after an interruption."""
        self.logs.mkdir(parents=True, exist_ok=True)
        began = time.monotonic()
        passed = self.record.passed if self.resumes else set()
        waiting = with_needs(steps, [step.name for step in steps if step.name not in passed])
        waiting = [step for step in waiting if step.prepares or step.name not in passed]
        self.results = {step.name: Result(Outcome.RESUMED) for step in steps if step not in waiting}
        if self.results:
            print(f"== resuming: {len(self.results)} steps have passed on these files; --restart runs them again")
        try:
            while (waiting or self.running) and (self.keeps_going or not self.names(Outcome.FAILED)):
                waiting = [step for step in waiting if not self.try_to_start(step)]
                time.sleep(POLL_SECONDS)
                self.running = [running for running in self.running if not self.try_to_finish(running)]
        finally:
            self.stop_all()
            self.results = {step.name: self.results.get(step.name, Result(Outcome.NOT_RUN)) for step in steps}
            self.summarize(time.monotonic() - began)
        is_green = not self.names(Outcome.FAILED, Outcome.NOT_RUN)
        if is_green and self.resumes:
            self.record.save(set())
        return is_green

    def stop_all(self) -> None:
        # A second Ctrl-C must not cut the cleanup short.
        for number in STOP_SIGNALS:
            signal.signal(number, signal.SIG_IGN)
        for running in self.running:
            running.interrupt()
        for running in self.running:
            running.stop()
            self.results[running.step.name] = Result(Outcome.NOT_RUN, time.monotonic() - running.began, detail="it was stopped")

    def names(self, *outcomes: Outcome) -> list[str]:
        return [name for name, result in self.results.items() if result.outcome in outcomes]

    def try_to_start(self, step: Step) -> bool:
        """Whether the step has left the queue."""
        if missing := [name for name in step.needs if name in self.names(Outcome.FAILED, Outcome.NOT_RUN)]:
            self.results[step.name] = Result(Outcome.NOT_RUN, detail=f"it needs {missing[0]}")
            return True
        if any(name not in self.results for name in step.needs):
            return False
        if any(running.step.lane is step.lane for running in self.running):
            return False
        print(f"== {step.name}{f' ({step.lane.value} lane)' * (step.lane is not Lane.MAIN)}: {step.command}", flush=True)
        self.record.save(self.record.passed - {step.name})
        self.running.append(RunningStep(step, self.root, self.logs))
        return True

    def try_to_finish(self, running: RunningStep) -> bool:
        """Whether the step has ended."""
        step, result = running.step, running.poll()
        if result or step.lane is Lane.MAIN:
            running.show(is_final=result is not None)
        if not result:
            return False
        if result.outcome is Outcome.INCOMPLETE and self.is_strict:
            result = dataclasses.replace(result, outcome=Outcome.FAILED, detail=f"skipped {result.detail}")
        if result.outcome is Outcome.PASSED and self.resumes and self.record.is_tree_unchanged:
            self.record.save(self.record.passed | {step.name})
        self.results[step.name] = result
        print(f"== {step.name}: {result}", flush=True)
        return True

    def summarize(self, seconds: float) -> None:
        width = max(map(len, self.results))
        print("", *(f"{name:{width}}  {result}" for name, result in self.results.items()), sep="\n")
        for name in self.names(Outcome.FAILED):
            log = self.logs / f"{name}.log"
            print(f"The log of {name} is {log}")
            # A CI system may keep only the end of the output, and none of the files.
            for line in log.read_text(errors="replace").splitlines()[-LOG_TAIL_LINES:]:
                print(f"    {line:.200}")
        if not self.record.is_tree_unchanged:
            print("Files were changed during the run, so its results may not hold for them.")
        if self.footnote:
            print(self.footnote)
        print(f"Total time: {seconds // 60:.0f} min {seconds % 60 // 1:.0f} s")
        print(f"steps: {len(self.names(Outcome.PASSED, Outcome.RESUMED))} passed, {len(self.names(Outcome.FAILED))} failed, "
              f"{len(self.names(Outcome.INCOMPLETE, Outcome.NOT_RUN))} skipped", flush=True)
