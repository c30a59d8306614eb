"""Installs what is missing and runs the tests.

  tools/test           the tests of the engine, LMDB, Raft and the libraries, and one real cluster
  tools/test full      the rest of CI: lint, the tests of the servers, the simulators, real processes, the fuzzer's corpus
  tools/test system    every long check on a release build, the fuzzer, and upgrades; run it before a release

Names after the suite select steps: `tools/test NeedlesTests`, `tools/test system interop`.
Test targets that are named alone build incrementally, in .build-edit.
`tools/test --filter NAME` runs the Swift tests whose function, suite or file matches NAME. It builds only their targets.
After a failure or an interruption, the same command skips the steps that have passed, unless a file has changed.
A check that this machine cannot run is listed as skipped. With TEST_STRICT=1, as in CI, it fails and nothing is resumed.
"""

import argparse
import fcntl
import os
import random
import signal
import sys
import textwrap
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

import test_plan
from test_runner import STOP_SIGNALS, Record, Runner, Step, with_needs


def choose(suites: Mapping[str, Sequence[Step]], words: Sequence[str]) -> tuple[str, list[Step]]:
    """The suite and the steps that the words name. Without a suite, it is the first one that has all the steps."""
    candidates, names = ([words[0]], words[1:]) if words and words[0] in suites else (list(suites), words)
    # The scripts in Tests/System may be named by their files.
    names = [name.removesuffix(".py") for name in names]
    for suite in candidates:
        if set(names) <= {step.name for step in suites[suite]}:
            return suite, with_needs(suites[suite], names) if names else list(suites[suite])
    # CI's two suites share their build, so their steps can be mixed.
    both = {step.name: step for suite in ("quick", "full") for step in suites[suite]}
    if len(candidates) > 1 and set(names) <= set(both):
        return "full", with_needs(list(both.values()), names)
    raise LookupError(f"{' and '.join(names)}: not among the steps of {' or '.join(candidates)}; "
                      "`tools/test [full|system] --list` shows them")


def left_out(suites: Mapping[str, Sequence[Step]]) -> str:
    """Names what the quick suite leaves to the others."""
    included = {step.name for step in suites["quick"]}
    names = ", ".join(step.name for step in suites["full"] if not step.prepares and step.name not in included)
    return "\n".join([textwrap.fill(f"Left out, for `tools/test full`: {names}.", 120, break_on_hyphens=False),
                      "`tools/test system --list` shows the longest checks."])


def run(steps: Sequence[Step], root: Path, state: Path, *, is_whole: bool, restarts: bool, footnote: str) -> int:
    """Runs a whole suite or some of its steps, and returns the exit code. `state` is the suite's directory."""
    is_strict = os.environ.get("TEST_STRICT", "") not in ("", "0")
    record = Record(state / "passed", root)
    if restarts or is_strict:
        record.save(set())
    # The seed is new for each run, but stays until the suite passes, so that a repeated run cannot lose a failure.
    seed = state / "seed"
    if not seed.exists() or not seed.read_text().isdigit():
        seed.write_text(str(random.randrange(1 << 30)))
    os.environ["TEST_SEED"] = os.environ.get("SIMULATION_SEED") or seed.read_text()
    if any("$TEST_SEED" in step.command for step in steps):
        print(f"== seed {os.environ['TEST_SEED']}; SIMULATION_SEED repeats it", flush=True)
    for number in STOP_SIGNALS:
        # Under nohup, SIGHUP stays ignored.
        if number == signal.SIGINT or signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, signal.default_int_handler)
    # The quick suite answers at the first failure. The long ones report all failures of one run.
    runner = Runner(root, state, record, resumes=is_whole, is_strict=is_strict, keeps_going=state.name != "quick", footnote=footnote)
    try:
        is_green = runner.run(steps)
    except KeyboardInterrupt:
        print("Interrupted." + " The same command resumes." * (is_whole and not is_strict), file=sys.stderr)
        return 130
    if is_green and is_whole:
        seed.unlink()
    return 0 if is_green else 1


def main(root: Path, suites: Mapping[str, Sequence[Step]], fit: Callable[[str, list[Step]], list[Step]] = lambda _, steps: steps) -> int:
    """Runs the command. `fit` adapts the build to the suite's chosen steps."""
    parser = argparse.ArgumentParser("tools/test", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("words", nargs="*", metavar="[full|system] STEP")
    parser.add_argument("--filter", metavar="NAME", help="run the Swift tests that match this name or regular expression, in the named targets or in any")
    parser.add_argument("--list", action="store_true", help="print the steps and their commands")
    parser.add_argument("--restart", action="store_true", help="also run the steps that have passed")
    options = parser.parse_intermixed_args()
    try:
        if options.filter is None:
            suite, steps = choose(suites, options.words)
        else:
            suite, steps = test_plan.FILTER, test_plan.filtered(options.filter, options.words)
    except LookupError as error:
        parser.error(str(error))
    steps = fit(suite, steps)
    is_whole = options.filter is None and options.words in ([], [suite])
    if options.list:
        print(*(f"{step.name:24} {step.command}" for step in steps), sep="\n")
        return 0

    state = root / ".build/test-steps" / suite
    state.mkdir(parents=True, exist_ok=True)
    with open(state / "lock", "w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            parser.error(f"the {suite} suite is already running in this checkout; wait for it or stop it")
        return run(steps, root, state, is_whole=is_whole, restarts=options.restart,
                   footnote=left_out(suites) if is_whole and suite == "quick" else "")


if __name__ == "__main__":
    sys.exit(main(test_plan.ROOT, test_plan.suites(), test_plan.fit_build))
