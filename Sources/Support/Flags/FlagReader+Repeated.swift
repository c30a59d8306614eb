extension FlagReader {
    /// Reads a flag that may be repeated, or be a list in a TOML file, and returns all its values.
    public func values(_ name: String, _ help: String) -> [String] {
        var values: [String] = []
        // The reader calls this closure for each occurrence, so the values are collected here.
        let _: String? = read(add(name, nil, String.self, "", help)) { found in
            guard found.written.map({ accept($0, found) }) != false, let value = found.value else {
                return nil
            }
            values += found.written?.items ?? [value]
            return value
        }
        return values
    }
}
