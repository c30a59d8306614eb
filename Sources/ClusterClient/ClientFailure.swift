/// Why work on a cluster's servers did not succeed.
package struct ClientFailure: Error, CustomStringConvertible {
    /// What, where, and what to do next.
    package let description: String

    init(_ description: String) { self.description = description }
}
