import CommandSupport
import Console
import Flags
import HTTPServer

/// The flags of the gateway's web console.
struct ConsoleFlags {
    private let prefix: String
    let port: Int
    private let endpoint: String

    init(_ flags: FlagReader, prefix: String) {
        self.prefix = prefix
        port = flags.value(
            prefix + "console.port", default: 0,
            "The port of the web console, which has the S3 port's address and certificate; 0 disables it."
        )
        endpoint = flags.value(
            prefix + "console.endpoint", default: "",
            """
            The S3 address in the links that the console shares, such as https://s3.example.org. \
            Default: the S3 port of the host in the browser's address.
            """)
    }

    func check(beside s3Port: Int) throws {
        _ = try Checked.port(port, prefix + "console.port")
        try Checked.distinct([(prefix + "port", s3Port), (prefix + "console.port", port)])
        guard endpoint.isEmpty || S3Endpoint(endpoint) != nil else {
            throw UsageError(
                "-\(prefix)console.endpoint=\(endpoint) is not an S3 address: use a scheme and a host "
                    + "without a path, such as https://s3.example.org or http://10.0.0.1:8333")
        }
        if !endpoint.isEmpty {
            try HostSetting.checkHost(of: endpoint, prefix + "console.endpoint")
        }
    }

    /// Returns the console of a gateway, or `nil` if it is turned off.
    func handler(_ gateway: any RequestHandler, scheme: String, s3Port: Int) -> Console? {
        guard port != 0 else { return nil }
        return Console(
            gateway: gateway,
            endpoint: S3Endpoint(endpoint) ?? S3Endpoint(scheme: scheme, port: s3Port))
    }
}
