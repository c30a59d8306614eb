import ClusterClient
import CommandSupport
import Flags
import Model
import Needles
import Platform
import ReplicaControl

/// `weed index list` and `weed compact` for a store of the Swift library.
struct BlobStoreTools {
    private let store: OfflineBlobs
    private let format: OutputFormat

    init(_ store: OfflineBlobs, format: OutputFormat) {
        self.store = store
        self.format = format
    }

    func list(from first: String?, through last: String?) throws {
        var output = StandardOutput()
        if format == .text { output.line("SIZE        KEY") }
        let result = Result {
            try store.list(from: first?.keyBytes, through: last?.keyBytes) {
                output.line(line($0))
                return output.isOpen
            }
        }
        try output.finish()
        try result.mapError(Self.failure).get()
    }

    /// A key that is not UTF-8 is given in hexadecimal, so that no two keys look alike.
    private func line(_ item: BlobStore.Item) -> String {
        let text = String(validating: item.keyBytes, as: UTF8.self)
        let hex =
            text == nil
            ? item.keyBytes.map { String(256 + Int($0), radix: 16).dropFirst() }.joined() : ""
        guard format == .json else {
            let size = String(item.size)
            return size + String(repeating: " ", count: 12 - size.count)
                + (text?.debugDescription ?? "0x\(hex)")
        }
        var json = JSONWriter()
        json.object { json in
            if let text { json.field("key", text) } else { json.field("hexKey", hex) }
            json.field("size", item.size)
        }
        return json.text
    }

    /// Returns the store's counters, and whether its garbage is above `threshold`, if there is one.
    private func survey(_ threshold: Double?) throws -> (
        size: UInt64, garbage: UInt64, values: Int, isDue: Bool
    ) {
        let (size, garbage, values) = try Result { try store.info() }.mapError(Self.failure).get()
        return (
            size, garbage, values, threshold.map { Double(garbage) > $0 * Double(size) } ?? true
        )
    }

    func forecast(above threshold: Double?) throws -> String {
        let found = try survey(threshold)
        return found.isDue
            ? "would keep \(Quantity.count(found.values, "value")), and reclaim \(Quantity.size(found.garbage))"
            : "would be skipped: it has too little garbage"
    }

    func compact(above threshold: Double?, bytesPerSecond: Int) throws {
        let found = try survey(threshold)
        let after = try Result {
            found.isDue ? try store.compact(bytesPerSecond: bytesPerSecond) : Int(found.size)
        }
        .mapError(Self.failure).get()
        guard format == .json else {
            return Terminal.out(
                found.isDue
                    ? "\(found.size) bytes before, \(after) after"
                    : "skipped, because it has too little garbage")
        }
        var json = JSONWriter(pretty: true)
        json.object { json in
            json.field("isSkipped", !found.isDue)
            json.field("bytesBefore", found.size)
            json.field("bytesAfter", after)
        }
        Terminal.out(json.text)
    }

    private static func failure(_ error: any Error) -> CommandFailure {
        if case BlobError.inUse(let text) = error {
            .state(text)
        } else {
            CommandFailure("\(error)")
        }
    }
}
