import ClusterClient
import CommandSupport
import Glibc
import Platform
import Sockets

/// The output directory of `weed certs`, which holds a certificate authority (CA).
///
/// Its subdirectories `ca`, `client` and `hosts/<host>` are each created atomically.
struct CertificateDirectory {
    /// The number of days for which a new CA is valid.
    static let authorityDays = 3650

    /// The absolute path.
    let path: String
    /// Whether the initializer created the CA, rather than finding an existing one.
    let isNew: Bool
    let authority: CertificateAuthority
    /// The contents of `ca/ca.crt`, which may hold several CA certificates during a rotation.
    let authorityFile: [UInt8]
    let tokenKey: String

    /// Opens a directory, and creates the directory and its CA if they do not exist.
    init(_ directory: String) throws(CommandFailure) {
        try CertificateDirectory.makeDirectory(directory)
        guard let real = unsafe realpath(PathText.path(directory), nil) else {
            throw CommandFailure("\(DiskError(call: "realpath", path: directory, code: errno))")
        }
        defer { unsafe free(real) }
        let path = PathText.text(
            unsafe Array(UnsafeRawBufferPointer(start: real, count: strlen(real))))
        self.path = path
        isNew = !CertificateDirectory.exists("\(path)/ca")
        if isNew { try CertificateDirectory.createAuthority(in: path) }
        func read(_ name: String) throws(CommandFailure) -> [UInt8] {
            do {
                return try PosixDisk().readFile("\(path)/ca/\(name)")
            } catch {
                throw .state("the CA is incomplete: \(error); restore the file")
            }
        }
        authorityFile = try read("ca.crt")
        let key = PEMFile(name: "\(path)/ca/ca.key", bytes: try read("ca.key"))
        tokenKey = String(decoding: try read("jwt.key"), as: UTF8.self).filter { !$0.isNewline }
        guard !tokenKey.isEmpty else { throw .state("\(path)/ca/jwt.key is empty; restore it") }
        do {
            authority = try CertificateAuthority(
                certificates: PEMFile(name: "\(path)/ca/ca.crt", bytes: authorityFile), key: key)
        } catch {
            throw .state("\(error)")
        }
        guard authority.summary.notAfter > WallClock.seconds else {
            throw .state("the CA in \(path)/ca has expired; create a new one with another -dir")
        }
    }

    private static func createAuthority(in path: String) throws(CommandFailure) {
        guard !exists("\(path)/hosts"), !exists("\(path)/client") else {
            throw .state(
                "\(path) has certificates but no ca directory: restore it to add hosts, or use "
                    + "another -dir for a new CA")
        }
        func random(_ count: Int) -> String {
            (0..<count).map { _ in String(Int.random(in: 0x100...0x1ff), radix: 16).dropFirst() }
                .joined()
        }
        let issued: CertificateAuthority.Issued
        do {
            // A random name keeps the old and new CA apart when a rotation puts both in one file.
            issued = try CertificateAuthority.create(
                name: "weed CA \(random(4))", days: authorityDays)
        } catch {
            throw CommandFailure("\(error)")
        }
        try create(
            "\(path)/ca",
            files: [
                "ca.crt": issued.certificate, "ca.key": issued.key,
                "jwt.key": Array((random(32) + "\n").utf8),
            ])
    }

    func contains(_ place: String) -> Bool { CertificateDirectory.exists("\(path)/\(place)") }

    /// Creates a subdirectory with these files, readable only by their owner.
    func create(_ place: String, files: [String: [UInt8]]) throws(CommandFailure) {
        try CertificateDirectory.create("\(path)/\(place)", files: files)
    }

    private static func create(_ target: String, files: [String: [UInt8]]) throws(CommandFailure) {
        let parent = String(target[..<(target.lastIndex(of: "/") ?? target.endIndex)])
        let staging = "\(parent)/.new-\(String(UInt64.random(in: 0 ... .max), radix: 16))"
        try makeDirectory(parent)
        try makeDirectory(staging)
        let disk = PosixDisk()
        do throws(DiskError) {
            for (name, bytes) in files {
                let file = "\(staging)/\(name)"
                try disk.replaceFile(file, in: staging, with: bytes)
                guard unsafe chmod(PathText.path(file), 0o600) == 0 else {
                    throw DiskError(call: "chmod", path: file, code: errno)
                }
            }
            // The rename fails if a concurrent run has already created the target.
            try disk.rename(staging, to: target)
            try disk.syncDirectory(parent)
        } catch {
            for name in (try? disk.list(staging)) ?? [] { try? disk.remove("\(staging)/\(name)") }
            _ = unsafe rmdir(PathText.path(staging))
            throw CommandFailure("cannot create \(target): \(error)")
        }
    }

    private static func makeDirectory(_ path: String) throws(CommandFailure) {
        guard unsafe mkdir(PathText.path(path), 0o700) != 0, errno != EEXIST else { return }
        throw CommandFailure("\(DiskError(call: "mkdir", path: path, code: errno))")
    }

    /// Returns whether the path exists, even as a broken symbolic link.
    private static func exists(_ path: String) -> Bool {
        var status = stat()
        return unsafe lstat(PathText.path(path), &status) == 0
    }
}
