import HTTPClient
import Model
import ReplicaControl

/// The placement options of an assign request.
package struct UploadOptions: Sendable, Equatable {
    /// The collection; empty for the default one.
    package var collection = ""
    /// The replication as `xyz`; empty for the master's default.
    package var replication = ""
    /// The time to live; empty for no expiry.
    package var ttl = ""
    /// The data center; empty for any.
    package var dataCenter = ""
    /// The disk type; empty for any.
    package var disk = ""

    package init(
        collection: String = "", replication: String = "", ttl: String = "",
        dataCenter: String = "", disk: String = ""
    ) {
        self.collection = collection
        self.replication = replication
        self.ttl = ttl
        self.dataCenter = dataCenter
        self.disk = disk
    }

    /// Returns the query string that assigns `count` file ids.
    func query(count: Int) -> String {
        var text = "count=\(count)"
        let fields = [
            ("collection", collection), ("replication", replication), ("ttl", ttl),
            ("dataCenter", dataCenter), ("disk", disk),
        ]
        for (name, value) in fields where !value.isEmpty {
            text += "&\(name)=\(value.queryEscaped)"
        }
        return text
    }
}

/// One or more consecutive file ids that the master has assigned, and their volume server.
package struct Assignment: Sendable, Equatable {
    /// The first file id.
    package let fid: String
    /// `host:port` of the volume server as other servers reach it.
    package let url: String
    /// `host:port` of the volume server as clients reach it.
    package let publicURL: String
    /// The `Authorization` header for the write, if one is required.
    package let token: String?

    /// Returns the file id at the zero-based `index`.
    package func fid(_ index: Int) -> String { index == 0 ? fid : "\(fid)_\(index)" }

    /// Returns an assignment of only the file id at `index`.
    package func at(_ index: Int) -> Assignment {
        Assignment(fid: fid(index), url: url, publicURL: publicURL, token: token)
    }
}

/// The volume servers that store a file.
package struct Locations: Sendable, Equatable {
    /// `host:port` of each replica.
    package let urls: [String]
    /// The `Authorization` header for requests, if one is required.
    package let token: String?
}

extension ClusterClient {
    /// Requests `count` file ids in one volume.
    ///
    /// Waits while the master creates volumes, or servers restart.
    package func assign(_ uploadOptions: UploadOptions, count: Int = 1) async throws(ClusterError)
        -> Assignment
    {
        struct Reply: Decodable {
            var fid: String?
            var url: String?
            var publicUrl: String?
            var error: String?
            var cause: Reported<CauseName>?
        }
        let what = "assigning a file id"
        var wait = Patience.Wait(for: "a file id", self)
        while true {
            let (response, master) = try await askMaster(
                what, "/dir/assign?\(uploadOptions.query(count: count))", &wait,
                expectsMaster: masters.count > 1)
            guard let reply = response.decoded(Reply.self) else {
                throw response.undecodable(what, from: master)
            }
            if (200..<300).contains(response.status), (reply.error ?? "").isEmpty,
                let fid = reply.fid,
                let url = reply.url
            {
                return Assignment(
                    fid: fid, url: url, publicURL: reply.publicUrl ?? url,
                    token: response.head.header("authorization"))
            }
            let error = ClusterError.refused(
                what: what, address: master, status: response.status, text: response.errorMessage)
            // An impossible replication is retried only briefly, in case servers are still starting.
            let isRefused = reply.cause.map { $0 == .refused } ?? false
            guard error.isPassing, !isRefused || wait.elapsed < Patience.quietTime else {
                throw error
            }
            try await wait.pause(after: error)
        }
    }

    /// Asks the masters until one responds, if one has before or `expectsMaster`.
    private func askMaster(
        _ what: String, _ path: String, _ wait: inout Patience.Wait, expectsMaster: Bool = false
    ) async throws(ClusterError) -> (Response, String) {
        while true {
            do throws(ClusterError) {
                let (response, master) = try await askMaster(what, path)
                // A proxy in front of the masters answers for them while they are away.
                guard response.status > 500,
                    response.head.header("content-type") != "application/json"
                else { return (response, master) }
                throw response.undecodable(what, from: master)
            } catch {
                guard error.isPassing, expectsMaster || patience.hasContact else { throw error }
                try await wait.pause(after: error)
            }
        }
    }

    /// Looks up the volume servers that store a file.
    ///
    /// `forReading` requests an authorization token for reading the file instead of for changing
    /// it.
    package func locate(_ fid: String, forReading: Bool) async throws(ClusterError) -> Locations {
        struct Reply: Decodable {
            struct Location: Decodable {
                var url: String?
                var publicUrl: String?
            }
            var locations: [Location]?
            var error: String?
        }
        let what = "looking up \(fid)"
        let read = forReading ? "&read=yes" : ""
        let path = "/dir/lookup?fileId=\(fid.queryEscaped)\(read)"
        var wait = Patience.Wait(for: "the location of a file", self)
        var (response, master) = try await askMaster(what, path, &wait)
        // A new leader responds with 503 until it has heard from its volume servers.
        while [502, 503].contains(response.status) {
            try await wait.pause(after: response.undecodable(what, from: master))
            (response, master) = try await askMaster(what, path, &wait)
        }
        guard let reply = response.decoded(Reply.self) else {
            throw response.undecodable(what, from: master)
        }
        let urls = (reply.locations ?? []).compactMap {
            usesPublicURL ? $0.publicUrl ?? $0.url : $0.url
        }
        guard response.status == 200, !urls.isEmpty else {
            throw .refused(
                what: what, address: master, status: response.status, text: response.errorMessage)
        }
        return Locations(urls: urls, token: response.head.header("authorization"))
    }

    /// Returns the response headers of a file without transferring it, or throws if it is missing.
    package func head(_ fid: String) async throws(ClusterError) -> Response {
        try await FileReader(self).head(fid)
    }

    /// Deletes a file with its chunks, and returns the size that the server reports.
    package func delete(_ fid: String) async throws(ClusterError) -> Int {
        struct Reply: Decodable { var size: Int? }
        let what = "deleting \(fid)"
        let locations = try await locate(fid, forReading: false)
        var last = ClusterError.badFileID(fid)
        for url in locations.urls {
            var request = ClusterRequest(url, "/\(fid)", method: "DELETE")
            request.authorize(locations.token)
            do throws(ClusterError) {
                let response = try await ask(what, request)
                guard [200, 202].contains(response.status) else {
                    let text = response.status == 404 ? "no such file" : response.errorMessage
                    throw .refused(what: what, address: url, status: response.status, text: text)
                }
                return response.decoded(Reply.self)?.size ?? 0
            } catch {
                guard error.isRetryable else { throw error }
                last = error
            }
        }
        throw last
    }
}

extension ClusterClient.Response {
    /// Returns the error for a response that lacks the expected JSON, as a 401 or 403 may.
    fileprivate func undecodable(_ what: String, from master: String) -> ClusterError {
        isRefusalOrFault
            ? .refused(what: what, address: master, status: status, text: errorMessage)
            : .malformed(what: what, address: master, why: errorMessage)
    }
}
