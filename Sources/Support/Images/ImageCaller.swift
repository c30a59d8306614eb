/// Who asks for an image, which decides when a queued task gets a worker.
package struct ImageCaller: Sendable {
    /// A hash of the callers that take turns with other groups, such as the users of one key.
    let group: Int
    /// A hash of the caller, who takes turns with the others of its group.
    let client: Int
    /// Whether the caller needs no key of its own, and so must leave a worker to the others.
    let isPublic: Bool
    /// Returns whether nobody waits for the result any more.
    package let hasLeft: @Sendable () -> Bool

    /// Creates a caller; by default, all callers are one.
    package init(
        group: some Hashable = 0, client: some Hashable = 0, isPublic: Bool = false,
        hasLeft: @escaping @Sendable () -> Bool = { false }
    ) {
        self.group = group.hashValue
        self.client = [self.group, client.hashValue].hashValue
        self.isPublic = isPublic
        self.hasLeft = hasLeft
    }
}
