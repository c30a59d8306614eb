/// Where a flag has its value from when the command line does not give it, in this order: an environment
/// variable, `WEED_PORT` for `-port`, then the file that `-options` names.
public struct FlagSources: Sendable {
    /// Nothing but the command line.
    public static let none = FlagSources(variable: { _ in nil }, text: { _ in "" })

    /// The value of an environment variable; `nil` when it is not set.
    let variable: @Sendable (String) -> String?
    /// What a file holds.
    let text: @Sendable (String) throws -> String
    /// Variables that were meant for this program.
    let names: @Sendable () -> [String]

    /// The home directory of a user; an empty name is the current one.
    let home: @Sendable (String) -> String?
    /// Whether a directory has data of a server.
    let holdsStore: @Sendable (String) -> Bool

    /// Commands that one TOML file serves.
    let shared: [Command]

    /// Sources that find variables and files so; servers tell which of `names` have no effect.
    ///
    /// One TOML file serves the commands `shared`: first the one without a table, then those with one.
    public init(
        variable: @escaping @Sendable (String) -> String?,
        text: @escaping @Sendable (String) throws -> String,
        names: @escaping @Sendable () -> [String] = { [] },
        home: @escaping @Sendable (String) -> String? = { _ in nil },
        holdsStore: @escaping @Sendable (String) -> Bool = { _ in false }, shared: [Command] = []
    ) {
        self.variable = variable
        self.text = text
        self.names = names
        self.home = home
        self.holdsStore = holdsStore
        self.shared = shared
    }

    /// The value of a variable, unless Kubernetes or Docker set it to the address of a service.
    ///
    /// For a service named weed-master, every container gets `WEED_MASTER_PORT=tcp://10.0.0.1:9333`.
    func setting(_ name: String) -> String? {
        guard let value = variable(name) else { return nil }
        let isLink =
            name.hasSuffix("_PORT")
            && ["tcp://", "udp://", "sctp://"].contains(where: value.hasPrefix)
        return isLink ? nil : value
    }

    /// The environment variable of a flag.
    static func variableName(_ flag: String) -> String {
        "WEED_" + flag.uppercased().map { $0 == "-" || $0 == "." ? "_" : String($0) }.joined()
    }
}
