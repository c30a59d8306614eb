internal import ClusterClient
internal import Glibc

/// Why a command that was understood did not succeed.
///
/// Commands pass the libraries' failures on unchanged.
typealias CommandFailure = ClientFailure

extension CommandFailure {
    /// 1, or 78 when a configuration or state on disk has to be changed first.
    var exitCode: CInt { isPermanent ? 78 : 1 }

    /// Standard output could not be written, with this `errno`.
    init(outputError code: CInt) {
        let reason = unsafe String(cString: strerror(code))
        self.init("cannot write to standard output: \(reason)")
    }
}
