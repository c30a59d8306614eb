package import Model

/// Supplies the *base* of a thin replica: the first part of its data file, which is stored
/// elsewhere and never changes.
///
/// Calls block, and may come from several threads at once.
package protocol BaseSource: Sendable {
    /// Fills `buffer` with the bytes at `offset`, which only shards verify; the range lies within the base.
    func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(BaseError)

    /// Checks that the redundancy of the whole base agrees with its content, or that its objects can be read.
    func verify(isCancelled: () -> Bool) throws(BaseError)

    /// Returns a source whose reads, if they are in order, leave little to its later `verify`.
    func checkingParity() -> any BaseSource

    /// Returns whether no page of a range can be read, if that is known without trying each.
    func lacksAll(of range: Range<UInt64>) -> Bool

    /// Returns a source for one job, which waits for a busy object store.
    func waiting(_ patience: JobPatience) -> any BaseSource

    /// What endangers the base although it can be read; never blocks.
    var warning: String? { get }

    /// An offset at which the last ``verify(isCancelled:)`` has failed to read.
    var failedOffset: UInt64? { get }
}

extension BaseSource {
    package func checkingParity() -> any BaseSource { self }
    package func lacksAll(of range: Range<UInt64>) -> Bool { false }
    package func waiting(_ patience: JobPatience) -> any BaseSource { self }
    package var warning: String? { nil }
    package var failedOffset: UInt64? { nil }
}

/// Why a ``BaseSource`` did not supply a range.
package enum BaseError: Error, Sendable, Equatable, CustomStringConvertible {
    /// The bytes may be intact in a place that did not answer.
    case unreachable(String)
    /// Every place that is known now has answered, but too few hold the range; others may return.
    case missing(String)
    /// Every place has answered, and a part of the range is beyond repair.
    case damaged(String)

    package var description: String {
        switch self {
        case .unreachable(let text), .missing(let text), .damaged(let text): text
        }
    }
}

/// Returns the source of a volume's base, without blocking.
package typealias BaseProvider = @Sendable (VolumeName, Encoding) -> any BaseSource
