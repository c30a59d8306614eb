/// Shows the notices and the progress of a long operation to the user, from any thread.
package protocol Console: Sendable {
    /// Shows a remark that is not part of the result. The text may contain control characters.
    func notice(_ text: String)
    /// Starts to show the progress of one step; `total` is `nil` while it is unknown.
    func meter(_ label: String, total: UInt64?, unit: ProgressUnit) -> any ProgressMeter
}

extension Console {
    /// Starts to show the progress of a step that is counted in bytes.
    package func meter(_ label: String, total: UInt64? = nil) -> any ProgressMeter {
        meter(label, total: total, unit: .bytes)
    }
}

/// What a ``ProgressMeter`` counts.
package enum ProgressUnit: Sendable, Equatable {
    case bytes
    /// Countable items, named by a plural noun such as `files`.
    case items(String)
    /// No meaningful amount, so none is shown.
    case share
}

/// A thread-safe display of the progress of one step.
package protocol ProgressMeter: AnyObject, Sendable {
    /// Adds to the amount done.
    func advance(_ amount: UInt64)
    /// Adds to the total, for work that is discovered on the way.
    func addToTotal(_ amount: UInt64)
    /// Sets the amount done and the total, for work that is polled.
    func update(done: UInt64, total: UInt64?)
    /// Shows the current activity next to the progress.
    func note(_ text: String)
    /// Stops showing the step.
    func finish()
}
