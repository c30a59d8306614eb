import CISAL
package import Model
import Locks

/// The Reed-Solomon code of one ratio, with SeaweedFS's matrix; ISA-L does the arithmetic.
///
/// At each offset, shard `n` holds the value at `n` of the polynomial that the data shards define.
/// Encoding and decoding are therefore the same operation.
package final class ShardCodec: Sendable {
    /// The number of cached tables, each of which has at most 8 KiB.
    private static let tableLimit = 256
    /// The size to which ISA-L expands one coefficient.
    private static let bytesPerCoefficient = 32
    private static let codecs = Mutex<[ShardRatio: ShardCodec]>([:])

    private let ratio: ShardRatio
    /// ISA-L's tables, by the numbers of the sources followed by those of the wanted shards.
    private let tables = Mutex<[[Int]: [UInt8]]>([:])

    private init(_ ratio: ShardRatio) { self.ratio = ratio }

    /// Returns the process's codec for a ratio.
    package static func shared(_ ratio: ShardRatio) -> ShardCodec {
        codecs.withLock { codecs in
            let codec = codecs[ratio] ?? ShardCodec(ratio)
            codecs[ratio] = codec
            return codec
        }
    }

    /// Computes the `wanted` shards from as many other shards as there are data shards.
    ///
    /// `shards` has the same part of each shard, by number. The sources must have equal lengths,
    /// and a wanted shard of another length is replaced. `range` limits the bytes that are computed.
    package func compute(
        _ wanted: [Int], from sources: [Int], in shards: inout [[UInt8]], range: Range<Int>? = nil
    ) {
        precondition(sources.count == ratio.data, "the number of sources is wrong")
        let length = shards[sources[0]].count
        let range = range ?? 0..<length
        precondition(range.lowerBound >= 0 && range.upperBound <= length, "the range is too long")
        for number in wanted where shards[number].count != length {
            shards[number] = [UInt8](repeating: 0, count: length)
        }
        guard !wanted.isEmpty, !range.isEmpty else { return }
        let numbers = sources + wanted
        let table = table(for: numbers)
        var addresses: [UnsafeMutablePointer<UInt8>?] = unsafe []
        unsafe addresses.reserveCapacity(numbers.count)

        // An array's address is valid only inside a closure, so the recursion nests one per shard.
        func pin(_ index: Int) {
            guard index < numbers.count else {
                return unsafe multiply(&addresses, by: table, length: range.count)
            }
            var bytes = exchange(&shards[numbers[index]], with: [])
            precondition(bytes.count == length, "a shard is named twice or has another length")
            func descend(_ start: UnsafePointer<UInt8>?) {
                unsafe addresses.append(
                    UnsafeMutablePointer(mutating: start?.advanced(by: range.lowerBound)))
                pin(index + 1)
            }
            if index < sources.count {
                unsafe bytes.withUnsafeBufferPointer { unsafe descend($0.baseAddress) }
            } else {
                unsafe bytes.withUnsafeMutableBufferPointer { unsafe descend($0.baseAddress) }
            }
            shards[numbers[index]] = bytes
        }
        pin(0)
    }

    /// Adds what a part of a data shard contributes to the same part of each parity shard.
    func add(_ part: ArraySlice<UInt8>, of shard: Int, to sums: inout [[UInt8]], at offset: Int) {
        let table = table(for: Array(0..<ratio.total))
        for index in sums.indices {
            precondition(offset + part.count <= sums[index].count, "the part is too long")
            let row = table[(index * ratio.data * Self.bytesPerCoefficient)...]
            unsafe sums[index].withUnsafeMutableBufferPointer { sum in
                var target = unsafe sum.baseAddress?.advanced(by: offset)
                unsafe row.withUnsafeBufferPointer { row in
                    unsafe part.withUnsafeBufferPointer { part in
                        unsafe ec_encode_data_update(
                            CInt(part.count), CInt(ratio.data), 1, CInt(shard),
                            UnsafeMutablePointer(mutating: row.baseAddress),
                            UnsafeMutablePointer(mutating: part.baseAddress), &target)
                    }
                }
            }
        }
    }

    private func multiply(
        _ addresses: inout [UnsafeMutablePointer<UInt8>?], by table: [UInt8], length: Int
    ) {
        unsafe table.withUnsafeBufferPointer { table in
            unsafe addresses.withUnsafeMutableBufferPointer { all in
                unsafe ec_encode_data(
                    CInt(length), CInt(ratio.data), CInt(all.count - ratio.data),
                    UnsafeMutablePointer(mutating: table.baseAddress), all.baseAddress,
                    all.baseAddress?.advanced(by: ratio.data))
            }
        }
    }

    private func table(for numbers: [Int]) -> [UInt8] {
        if let known = tables.withLock({ $0[numbers] }) { return known }
        let width = ratio.data
        var matrix = numbers[..<width].flatMap(powers)
        var inverse = matrix
        let status = unsafe gf_invert_matrix(&matrix, &inverse, CInt(width))
        precondition(status == 0, "a source is named twice")
        var coefficients: [UInt8] = []
        for row in numbers[width...].map(powers) {
            for column in 0..<width {
                var sum: UInt8 = 0
                for term in 0..<width { sum ^= gf_mul(row[term], inverse[term * width + column]) }
                coefficients.append(sum)
            }
        }
        var table = [UInt8](repeating: 0, count: coefficients.count * Self.bytesPerCoefficient)
        unsafe ec_init_tables(CInt(width), CInt(numbers.count - width), &coefficients, &table)
        tables.withLock { [table] tables in
            if tables.count == Self.tableLimit { tables.removeAll() }
            tables[numbers] = table
        }
        return table
    }

    /// Returns a shard's row of the Vandermonde matrix.
    private func powers(of number: Int) -> [UInt8] {
        Array(sequence(first: 1) { gf_mul($0, UInt8(number)) }.prefix(ratio.data))
    }
}
