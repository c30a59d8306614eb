package import HTTPServer

/// Serves a volume server's paths that name no file; `VolumeAPI` implements it.
package protocol VolumeAdminHandler: Sendable {
    init(service: VolumeService)

    /// Handles a request for a fixed path, or returns `false` for any other path.
    func handle(_ request: HTTPRequest, _ exchange: Exchange) -> Bool
}
