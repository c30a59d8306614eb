package import ClusterClient
import Glibc

/// A runtime failure of a command, as opposed to a usage error.
package typealias CommandFailure = ClientFailure

extension CommandFailure {
    /// The exit code: 78 if the configuration or on-disk state must be fixed first, otherwise 1.
    package var exitCode: CInt { isPermanent ? 78 : 1 }

    /// Creates the failure for a write to standard output that failed with this `errno`.
    package init(outputError code: CInt) {
        let reason = unsafe String(cString: strerror(code))
        self.init("cannot write to standard output: \(reason)")
    }
}
