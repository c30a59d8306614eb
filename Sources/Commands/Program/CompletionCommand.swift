import CommandSupport
import Flags

/// `weed completion`: prints the scripts with which shells complete command lines.
///
/// A script asks the program for candidates at every Tab, so it stays valid after an upgrade.
struct CompletionCommand: Runnable {
    static let command = Command(
        "completion", "Print the completion script for bash, zsh or fish.",
        details: """
            The packages install these scripts. Without a package, add `source <(weed completion \
            bash)` to ~/.bashrc, `source <(weed completion zsh)` to ~/.zshrc after compinit, or \
            `weed completion fish | source` to config.fish.
            """,
        commands: [shell("bash", bash), shell("zsh", zsh), shell("fish", fish)])

    /// The first argument with which the scripts ask for candidates.
    static let query = "__complete"

    let script: String

    private static func shell(_ name: String, _ script: String) -> Command {
        Command(name, "Print the script for \(name).") { _ in CompletionCommand(script: script) }
    }

    func run() { Terminal.out(script) }

    /// Prints each candidate for the last word, a tab and its description.
    static func printCandidates(for words: [String]) {
        let completion = Completion(words, of: Weed.command, commonFlags: ["config_dir"])
        // A value such as `interval:<ms>` is a pattern, which the shell would take for a redirection.
        for (word, help) in completion.candidates where !word.contains("<") {
            Terminal.out("\(word)\t\(help)")
        }
    }

    private static let bash = #"""
        _weed() {
            local line=${COMP_LINE:0:COMP_POINT} words word rest
            # COMP_WORDS is also split at = and :, so the line is split anew.
            IFS=$' \t' read -a words <<<"$line"
            [[ $line == *[^\\][[:blank:]] ]] && words+=('')
            local kept=${words[-1]%"$2"}
            COMPREPLY=()
            while IFS=$'\t' read -r word rest; do
                COMPREPLY+=("${word:${#kept}}")
            done < <("${1/#\~/$HOME}" \#(query) "${words[@]:1}" 2>/dev/null)
        }
        complete -o default -F _weed weed
        """#

    private static let zsh = #"""
        #compdef weed
        _weed() {
            local -a found
            found=(${(f)"$(${~words[1]} \#(query) "${(@Q)words[2,CURRENT-1]}" "$PREFIX" 2>/dev/null)"})
            if (( $#found )); then
                found=("${(@)found%$'\t'}")
                found=("${(@)found/$'\t'/:}")
                _describe weed found
            else
                compset -P '-*='
                _files
            fi
        }
        if [[ $funcstack[1] == _weed ]]; then _weed "$@"; else compdef _weed weed; fi
        """#

    private static let fish = #"""
        function __weed_candidates
            set -l words (commandline -opc)
            set -l program (string replace -r '^~' $HOME -- $words[1])
            set -l current (commandline -ct)
            set -e words[1]
            set -g __weed_found ($program \#(query) $words "$current" 2>/dev/null)
            set -q __weed_found[1]
        end
        complete -c weed -f -n __weed_candidates -a '$__weed_found'
        """#
}
