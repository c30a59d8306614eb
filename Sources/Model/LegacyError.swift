/// Reads the messages of SeaweedFS and of earlier releases, where they have no status or field for a condition.
///
/// No other code may decide by the wording of a message.
package enum LegacyError {
    /// What a server in compatibility mode answers while it coordinates a change of the same file.
    package static let concurrentChange =
        "the file is being changed through another server, try again"
    /// SeaweedFS's answer to a delete with the wrong cookie.
    package static let wrongCookie = "File Random Cookie does not match."

    package static func isConcurrentChange(_ text: String) -> Bool { text == concurrentChange }

    package static func isWrongCookie(_ text: String) -> Bool { text.contains(wrongCookie) }

    /// Whether a replica that answered a change with 500 has changed nothing.
    package static func isRefusedChange(_ text: String) -> Bool {
        ["mismatching cookie", "read only", "not found"].contains(where: text.contains)
    }

    package static func isMissingVolume(_ text: String) -> Bool {
        text.contains("volume not found")
    }

    package static func isDeletedFile(_ text: String) -> Bool { text.contains("already deleted") }

    package static func isMissingFile(_ text: String) -> Bool {
        !isMissingVolume(text)
            && (isDeletedFile(text) || ["no needle", "not found"].contains(where: text.contains))
    }

    /// Whether a lookup without locations means "not now" rather than "no such volume".
    package static func isTemporaryLookupFailure(_ text: String) -> Bool {
        ["warming up", "temporarily unavailable"].contains(where: text.contains)
    }

    /// Whether a replica is read-only because it was marked; SeaweedFS gives no reason, and marks volumes routinely.
    package static func isReadOnlyMark(_ reason: String) -> Bool {
        reason.hasPrefix("marked read") || reason.hasSuffix(" sets readOnly")
            || reason == "reported read only by its server"
    }

    /// Whether a job of a master of 0.2 only waits for its turn.
    package static func isQueuedJob(_ text: String) -> Bool {
        ["busy with other", "another job"].contains(where: text.contains)
    }
}
