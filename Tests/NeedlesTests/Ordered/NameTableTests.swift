import Platform
import TestSupport
import Testing

@testable import Needles

@Suite struct NameTableTests {
    private let directory: TemporaryDirectory
    private let table: NameTable

    init() throws {
        directory = try TemporaryDirectory("names")
        table = try NameTable(path: directory.file("table"))
    }

    private func names(from bound: [UInt8]? = nil, isReversed: Bool = false) throws -> [[UInt8]] {
        var found: [[UInt8]] = []
        try table.scan(from: bound, isReversed: isReversed) {
            found.append($0.name)
            return true
        }
        return found
    }

    @Test func namesOfAnyLengthStayInOrder() throws {
        var random = SeededGenerator(seed: 1)
        func name() -> [UInt8] {
            [UInt8](repeating: 1, count: [1, 478, 479, 958, 959, 1050][Int(random.next() % 6)])
                + (0..<random.next() % 4).map { _ in UInt8(random.next() % 3) }
        }
        var stored = Set<[UInt8]>()
        for _ in 0..<12 {
            let changed = Set((0..<30).map { _ in name() })
            try table.apply(
                changed.map { NameTable.Row(name: $0, value: stored.contains($0) ? [] : [7]) })
            stored.formSymmetricDifference(changed)
            let sorted = stored.sorted { $0.lexicographicallyPrecedes($1) }
            for first in [[], name(), name(), name()] {
                #expect(
                    try names(from: first) == sorted.filter { !$0.lexicographicallyPrecedes(first) }
                )
                #expect(
                    try names(from: first, isReversed: true)
                        == sorted.filter { $0.lexicographicallyPrecedes(first) }.reversed())
                guard !first.isEmpty else { continue }
                #expect(try table.value(of: first) == (stored.contains(first) ? [7] : nil))
            }
            #expect(try names(isReversed: true) == sorted.reversed())
        }
        try table.apply(stored.map { NameTable.Row(name: $0) })
        #expect(try names() == [])
    }

    @Test(arguments: [0, 1000, 100_000])
    func theSorterStoresEveryRowWhateverItExpected(expected: Int) throws {
        let all = (0..<1000).map { Array("\($0 * 7919 % 1000)".utf8) }
        do {
            let sorter = RowSorter(
                into: table, scratchPath: directory.file("scratch"), expectedRows: expected,
                batchBytes: 5000)
            for name in all { try sorter.add(NameTable.Row(name: name, value: [1])) }
            #expect(PosixDisk().exists(directory.file("scratch")))
            try sorter.finish {}
        }
        #expect(try names() == all.sorted { $0.lexicographicallyPrecedes($1) })
        #expect(!PosixDisk().exists(directory.file("scratch")))
    }
}
