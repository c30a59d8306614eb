import HTTPServer
import Model

/// A health check, at the paths of SeaweedFS's gateway and of MinIO.
enum HealthProbe {
    /// Whether the process is running.
    case liveness
    /// Whether the gateway can serve; see ``Readiness``.
    case readiness

    /// Returns the check that an unsigned call asks for, if any.
    init?(_ operation: Operation, _ call: S3Call) throws {
        guard !call.isVirtualHost else { return nil }
        switch (operation, call.http.path) {
        case (.listObjects, let path), (.headBucket, let path):
            guard !call.http.hasQuery, ["/healthz", "/status", "/readyz"].contains(path) else {
                return nil
            }
            self = path == "/readyz" ? .readiness : .liveness
        case (.getObject, "/minio/health/live"): self = .liveness
        case (.getObject, "/minio/health/ready"), (.getObject, "/minio/health/cluster"),
            (.getObject, "/minio/health/cluster/read"):
            // A script would take 200 for the promise that this machine can be stopped.
            guard call.query["maintenance"] != "true" else {
                throw S3Error.notImplemented("MinIO's maintenance check: use `weed status`")
            }
            self = .readiness
        default: return nil
        }
    }
}
