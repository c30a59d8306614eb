import Log
import Model
import Platform
import Locks

extension HintLog {
    /// Writes the queued additions and removals of hints to the ``HintFile``, on a worker thread.
    func write() {
        pool.submit { [self] in
            while let job = takeJob() {
                let file = write(job)
                state.withLock { $0.file = file }
                for done in job.waiting { done() }
            }
        }
    }

    /// A batch of updates, and the callbacks to run after writing it.
    private struct Job {
        var file: HintFile
        var changes: [HintFile.Change]
        var waiting: [@Sendable () -> Void]
        /// All pending hints if the file must be rewritten; `nil` to append.
        var all: [Hint: UInt64]?
    }

    /// Dequeues the next batch; if there is none, clears `isWriting` and returns `nil`.
    private func takeJob() -> Job? {
        state.withLock { state in
            guard !state.changes.isEmpty || !state.waiting.isEmpty else {
                state.isWriting = false
                return nil
            }
            let file = state.file
            let isBloated =
                file.records > HintLog.rewriteRecords && file.records > 4 * state.hints.count
            let mustRewrite = file.isBehind || isBloated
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
