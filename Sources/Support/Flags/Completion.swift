/// The words with which a shell can complete a command line.
public struct Completion {
    /// The matching words, each with a one-line description that may be empty.
    public private(set) var candidates: [(word: String, help: String)] = []

    /// Completes the last of `words`, which exclude the program name.
    ///
    /// `commonFlags` names the flags that every command takes without declaring them.
    public init(_ words: [String], of root: Command, commonFlags: [String] = []) {
        let current = words.last ?? ""
        let isHelp = words.count > 1 && words[0] == "help"
        var command = root
        var before = Array(words.dropLast().dropFirst(isHelp ? 1 : 0))
        guard !before.contains("--") else { return }
        var isRoot = !isHelp
        while case (let word?, let rest) = command.split(before), let next = command[word] {
            command = next
            before = rest
            isRoot = false
        }
        let flags = command.flags.entries.filter { $0.section != HelpEntry.foreign }
        func entry(_ name: String) -> HelpEntry? {
            flags.first { $0.spellings.contains { $0.lowercased() == name.lowercased() } }
        }
        let dashes = current.hasPrefix("--") ? "--" : "-"
        if let flag = FlagReader.flag(current), flag.value != nil {
            let values = entry(flag.name).map { $0.isSwitch ? ["true", "false"] : $0.choices }
            candidates = (values ?? []).map { ("\(dashes)\(flag.name)=\($0)", "") }
        } else if current.hasPrefix("-") {
            for flag in flags {
                let help = String(flag.help.split(separator: ". ").first ?? "")
                // One spelling per flag lets the shell complete a prefix that two spellings share.
                let name = flag.spellings.first { Completion.matches(dashes + $0, current) }
                if let name { candidates.append((dashes + name, help)) }
            }
            candidates += (commonFlags + ["options", "help"]).map { (dashes + $0, "") }
        } else if let flag = before.last.flatMap(FlagReader.flag), flag.value == nil,
            entry(flag.name)?.isSwitch != true
        {
            candidates = (entry(flag.name)?.choices ?? []).map { ($0, "") }
        } else if command.split(before).word == nil {
            candidates = command.commands.map { ($0.name, $0.summary) }
            if isRoot { candidates.append(("help", "Show the help of a command.")) }
        }
        candidates.removeAll { !Completion.matches($0.word, current) }
    }

    private static func matches(_ word: String, _ prefix: String) -> Bool {
        word.lowercased().hasPrefix(prefix.lowercased())
    }
}
