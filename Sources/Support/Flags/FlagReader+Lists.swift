import Model

// Flags whose one value is a comma-separated list.
extension FlagReader {
    /// Declares flags as lists, which must not be repeated; call this before reading them.
    ///
    /// The last value of any other flag wins. For a list, that would drop the earlier items unnoticed.
    public func lists(_ names: String...) { listNames.formUnion(names) }

    /// Records an error if the command line or the options file has different values for a list.
    func refuseRepetition(of all: [Found]) {
        guard let last = all.last else { return }
        var values = all.compactMap(\.value)
        if case .file = last.source { values += file.repetitions[last.name.lowercased()] ?? [] }
        var seen: Set<String> = []
        values = values.filter { seen.insert($0).inserted }
        guard values.count > 1 else { return }
        let joined = values.filter { !$0.isEmpty }.joined(separator: ",")
        reject(
            "\(last.origin)-\(last.name) is given more than once, but takes one list: write "
                + "-\(last.name)=\(joined.shellWord)", last)
    }
}
