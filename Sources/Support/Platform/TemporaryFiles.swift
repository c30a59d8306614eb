import Locks

/// A registry of this process's temporary files, so that an interrupted command can remove them.
package enum TemporaryFiles {
    private static let removals = Mutex((next: 0, all: [Int: @Sendable () -> Void]()))

    /// Registers a closure that removes a file, and returns the number to pass to ``forget(_:)``.
    package static func register(_ remove: @escaping @Sendable () -> Void) -> Int {
        removals.withLock { removals in
            removals.next += 1
            removals.all[removals.next] = remove
            return removals.next
        }
    }

    /// Unregisters a file that is gone or no longer temporary.
    package static func forget(_ number: Int) { removals.withLock { $0.all[number] = nil } }

    /// Removes all registered files and calls `exit`, while blocking new registrations.
    package static func removeAll(then exit: () -> Void) {
        removals.withLock { removals in
            for remove in removals.all.values { remove() }
            exit()
        }
    }
}
