package import Model

/// Why an operation on a cluster or on local files did not succeed.
package struct ClientFailure: Error, CustomStringConvertible {
    /// A message that says what failed, where, and what to do next.
    package let description: String
    /// Whether a setting or the state on disk has to change before another attempt can succeed.
    package private(set) var isPermanent = false

    /// Creates a failure that may be temporary.
    package init(_ description: String) { self.description = description }

    /// Returns a permanent failure, caused by a setting or by the state on disk.
    package static func state(_ description: String) -> ClientFailure {
        var failure = ClientFailure(description)
        failure.isPermanent = true
        return failure
    }

    package init(_ error: some ClassifiedError) {
        description = "\(error)"
        isPermanent = error.isPermanent
    }

    package init(thrown error: any Error) {
        switch error {
        case let error as ClientFailure: self = error
        case let error as any ClassifiedError: self.init(error)
        default: self.init("\(error)")
        }
    }

    /// Runs `body`, and converts any error to a `ClientFailure`.
    package static func catching<Value>(
        _ body: () async throws -> Value
    ) async throws(ClientFailure) -> Value {
        do {
            return try await body()
        } catch {
            throw ClientFailure(thrown: error)
        }
    }
}
