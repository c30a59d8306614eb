import Flags

extension FlagReader {
    /// Refuses flags that a user may guess, with the right way; no help lists them.
    func redirect(_ names: [String], _ advice: String) {
        for name in names where commandLineFlags.contains(name.lowercased()) {
            commandLineOnly { $0.refused(name, advice) }
        }
    }
}
