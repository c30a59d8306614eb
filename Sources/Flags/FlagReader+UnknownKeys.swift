// Settings in an options file that the command has no flag for.
extension FlagReader {
    /// What a file of flags has that this command did not ask for, in the order of the file.
    ///
    /// A TOML file may serve several commands: what is for others is left to them, a name that none of them knows is
    /// wrong.
    var strangers: [(text: String, isWrong: Bool)] {
        let names = file.isStrict ? fileNames : Array(asked)
        let unknown = file.values.filter { !names.contains($0.key) }.sorted {
            $0.value.line < $1.value.line
        }
        guard file.isStrict, !unknown.isEmpty else {
            return unknown.map {
                ("\(file.path):\($0.value.line): unknown flag -\($0.key) for this command", false)
            }
        }
        let others = sources.shared.map(\.flags)
        let known = others.flatMap(\.namesForOthers)
        return unknown.compactMap { name, value in
            let place = "\(file.path):\(value.line):"
            guard known.contains(name) else {
                let hint = Spelling.hint(
                    unknown: name, known: names + known.filter { !names.contains($0) })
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
            return asked.contains(plain)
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
