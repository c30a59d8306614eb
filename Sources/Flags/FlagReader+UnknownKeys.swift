// Settings in an options file that the command has no flag for.
extension FlagReader {
    /// What a file of flags has that this command did not ask for, in the order of the file.
    ///
    /// A TOML file may serve several commands: what is for others is left to them, a name that none of them knows is
    /// wrong.
    var strangers: [(text: String, isWrong: Bool)] {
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
            // a part of this command, which has less to say when it is one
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

    /// What a TOML file may have for this command that others have to leave alone.
    private var namesForOthers: [String] {
        table.name.isEmpty ? fileNames : fileNames.filter { $0.hasPrefix(table.name + ".") }
    }
}
