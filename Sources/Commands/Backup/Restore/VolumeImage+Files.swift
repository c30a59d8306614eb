import Model
import Needles

extension VolumeImage {
    private static let pieceBytes = 1 << 20

    /// Returns whether the volume has an unexpired file.
    func hasFiles() throws -> Bool { try contains { !$0.isExpired } }

    /// Returns whether any file satisfies `isWanted`, reading the files until the first match.
    func contains(where isWanted: (File) -> Bool) throws -> Bool {
        var next = NeedleKey?(0)
        while let first = next {
            let page = try keys(from: first, limit: 4096)
            if try page.keys.contains(where: { try file($0).map(isWanted) ?? false }) {
                return true
            }
            next = page.next
        }
        return false
    }

    /// Reads `ranges` of the data file, and passes the bytes to `write` in pieces of up to 1 MiB.
    func send(_ ranges: [Range<UInt64>], _ write: ([UInt8]) async throws -> Void) async throws {
        for range in ranges {
            for start in stride(from: range.lowerBound, to: range.upperBound, by: Self.pieceBytes) {
                try await write(
                    bytes(start..<min(start + UInt64(Self.pieceBytes), range.upperBound)))
            }
        }
    }
}
