import Log

/// Words a log entry as a sentence, with its subject in place and the other values in parentheses.
enum EventSentence {
    /// The nouns with which a message can begin, each with the field that then names its subject.
    private static let subjects = [
        ("volume server", "url"), ("S3 gateway", "url"), ("master", "address"),
        ("bucket", "bucket"),
        ("collection", "collection"), ("volume", "volume"),
    ]
    /// The frequent messages that are too terse for a sentence, with fields between dollar signs.
    ///
    /// Any other message is shown as it is.
    private static let wordings = [
        "became leader": "this master became the leader",
        "lost leadership": "this master is no longer the leader",
        "bucket created": "bucket was created", "collection deleted": "collection was deleted",
        "admin request": "a client at $caller$ requested $action$",
        "the rule of a collection was changed": "the rule of collection $collection$ was changed",
    ]

    static func text(of event: Logger.Event) -> String {
        var fields = event.metadata.filter { !$0.value.isEmpty }
        let parts = wordings[event.message]?.split(separator: "$").map(String.init)
        var text = parts?.map { fields.removeValue(forKey: $0) ?? $0 }.joined() ?? event.message
        for (noun, field) in subjects where text.hasPrefix(noun + " ") {
            guard let name = fields.removeValue(forKey: field) else { continue }
            text = "\(noun) \(name)\(text.dropFirst(noun.count))"
            break
        }
        // A first word with other characters is a name, such as a path, and must stay as it is.
        if text.prefix(while: { $0 != " " }).allSatisfy(\.isLowercase) {
            text = text.prefix(1).uppercased() + text.dropFirst()
        }
        let details = fields.sorted { $0.key < $1.key }.map { "\($0.key): \($0.value)" }
        if !details.isEmpty { text += " (\(details.joined(separator: ", ")))" }
        // A full stop could be taken for a part of a command at the end.
        let last = text.split(separator: " ").last ?? ""
        return last.hasSuffix(".") || last.hasPrefix("-") && details.isEmpty ? text : text + "."
    }
}
