/// The names under which a volume server reports problems: that of a directory, or one for the volumes in it.
public enum ProblemPlace {
    /// What stands for the volumes in a directory: the directory itself may be in order.
    public static func volumes(in directory: String) -> String { "volumes in \(directory)" }

    /// Whether a name is one of ``volumes(in:)``.
    public static func isVolumes(_ place: String) -> Bool { place.hasPrefix(volumes(in: "")) }

    /// What stands for the second copies of volumes in a directory.
    package static func duplicates(in directory: String) -> String { "duplicates in \(directory)" }

    /// Whether a name is one of ``duplicates(in:)``.
    package static func isDuplicates(_ place: String) -> Bool {
        place.hasPrefix(duplicates(in: ""))
    }
}
