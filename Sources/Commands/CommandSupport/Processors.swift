import Glibc
import Platform

/// The CPUs that this process can use.
package enum Processors {
    /// The maximum number of event loop threads.
    package static let threadLimit = 256

    /// The default number of event loop threads.
    package static var threads: Int {
        let usable = count(online: sysconf(Int32(_SC_NPROCESSORS_ONLN)), read: StreamedFile.text)
        return min(usable, threadLimit)
    }

    /// Returns the number of CPUs in the affinity mask, capped by the lowest cgroup CPU quota.
    static func count(online: Int, read: (String) -> String?) -> Int {
        let allowed = read("/proc/self/status").flatMap(affinity) ?? online
        let groups = read("/proc/self/cgroup")?.split(separator: "\n") ?? []
        return max(1, groups.flatMap { quotas(of: $0, read) }.reduce(allowed, min))
    }

    /// Counts the CPUs in the affinity list of `/proc/self/status`, such as `0-3,8`.
    private static func affinity(_ status: String) -> Int? {
        let line = status.split(separator: "\n").first { $0.hasPrefix("Cpus_allowed_list:") }
        guard let list = line?.split(whereSeparator: \.isWhitespace).dropFirst().first else {
            return nil
        }
        return list.split(separator: ",").reduce(0) { count, range in
            let ends = range.split(separator: "-").compactMap { Int($0) }
            return count + (ends.count == 2 ? ends[1] - ends[0] + 1 : 1)
        }
    }

    /// Returns the quotas, in whole CPUs, of a cgroup from `/proc/self/cgroup` and its ancestors.
    ///
    /// The mount's root is included, because a container may see its own cgroup there.
    private static func quotas(of line: Substring, _ read: (String) -> String?) -> [Int] {
        let fields = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
        guard fields.count == 3 else { return [] }
        let isUnified = fields[1].isEmpty
        guard isUnified || fields[1].split(separator: ",").contains("cpu") else { return [] }
        let root = isUnified ? "/sys/fs/cgroup" : "/sys/fs/cgroup/cpu"
        let files = isUnified ? ["cpu.max"] : ["cpu.cfs_quota_us", "cpu.cfs_period_us"]
        let path = PathText.components(String(fields[2]))
        return (0...path.count).compactMap { depth -> Int? in
            let directory = ([root] + path.prefix(depth)).joined(separator: "/")
            let numbers = files.compactMap { read("\(directory)/\($0)") }
                .flatMap { $0.split(whereSeparator: \.isWhitespace) }.compactMap { Int($0) }
            guard numbers.count == 2, numbers[0] > 0, numbers[1] > 0 else { return nil }
            return (numbers[0] - 1) / numbers[1] + 1
        }
    }
}
