import AdminDocuments
package import Master
package import ReplicaControl

// This file connects the master's HTTP types with the requests and responses of `AdminDocuments`.

extension Parameters: QueryParameters {
    package static func invalid(_ text: String, cause: CauseName?) -> Refusal {
        Refusal(400, text, cause: cause)
    }
}

extension Reply {
    /// Returns a response whose body is a JSON document.
    static func document(_ document: some Encodable, _ status: Int = 200, pretty: Bool) -> Reply {
        .json(status, pretty: pretty) { $0.encode(document) }
    }
}

extension Collection {
    /// The collection, or `nil` if it is empty, so that a document omits its key.
    var unlessEmpty: Self? { isEmpty ? nil : self }
}
