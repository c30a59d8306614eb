/// Classifies messages from SeaweedFS, which have no structured error code.
///
/// No other code may branch on the wording of a message.
package enum LegacyError {
    /// The message with which a replica in compatibility mode refuses a change, because it is still
    /// replicating another change of the same file.
    package static let concurrentChange =
        "the file is being changed through another server, try again"
    /// SeaweedFS's response to a delete with the wrong cookie.
    package static let wrongCookie = "File Random Cookie does not match."
    /// Phrases that SeaweedFS's protocol has instead of codes, so weed's messages must contain them.
    package static let missingVolume = "volume not found"
    package static let lockHeld = "already locked by"
    package static let warmingUp = "warming up"
    package static let temporaryOutage = "temporarily unavailable"

    package static func isLockRefusal(_ text: String) -> Bool { text.contains(lockHeld) }

    package static func isConcurrentChange(_ text: String) -> Bool { text == concurrentChange }

    package static func isWrongCookie(_ text: String) -> Bool { text.contains(wrongCookie) }

    /// Whether a replica's 500 response means that it did not apply the change.
    package static func isRefusedChange(_ text: String) -> Bool {
        ["mismatching cookie", "read only", "not found"].contains(where: text.contains)
    }

    package static func isMissingVolume(_ text: String) -> Bool {
        text.contains(missingVolume)
    }

    package static func isDeletedFile(_ text: String) -> Bool { text.contains("already deleted") }

    package static func isMissingFile(_ text: String) -> Bool {
        !isMissingVolume(text)
            && (isDeletedFile(text) || ["no needle", "not found"].contains(where: text.contains))
    }

    /// Whether a failed volume lookup is worth retrying, as opposed to the volume not existing.
    package static func isTemporaryLookupFailure(_ text: String) -> Bool {
        text.contains(warmingUp) || isOutage(text)
    }

    /// Whether a volume lookup failed because no connected server serves the volume.
    package static func isOutage(_ text: String) -> Bool { text.contains(temporaryOutage) }

    /// Whether `reason` says that a replica was made read-only on purpose, not by a fault.
    ///
    /// SeaweedFS reports no reason, but routinely marks volumes read-only on purpose. The generic
    /// reason that its replicas get therefore also yields `true`.
    package static func isReadOnlyMark(_ reason: String) -> Bool {
        reason.hasPrefix("marked read") || reason.hasSuffix(" sets readOnly")
            || reason == "reported read only by its server"
    }
}
