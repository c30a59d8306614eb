import Glibc

/// Finds the device under a file system.
package enum BlockDevice {
    /// Returns `major:minor` of the whole device that holds `path`, or `nil` if the path is unusable.
    ///
    /// Partitions and logical volumes count as the disk that they are on, if it is only one. A ZFS
    /// dataset is named by its pool.
    package static func name(under path: String) -> String? {
        guard let number = PosixDisk().fileSystemID(at: path) else { return nil }
        let mount = MountTable.current?.mount(holding: MountTable.resolved(path))
        return whole(mount.flatMap(shared) ?? name(of: number), in: "/sys/dev/block")
    }

    /// Returns the name that subvolumes or datasets share, each of which has a device number of its own.
    static func shared(by mount: MountTable.Mount) -> String? {
        if mount.type == "zfs" { return "zfs:" + mount.source.prefix { $0 != "/" } }
        guard mount.type == "btrfs" else { return nil }
        let node = PathText.components(MountTable.resolved(mount.source)).last ?? ""
        let text = StreamedFile.text("/sys/class/block/\(node)/dev")
        return text.map { String($0.prefix { !$0.isWhitespace }) } ?? mount.device
    }

    /// Splits a device number as `major(3)` and `minor(3)` do.
    static func name(of number: UInt64) -> String {
        let major = number >> 8 & 0xfff | number >> 32 & 0xffff_f000
        let minor = number & 0xff | number >> 12 & 0xffff_ff00
        return "\(major):\(minor)"
    }

    /// Follows a device to the one that contains it, as far as the directory `root` of sysfs tells.
    static func whole(_ name: String, in root: String) -> String {
        let path = "\(root)/\(name)"
        let lower = (try? PosixDisk().list("\(path)/slaves")) ?? []
        let container =
            PosixDisk().exists("\(path)/partition")
            ? "\(path)/.." : lower.count == 1 ? "\(path)/slaves/\(lower[0])" : nil
        guard let text = container.flatMap({ StreamedFile.text("\($0)/dev") }) else { return name }
        return whole(String(text.prefix { !$0.isWhitespace }), in: root)
    }
}
