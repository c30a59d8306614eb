import Raft
import Foundation
import Glibc
import RaftLog
import Synchronization
import TestSupport
import Testing

@Suite struct CrashTests {
    /// A child appends, truncates, saves snapshots and compacts until it is killed at a random
    /// moment; step `n` raises the term to `n` and leaves a last entry that says so.
    ///
    /// Nothing it was told is durable may be gone, and what is there is whole.
    @Test(arguments: 0..<6) func `kill -9 loses nothing acknowledged`(round: Int) async throws {
        let directory = try MasterDirectory()
        let seed = UInt64.random(in: 0 ... .max)
        print("seed \(seed)")
        try await ExitTestInput(path: directory.path, seed: seed, round: round).pass {
            await #expect(processExitsWith: .signal(SIGKILL)) {
                let input = try ExitTestInput.take()
                let path = input.path
                let seed = input.seed
                let round = input.round
                let log = try RaftLog(directory: path + "/raft")
                try log.pledge(log.genesis())
                let report = unsafe open(path + "/done", O_WRONLY | O_CREAT, 0o644)
                let isStarted = Atomic<Bool>(false)
                Thread {
                    while !isStarted.load(ordering: .acquiring) { sched_yield() }
                    usleep(UInt32(1000 + round * 9000) + UInt32(seed % 9000))
                    kill(getpid(), SIGKILL)
                }.start()
                for step in UInt64(2)... {
                    try log.step(step)
                    var done = step
                    guard unsafe pwrite(report, &done, 8, 0) == 8 else { exit(3) }
                    isStarted.store(true, ordering: .releasing)
                }
            }
        }
        let done = try directory.bytes(directory.path + "/done")
        let acknowledged = done.enumerated().reduce(UInt64(0)) { $0 | UInt64($1.1) << ($1.0 * 8) }
        try directory.withLog { log throws in
            let image = try log.load()
            let step = image.hardState.term
            #expect(step == acknowledged || step == acknowledged + 1)
            #expect(try log.last == (step * 2 - 1, step))
            #expect(image.entries.last?.payload == Array("kept \(step * 2 - 1)".utf8))
            let saved = image.snapshot?.index ?? 0
            #expect(saved + 24 >= step * 2, "a snapshot is saved every tenth step")
            #expect((image.entries.first?.index ?? 0) <= saved + 1)
            try log.step(step + 1)
        }
    }

    /// Killed while the directory is being made: the next start either begins or goes on.
    @Test(arguments: 0..<8) func `a birth cut short is repeated`(round: Int) async throws {
        let directory = try MasterDirectory()
        try await ExitTestInput(path: directory.path, round: round).pass {
            await #expect(processExitsWith: .signal(SIGKILL)) {
                let input = try ExitTestInput.take()
                let path = input.path
                let round = input.round
                Thread {
                    usleep(UInt32(round) * 400)
                    kill(getpid(), SIGKILL)
                }.start()
                let log = try RaftLog(directory: path + "/raft")
                while true { _ = log.nodeID }
            }
        }
        let node = try directory.withLog { $0.nodeID }
        try directory.withLog { log throws in #expect(log.nodeID == node) }
    }
}

extension RaftLog {
    /// Appends two entries and replaces the second; every tenth step saves a snapshot.
    fileprivate func step(_ number: UInt64) throws(RaftLogError) {
        let first = number * 2 - 2
        try persist([
            PersistBatch(
                entries: [
                    entry(first, term: number, "lost"), entry(first + 1, term: number, "lost"),
                ], hardState: HardState(term: number, vote: nodeID, commit: first - 1)),
            PersistBatch(
                truncateFrom: first + 1, entries: [entry(first + 1, term: number, "kept")],
                hardState: HardState(term: number, vote: nodeID, commit: first)),
        ])
        if number.isMultiple(of: 10) {
            try saveSnapshot(snapshot(at: first, term: number), compactTo: first - 3)
        }
    }
}
