import ClusterClient
import CommandSupport
import Flags
import Gateway
import Glibc
import Model
import Platform

/// Finds a gateway's key file, and replaces it atomically.
struct KeyFileAccess {
    /// The key file behind any links, and its directory.
    typealias Place = (file: String, directory: String)

    private static let flag = "s3.config"
    /// The file that `weed scaffold -config=s3` writes.
    private static let usualName = "s3.json"
    /// The largest file that a gateway reads.
    private static let sizeLimit = 16 << 20
    private static let lockTimeout = Duration.seconds(30)

    private let given: String?
    private let hasOptions: Bool

    init(_ flags: FlagReader) {
        flags.table("s3")
        flags.accept("file", for: Self.flag)
        given = flags.path(
            Self.flag, or: "config",
            "The key file. Default: that of the service in /etc/weed, else ./\(Self.usualName).")
        hasOptions = flags.optionsPath != nil
        flags.redirect(
            ["endpoint"],
            "keys are only in the gateway's key file, so run this on its machine, with -config=<file>"
        )
    }

    /// Returns the path of the file; that of a flag or of the service need not exist yet.
    func path() throws -> String {
        if let given, !given.isEmpty { return given }
        // An options file may describe another server than the installed one.
        if given == nil, !hasOptions {
            if let path = try Self.installedPath() { return path }
            if PosixDisk().exists(Self.usualName) { return "./" + Self.usualName }
        }
        throw UsageError(
            "no key file is configured: add -config=<file>, with the file of the server's "
                + "-s3.config. `weed key create` makes it if there is none yet; a server that has "
                + "its key from AWS_ACCESS_KEY_ID must then be restarted with -s3.config=<file>")
    }

    private static func installedPath() throws -> String? {
        guard let service = try InstalledService() else { return nil }
        let file = try SettingsFile(SettingsText.read(service.path), path: service.path)
        let variable = service.environment[FlagSources.variableName(flag)]
        return variable ?? file[flag]?.text
    }

    /// Reads the file, of which a missing one has no keys if it `mayBeNew`.
    static func read(_ path: String, mayBeNew: Bool = false) throws -> KeyFileEditor {
        var bytes: [UInt8] = []
        do throws(DiskError) {
            bytes = try StreamedFile.read(path, limit: sizeLimit).bytes
        } catch {
            guard mayBeNew, error.isNotFound else {
                throw CommandFailure("cannot read the key file: \(error)")
            }
        }
        return try naming(path) { try KeyFileEditor(bytes) }
    }

    /// Runs `body`, and adds the path to what it finds wrong with the file.
    static func naming<Value>(_ path: String, _ body: () throws -> Value) throws -> Value {
        do {
            return try body()
        } catch let error as KeyRing.Invalid {
            throw CommandFailure(Terminal.line("\(path): \(error)"))
        }
    }

    /// Applies `edit` to the file, while no other command can; a dry run only checks that it could.
    static func change<Value>(
        _ path: String, mayBeNew: Bool, isDryRun: Bool,
        _ edit: (inout KeyFileEditor, Place) throws -> Value
    ) throws -> Value {
        let place = try place(of: path)
        let held = try isDryRun ? nil : lock(place.directory)
        defer { withExtendedLifetime(held) {} }
        var editor = try read(path, mayBeNew: mayBeNew)
        let before = editor.bytes
        let result = try naming(path) { try edit(&editor, place) }
        guard editor.bytes.count <= sizeLimit else {
            throw CommandFailure("\(path) would exceed the 16 MiB that a gateway reads")
        }
        guard editor.bytes != before else { return result }
        var status = stat()
        if unsafe lstat(place.file, &status) == 0, status.st_nlink > 1 {
            Terminal.error("weed: warning: the other hard links of \(path) keep the old keys")
        }
        if !isDryRun { try replace(place.file, in: place.directory, with: editor.bytes) }
        return result
    }

    /// Runs `body` while no other command can change the file.
    static func holdingLock(of path: String, _ body: (Place) throws -> Void) throws {
        let place = try place(of: path)
        try withExtendedLifetime(lock(place.directory)) { try body(place) }
    }

    /// Replaces a file and keeps its access rights; a new one is readable only by its owner.
    static func replace(_ file: String, in directory: String, with bytes: [UInt8]) throws {
        // Nobody else may open the new file before it has the old one's rights. So no leftover is
        // reused, and the mode is set at the creation, because a default ACL overrides the umask.
        let temporary = file + ".tmp"
        try? PosixDisk().remove(temporary)
        do throws(DiskError) {
            let descriptor = unsafe open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
            guard descriptor >= 0 else {
                throw DiskError(call: "open", path: temporary, code: errno)
            }
            close(descriptor)
            try PosixDisk().replaceFile(file, in: directory, with: bytes)
        } catch {
            try? PosixDisk().remove(temporary)
            let advice = error.code == EBUSY ? "; mount its directory instead of the file" : ""
            throw CommandFailure("cannot replace \(file): \(error)\(advice)")
        }
    }

    /// Returns the file behind any links, or throws if its replacement would not serve the gateway.
    private static func place(of path: String) throws -> Place {
        var file = path
        var status = stat()
        if unsafe lstat(path, &status) == 0 {
            if let resolved = unsafe realpath(path, nil) {
                file = unsafe String(cString: resolved)
                unsafe free(resolved)
            }
            guard unsafe lstat(file, &status) == 0, status.st_mode & S_IFMT == S_IFREG else {
                throw CommandFailure("\(path) is not a regular file: name the key file itself")
            }
            guard FileOwner(of: file)?.isAssignable != false else {
                throw CommandFailure(
                    "\(path) belongs to another user: run this as its owner, or as root")
            }
        }
        try OutputPath.checkWritable(file: file)
        return (file, file.lastIndex(of: "/").map { String(file[...$0]) } ?? ".")
    }

    /// Locks the directory, because the file is another one after each change.
    private static func lock(_ directory: String) throws -> DirectoryLock {
        let deadline = ContinuousClock.now + lockTimeout
        while true {
            do throws(DirectoryLock.Failure) {
                return try DirectoryLock(existing: directory)
            } catch {
                if case .disk(let cause) = error { throw CommandFailure("\(cause)") }
                guard ContinuousClock.now < deadline else {
                    throw CommandFailure("another process has locked \(directory): try again")
                }
                usleep(10_000)
            }
        }
    }
}
