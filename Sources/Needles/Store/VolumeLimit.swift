/// How many volumes fit into a resource of the process.
///
/// A process that runs out of descriptors accepts no connection, and one that runs out of memory
/// mappings cannot allocate memory. So a store refuses volumes before that happens.
package struct VolumeLimit: Sendable {
    /// The number of volumes at which the store stops creating and receiving volumes.
    let new: Int
    /// The number of open volumes at which the store stops opening existing ones.
    ///
    /// It leaves a smaller reserve than ``new``, because the refusal makes files unreadable.
    let existing: Int
    private let resource: String
    private let setting: String

    /// Returns the limit for a process that may have `count` open files; a volume needs two.
    package static func descriptors(_ count: Int) -> VolumeLimit {
        let least = min(64, count / 2)
        return VolumeLimit(
            new: (count - max(least, min(1024, count / 8))) / 2, existing: (count - least / 2) / 2,
            resource: "\(count) file descriptors",
            setting: "the hard limit (ulimit -Hn, or LimitNOFILE= in systemd)")
    }

    /// Returns the limit for a process that may have `count` memory mappings; a volume needs one.
    package static func mappings(_ count: Int) -> VolumeLimit {
        VolumeLimit(
            new: count - min(8192, count / 2), existing: count - min(2048, count / 4),
            resource: "\(count) memory mappings", setting: "the sysctl vm.max_map_count")
    }

    /// Returns the message for a store that has reached this limit with `count` volumes.
    func refusal(at count: Int) -> String {
        "this server has \(count) volumes, and its \(resource) allow no more: raise \(setting) "
            + "and restart it, or add a server"
    }
}

extension StoreConfiguration {
    /// Returns why a store with `count` volumes takes no new one, or `nil` if it does.
    func refusalOfNewVolume(at count: Int) -> String? {
        volumeLimits.first { count >= $0.new }?.refusal(at: count)
    }
}
