import CommandSupport
import Platform
import Needles

extension VolumeLimit {
    /// The limits that follow from the settings of the system; an unreadable setting sets none.
    static var ofThisProcess: [VolumeLimit] {
        // A server raises its soft limit of open files to the hard limit.
        let files = OpenFiles.hardLimit.map(VolumeLimit.descriptors)
        return [files, maximumMappings.map(VolumeLimit.mappings)].compactMap(\.self)
    }

    private static var maximumMappings: Int? {
        StreamedFile.text("/proc/sys/vm/max_map_count").flatMap {
            Int($0.prefix(while: \.isNumber))
        }
    }
}
