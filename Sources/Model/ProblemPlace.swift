/// The keys under which a volume server reports problems with the contents of a directory.
///
/// A problem with the directory itself uses the directory's name as its key.
public enum ProblemPlace {
    /// Returns the key for problems with volumes in `directory`, which may itself be healthy.
    public static func volumes(in directory: String) -> String { "volumes in \(directory)" }

    /// Returns whether `place` was created by ``volumes(in:)``.
    public static func isVolumes(_ place: String) -> Bool { place.hasPrefix(volumes(in: "")) }

    /// Returns the key for duplicate volumes in `directory`.
    package static func duplicates(in directory: String) -> String { "duplicates in \(directory)" }

    /// Returns whether `place` was created by ``duplicates(in:)``.
    package static func isDuplicates(_ place: String) -> Bool {
        place.hasPrefix(duplicates(in: ""))
    }
}
