/// The files of volume `cold_1`, which SeaweedFS 4.48 wrote and encoded.
///
/// Files 1 to 5 contain `file N`; 4 was deleted before the encoding and 5 after it. File 6 is empty,
/// 7 is compressed, 8 is a manifest of 2 and 3, and 9 has expired. All lie in shard 0.
public enum UnconvertedShardFixture {
    /// The cookie of every file.
    public static let cookie: UInt32 = 0x6370_37d6
    /// The length to which the shards are cut; the rest of each is zeros.
    private static let shardSize = 1024

    /// Returns the files of a holder of these shards, by name.
    public static func files(shards: some Sequence<Int>) -> [String: [UInt8]] {
        func read(_ name: String) -> [UInt8] {
            Files.read("\(Repository.fixtures)/seaweedfs-shards/\(name)") ?? []
        }
        var files: [String: [UInt8]] = [:]
        for name in ["ecx", "ecj", "ecsum", "vif"].map({ "cold_1." + $0 }) {
            files[name] = read(name)
        }
        for name in shards.map({ "cold_1.ec\($0 / 10)\($0 % 10)" }) {
            files[name] = read(name) + Array(repeating: 0, count: shardSize - read(name).count)
        }
        return files
    }
}
