import CPosix
import Glibc
import Locks

/// Keeps the last close of a deleted file off the threads that requests wait for: the event loops
/// and the committers.
///
/// That close frees the file's blocks and cached pages, which takes about a second per gigabyte.
/// Any reader may hold the last reference, so the files' owners cannot choose the thread.
package enum SlowClose {
    private struct Close {
        let run: @Sendable () -> Void
    }

    /// The size in blocks of 512 bytes up to which a close is quick enough for them.
    private static let quickBlocks = 8 << 10
    /// The limit on open files also bounds this queue, since each entry has one.
    private static let state = Mutex((waiting: [Close](), isWorking: false))

    /// Whether the calling thread must not wait for a close.
    package static var isOnRequestThread: Bool { weed_is_request_thread() != 0 }

    /// Closes a descriptor, in the background if that would stall requests.
    static func close(_ descriptor: CInt) {
        var status = stat()
        guard isOnRequestThread, unsafe fstat(descriptor, &status) == 0, status.st_nlink == 0,
            status.st_blocks > quickBlocks
        else {
            Glibc.close(descriptor)
            return
        }
        closeLater { Glibc.close(descriptor) }
    }

    /// Runs `close` on a background thread, or at once if there can be none.
    package static func closeLater(_ close: @escaping @Sendable () -> Void) {
        let wasWorking = state.withLock { state in
            state.waiting.append(Close(run: close))
            return exchange(&state.isWorking, with: true)
        }
        guard !wasWorking else { return }
        SystemThread.offload(name: "close") {
            while let next = takeNext() { next.run() }
        }
    }

    private static func takeNext() -> Close? {
        state.withLock { state in
            state.isWorking = !state.waiting.isEmpty
            return state.waiting.popLast()
        }
    }
}
