internal import HTTPClient
internal import Model
internal import Platform
internal import Synchronization

/// Fetches files into a directory.
package final class Downloader: Sendable {
    /// Bytes of the longest file name.
    private static let nameLimit = 255

    private let cluster: ClusterClient
    private let directory: String
    private let progress: (any ProgressMeter)?
    /// Whether a server keeps its data in the directory.
    private let isOfServer: Bool
    /// Names given in this run.
    private let names = Mutex<Set<String>>([])

    /// Files go to `directory`; `progress` counts their bytes.
    package init(cluster: ClusterClient, directory: String, progress: (any ProgressMeter)?) {
        self.cluster = cluster
        self.directory =
            directory.count > 1 && directory.hasSuffix("/")
            ? String(directory.dropLast()) : directory
        self.progress = progress
        isOfServer = StoreFiles.belongsToServer(directory)
    }

    /// Fetches one file; returns its path.
    package func fetch(_ fid: String) async -> Result<String, ClusterError> {
        do throws(ClusterError) {
            do { _ = try FileID(fid) } catch { throw ClusterError.badFileID(fid) }
            let places = try await cluster.locate(fid, forReading: true)
            var failure = ClusterError.badFileID(fid)
            for url in places.urls {
                do throws(ClusterError) {
                    return .success(try await fetch(fid, from: url, token: places.token))
                } catch {
                    if case .local = error { throw error }
                    failure = error
                }
            }
            throw failure
        } catch {
            return .failure(error)
        }
    }

    private func fetch(
        _ fid: String, from url: String, token: String?
    ) async throws(ClusterError) -> String {
        let what = "downloading \(fid)"
        var request = ClusterRequest(url, "/\(fid)")
        request.authorize(token)
        let file = try TargetFile(in: directory, progress: progress)
        let answer = try await cluster.save(what, request, in: file)
        guard answer.status == 200 else {
            throw .refused(
                what: what, address: url, status: answer.status,
                text: answer.status == 404 ? "no such file" : answer.complaint)
        }
        let disposition = answer.head.header("content-disposition") ?? ""
        let name = claim(DispositionName.parse(disposition) ?? fid, fid)
        try file.finish(as: name)
        return "\(directory)/\(name)"
    }

    /// A name that no other file of this run has, and no file of a server.
    private func claim(_ name: String, _ fid: String) -> String {
        let isUnusable =
            PathText.bytes(name).count > Downloader.nameLimit
            || isOfServer
                && (StoreFiles.isReserved(name) || PosixDisk().exists("\(directory)/\(name)"))
        return names.withLock { names in
            let chosen =
                isUnusable || names.contains(name) ? Downloader.name(name, with: fid) : name
            names.insert(chosen)
            return chosen
        }
    }

    /// A name with a file id behind it, shortened to fit.
    package static func name(_ name: String, with fid: String) -> String {
        var stem = name
        while !stem.isEmpty, PathText.bytes(stem).count + 1 + fid.utf8.count > nameLimit {
            stem.unicodeScalars.removeLast()
        }
        return "\(stem)-\(fid)"
    }
}
