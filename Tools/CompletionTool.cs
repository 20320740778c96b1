using System.CommandLine;

namespace DistDb.Tools;

/// <summary>
/// <c>distdb completion</c>: prints a shell's completion script, which gets its suggestions from the command-line parser.
/// </summary>
internal static class CompletionTool
{
    private const string Bash = """
        # Completion of distdb's commands and options in bash. To install: distdb completion bash > ~/.local/share/bash-completion/completions/distdb
        _distdb() {
          local word="${COMP_WORDS[COMP_CWORD]}" line
          COMPREPLY=()
          while IFS= read -r line; do
            [[ -n $line && $line == "$word"* ]] && COMPREPLY+=("$line")
          done < <("${COMP_WORDS[0]}" "[suggest:$COMP_POINT]" "$COMP_LINE" 2>/dev/null)
          # Without suggestions, such as after an option with a file, complete file names.
          ((${#COMPREPLY[@]})) || compopt -o default 2>/dev/null
        }
        complete -F _distdb distdb
        """;

    private const string Zsh = """
        #compdef distdb
        # Completion of distdb's commands and options in zsh. To install: distdb completion zsh > "${fpath[1]}/_distdb"
        _distdb() {
          local -a suggestions
          suggestions=("${(@f)$("${words[1]}" "[suggest:$CURSOR]" "$BUFFER" 2>/dev/null)}")
          # Without suggestions, such as after an option with a file, complete file names.
          compadd -- ${suggestions:#} || _files
        }
        if [[ $zsh_eval_context[-1] == loadautofunc ]]; then _distdb "$@"; else compdef _distdb distdb; fi
        """;

    private const string Fish = """
        # Completion of distdb's commands and options in fish. To install: distdb completion fish > ~/.config/fish/completions/distdb.fish
        function __distdb_suggest
          set -l line (commandline -cp)
          set -l words (commandline -opc)
          $words[1] "[suggest:"(string length -- "$line")"]" "$line" 2>/dev/null
        end
        complete -c distdb -a '(__distdb_suggest)'
        """;

    private const string PowerShell = """
        # Completion of distdb's commands and options in PowerShell. To install: distdb completion powershell >> $PROFILE
        Register-ArgumentCompleter -Native -CommandName distdb -ScriptBlock {
          param($word, $tree, $position)
          & $tree.CommandElements[0].Value "[suggest:$position]" "$tree" 2>$null | Where-Object { $_ -like "$word*" } |
            ForEach-Object { [System.Management.Automation.CompletionResult]::new($_) }
        }
        """;

    private static readonly Dictionary<string, string> _scripts = new()
    {
        ["bash"] = Bash,
        ["zsh"] = Zsh,
        ["fish"] = Fish,
        ["powershell"] = PowerShell,
    };

    public static Command Create()
    {
        var shell = new Argument<string>("shell") { Description = "The shell" };
        shell.AcceptOnlyFromAmong([.. _scripts.Keys]);
        var command = new Command(
            "completion",
            """
            Print a completion script for a shell

            Examples:
              source <(distdb completion bash)
              distdb completion bash > ~/.local/share/bash-completion/completions/distdb
              distdb completion zsh > "${fpath[1]}/_distdb"
            """
        )
        {
            shell,
        };
        command.SetTool(
            async (parsed, cancellation) =>
            {
                await parsed.InvocationConfiguration.Output.WriteLineAsync(_scripts[parsed.GetValue(shell)!].AsMemory(), cancellation);
                return ExitCode.Success;
            }
        );
        return command;
    }
}
