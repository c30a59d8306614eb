package import Model
package import ReplicaControl

/// The parameters of an HTTP request, as a master reads them.
package protocol QueryParameters {
    associatedtype Failure: Error

    /// Returns the first value of a parameter, or an empty string if it is absent.
    subscript(_ name: String) -> String { get }

    /// Returns the error for a parameter that is missing or malformed.
    static func invalid(_ text: String, cause: CauseName?) -> Failure
}

extension QueryParameters {
    static func invalid(_ text: String) -> Failure { invalid(text, cause: nil) }

    /// Returns a parameter, or `nil` if it is absent or empty.
    package func text(_ name: String) -> String? { self[name].isEmpty ? nil : self[name] }

    /// Parses a parameter that is `false` if it is absent.
    package func flag(_ name: String) throws(Failure) -> Bool {
        guard ["", "false", "true"].contains(self[name]) else {
            throw Self.invalid("\(name) must be true or false")
        }
        return self[name] == "true"
    }

    /// Parses the required parameter `volumeId`.
    package func volumeID() throws(Failure) -> VolumeID {
        guard let id = VolumeID(self["volumeId"]) else {
            throw Self.invalid("volumeId is required")
        }
        return id
    }

    /// Returns the required parameter `node`.
    package func node() throws(Failure) -> String {
        guard let node = text("node") else {
            throw Self.invalid("node is required: the host:port of a volume server")
        }
        return node
    }

    func replication() throws(Failure) -> ReplicaPlacement {
        guard let text = text("replication"), let replication = try? ReplicaPlacement(parsing: text)
        else { throw Self.invalid("replication is required: three digits, such as 001") }
        return replication
    }

    func diskType() throws(Failure) -> String {
        guard (1...64).contains(self["disk"].utf8.count) else {
            throw Self.invalid("disk is required: a disk type, such as hdd", cause: .invalid)
        }
        return self["disk"]
    }

    /// The parameter `shards`, in which a plus sign that the client did not escape arrives as a space.
    package var ratioText: String { String(self["shards"].map { $0 == " " ? "+" : $0 }) }

    func ratio() throws(Failure) -> ShardRatio? {
        let text = ratioText
        guard !text.isEmpty else { return nil }
        guard let ratio = ShardRatio(parsing: text) else {
            throw Self.invalid(
                "shards must be the numbers of data and parity shards, such as 10+4, and at most "
                    + "\(ShardRatio.totalLimit) together, not \"\(text.prefix(64))\"")
        }
        return ratio
    }

    func failureDomain() throws(Failure) -> FailureDomain? {
        guard let text = text("survive") else { return nil }
        guard let domain = FailureDomain(parsing: text) else {
            throw Self.invalid(
                "survive must be server, rack or dataCenter, not \"\(text.prefix(64))\"")
        }
        return domain
    }
}

/// Returns the parameters that have a value, in the given order.
func givenParameters(_ all: KeyValuePairs<String, String?>) -> [(String, String)] {
    all.compactMap { name, value in value.map { (name, $0) } }
}
