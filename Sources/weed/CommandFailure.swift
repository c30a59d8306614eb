internal import ClusterClient
internal import Glibc
internal import Needles

/// Why a command that was understood did not succeed.
struct CommandFailure: Error, CustomStringConvertible {
    /// What, where, and what to do next.
    let description: String
    /// 1, or 78 when a configuration or state on disk has to be changed first.
    let exitCode: CInt

    /// A failure at run time.
    init(_ description: String) {
        self.description = description
        exitCode = 1
    }

    /// A failure that another try will not cure.
    static func state(_ description: String) -> CommandFailure {
        CommandFailure(description, exitCode: 78)
    }

    private init(_ description: String, exitCode: CInt) {
        self.description = description
        self.exitCode = exitCode
    }
}

extension CommandFailure {
    /// Standard output could not be written, with this `errno`.
    init(outputError code: CInt) {
        let reason = unsafe String(cString: strerror(code))
        self.init("cannot write to standard output: \(reason)")
    }

    /// Runs work of the library, and makes its failure the command's.
    static func wrapping<Value>(_ work: () throws(ClientFailure) -> Value) throws(CommandFailure)
        -> Value
    {
        do {
            return try work()
        } catch {
            throw CommandFailure(error.description)
        }
    }

    /// A failure of the storage engine; what somebody has to change on disk first exits with 78.
    init(_ error: NeedleError) {
        switch error {
        case .inUse, .damaged, .invalid: self = .state(error.description)
        default: self.init(error.description)
        }
    }
}
