import Model

extension [ConnectedServer] {
    /// The first server of each machine.
    ///
    /// Servers are on one machine if they share any of their ``ConnectedServer/machineNames``.
    var onePerMachine: [ConnectedServer] {
        var seen = Set<String>()
        return filter { server in
            defer { seen.formUnion(server.machineNames) }
            return seen.isDisjoint(with: server.machineNames)
        }
    }
}
