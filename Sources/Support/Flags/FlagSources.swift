/// Access to the environment and file system, for flags that the command line does not set.
///
/// An environment variable (`WEED_PORT` for `-port`) overrides the file named by `-options`.
public struct FlagSources: Sendable {
    /// Empty sources, so that only the command line is used.
    public static let none = FlagSources(variable: { _ in nil }, text: { _ in "" })

    /// The value of an environment variable; `nil` when it is not set.
    let variable: @Sendable (String) -> String?
    /// Reads the file at a path.
    let text: @Sendable (String) throws -> String
    /// Lists the environment variables that are intended for this program.
    let names: @Sendable () -> [String]

    /// Returns the home directory of a user, or of the current user for an empty name.
    let home: @Sendable (String) -> String?
    /// Returns whether a directory contains server data.
    let holdsStore: @Sendable (String) -> Bool
    /// Returns whether a file or directory has this path.
    let exists: @Sendable (String) -> Bool
    /// Returns the default of a flag that this machine's configuration implies, and its file.
    let machineDefault: @Sendable (String) throws -> (value: String, path: String)?

    /// The commands that can share one TOML file.
    let shared: [Command]

    /// Creates sources from lookup functions.
    ///
    /// Servers warn about unused variables in `names`. `shared` lists the commands that can share a
    /// TOML file, starting with the combined command (`weed server`).
    public init(
        variable: @escaping @Sendable (String) -> String?,
        text: @escaping @Sendable (String) throws -> String,
        names: @escaping @Sendable () -> [String] = { [] },
        home: @escaping @Sendable (String) -> String? = { _ in nil },
        holdsStore: @escaping @Sendable (String) -> Bool = { _ in false },
        exists: @escaping @Sendable (String) -> Bool = { _ in false }, shared: [Command] = [],
        machineDefault: @escaping @Sendable (String) throws -> (value: String, path: String)? = {
            _ in nil
        }
    ) {
        self.variable = variable
        self.text = text
        self.names = names
        self.home = home
        self.holdsStore = holdsStore
        self.exists = exists
        self.shared = shared
        self.machineDefault = machineDefault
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
    public static func variableName(_ flag: String) -> String {
        "WEED_" + flag.uppercased().map { $0 == "-" || $0 == "." ? "_" : String($0) }.joined()
    }
}
