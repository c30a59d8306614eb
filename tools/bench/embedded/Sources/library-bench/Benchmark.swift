import CLMDB
import CSQLite
import Foundation

/// Compares the library with its peers, and prints a Markdown table of the rounds' medians.
@main struct Benchmark {
    private static let usage = """
        usage: library-bench DIRECTORY [--rounds=3] [--milliseconds=400] [--sizes=100,10000,100000,4000000]
                             [--keys=strings|numbers] [--engines=BlobStore,Volume,SQLite,LMDB,RocksDB,Files]
        String keys go into a BlobStore, and numbers into a Volume. The size 64 selects a million values.
        The stores are written into a temporary folder in DIRECTORY, which must be on a disk.
        """

    private var directory = ""
    private var rounds = 3
    private var milliseconds = 400
    private var workloads = Workload.all
    private var engines: [any Engine.Type] = [
        BlobStoreEngine.self, VolumeEngine.self, SQLiteEngine.self, LMDBEngine.self,
        RocksDBEngine.self, FilesEngine.self,
    ]
    private var hasStringKeys = true
    private var isKilled = false

    static func main() async throws {
        // The main actor would add a change of threads to each async call.
        try await Task.detached { try await Benchmark().run() }.value
    }

    private init() {
        for word in CommandLine.arguments.dropFirst() {
            let parts = word.split(separator: "=", maxSplits: 1).map(String.init)
            let values = parts.last?.split(separator: ",").map(String.init) ?? []
            switch parts.first {
            case "--rounds": rounds = Int(values.joined()) ?? 0
            case "--milliseconds": milliseconds = Int(values.joined()) ?? 0
            case "--sizes":
                workloads = (Workload.all + [.million]).filter { values.contains("\($0.size)") }
            case "--keys" where values == ["strings"] || values == ["numbers"]:
                hasStringKeys = values == ["strings"]
            case "--engines": engines.removeAll { !values.contains($0.name) }
            case "--killed": isKilled = true
            default:
                require(directory.isEmpty && !word.hasPrefix("-"), Self.usage)
                directory = word
            }
        }
        let unfit: any Engine.Type = hasStringKeys ? VolumeEngine.self : BlobStoreEngine.self
        engines.removeAll { $0 == unfit }
        require(!directory.isEmpty && rounds > 0 && milliseconds > 0, Self.usage)
        require(!workloads.isEmpty && !engines.isEmpty, Self.usage)
        require(!_isDebugAssertConfiguration(), "build it with -c release")
    }

    private func run() async throws {
        let place = isKilled ? directory : "\(directory)/library-bench-\(getpid())"
        func trial(_ kind: any Engine.Type, _ workload: Workload) -> Trial {
            Trial(
                kind: kind, workload: workload,
                keys: Keys(areStrings: hasStringKeys, count: workload.count), directory: place,
                duration: .milliseconds(milliseconds))
        }
        if isKilled { return try await trial(engines[0], workloads[0]).writeAndDie() }
        defer { try? FileManager.default.removeItem(atPath: place) }
        let lmdb = "\(MDB_VERSION_MAJOR).\(MDB_VERSION_MINOR).\(MDB_VERSION_PATCH)"
        print(
            "SQLite \(String(cString: sqlite3_libversion())), LMDB \(lmdb); medians of \(rounds) rounds.\n"
        )
        printRow(["Values", "Row"] + engines.map { $0.name } + ["Ratio to the best peer"])
        printRow(["---", "---"] + engines.map { _ in "---:" } + ["---"])
        for workload in workloads {
            var results = engines.map { _ in [[Row: Double]]() }
            for round in 0..<rounds {
                // Each round begins with another engine, so that none always follows the same one.
                for turn in engines.indices {
                    let index = (round + turn) % engines.count
                    results[index].append(try await trial(engines[index], workload).run())
                }
            }
            for row in Row.allCases where results[0][0][row] != nil {
                let medians = results.map { $0.compactMap { $0[row] }.sorted()[rounds / 2] }
                printRow(
                    [workload.name, row.rawValue] + medians.map(shown) + [ratio(medians, row)])
            }
        }
    }

    /// Returns the first engine's figure divided by the best of the others, and the name of that one.
    private func ratio(_ figures: [Double], _ row: Row) -> String {
        let peers = figures.indices.dropFirst().sorted { figures[$0] < figures[$1] }
        guard let best = row.prefersLess ? peers.first : peers.last else { return "" }
        return String(format: "%.2f", figures[0] / figures[best]) + " (\(engines[best].name))"
    }

    private func shown(_ figure: Double) -> String {
        String(format: figure < 0.1 ? "%.3f" : figure < 10 ? "%.2f" : "%.0f", figure)
    }

    private func printRow(_ cells: [String]) { print("| \(cells.joined(separator: " | ")) |") }
}
