import CRocksDB
import Foundation

/// Synced writes without compression, a Bloom filter, and blob files for values from 4 KiB on.
///
/// The second tuning maps the files.
final class RocksDBEngine: BlockingEngine, @unchecked Sendable {
    // `@unchecked`: RocksDB is thread-safe.
    static let name = "RocksDB"
    static let tunings = 2

    private let keys: Keys
    private let database: OpaquePointer?
    private let writing = rocksdb_writeoptions_create()
    private let reading = rocksdb_readoptions_create()

    init(directory: String, valueSize: Int, keys: Keys, tuning: Int) {
        self.keys = keys
        let (options, table) = (rocksdb_options_create(), rocksdb_block_based_options_create())
        rocksdb_block_based_options_set_filter_policy(
            table, rocksdb_filterpolicy_create_bloom_full(10))
        let cache = rocksdb_cache_create_lru(64 << 20)
        rocksdb_block_based_options_set_block_cache(table, cache)
        rocksdb_options_set_block_based_table_factory(options, table)
        rocksdb_options_set_create_if_missing(options, 1)
        rocksdb_options_set_compression(options, Int32(rocksdb_no_compression))
        rocksdb_options_set_enable_blob_files(options, 1)
        rocksdb_options_set_min_blob_size(options, 4096)
        rocksdb_options_set_enable_blob_gc(options, 1)
        rocksdb_options_set_allow_mmap_reads(options, tuning == 0 ? 0 : 1)
        rocksdb_writeoptions_set_sync(writing, 1)
        database = Self.call { rocksdb_open(options, directory, &$0) }
        rocksdb_options_destroy(options)
        rocksdb_block_based_options_destroy(table)
        rocksdb_cache_destroy(cache)
    }

    func write(_ value: [UInt8], at numbers: Range<UInt64>) {
        value.withUnsafeBytes { bytes in
            let start = bytes.baseAddress?.assumingMemoryBound(to: CChar.self)
            change(numbers) { rocksdb_writebatch_put($0, $1, $1.utf8.count, start, bytes.count) }
        }
    }

    func get(_ key: UInt64) -> [UInt8] {
        let name = keys.text(key)
        guard
            let found = Self.call({
                rocksdb_get_pinned(database, reading, name, name.utf8.count, &$0)
            })
        else { return [] }
        defer { rocksdb_pinnableslice_destroy(found) }
        var count = 0
        let start = rocksdb_pinnableslice_value(found, &count)
        return Array(UnsafeRawBufferPointer(start: start, count: count))
    }

    func scan() -> Int {
        sum(prefix: "") { place in
            var count = 0
            let start = rocksdb_iter_value(place, &count)
            return consume(Array(UnsafeRawBufferPointer(start: start, count: count)))
        }
    }

    func countKeys(prefix: String) -> Int { sum(prefix: prefix) { _ in 1 } }

    func remove(_ numbers: [UInt64]) {
        change(numbers) { rocksdb_writebatch_delete($0, $1, $1.utf8.count) }
    }

    /// Rewrites every blob file, of which the usual compaction would take only the oldest quarter.
    func compact() {
        let words = ["blob_garbage_collection_age_cutoff", "1"].map { (word: String) in
            UnsafePointer<CChar>(strdup(word))
        }
        Self.call { rocksdb_set_options(database, 1, [words[0]], [words[1]], &$0) }
        let options = rocksdb_compactoptions_create()
        let forcesLastLevel: UInt8 = 2
        rocksdb_compactoptions_set_bottommost_level_compaction(options, forcesLastLevel)
        // The first pass may only drop the removed keys.
        for _ in 0..<2 { rocksdb_compact_range_opt(database, options, nil, 0, nil, 0) }
        rocksdb_compactoptions_destroy(options)
    }

    /// Flushes first, so that the next opening finds no value in the log, and so in memory.
    func close() {
        let options = rocksdb_flushoptions_create()
        Self.call { rocksdb_flush(database, options, &$0) }
        rocksdb_flushoptions_destroy(options)
        rocksdb_close(database)
    }

    private func sum(prefix: String, _ measure: (OpaquePointer?) -> Int) -> Int {
        let place = rocksdb_create_iterator(database, reading)
        defer { rocksdb_iter_destroy(place) }
        rocksdb_iter_seek(place, prefix, prefix.utf8.count)
        var (total, count) = (0, 0)
        while rocksdb_iter_valid(place) != 0, case let start = rocksdb_iter_key(place, &count),
            case let key = Array(UnsafeRawBufferPointer(start: start, count: count)),
            key.starts(with: prefix.utf8)
        {
            total += measure(place)
            rocksdb_iter_next(place)
        }
        return total
    }

    private func change(_ numbers: some Sequence<UInt64>, _ add: (OpaquePointer?, String) -> Void) {
        let batch = rocksdb_writebatch_create()
        defer { rocksdb_writebatch_destroy(batch) }
        for number in numbers { add(batch, keys.text(number)) }
        Self.call { rocksdb_write(database, writing, batch, &$0) }
    }

    private static func call<R>(_ body: (inout UnsafeMutablePointer<CChar>?) -> R) -> R {
        var failure: UnsafeMutablePointer<CChar>?
        let result = body(&failure)
        require(failure == nil, "RocksDB: \(failure.map { String(cString: $0) } ?? "")")
        return result
    }
}
