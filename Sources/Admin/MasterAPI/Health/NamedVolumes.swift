import Model

/// The volumes that a suggested command names, which may be only a sample of those with the issue.
struct NamedVolumes: CustomStringConvertible {
    let ids: [VolumeID]
    /// The number of volumes that have the issue, of which a report keeps only a sample.
    let total: Int

    /// The command's arguments.
    var description: String { ids.arguments }

    /// The number of named volumes, as in "3 volumes".
    var count: String { Quantity.count(ids.count, "volume") }

    /// A parenthesis that says so if the command leaves volumes out, or else an empty string.
    var remark: String { ids.count < total ? " (for \(ids.count) of the \(total) volumes)" : "" }
}
