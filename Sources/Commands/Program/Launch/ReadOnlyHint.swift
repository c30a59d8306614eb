import CommandSupport
import Dispatch
import Log
import Model
import Platform

/// Explains a read-only directory, whose usual cause is the sandbox of a systemd unit.
enum ReadOnlyHint {
    /// Prints a warning for each directory that is, or would be created, on a read-only file system.
    ///
    /// The check runs on another thread for at most a second, so that a stalled disk cannot keep a
    /// server from starting.
    static func warn(about directories: [String]) {
        let done = DispatchSemaphore(value: 0)
        DispatchQueue(label: "weed.read-only").async {
            check(directories)
            done.signal()
        }
        _ = done.wait(timeout: .now() + 1)
    }

    private static func check(_ directories: [String]) {
        for directory in Set(directories).sorted() {
            var existing = directory
            while !PosixDisk().exists(existing), ![".", ""].contains(existing) {
                existing = SecurityFile.directory(of: existing)
            }
            guard PosixDisk().isReadOnly(at: existing.isEmpty ? "/" : existing) else { continue }
            let path = Terminal.line(directory)
            Terminal.error(
                "weed: warning: \(path) is read-only for this process; under systemd, it must exist "
                    + "and be listed in the unit: run `systemctl edit <unit>`, and add "
                    + "ReadWritePaths=\(path.shellWord) under [Service]", .warning)
        }
    }
}
