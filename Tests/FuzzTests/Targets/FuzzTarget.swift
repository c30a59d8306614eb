/// One thing to fuzz, which the fuzzer in `Fuzz` and the replay of its corpus share.
///
/// Takes any bytes, must neither crash nor hang, nor break what it promises.
struct FuzzTarget: Sendable {
    let name: String
    let run: @Sendable (ByteInput) -> Void

    static let all: [FuzzTarget] = [
        EngineTargets.all, ErasureTargets.all, IndexTargets.all, HTTPTargets.all, UploadTargets.all,
        PeerTargets.all, TokenTargets.all, GatewayTargets.all, JSONTargets.all,
    ].flatMap { $0 }
}

/// The bytes of one run, taken from the front.
struct ByteInput {
    private(set) var rest: ArraySlice<UInt8>

    init(_ bytes: [UInt8]) { rest = bytes[...] }

    var all: [UInt8] { Array(rest) }
    var isEmpty: Bool { rest.isEmpty }

    mutating func byte() -> UInt8 { rest.popFirst() ?? 0 }

    mutating func word() -> Int { Int(byte()) << 8 | Int(byte()) }

    mutating func take(_ count: Int) -> [UInt8] {
        defer { rest = rest.dropFirst(count) }
        return Array(rest.prefix(count))
    }
}
