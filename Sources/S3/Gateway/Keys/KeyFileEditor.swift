import Model

/// Adds, replaces, disables and removes keys in the bytes of a key file, and leaves all else as it is.
///
/// ``KeyFile`` reads each result as a gateway would, and an edit fails if another key would change.
/// Variables are never looked up, because only the gateway's process need have them.
package struct KeyFileEditor {
    package typealias Invalid = KeyRing.Invalid

    /// A key with its place in the file.
    private struct Row {
        let key: ListedKey
        let identity: Int
        let credential: Int?
    }

    private static let nameLimit = 128
    private static let emptyFile = "{\"identities\": [\n]}\n"

    private var source: JSONSource
    private var rows: [Row] = []

    /// Throws unless a gateway would accept the file, or it has no identity yet.
    package init(_ bytes: [UInt8]) throws(Invalid) {
        source = JSONSource(bytes)
        if source.text.allSatisfy(\.isWhitespace) {
            source = JSONSource(Array(Self.emptyFile.utf8))
        }
        if identities?.items != [] { rows = try read() }
    }

    package var bytes: [UInt8] { source.bytes }
    /// The keys, in the order of the file.
    package var keys: [ListedKey] { rows.map(\.key) }

    // MARK: Reading

    private var identities: JSON? { source.root?["identities"] }

    private func credentials(of identity: Int) -> JSON? { entry(nil, of: identity)?["credentials"] }

    private func read() throws(Invalid) -> [Row] {
        let file = try KeyFile(json: source.text, for: .edit) { "${\($0)}" }
        return (identities?.items ?? []).enumerated().flatMap { index, identity -> [Row] in
            let name = identity["name"]?.text ?? ""
            let actions = (identity["actions"]?.items ?? []).compactMap(\.text)
            let credentials = identity["credentials"]?.items ?? []
            guard !credentials.isEmpty else {
                let isOn = name == Identity.nobody.name && !file.anonymous.grants.isEmpty
                let key = ListedKey(
                    name: name, accessKey: nil, actions: actions, variables: [], isOn: isOn,
                    expiresAt: isOn ? file.anonymous.expiresAt : .max)
                return [Row(key: key, identity: index, credential: nil)]
            }
            return credentials.enumerated().map { position, credential in
                let texts = ["accessKey", "secretKey"].map { credential[$0]?.text ?? "" }
                let working = file.keys[texts[0]].flatMap { $0.secret == texts[1] ? $0 : nil }
                let variables = texts.flatMap { KeyTemplate($0)?.variables ?? [] }
                let key = ListedKey(
                    name: name, accessKey: texts[0], actions: actions, variables: variables,
                    exactMark: variables.isEmpty
                        ? KeyMark.of(accessKey: texts[0], secret: texts[1]) : nil,
                    isOn: working != nil, expiresAt: working?.identity.expiresAt ?? .max)
                return Row(key: key, identity: index, credential: position)
            }
        }
    }

    /// Returns the chosen keys, or throws if there are none.
    package func keys(of choice: KeyChoice) throws(Invalid) -> [ListedKey] {
        try rows(of: choice).map(\.key)
    }

    /// Returns a working key with its secret, unless the file lacks it or takes it from variables.
    package func credential(_ accessKey: String) -> Credential? {
        let row = rows.first { $0.key.accessKey == accessKey && $0.key.isOn }
        guard let row, let secret = entry(row.credential, of: row.identity)?["secretKey"]?.text
        else { return nil }
        return try? Credential(accessKey: accessKey, secretKey: secret)
    }

    private func rows(of choice: KeyChoice) throws(Invalid) -> [Row] {
        try choice.positions(in: keys).map { rows[$0] }
    }

    // MARK: Edits

    /// Adds an identity with one key, which stops working at the Unix second `expiresAt`, if any.
    package mutating func create(
        _ name: String, _ key: Credential, _ actions: KeyActions, expiresAt: Int64? = nil
    ) throws(Invalid) -> ListedKey {
        guard (1...Self.nameLimit).contains(name.utf8.count),
            !name.unicodeScalars.contains(where: { $0.properties.generalCategory == .control })
        else { throw Invalid("a key's name has 1 to \(Self.nameLimit) bytes, on one line") }
        guard name != Identity.nobody.name else {
            throw Invalid(
                "the name \(name) stands for unsigned requests: choose another, or make a bucket public"
            )
        }
        guard !rows.contains(where: { $0.key.name == name }) else {
            throw Invalid(
                "it has a key \(name.shellWord) already: choose another name, or rotate that key")
        }
        try requireUnused(key)
        let fields =
            [("accessKey", key.accessKey), ("secretKey", key.secretKey)]
            + (expiresAt.map { [("expiration", Timestamp(seconds: $0).utcText)] } ?? [])
        let credential = fields.map { "\"\($0)\": \(Self.quoted($1))" }.joined(
            separator: ", ")
        let identity =
            #"{"name": \#(Self.quoted(name)), "credentials": [{\#(credential)}], "#
            + #""actions": [\#(actions.all.map(Self.quoted).joined(separator: ", "))]}"#
        var new = self
        if let list = identities {
            let start = source.text == Self.emptyFile ? "\n  " : ""
            new.source.append(source.encoded(start + identity), to: list)
        }
        return try adopt(new, adding: key, replacing: nil)
    }

    /// Replaces a key with one that has the same actions and further fields.
    ///
    /// With `end`, the old key stays in the file, and works until that Unix second. The new key
    /// expires when the old one would have, unless `expiresAt` gives another second.
    package mutating func rotate(
        _ choice: KeyChoice, to key: Credential, now: Int64,
        keepingUntil end: Int64?,
        expiresAt: Int64? = nil
    ) throws(Invalid) -> (old: ListedKey, new: ListedKey) {
        let old = try rotated(among: rows(of: choice), now: now)
        guard old.key.variables.isEmpty else {
            throw Invalid(
                "the key \(old.key.name.shellWord) comes from the gateway's environment: change "
                    + "\(old.key.variables.listed()) there, and restart the gateway")
        }
        try requireUnused(key)
        var new = self
        var index = old.credential ?? 0
        if let end, let list = credentials(of: old.identity), let all = list.items {
            new.source.append(source[all[index].range], to: list)
            if end < old.key.expiresAt {
                new.set("expiration", to: Timestamp(seconds: end).utcText, index, of: old.identity)
            }
            index = all.count
        }
        new.set("accessKey", to: key.accessKey, index, of: old.identity)
        new.set("secretKey", to: key.secretKey, index, of: old.identity)
        if let expiresAt {
            new.set(
                "expiration", to: Timestamp(seconds: expiresAt).utcText, index, of: old.identity)
        }
        var checked = self
        let added = try checked.adopt(new, adding: key, replacing: old.key.accessKey)
        guard expiresAt == nil || added.expiresAt == expiresAt else {
            throw Invalid(
                "another field ends \(old.key.name.shellWord) earlier: change that in the file")
        }
        self = checked
        return (old.key, added)
    }

    /// Returns the working key that lasts longest, as the successor of an earlier rotation does.
    private func rotated(among rows: [Row], now: Int64) throws(Invalid) -> Row {
        let name = rows[0].key.name.shellWord
        let working = rows.filter { $0.credential != nil && $0.key.state(at: now) == .active }
        let last = working.map(\.key.expiresAt).max()
        let found = working.filter { $0.key.expiresAt == last }
        guard let first = found.first else {
            throw Invalid("\(name) has no key that works: delete it, and create it again")
        }
        guard found.count == 1 else {
            let choices = found.map { "-accessKey=\(($0.key.accessKey ?? "").shellWord)" }
            throw Invalid("\(name) has several keys: add \(choices.listed(8, separator: " or "))")
        }
        return first
    }

    /// Removes the keys of a name, or one key; an identity goes with its last key.
    package mutating func delete(_ choice: KeyChoice) throws(Invalid) -> [ListedKey] {
        let chosen = try rows(of: choice)
        var new = self
        var kept = Dictionary(grouping: rows, by: \.identity).mapValues(\.count)
        // The last row goes first, so that the places of the others stay valid.
        for row in chosen.reversed() {
            kept[row.identity]? -= 1
            if kept[row.identity] != 0, let index = row.credential,
                let list = new.credentials(of: row.identity)
            {
                new.source.remove(index, from: list)
            } else if let list = new.identities, list.items?.count != 1 {
                new.source.remove(row.identity, from: list)
            } else {
                throw Invalid(
                    "a gateway refuses a file without keys, and would go on accepting this one: "
                        + "create another key first, or disable this one")
            }
        }
        new = try Self(new.bytes)
        let gone = chosen.map(\.key)
        guard new.keys == keys.filter({ !gone.contains($0) }) else { throw Self.entangled }
        self = new
        return gone
    }

    /// Disables the keys of a name, or one key, and returns them.
    package mutating func disable(_ choice: KeyChoice) throws(Invalid) -> [ListedKey] {
        let chosen = try choice.positions(in: keys)
        var new = self
        for row in chosen.map({ rows[$0] }) {
            let index = isWhole(row.identity, in: chosen) ? nil : row.credential
            guard let node = new.entry(index, of: row.identity), new.switches(in: node).isEmpty
            else { continue }
            new.set("disabled", toJSON: "true", in: node)
        }
        try adopt(Self(new.bytes), switching: chosen)
        guard !chosen.contains(where: { keys[$0].isOn }) else { throw Self.entangled }
        return chosen.map { keys[$0] }
    }

    /// Undoes `disable`, and returns the chosen keys, of which at least one then works.
    ///
    /// A key that was disabled by itself stays so when its identity is enabled, because it may have leaked.
    package mutating func enable(_ choice: KeyChoice, now: Int64) throws(Invalid) -> [ListedKey] {
        let chosen = try choice.positions(in: keys)
        var new = self
        for row in chosen.map({ rows[$0] }) where isWhole(row.identity, in: chosen) {
            new.removeSwitches(nil, of: row.identity)
        }
        if try Self(new.bytes).keys == keys {
            for row in chosen.map({ rows[$0] }) {
                new.removeSwitches(row.credential, of: row.identity)
            }
        }
        new = try Self(new.bytes)
        guard chosen.contains(where: { new.keys[$0].state(at: now) == .active }) else {
            let row = new.rows[chosen[0]]
            let isDisabled = new.entry(nil, of: row.identity).map(new.switches)?.isEmpty == false
            let reason =
                isDisabled
                ? "all keys of its name are disabled: enable -name=\(row.key.name.shellWord)"
                : row.key.isOn
                    ? "it has expired: change its expiration in the file"
                    : "the gateway switches it off: `weed config` and the gateway's log say why"
            throw Invalid("the key \(choice) would not work, because \(reason)")
        }
        try adopt(new, switching: chosen)
        return chosen.map { keys[$0] }
    }

    /// Returns whether all keys of an identity are among those at the `chosen` positions.
    private func isWhole(_ identity: Int, in chosen: [Int]) -> Bool {
        rows.indices.allSatisfy { rows[$0].identity != identity || chosen.contains($0) }
    }

    /// Returns a credential, or without an `index` its identity.
    private func entry(_ index: Int?, of identity: Int) -> JSON? {
        guard let index else { return identities?.items?[identity] }
        return credentials(of: identity)?.items?[index]
    }

    /// Returns the positions of the fields that disable an identity or credential.
    private func switches(in node: JSON) -> [Int] {
        let fields = node.fields ?? []
        return fields.indices.filter { FurtherField(fields[$0]) == .disabled }
    }

    private mutating func removeSwitches(_ index: Int?, of identity: Int) {
        for position in (entry(index, of: identity).map(switches) ?? []).reversed() {
            if let node = entry(index, of: identity) { source.remove(position, from: node) }
        }
    }

    private func requireUnused(_ key: Credential) throws(Invalid) {
        guard let owner = keys.first(where: { $0.accessKey == key.accessKey }) else { return }
        throw Invalid("that access key belongs to \(owner.name.shellWord) already")
    }

    /// Sets every field of this name in a credential, or adds one.
    private mutating func set(_ name: String, to text: String, _ index: Int, of identity: Int) {
        guard let node = entry(index, of: identity) else { return }
        set(name, toJSON: Self.quoted(text), in: node)
    }

    private mutating func set(_ name: String, toJSON value: String, in node: JSON) {
        let fields = (node.fields ?? []).filter { $0.camelName == name }
        let encoded = source.encoded(fields.isEmpty ? "\"\(name)\": \(value)" : value)
        if fields.isEmpty { source.append(encoded, to: node) }
        for field in fields.reversed() { source[field.value.range] = encoded }
    }

    /// Returns a JSON string in ASCII, which also fits into a file in a legacy encoding such as Latin-1.
    private static func quoted(_ text: String) -> String { JSON.quoted(text, inASCII: true) }

    // MARK: Checking an edit

    private static let entangled = Invalid(
        "its entries repeat or contradict each other, so that this change would have other effects: "
            + "the gateway's log names them")

    /// Takes over an edit that has changed no key but those at the `chosen` positions.
    private mutating func adopt(_ new: Self, switching chosen: [Int]) throws(Invalid) {
        guard rows.indices.allSatisfy({ chosen.contains($0) || new.rows[$0].key == rows[$0].key })
        else { throw Self.entangled }
        self = new
    }

    /// Takes over an edit that has added a working key, and changed at most the `old` one.
    private mutating func adopt(_ edited: Self, adding key: Credential, replacing old: String?)
        throws(Invalid) -> ListedKey
    {
        let new = try Self(edited.bytes)
        func others(_ keys: [ListedKey]) -> [ListedKey] {
            keys.filter { $0.accessKey == nil || ![key.accessKey, old].contains($0.accessKey) }
        }
        guard others(new.keys) == others(keys),
            let added = new.keys.first(where: { $0.accessKey == key.accessKey && $0.isOn })
        else { throw Self.entangled }
        self = new
        return added
    }
}
