import Glibc

/// The target that `FUZZ_TARGET` names.
enum Fuzz {
    static let chosen: FuzzTarget? = {
        let wanted = getenv("FUZZ_TARGET").map { String(cString: $0) } ?? ""
        return FuzzTarget.all.first { $0.name == wanted }
    }()
}

/// The entry point: SwiftPM renames `main` in debug builds, so that libFuzzer's own is not used.
@_cdecl("Fuzz_main")
public func fuzzMain(
    _ count: CInt, _ arguments: UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>
) -> CInt {
    guard Fuzz.chosen != nil else {
        print(FuzzTarget.all.map(\.name).joined(separator: "\n"))
        return getenv("FUZZ_TARGET") == nil ? 0 : 2
    }
    var count = count
    var arguments = arguments
    return runDriver(&count, &arguments, testOneInput)
}

@_silgen_name("LLVMFuzzerRunDriver")
private func runDriver(
    _ count: UnsafeMutablePointer<CInt>,
    _ arguments: UnsafeMutablePointer<UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>>,
    _ test: @convention(c) (UnsafePointer<UInt8>?, Int) -> CInt
) -> CInt

/// What libFuzzer calls with one input after the other.
@_cdecl("LLVMFuzzerTestOneInput")
public func testOneInput(_ bytes: UnsafePointer<UInt8>?, _ count: Int) -> CInt {
    Fuzz.chosen?.run(ByteInput(Array(UnsafeBufferPointer(start: bytes, count: count))))
    return 0
}
