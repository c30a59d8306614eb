import Access
package import Log
package import WireMessages

/// Names the methods that change the cluster, so that the server logs who calls them.
package struct AdminChanges: Sendable {
    private let logger: Logger
    /// For each `:path`, a function that returns the fields of a request.
    private var fields: [String: @Sendable ([UInt8]) -> [(name: String, value: String)]] = [:]

    package init(logger: Logger) { self.logger = logger }

    /// Registers a unary method as a change.
    package mutating func add<Request>(_ method: UnaryMethod<Request, some WireMessage>) {
        fields[method.path] = { AdminChanges.fields(of: try? Request(serializedBytes: $0)) }
    }

    /// Registers a method with a streamed response as a change.
    package mutating func add<Request>(_ method: ServerStreamingMethod<Request, some WireMessage>) {
        fields[method.path] = { AdminChanges.fields(of: try? Request(serializedBytes: $0)) }
    }

    /// Returns the handler of a method, which logs the call first if it is a change.
    func logging(_ handler: RPCRoutes.Handler, of path: String) -> RPCRoutes.Handler {
        guard let fields = fields[path] else { return handler }
        @Sendable func log(_ request: [UInt8], _ caller: Caller) {
            logger.adminRequest(
                String(path.split(separator: "/").last ?? ""), fields(request),
                from: caller.address, isForwarded: caller.isForwarded)
        }
        switch handler {
        case .unary(let respond):
            return .unary { request, context in
                log(request, context.caller)
                return try await respond(request, context)
            }
        case .responses(let respond):
            return .responses { request, outbox, context in
                log(request, context.caller)
                try await respond(request, outbox, context)
            }
        case .stream: preconditionFailure("\(path) takes more than one request")
        }
    }

    /// Returns the fields that differ from their defaults, and all flags, since `false` says as much.
    private static func fields<Request: WireMessage>(of request: Request?)
        -> [(name: String, value: String)]
    {
        guard let request else { return [] }
        return zip(Mirror(reflecting: request).children, Mirror(reflecting: Request()).children)
            .flatMap { field, standard -> [(name: String, value: String)] in
                if let nested = field.value as? any WireMessage { return fields(of: nested) }
                let value = "\(field.value)"
                guard let name = field.label, name != "unknownFields",
                    field.value is Bool || value != "\(standard.value)"
                else { return [] }
                return [(name, value)]
            }
    }
}
