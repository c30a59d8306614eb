import CommandSupport
import Platform
import Needles

extension VolumeLimit {
    /// The limits on the number of volumes that follow from the system's settings.
    ///
    /// A setting that cannot be read imposes no limit.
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
