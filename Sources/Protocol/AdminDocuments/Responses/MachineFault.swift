import Model

/// A machine, volume server or disk that does not do its work, with the data that depends on it.
package struct MachineFault: Sendable, Codable {
    /// The most faults that a text or a page lists.
    package static let listLimit = 20

    /// The servers' `-hostId`, or else the host of their addresses.
    package let machine: String
    /// The volume server, unless the whole machine is concerned.
    package let server: String?
    /// The data directory, if only its disk is concerned.
    package let directory: String?
    /// What is wrong, as in `is disconnected`.
    package let state: String
    /// The bytes that lack a copy because of this fault, and those of them that have only one left.
    package var bytesAtRisk: UInt64 = 0
    package var bytesWithOneCopy: UInt64 = 0
    /// Those of them that have no sound copy, because all are on failing disks.
    package var bytesWithoutCopy: UInt64 = 0
    /// The volumes that have no copy elsewhere, so that nobody reports their size.
    package var volumesUnavailable = 0

    package init(machine: String, server: String?, directory: String?, state: String) {
        self.machine = machine
        self.server = server
        self.directory = directory
        self.state = state
    }

    /// The fault and the data that depends on it, as a sentence.
    package var text: String {
        let subject =
            directory.map { "Disk \($0) of \(server ?? machine)" }
            ?? server.map { "Volume server \($0)" } ?? "Machine \(machine)"
        let protected =
            bytesAtRisk - min(bytesAtRisk, bytesWithOneCopy &+ bytesWithoutCopy)
        let losses = [
            volumesUnavailable > 0
                ? "\(Quantity.count(volumesUnavailable, "volume")) cannot be read" : nil,
            bytesWithoutCopy > 0 ? "\(Quantity.size(bytesWithoutCopy)) have no sound copy" : nil,
            bytesWithOneCopy > 0 ? "\(Quantity.size(bytesWithOneCopy)) have one copy left" : nil,
            protected > 0 ? "\(Quantity.size(protected)) lack a copy, but have two or more" : nil,
        ].compactMap(\.self)
        return "\(subject) \(state)\(losses.isEmpty ? "" : ": ")\(losses.joined(separator: "; "))."
    }
}
