#!/usr/bin/env python3
"""Tests `tools/test` itself: its exit codes, how it resumes, and that every check belongs to a suite."""

import fcntl
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
import test_index
import test_plan
from test_command import choose, left_out
from test_runner import Lane, Step

LIBRARY = str(ROOT / "tools/lib")
# These scripts build, generate, measure or serve users. Any other script in tools/ is a check.
NO_CHECKS = {
    "bench-compare", "benchmark", "compact-volume", "count-instructions", "generate-docs", "generate-manifest", "generate-messages",
    "inspect-index", "library-docs", "package", "publish", "quickstart", "run-weed", "screenshot", "screenshot-console", "test",
    "update-transcripts",
}
PROGRAM = """
import sys, pathlib, test_command
from test_runner import Lane, Step
sys.exit(test_command.main(pathlib.Path.cwd(), dict.fromkeys(["quick", "full", "system"], {steps})))
"""
SKIP = f"{sys.executable} -c \"import skips; skips.skip('mounts', 'no root')\""


class Command(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.root = Path(directory.name)
        subprocess.run(["git", "init", "-q"], cwd=self.root, check=True)
        (self.root / ".gitignore").write_text(".*\n")
        (self.root / "source").write_text("1")

    def start(self, steps, *words, **settings):
        """Each step first adds its name to the file .ran."""
        (self.root / ".ran").write_text("")
        steps = [Step(**{**vars(step), "command": f"echo {step.name} >>.ran; {step.command}"}) for step in steps]
        source = re.sub(r"<(Lane\.\w+): '\w+'>", r"\1", repr(steps))
        environment = {**os.environ, "TEST_STRICT": "", "PYTHONPATH": LIBRARY, "PYTHONDONTWRITEBYTECODE": "1", **settings}
        return subprocess.Popen([sys.executable, "-c", PROGRAM.format(steps=source), *words], cwd=self.root,
                                env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def finish(self, process):
        self.output = process.communicate(timeout=120)[0]
        return process.returncode, (self.root / ".ran").read_text().split()

    def run_steps(self, steps, *words, **settings):
        return self.finish(self.start(steps, *words, **settings))

    def wait_for(self, condition):
        deadline = time.monotonic() + 60
        while not condition():
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.01)

    def assert_ends(self, pid_file):
        def has_ended():
            try:
                return " Z " in Path(f"/proc/{int((self.root / pid_file).read_text())}/stat").read_text()
            except OSError:
                return True

        self.wait_for(has_ended)

    def test_a_failure_is_exit_code_1_and_only_the_quick_suite_stops_at_it(self):
        steps = [Step("a", "echo the cause; false | cat"), Step("b", "true", ("a",)), Step("c", "true")]
        self.assertEqual(self.run_steps(steps), (1, ["a"]))
        for suite in ["full", "system"]:
            self.assertEqual(self.run_steps(steps, suite), (1, ["a", "c"]))
        self.assertRegex(self.output, r"(?s)\nthe cause\n.*\nb  not run: it needs a\nc  ok, \d+ s.*steps: 1 passed, 1 failed, 1 skipped\n$")

    def test_a_background_step_runs_beside_the_others_and_its_failure_counts(self):
        steps = [Step("a", "until [ -e .b ]; do sleep 0.01; done; kill -SEGV $$", lane=Lane.BACKGROUND), Step("b", "touch .b")]
        self.assertEqual(self.run_steps(steps)[0], 1)
        self.assertRegex(self.output, r"\na  FAILED.*\nb  ok")

    def test_an_interrupted_run_stops_its_processes_and_resumes_once(self):
        steps = [Step("build", "true", prepares=True), Step("a", "true", ("build",)),
                 Step("b", "[ -e .pid ] || sh -c 'echo $$ >.new; mv .new .pid; exec sleep 100'", ("build", "a"))]
        for number, code in [(signal.SIGINT, 130), (signal.SIGTERM, 130), (signal.SIGKILL, -signal.SIGKILL)]:
            (self.root / ".pid").unlink(missing_ok=True)
            process = self.start(steps)
            self.wait_for((self.root / ".pid").exists)
            process.send_signal(number)
            self.assertEqual(self.finish(process), (code, ["build", "a", "b"]))
            self.assert_ends(".pid")
            self.assertEqual(self.run_steps(steps), (0, ["build", "b"]))

    def test_nothing_is_resumed_after_a_change_or_in_ci(self):
        steps = [Step("a", "true"), Step("b", "false")]
        self.assertEqual(self.run_steps(steps), (1, ["a", "b"]))
        self.assertEqual(self.run_steps(steps), (1, ["b"]))
        self.assertEqual(self.run_steps(steps, "a"), (0, ["a"]))
        self.assertEqual(self.run_steps(steps, "--restart"), (1, ["a", "b"]))
        for name in ["source", "untracked"]:
            (self.root / name).write_text("2")
            self.assertEqual(self.run_steps(steps), (1, ["a", "b"]))
        subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@localhost", "-c", "commit.gpgsign=false",
                        "commit", "-qm.", "--allow-empty", "--no-verify"], cwd=self.root, check=True)
        self.assertEqual(self.run_steps(steps), (1, ["a", "b"]))
        for content in "12":
            (self.root / ".binary").write_text(content)
            self.assertEqual(self.run_steps(steps, WEED_BINARY=str(self.root / ".binary")), (1, ["a", "b"]))
        for _ in range(2):
            self.assertEqual(self.run_steps(steps, TEST_STRICT="1"), (1, ["a", "b"]))

    def test_a_step_that_saw_an_edit_is_not_resumed(self):
        steps = [Step("a", "echo 2 >source; printf 1 >source"), Step("b", "true"), Step("c", "false")]
        for _ in range(2):
            self.assertEqual(self.run_steps(steps), (1, ["a", "b", "c"]))
        self.assertIn("Files were changed during the run", self.output)

    def test_a_step_that_failed_alone_is_not_resumed(self):
        steps = [Step("a", "[ ! -e .broken ]"), Step("b", "[ -e .broken ]")]
        self.assertEqual(self.run_steps(steps), (1, ["a", "b"]))
        (self.root / ".broken").touch()
        self.assertEqual(self.run_steps(steps, "a"), (1, ["a"]))
        self.assertEqual(self.run_steps(steps), (1, ["a"]))

    def test_the_seed_stays_until_the_suite_passes(self):
        for command in ["false", "true", "true"]:
            self.run_steps([Step("a", f"echo $TEST_SEED >>.seeds; {command}")], SIMULATION_SEED="")
        failed, repeated, fresh = (self.root / ".seeds").read_text().split()
        self.assertEqual(failed, repeated)
        self.assertNotEqual(repeated, fresh)
        self.assertIn(f"seed {fresh}", self.output)

    def test_a_skip_is_listed_and_fails_in_ci(self):
        self.assertEqual(self.run_steps([Step("a", SKIP)])[0], 0)
        self.assertIn("\na  ok, but skipped: mounts: no root", self.output)
        self.assertEqual(self.run_steps([Step("a", SKIP)], TEST_STRICT="1")[0], 1)
        self.assertEqual(self.run_steps([Step("a", "true")], TEST_STRICT="1")[0], 0)

    def test_a_step_has_a_time_limit_and_leaves_no_process(self):
        steps = [Step("a", "sleep 100 & echo $! >.pid"), Step("b", "sleep 100", limit_seconds=0.2)]
        self.assertEqual(self.run_steps(steps)[0], 1)
        self.assertIn("\nb  FAILED: it reached its time limit", self.output)
        self.assert_ends(".pid")

    def test_names_select_steps_with_their_needs(self):
        steps = [Step("a", "true"), Step("b", "true"), Step("c", "true", ("a",))]
        self.assertEqual(self.run_steps(steps, "system", "c.py"), (0, ["a", "c"]))
        self.assertEqual(self.run_steps(steps, "c", "d"), (2, []))

    def test_the_terminal_shows_failures_but_not_the_arguments_of_passing_cases(self):
        (self.root / "source").write_text('◇ Test case passing 1 argument a → "one\r\nlong" to f(_:) started.\n✘ Test f failed\n')
        self.run_steps([Step("a", "cat source")])
        self.assertIn("cat source\n✘ Test f failed\n", self.output)

    def test_the_quick_suite_names_what_it_left_out(self):
        steps = [Step("a", "true")]
        self.assertIn("`tools/test full`: b, c.", left_out({
            "quick": steps, "full": [Step("build", "", prepares=True), *steps, Step("b", ""), Step("c", "")]}))
        self.run_steps(steps)
        self.assertIn("\nLeft out, for", self.output)
        self.run_steps(steps, "full")
        self.assertNotIn("Left out", self.output)

    def test_a_suite_does_not_run_twice_at_once(self):
        (self.root / ".build/test-steps/quick").mkdir(parents=True)
        with open(self.root / ".build/test-steps/quick/lock", "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            self.assertEqual(self.run_steps([Step("a", "true")]), (2, []))


class Plan(unittest.TestCase):
    suites = test_plan.suites()

    def test_every_check_is_in_a_suite(self):
        commands = " ".join(step.command for steps in self.suites.values() for step in steps)
        scripts = {str(path.relative_to(ROOT)) for pattern in ["tools/*", "tools/dev/*", "Tests/System/*", "Tests/System/*/*"] for path in ROOT.glob(pattern)
                   if path.is_file() and os.access(path, os.X_OK) and path.name not in NO_CHECKS}
        # `tools/build` is left out when WEED_BINARY names a binary.
        self.assertEqual(scripts - {"tools/build"} - set(re.findall(r"[\w./-]+", commands)), set())

    def test_every_test_target_has_a_step(self):
        manifest = (ROOT / "Package.swift").read_text()
        declared = set(re.findall(r'(?:\btests\(|\.testTarget\(\s*name:)\s*"(\w+)"', manifest))
        self.assertIn("NeedlesTests", declared)
        self.assertEqual(declared - {step.name for step in self.suites["quick"] + self.suites["full"]}, set())

    def commands(self, *words):
        return {step.name: step.command for step in test_plan.fit_build(*choose(self.suites, words))}

    def built_targets(self, *words):
        return set(re.match(r"WEED_TARGETS=(\S+)", self.commands(*words)["build-tests"])[1].split(","))

    def test_the_quick_suite_builds_its_own_targets_and_the_full_one_all(self):
        quick = self.built_targets()
        self.assertEqual(quick, {step.name for step in self.suites["quick"] if step.name.endswith("Tests")})
        self.assertLessEqual({"NeedlesTests", "LMDBTests", "RaftTests", "RaftLogTests", "RaftNodeTests"}, quick)
        self.assertEqual(self.built_targets("full"), {*test_plan.targets(), "ProcessTests"})

    def test_only_test_targets_that_are_named_alone_build_incrementally(self):
        for words, is_incremental in [(["NeedlesTests"], True), (["MasterTests", "NeedlesTests"], True), ([], False), (["full"], False),
                                      (["NeedlesTests", "api"], False), (["ProcessTests"], False), (["planted-bugs"], False),
                                      (["build-tests"], False)]:
            commands = self.commands(*words)
            self.assertEqual("--incremental" in commands["build-tests"], is_incremental, words)
            programs = set(re.findall(r"(\S+)/debug/\w+\.xctest", " ".join(commands.values()).replace("=", " ")))
            self.assertEqual(programs, {".build-edit" if is_incremental else ".build"}, words)
        self.assertEqual(self.built_targets("NeedlesTests"), {"NeedlesTests"})

    def filtered(self, pattern, *targets, root=Path("/nonexistent")):
        return {step.name: step.command for step in test_plan.fit_build(test_plan.FILTER, test_plan.filtered(pattern, targets), root)}

    def test_the_index_has_every_swift_test(self):
        declared = sum(len(re.findall(r"(?m)^ *@Test\b", path.read_text())) for path in (ROOT / "Tests").rglob("*.swift"))
        self.assertEqual(len(list(test_index.all_tests(ROOT))), declared)
        source = ('@Test func alone() {}\nextension Outer {\n    @Suite("A struct Name") struct Inner {\n        private struct Helper {\n        }\n'
                  "        @Test(arguments: [\n            1\n        ]) func nested(_ a: Int) {}\n    }\n    @Test func last() {}\n}\n")
        self.assertEqual([test.identifier for test in test_index.tests_in(source, "T", "f")],
                         ["T.alone()/f", "T.Outer/Inner/nested()/f", "T.Outer/last()/f"])

    def test_a_filter_builds_only_the_targets_of_its_tests(self):
        for pattern, target in [("WorkerPoolTests", "PlatformTests"), ("yearsHold()", "YearsSimulationTests"),
                                ("anErrorNamesTheSettingButNotItsValue(_:_:)", "WeedTests"), ("Long lists name the first ones", "ModelTests"),
                                ("leaves N or N + 1", "LMDBTests")]:
            commands = self.filtered(pattern)
            self.assertEqual(list(commands), ["setup", "build-tests", "filter"])
            self.assertRegex(commands["build-tests"], f"^WEED_TARGETS={target} ")
        self.assertRegex(self.filtered("CrashTests")["build-tests"], "^WEED_TARGETS=LMDBTests,.*RaftLogTests")
        self.assertRegex(self.filtered("CrashTests", "LMDBTests")["build-tests"], "^WEED_TARGETS=LMDBTests ")
        self.assertIn("build", self.filtered("DryRunTests"))

    def test_a_filter_uses_the_build_that_exists(self):
        self.assertNotIn(".build-edit", str(self.filtered("WorkerPoolTests")))
        with tempfile.TemporaryDirectory() as root:
            Path(root, ".build-edit/debug/Modules").mkdir(parents=True)
            Path(root, ".build-edit/debug/Modules/PlatformTests.swiftmodule").touch()
            self.assertRegex(self.filtered("WorkerPoolTests", root=Path(root))["filter"], r"^\.build-edit/")
            self.assertNotIn(".build-edit", str(self.filtered("CrashTests", root=Path(root))))

    def test_a_filter_that_matches_nothing_is_an_error(self):
        for words, text in [(["noSuchTest"], "no test in any target"), (["WorkerPoolTests", "LogTests"], "no test in LogTests"),
                            (["no (such"], "no test in any target"), (["WorkerPoolTests", "full"], "full: not a test target")]:
            result = subprocess.run([ROOT / "tools/test", "--list", "--filter", *words], capture_output=True, text=True, check=False)
            self.assertEqual(result.returncode, 2)
            self.assertIn(text, result.stderr)

    def test_steps_have_their_own_names_and_follow_their_needs(self):
        for steps in self.suites.values():
            earlier = set()
            for step in steps:
                self.assertNotIn(step.name, earlier)
                self.assertLessEqual(set(step.needs), earlier, step.name)
                earlier.add(step.name)


if __name__ == "__main__":
    unittest.main()
