import CRuntime
import ClusterClient
import CommandSupport
import Glibc
import LMDB
import Log
import Platform

/// Prepares the process for a machine that runs short of threads, or stops reading the log.
enum ProcessSetup {
    /// The runtime has up to four pools of workers in use, and one more thread retries.
    private static let spareThreads: CInt = 5
    /// The free descriptors that the runtime and a command's event loops need.
    private static let minimumDescriptors = 12
    /// The size of the largest buffer of a bulk transfer.
    private static let bulkBufferBytes = 4 << 20

    /// Makes a shortage end a command with a message, instead of a signal or an endless wait.
    static func prepare() {
        // A write beyond `ulimit -f` then fails with an error that can be reported.
        signal(SIGXFSZ, SIG_IGN)
        Shortage.report { Terminal.error("weed: \($0)", .error) }
        keepSpareThreads(0)
        let lowest = dup(STDERR_FILENO)
        close(lowest)
        if lowest < 0 || Int(lowest) + minimumDescriptors > Shortage.descriptorLimit {
            Shortage.exit("too few file descriptors to start" + Shortage.advice(for: EMFILE))
        }
    }

    /// Keeps the buffers of transfers in the heap; the kernel would clear their pages for each piece.
    static func prepareHeap() { weed_reuse_blocks(bulkBufferBytes) }

    /// Refuses a system library that cannot read the stored files, before any of them is touched.
    static func checkLibraries() throws(CommandFailure) {
        do {
            try LinkedLibrary.check()
        } catch {
            throw .state(error.description)
        }
    }

    /// Lets a server outlast the shortages that end a command.
    static func prepareServer() {
        LogQueue.install {
            Terminal.error(
                "weed: standard error was blocked; \($0) log lines were dropped", .warning)
        }
        keepSpareThreads(spareThreads)
    }

    private static func keepSpareThreads(_ count: CInt) {
        weed_keep_spare_threads(count) { Shortage.noteMissingThread(canGoOn: $0) }
    }

    /// The command line without the program's name; that of a ``DiskServer`` is its parent's.
    static var arguments: [String] { Array(allArguments.dropFirst(ownDisk == nil ? 0 : 2)) }

    /// The directory of this process, if it is a ``DiskServer``.
    static var ownDisk: String? {
        let words = allArguments
        return words.count > 2 && words[0] == DiskServer.argument ? words[1] : nil
    }

    private static var allArguments: [String] {
        var arguments: [String] = []
        while let text = unsafe weed_arguments()?[arguments.count] {
            // Decode losslessly, because file names need not be valid UTF-8.
            arguments.append(
                PathText.text(
                    unsafe Array(UnsafeRawBufferPointer(start: text, count: strlen(text)))))
        }
        return Array(arguments.dropFirst())
    }
}
