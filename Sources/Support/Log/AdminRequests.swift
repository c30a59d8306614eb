extension Logger {
    /// The number of characters at which the parameters of an admin request are cut off.
    private static let parameterLimit = 1000

    /// Records who has asked for a change of the cluster, before it is carried out or refused.
    ///
    /// With `isForwarded`, the caller says that it is a master, whose own log names the client.
    package func adminRequest(
        _ action: String, _ parameters: [(name: String, value: String)] = [], from caller: String,
        isForwarded: Bool = false
    ) {
        var metadata = ["action": action, "caller": caller]
        let text = parameters.filter { $0.name != "jwt" }.map { "\($0.name)=\($0.value)" }
            .joined(separator: " ")
        if !text.isEmpty { metadata["parameters"] = String(text.prefix(Logger.parameterLimit)) }
        if isForwarded { metadata["forwarded"] = "true" }
        notice("admin request", metadata: metadata)
    }
}
