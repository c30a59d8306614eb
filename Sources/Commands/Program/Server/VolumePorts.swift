/// The ports on which a volume server listens.
struct VolumePorts: Sendable, Equatable {
    let http, grpc: Int
    /// The port for reads alone, or 0 for none.
    let readOnly: Int

    /// Returns the ports that must differ from all others, each with its flag for messages.
    func named(prefix: String, suffix: String = "") -> [(flag: String, port: Int)] {
        [("port", http), ("port.grpc", grpc), ("port.public", readOnly == http ? 0 : readOnly)]
            .map { (prefix + $0 + suffix, $1) }
    }

    /// Returns the ports of a later disk's server; a port of 0 stays as it is.
    func shifted(by distance: Int) -> VolumePorts {
        func moved(_ port: Int) -> Int { port == 0 ? 0 : port + distance }
        return VolumePorts(http: moved(http), grpc: moved(grpc), readOnly: moved(readOnly))
    }
}
