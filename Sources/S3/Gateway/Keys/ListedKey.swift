import Model

/// What a key file says about one key, except for its secret.
package struct ListedKey: Sendable, Equatable {
    /// The raw values are part of the JSON output.
    package enum State: String, Sendable {
        case active, expired
        /// The key is disabled, or switched off.
        case off
    }

    package let name: String
    /// The value is `nil` for an identity without credentials, and keeps any `${NAME}`.
    package let accessKey: String?
    package let actions: [String]
    /// The environment variables from which the gateway takes a part of the key.
    package let variables: [String]
    /// The ``KeyMark`` of the key with its secret, unless variables hide a part of it.
    package var exactMark: String?
    let isOn: Bool
    /// The Unix second from which the key is refused.
    package let expiresAt: Int64

    /// The time from which the key is refused, if there is one.
    package var expiration: String? {
        expiresAt == .max ? nil : Timestamp(seconds: expiresAt).utcText
    }

    package func state(at now: Int64) -> State {
        !isOn ? .off : now < expiresAt ? .active : .expired
    }
}
