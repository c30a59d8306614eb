internal import CommandSupport
internal import Glibc
internal import Needles

extension VolumeLimit {
    /// The limits that follow from the settings of the system; an unreadable setting sets none.
    static var ofThisProcess: [VolumeLimit] {
        // A server raises its soft limit of open files to the hard limit.
        let files = OpenFiles.hardLimit.map(VolumeLimit.descriptors)
        return [files, maximumMappings.map(VolumeLimit.mappings)].compactMap(\.self)
    }

    private static var maximumMappings: Int? {
        let descriptor = unsafe open("/proc/sys/vm/max_map_count", O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { return nil }
        defer { close(descriptor) }
        let capacity = 32
        var text = [UInt8](repeating: 0, count: capacity)
        guard unsafe read(descriptor, &text, capacity) > 0 else { return nil }
        return Int(String(decoding: text.prefix { $0 > UInt8(ascii: " ") }, as: UTF8.self))
    }
}
