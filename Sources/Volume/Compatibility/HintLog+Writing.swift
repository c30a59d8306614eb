import Log
import Model
import Platform
import Synchronization

extension HintLog {
    /// Writes what waits, on a disk thread, until nothing does.
    func write() {
        pool.submit { [self] in
            while let job = takeJob() {
                let file = write(job)
                state.withLock { $0.file = file }
                for done in job.waiting { done() }
            }
        }
    }

    /// What is to be written.
    private struct Job {
        var file: HintFile
        var changes: [HintFile.Change]
        var waiting: [@Sendable () -> Void]
        /// Everything pending, when the file is to be written anew.
        var all: [Hint: UInt64]?
    }

    /// The next job; `nil`, and nobody is writing any more, when nothing waits.
    private func takeJob() -> Job? {
        state.withLock { state in
            guard !state.changes.isEmpty || !state.waiting.isEmpty else {
                state.isWriting = false
                return nil
            }
            let file = state.file
            let mustRewrite =
                file.isBehind
                || file.records > HintLog.rewriteRecords
                    && file.records > 4 * state.hints.count
            defer {
                state.changes = []
                state.waiting = []
            }
            return Job(
                file: file, changes: state.changes, waiting: state.waiting,
                all: mustRewrite ? state.hints : nil)
        }
    }

    private func write(_ job: Job) -> HintFile {
        var file = job.file
        do throws(DiskError) {
            if let all = job.all {
                try file.rewrite(all)
            } else if !job.changes.isEmpty {
                try file.append(job.changes)
            }
        } catch {
            file.isBehind = true
            logger.error(
                """
                cannot write \(job.changes.count) updates to \(HintFile.name); keeping them in \
                memory until the next successful write: \(error)
                """)
        }
        return file
    }
}
