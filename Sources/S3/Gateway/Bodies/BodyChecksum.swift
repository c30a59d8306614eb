import BucketMessages
import Bytes
import CISAL
import Digests
import Platform

extension ChecksumAlgorithm {
    var element: StaticString {
        switch self {
        case .crc32: "ChecksumCRC32"
        case .crc32c: "ChecksumCRC32C"
        case .crc64nvme: "ChecksumCRC64NVME"
        case .sha1: "ChecksumSHA1"
        case .sha256: "ChecksumSHA256"
        }
    }

    /// The reversed polynomial of a CRC.
    var polynomial: UInt64? {
        switch self {
        case .crc32: 0xedb8_8320
        case .crc32c: 0x82f6_3b78
        case .crc64nvme: 0x9a6c_9329_ac4b_c9b5
        case .sha1, .sha256: nil
        }
    }

    /// Returns the algorithm of the checksum in a request's headers or trailer, if it has one.
    init?(_ call: S3Call) throws {
        // Most requests have no checksum, and this test spares them the arrays below.
        guard
            call.headers.items.contains(where: { $0.name.hasPrefix(Self.headerPrefix) })
                || call["x-amz-trailer"] != nil
        else { return nil }
        let names =
            (call.headers.items.map(\.name)
            + (call["x-amz-trailer"]?.listItems ?? []).map { $0.lowercased() })
            .filter { $0.hasPrefix(Self.headerPrefix) }.map {
                String($0.dropFirst(Self.headerPrefix.count))
            }
            .filter { !["algorithm", "mode", "type"].contains($0) }
        guard let name = names.first else { return nil }
        guard Set(names).count == 1 else {
            throw S3Error(.invalidRequest, "a request can have one x-amz-checksum")
        }
        try self.init(named: name)
    }

    init(named name: String) throws {
        guard let known = Self(rawValue: name.lowercased()) else {
            throw S3Error.notImplemented("the checksum \(name.debugDescription)")
        }
        self = known
    }
}

/// Computes one of the checksums that a client can send in a header `x-amz-checksum-*`.
struct BodyChecksum {
    /// The tables for computing CRC-64/NVME by "slicing-by-8"; Debian's ISA-L lacks this CRC.
    ///
    /// Entry `256 * n + byte` is the CRC register after that byte and `n` zero bytes, which takes
    /// `8 + 8 * n` shifts. The eight bytes of a word can thus be looked up independently.
    private static let table: [UInt64] = (0..<2048).map { (index: Int) in
        var crc = UInt64(index % 256)
        let polynomial = ChecksumAlgorithm.crc64nvme.polynomial ?? 0
        for _ in 0..<8 + index / 256 * 8 {
            crc = (crc >> 1) ^ (crc.isMultiple(of: 2) ? 0 : polynomial)
        }
        return crc
    }

    let algorithm: ChecksumAlgorithm
    private let digest: RunningDigest?
    private var crc: UInt64 = 0

    init(_ algorithm: ChecksumAlgorithm) {
        self.algorithm = algorithm
        digest =
            algorithm == .sha1
            ? RunningDigest(.sha1) : algorithm == .sha256 ? RunningDigest(.sha256) : nil
    }

    mutating func update(_ piece: ByteBuffer) {
        switch algorithm {
        case .sha1, .sha256: digest?.update(piece.readableBytesSpan)
        case .crc32c:
            crc = UInt64(CRC32C.checksum(piece.readableBytesSpan, continuing: UInt32(crc)))
        case .crc64nvme: crc = Self.crc64(piece, continuing: crc)
        case .crc32:
            crc = unsafe piece.withUnsafeReadableBytes { [crc] in
                unsafe UInt64(crc32_gzip_refl(UInt32(crc), $0.baseAddress, UInt64($0.count)))
            }
        }
    }

    private static func crc64(_ piece: ByteBuffer, continuing previous: UInt64) -> UInt64 {
        let table = table
        var rest = piece
        var crc = ~previous
        while let word = rest.readInteger(endianness: .little, as: UInt64.self) {
            let mixed = exchange(&crc, with: 0) ^ word
            for place in 0..<8 {
                crc ^= table[(7 - place) * 256 + Int(mixed &>> UInt64(8 * place) & 255)]
            }
        }
        while let byte = rest.readInteger(as: UInt8.self) {
            crc = crc >> 8 ^ table[Int((crc ^ UInt64(byte)) & 255)]
        }
        return ~crc
    }

    /// Continues a CRC as if `count` bytes followed whose own CRC is `next`.
    ///
    /// Modulo the CRC's polynomial, crc(A B) = crc(A) · x^(8 · count) + crc(B). That holds for the finished
    /// values too, because the inversion at the end of A cancels the one at the start of B.
    mutating func append(crc next: [UInt8], count: UInt64) {
        guard let polynomial = algorithm.polynomial else {
            preconditionFailure("only CRCs can be combined")
        }
        // In reversed form, the top bit is the polynomial 1, and a shift to the right multiplies by x.
        // Every polynomial has the term 1, so its own top bit also gives the CRC's width.
        let one: UInt64 = 1 << (63 - polynomial.leadingZeroBitCount)
        func product(_ first: UInt64, _ second: UInt64) -> UInt64 {
            var sum: UInt64 = 0
            var term = second
            for place in 0...one.trailingZeroBitCount {
                if first & (one >> place) != 0 { sum ^= term }
                term = (term >> 1) ^ (term.isMultiple(of: 2) ? 0 : polynomial)
            }
            return sum
        }
        // The power begins as x^8, for one byte, and is squared for each bit of the count.
        var power = one >> 8
        for bit in 0..<64 - count.leadingZeroBitCount {
            if count >> bit & 1 == 1 { crc = product(crc, power) }
            power = product(power, power)
        }
        crc ^= next.reduce(0) { $0 << 8 | UInt64($1) }
    }

    /// Returns the checksum in Base64.
    func finish() -> String {
        Base64.encode(
            digest?.finish()
                ?? Array(
                    ByteBuffer(integer: crc).readableBytesView.suffix(
                        algorithm == .crc64nvme ? 8 : 4)))
    }
}
