// Settings in an options file that the command has no flag for.
extension FlagReader {
    /// Diagnostics for the settings that this command has not declared, in file order.
    ///
    /// `isError` marks an error rather than a warning. Several commands can share a TOML file, so
    /// the settings of other commands are accepted, and a name that no command knows is an error.
    var unknownKeys: [(text: String, isError: Bool)] {
        let names = file.isStrict ? Set(fileNames.map { $0.lowercased() }) : asked
        let unknown = file.values.filter { !names.contains($0.key) }.sorted {
            $0.value.line < $1.value.line
        }
        guard file.isStrict, !unknown.isEmpty else {
            return unknown.map { _, value in
                let text =
                    value.name.hasPrefix("[")
                    ? "\(value.name) has no effect: this file is not valid TOML, so it is read as "
                        + "name=value lines"
                    : "unknown flag -\(value.name) for this command"
                return ("\(file.path):\(value.line): \(text)", false)
            }
        }
        let others = sources.shared.map(\.flags)
        let known = others.flatMap(\.namesForOthers)
        return unknown.compactMap { key, value in
            let place = "\(file.path):\(value.line):"
            guard let name = known.first(where: { $0.lowercased() == key }) else {
                let hint = Spelling.hint(
                    unknown: value.name, known: fileNames + known.filter { !fileNames.contains($0) }
                )
                return ("\(place) \(hint)", true)
            }
            // `weed server` reads `[master]` and `[volume]`, but lacks some flags of the standalone
            // servers. Report those settings instead of ignoring them silently.
            guard
                let part = others.first(where: { part in
                    !part.table.name.isEmpty && name.hasPrefix(part.table.name + ".")
                        && part.table.name != table.name
                        && asked.contains { $0.hasPrefix(part.table.name + ".") }
                })?.table.name
            else { return nil }
            let plain = String(name.dropFirst(part.count + 1))
            return asked.contains(plain.lowercased())
                ? (
                    "\(place) -\(plain) applies to the whole process: move it above the first table",
                    true
                )
                : (
                    "\(place) -\(plain) has no effect: it applies only to a standalone `\(part)` process",
                    false
                )
        }
    }

    /// The TOML keys of this command, which other commands that share the file must tolerate.
    private var namesForOthers: [String] {
        table.name.isEmpty ? fileNames : fileNames.filter { $0.hasPrefix(table.name + ".") }
    }
}
