import BucketMessages
import Flags
import HTTPServer
import Model

/// Reads a key file in the format of SeaweedFS's `-s3.config`, and names all that it does not obey.
///
/// A *further* field is any but those that grant access. Such a field can *disable* a key, as the file's
/// author wants. If the gateway cannot tell what the author wants, it *switches* the key *off*, which
/// status reports as a problem. ``KeyFinding/Kind`` says where each other finding shows.
struct KeyFile {
    typealias Invalid = KeyRing.Invalid
    private typealias Field = JSON.Field

    /// A key that works, at least until its identity expires.
    struct Key {
        let secret: String
        let identity: Identity
        /// The access key with its variables; `nil` for a key that is from no file.
        var writtenAccessKey: String?
    }

    /// What the further fields of an identity or credential make of it.
    private struct Standing {
        var isOn = true
        var expiresAt = Int64.max
    }

    /// The keys by their access keys.
    private(set) var keys: [String: Key] = [:]
    private(set) var anonymous = Identity.nobody
    private(set) var findings: [KeyFinding] = []
    private let occasion: KeyRing.Occasion
    private let environment: (String) -> String?
    /// The credentials that are disabled or switched off; no other entry may enable the same key.
    private var revoked: [(accessKey: String, secret: String?, place: String)] = []
    /// The disabled identities without credentials, which can only mean another one of the same name.
    private var revokedNames: Set<String> = []

    /// The access keys that the file has, but that are disabled or switched off.
    var disabledKeys: Set<String> { Set(revoked.map(\.accessKey)) }

    init(
        json: String, for occasion: KeyRing.Occasion = .start,
        environment: @escaping (String) -> String?
    ) throws(Invalid) {
        self.occasion = occasion
        self.environment = environment
        guard let value = JSON.keyFile(Array(json.utf8)) else {
            throw Invalid("it is not valid JSON in UTF-8; `jq empty <file>` shows where")
        }
        let file = try Entry(value, at: "", known: ["identities"])
        guard let identities = try file.list("identities") else { throw file.missing("identities") }
        guard !identities.isEmpty else { throw Invalid("it has no identity") }
        for field in file.further where !field.value.isNothing {
            try read(section: field)
        }
        if !file.repeated.isEmpty {
            note(.ineffective, #"the field "identities" occurs again, and only the first counts"#)
        }
        var hasAnonymous = false
        for (index, value) in identities.enumerated() {
            let entry = try Entry(
                value, at: ".identities[\(index)]", known: ["name", "credentials", "actions"])
            guard let identity = try read(identity: entry) else { continue }
            anonymous = identity
            guard exchange(&hasAnonymous, with: true) else { continue }
            note(.ineffective, #"identity "anonymous" occurs again, and only the last one counts"#)
        }
        switchOffContradictions()
    }

    /// Switches off the keys that one entry enables and another disables.
    private mutating func switchOffContradictions() {
        for (accessKey, secret, place) in revoked {
            guard let key = keys[accessKey] else { continue }
            // An operator who rotates a secret may keep the old one in a disabled credential.
            guard secret == nil || secret == key.secret else {
                note(
                    .ineffective,
                    "\(place) is off, but its accessKey works with another secretKey")
                continue
            }
            keys[accessKey] = nil
            note(
                .switchedOff,
                "\(place) is switched off, because the file both enables and disables it")
        }
        for name in revokedNames.sorted() {
            let twins = keys.filter { $0.value.identity.name == name }.keys
            guard !twins.isEmpty else { continue }
            let place = "identity \(name.shown)"
            for accessKey in twins {
                keys[accessKey] = nil
                revoked.append((accessKey, nil, place))
            }
            note(
                .switchedOff,
                "\(place) is switched off, because the file both enables and disables it"
            )
        }
    }

    private mutating func note(_ kind: KeyFinding.Kind, _ text: String) {
        findings.append(KeyFinding(kind, text))
    }

    /// Names a field beside `identities`.
    private mutating func read(section field: Field) throws(Invalid) {
        switch field.camelName {
        case "groups":
            for group in field.value.items ?? [] { try Self.refusePolicies(in: group.fields ?? []) }
            note(.ignored, #"the field "groups" is ignored, as SeaweedFS ignores it in a file"#)
        case "serviceAccounts":
            note(
                .ineffective,
                "the keys in \(field.name.shown) do not work: add each to the credentials of an identity"
            )
        default:
            // A field that looks like a restriction gets a note in status, and a remark only a log line.
            let isRemark = FurtherField(field) == .remark
            note(isRemark ? .ignored : .ineffective, "the field \(field.name.shown) is ignored")
        }
    }

    /// Throws for attached policies, which replace an identity's actions in SeaweedFS.
    private static func refusePolicies(in fields: [Field]) throws(Invalid) {
        for field in fields where field.camelName == "policyNames" && !field.value.isNothing {
            throw Invalid("policyNames is not supported: give each identity its actions")
        }
    }

    /// Adds an identity's keys, and returns the identity if it is the one for unsigned requests.
    private mutating func read(identity entry: Entry) throws(Invalid) -> Identity? {
        let name = try entry.text("name")
        let place = "identity \(name.shown)"
        let credentials = try entry.list("credentials") ?? []
        try Self.refusePolicies(in: entry.further)
        let standing = judge(entry, of: place)
        var grants: [Identity.Grant] = []
        for (index, action) in (try entry.list("actions") ?? []).enumerated() {
            guard let text = action.text else { throw entry.wrongType("actions[\(index)]") }
            if standing.isOn, let grant = try grant(for: text, of: place) { grants.append(grant) }
        }
        var identity = Identity(name: name, grants: grants)
        identity.expiresAt = standing.expiresAt
        for (index, value) in credentials.enumerated() {
            let credential = try Entry(
                value, at: "\(entry.path).credentials[\(index)]", known: ["accessKey", "secretKey"])
            try add(credential, to: identity, isOn: standing.isOn, "key \(index + 1) of \(place)")
        }
        // The identity named `anonymous` stands for unsigned requests.
        guard name != Identity.nobody.name else { return identity }
        if credentials.isEmpty, !standing.isOn { revokedNames.insert(name) }
        if credentials.isEmpty, standing.isOn {
            note(
                .ineffective,
                #"\#(place) has no credentials; only "anonymous" stands for unsigned requests"#)
        }
        return nil
    }

    /// Obeys or names the further fields of an identity or credential.
    private mutating func judge(_ entry: Entry, of place: String) -> Standing {
        var standing = Standing()
        let fields = entry.further.filter { $0.camelName != "policyNames" }
        let meanings = fields.map { (name: $0.name.shown, meaning: FurtherField($0)) }
        // What else a disabled entry says makes no difference, so it is no problem either.
        if let field = meanings.first(where: { $0.meaning == .disabled }) {
            note(.obeyed, "\(place) is disabled by its field \(field.name)")
            return Standing(isOn: false)
        }
        for name in entry.repeated {
            standing.isOn = false
            note(
                .switchedOff,
                "\(place) is switched off, because its field \(name.shown) has two values")
        }
        for (name, meaning) in meanings {
            switch meaning {
            case .enabled, .disabled: break
            case .expires(let second):
                standing.expiresAt = min(standing.expiresAt, second)
                note(.obeyed, "\(place) works until \(Self.text(of: second)), by its field \(name)")
            case .restriction:
                standing.isOn = false
                note(
                    .switchedOff,
                    "\(place) is switched off, because its field \(name) cannot be obeyed")
            case .remark: note(.ignored, "the field \(name) of \(place) is ignored")
            }
        }
        return standing
    }

    private static func text(of second: Int64) -> String {
        HTTPDate.format(unixSeconds: max(0, second))
    }

    /// Returns an action's grant, or `nil` if it can have none, and names what may surprise its author.
    private mutating func grant(for action: String, of place: String) throws(Invalid)
        -> Identity.Grant?
    {
        let subject = "the action \(action.shown) of \(place)"
        if Identity.Right.unsupported.contains(action.prefix { $0 != ":" }) {
            note(.ignored, "\(subject) is ignored, because the gateway lacks that feature")
            return nil
        }
        guard let grant = Identity.Grant(action) else {
            throw Invalid("\(place) has the action \(action.shown): \(Identity.Grant.advice)")
        }
        guard grant.scope.canMatchBucket else {
            note(.ineffective, "\(subject) grants nothing, because no bucket can have that name")
            return nil
        }
        if case .object = grant.scope {
            note(.obeyed, "\(subject) applies to that one object, although SeaweedFS ignores it")
        } else if grant.right == .admin, action.hasSuffix("/*"), grant.scope.isWholeBucket {
            note(
                .obeyed,
                "\(subject) also covers the bucket itself and its policy, unlike in SeaweedFS")
        }
        return grant
    }

    /// Adds a credential as a key, or remembers that it must not work.
    private mutating func add(_ entry: Entry, to owner: Identity, isOn: Bool, _ place: String)
        throws(Invalid)
    {
        let accessText = try entry.text("accessKey")
        let secretText = try entry.text("secretKey")
        var standing = isOn ? judge(entry, of: place) : Standing(isOn: false)
        if standing.isOn,
            let flaw = [
                try flaw(of: "accessKey", accessText, as: .accessKey, place),
                try flaw(of: "secretKey", secretText, as: .secret, place),
            ].compactMap(\.self).first
        {
            guard occasion != .start else { throw Invalid("\(place) cannot work, because \(flaw)") }
            note(
                .switchedOff, "\(place) is switched off, and the next start fails, because \(flaw)")
            standing.isOn = false
        }
        // The variables of a revoked key may be gone.
        let secret = try? KeyTemplate(secretText)?.filled(from: environment)
        guard let accessKey = try? KeyTemplate(accessText)?.filled(from: environment) else {
            return
        }
        guard standing.isOn, let secret else { return revoked.append((accessKey, secret, place)) }
        var identity = owner
        identity.expiresAt = min(owner.expiresAt, standing.expiresAt)
        // Two keys whose hashes collided would only share their part of the transfer memory.
        identity.keyID = accessKey.hashValue
        let key = Key(secret: secret, identity: identity, writtenAccessKey: accessText)
        guard keys.updateValue(key, forKey: accessKey) == nil else {
            throw Invalid("\(place) has an accessKey that is already in use")
        }
    }

    /// Returns why the value of a credential's field cannot work, or throws for a missing variable.
    private func flaw(of field: String, _ text: String, as kind: SettingText.Kind, _ place: String)
        throws(Invalid) -> String?
    {
        guard let template = KeyTemplate(text) else {
            return "a \"${\" in its \(field) begins no variable such as ${NAME}"
        }
        let value: String
        do {
            value = try template.filled { occasion == .edit ? "value" : environment($0) }
        } catch {
            throw Invalid(
                "\(place) needs the environment variable \(error.name), which is unset or empty: "
                    + "set it for the gateway's process, or write the key into the file")
        }
        guard let flaw = SettingText.flaw(of: value, as: kind) else { return nil }
        let names = template.variables
        guard names.isEmpty else {
            return "its \(field), from the variable \(names.listed()), \(flaw)"
        }
        return "its \(field) \(flaw)"
            + (UnfilledText.isFound(in: value) ? ", or ${NAME} for an environment variable" : "")
    }

    /// An object of the file, with its known fields apart from the further ones.
    private struct Entry {
        /// The object's place, as `jq` names it.
        let path: String
        private var known: [String: JSON] = [:]
        private(set) var further: [Field] = []
        /// The known fields that occur again with another value.
        private(set) var repeated: [String] = []

        init(_ value: JSON, at path: String, known names: Set<String>) throws(Invalid) {
            self.path = path
            guard let fields = value.fields else {
                throw Invalid("the value of \(path.isEmpty ? "the file" : path) has the wrong type")
            }
            for field in fields {
                if !names.contains(field.camelName) {
                    further.append(field)
                } else if let first = known[field.camelName] {
                    if first != field.value { repeated.append(field.name) }
                } else {
                    known[field.camelName] = field.value
                }
            }
        }

        func missing(_ name: String) -> Invalid { Invalid("\(path).\(name) is missing") }

        func wrongType(_ name: String) -> Invalid {
            Invalid("the value of \(path).\(name) has the wrong type")
        }

        func text(_ name: String) throws(Invalid) -> String {
            guard let value = known[name] else { throw missing(name) }
            guard let text = value.text else { throw wrongType(name) }
            return text
        }

        /// Returns `nil` for a list that is absent or `null`.
        func list(_ name: String) throws(Invalid) -> [JSON]? {
            guard let value = known[name], value.content != .null else { return nil }
            guard let items = value.items else { throw wrongType(name) }
            return items
        }
    }
}

extension String {
    /// The beginning of a text from the file, quoted so that it stays text in logs and pages.
    fileprivate var shown: String {
        String(String.UnicodeScalarView(unicodeScalars.prefix(100))).debugDescription
    }
}
