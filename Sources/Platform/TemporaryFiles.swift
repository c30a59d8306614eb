internal import Synchronization

/// The temporary files of this process that have a name, so that a command can remove them when it is interrupted.
package enum TemporaryFiles {
    private static let removals = Mutex((next: 0, all: [Int: @Sendable () -> Void]()))

    /// Notes how to remove a file; returns the number to pass to ``forget(_:)``.
    package static func register(_ remove: @escaping @Sendable () -> Void) -> Int {
        removals.withLock { removals in
            removals.next += 1
            removals.all[removals.next] = remove
            return removals.next
        }
    }

    /// Notes that a file is gone or no longer temporary.
    package static func forget(_ number: Int) { removals.withLock { $0.all[number] = nil } }

    /// Removes the files and calls `exit`; meanwhile no thread can register another.
    package static func removeAll(then exit: () -> Void) {
        removals.withLock { removals in
            for remove in removals.all.values { remove() }
            exit()
        }
    }
}
