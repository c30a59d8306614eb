/// An error that knows whether another attempt can succeed, which decides a command's exit code.
package protocol ClassifiedError: Error {
    /// Whether a setting or the state on disk has to change first.
    var isPermanent: Bool { get }
}
