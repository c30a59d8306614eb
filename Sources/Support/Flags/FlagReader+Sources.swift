// Flag values from the environment and the options file.
extension FlagReader {
    /// A rule that computes a flag from other settings of a TOML file.
    struct Derivation {
        let keys: [String]
        let make: ([String?]) -> String?
    }

    /// Registers a rule that computes the flag `name`, if unset, from other TOML settings.
    ///
    /// Call this before reading the flag. `make` receives the values of `keys` if at least one is
    /// set.
    public func derive(
        _ name: String, from keys: [String], _ make: @escaping ([String?]) -> String?
    ) {
        derivations[name] = Derivation(keys: keys, make: make)
    }

    /// Looks up a flag in the environment.
    ///
    /// An empty value counts as unset, because deployment templates expand missing values to "".
    func inEnvironment(_ names: [String]) -> Found? {
        for name in names {
            let variable = FlagSources.variableName(name)
            guard let written = sources.setting(variable).map({ WrittenValue($0) }),
                !written.text.isEmpty
            else { continue }
            return Found(
                name: name, value: written.text, written: written, source: .variable(variable))
        }
        return nil
    }

    /// Looks up a flag in the options file, where an empty value counts as unset.
    ///
    /// `keys` are the names to try, in order. `alone` is the value to use if the file has a key
    /// without any value. If no key is set, a ``Derivation`` registered for `name` may supply the
    /// value.
    func inFile(_ name: String, keys: [String], alone: String?) -> Found? {
        for key in keys {
            guard let found = file.values[key.lowercased()] else { continue }
            let source = FlagSetting.Source.file(file.path, line: found.line)
            if found.isBare {
                if let alone { return Found(name: key, value: alone, source: source) }
            } else if !found.written.text.isEmpty {
                return Found(
                    name: key, value: found.written.text, written: found.written, source: source)
            }
        }
        guard file.isStrict, let derivation = derivations[name] else { return nil }
        let others = derivation.keys.map { inFile("", keys: [$0], alone: nil) }
        guard let first = others.compactMap({ $0 }).first,
            let text = derivation.make(others.map { $0?.value })
        else { return nil }
        return Found(
            name: name, value: text, written: WrittenValue(exactly: text), source: first.source)
    }
}
