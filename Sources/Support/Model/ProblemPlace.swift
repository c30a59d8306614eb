/// Builds the labels ("places") that say where a problem reported by a volume server is.
///
/// These labels are for problems with the contents of a directory. A problem with the directory
/// itself is labelled with just the directory's name.
public enum ProblemPlace {
    /// Returns the label for problems with volumes in `directory`.
    public static func volumes(in directory: String) -> String { "volumes in \(directory)" }

    /// Returns whether `place` was created by ``volumes(in:)``.
    public static func isVolumes(_ place: String) -> Bool { place.hasPrefix(volumes(in: "")) }

    /// Returns the label for duplicate volumes in `directory`.
    package static func duplicates(in directory: String) -> String { "duplicates in \(directory)" }

    /// Returns whether `place` was created by ``duplicates(in:)``.
    package static func isDuplicates(_ place: String) -> Bool {
        place.hasPrefix(duplicates(in: ""))
    }
}
