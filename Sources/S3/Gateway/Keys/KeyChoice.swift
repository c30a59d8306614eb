import Model

/// Decides which keys a command line means.
package struct KeyChoice: Sendable {
    /// A name or an access key.
    package var word: String?
    package var name: String?
    package var accessKey: String?

    package init(_ word: String? = nil, name: String? = nil, accessKey: String? = nil) {
        self.word = word
        self.name = name
        self.accessKey = accessKey
    }

    package var isEmpty: Bool { word == nil && name == nil && accessKey == nil }

    /// Returns whether any reading of the choice covers a key.
    package func fits(name: String, accessKey: String?) -> Bool {
        (word.map { name.isExactly($0) || accessKey == $0 } ?? true)
            && (self.name.map { name.isExactly($0) } ?? true)
            && (self.accessKey == nil || accessKey == self.accessKey)
    }

    /// Returns the positions of the chosen keys, or throws if there are none or the word has two readings.
    func positions(in keys: [ListedKey]) throws(KeyRing.Invalid) -> [Int] {
        let found = keys.indices.filter { fits(name: keys[$0].name, accessKey: keys[$0].accessKey) }
        guard !found.isEmpty else { throw .init("it has no key \(self)") }
        guard let word else { return found }
        let named = found.filter { keys[$0].name.isExactly(word) }
        let keyed = found.filter { keys[$0].accessKey == word }
        guard !named.isEmpty, let other = keyed.first, named != keyed else { return found }
        throw .init(
            "\(word.shellWord) is a name, and also an access key of \(keys[other].name.shellWord): "
                + "in its place, write -name=\(word.shellWord) for the keys of that name, or "
                + "-accessKey=\(word.shellWord) for that one key")
    }
}

extension KeyChoice: CustomStringConvertible {
    /// The words that follow "key" in a message.
    package var description: String {
        [(word ?? name)?.shellWord, accessKey.map { "with the access key \($0.shellWord)" }]
            .compactMap(\.self).joined(separator: " ")
    }
}
