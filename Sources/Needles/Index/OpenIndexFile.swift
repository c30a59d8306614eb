import LMDB
import Platform
import Locks

/// A counted reference to an index file that is open in this process.
///
/// LMDB allows one environment per file and process, so readers share an open one. Opening the file
/// for writing closes the readers' environment.
final class OpenIndexFile: Sendable {
    private struct Registration {
        let environment: Environment
        let isReadOnly: Bool
        var users = 1
    }

    /// The open files by real path.
    private static let registry = Mutex<[String: Registration]>([:])
    /// Serializes read-only opens, so that a second reader finds the file in `registry`.
    private static let readerOpenLock = Mutex(())

    let environment: Environment

    init(_ path: String, _ options: Environment.Options) throws(LMDBError) {
        if options.readOnly {
            environment = try OpenIndexFile.readerOpenLock.withLock { _ throws(LMDBError) in
                try OpenIndexFile.openOrShare(path, options)
            }
        } else {
            environment = try OpenIndexFile.openOrShare(path, options)
        }
    }

    deinit {
        guard OpenIndexFile.leave(environment), SlowClose.isOnRequestThread,
            !PosixDisk().exists(environment.path)
        else { return }
        SlowClose.closeLater { [environment] in environment.close() }
    }

    /// Returns whether the caller was the last user.
    private static func leave(_ environment: Environment) -> Bool {
        registry.withLock { files in
            guard var file = files[environment.path], file.environment === environment else {
                return false
            }
            file.users -= 1
            files[environment.path] = file.users > 0 ? file : nil
            return file.users == 0
        }
    }

    private static func openOrShare(
        _ path: String, _ options: Environment.Options
    ) throws(LMDBError) -> Environment {
        do throws(LMDBError) {
            return try open(path, options)
        } catch {
            guard case .alreadyOpen(let realPath) = error else { throw error }
            let other = registry.withLock { files -> Registration? in
                if options.readOnly { files[realPath]?.users += 1 }
                return files[realPath]
            }
            guard let other, options.readOnly || other.isReadOnly else { throw error }
            if options.readOnly { return other.environment }
            other.environment.close()
            return try open(path, options)
        }
    }

    private static func open(
        _ path: String, _ options: Environment.Options
    ) throws(LMDBError) -> Environment {
        let environment = try Environment(path: path, options: options)
        let file = Registration(environment: environment, isReadOnly: options.readOnly)
        registry.withLock { $0[environment.path] = file }
        return environment
    }
}
