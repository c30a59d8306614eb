import FoundationEssentials

/// The gateways that the masters know, as stored in ``MasterNote/gateways``.
///
/// A gateway stores nothing, so without this list a new leader would miss neither a dead gateway,
/// nor that the cluster serves S3.
struct GatewayRoster: Codable, Equatable, Sendable {
    /// One gateway; the times are Unix milliseconds.
    struct Entry: Codable, Equatable, Sendable {
        var address: String
        /// When it first reported from this address.
        var joinedAt: UInt64
        var version: String?
        /// When it last reported, if it has not since.
        var goneAt: UInt64?
        /// Whether it has said that it stops.
        var hasStopped = false
    }

    /// The most gateways, which also keeps the note below its size limit.
    static let limit = 256

    /// The entries, sorted by address.
    var gateways: [Entry] = []

    init() {}

    /// Decodes a note; one that is unreadable counts as empty, and the next report replaces it.
    init(note: [UInt8]) {
        if let stored = try? JSONDecoder().decode(Self.self, from: Data(note)) { self = stored }
    }

    /// The stored form, which is JSON, or empty if there are no gateways.
    var note: [UInt8] {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return gateways.isEmpty ? [] : Array((try? encoder.encode(self)) ?? Data())
    }
}
