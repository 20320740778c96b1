using System.Text.RegularExpressions;
using DistDb.Data.Core;

namespace DistDb.Tools.Migrate;

/// <summary>
/// Finds the statements that a file applies. Some tools keep the opposite statements in the same file, behind a comment. To SQLite, that is
/// one script, which creates a table and then drops it.
/// </summary>
internal static partial class MigrationSections
{
    /// <summary>Drizzle ends a statement here, also without a semicolon.</summary>
    public const string Breakpoint = "--> statement-breakpoint";

    private enum Section
    {
        /// <summary>Before the first marker; the whole of a plain file.</summary>
        None,
        Up,
        Down,
    }

    /// <summary>Whether a file was written for dbmate or goose.</summary>
    public static bool HasMarkers(string text) => LineEnd().Split(text).Any(Marker().IsMatch);

    /// <summary>Returns the statements of the "up" sections of dbmate and goose, or all of a file without sections.</summary>
    /// <param name="refuse">Creates the error for a line, from 1, and a reason.</param>
    public static List<ScriptStatement> ReadUp(string text, Func<int, string, Exception> refuse)
    {
        var (splitter, section) = (new StatementSplitter(), Section.None);
        List<ScriptStatement> statements = [];
        int? suspect = null;
        var hasUp = false;
        foreach (var (index, line) in LineEnd().Split(text).Index())
        {
            var marker = Marker().Match(line).Groups["name"].Value.ToUpperInvariant();
            if (marker is "UP" or "DOWN" or "STATEMENTEND")
            {
                EndStatement();
            }

            section = (marker, section) switch
            {
                ("UP", Section.None) when statements is [var first, ..] => throw refuse(
                    first.Line,
                    "This statement is before the \"up\" section. Move it there."
                ),
                ("UP", _) => Section.Up,
                ("DOWN", Section.None) => throw refuse(
                    index + 1,
                    "This \"down\" section does not follow an \"up\" section. Begin the file with the \"up\" comment."
                ),
                ("DOWN", _) => Section.Down,
                ("" or "STATEMENTBEGIN" or "STATEMENTEND" or "NO TRANSACTION", _) or (_, Section.Down) => section,
                _ => throw refuse(index + 1, "This annotation is not supported. Remove it, and write the equivalent in plain SQL."),
            };
            var mayEnd = section == Section.None && (hasUp || statements.Count > 0 || splitter.HasBegun);
            suspect ??= mayEnd && ForeignDown().IsMatch(line) ? index + 1 : null;
            hasUp |= ForeignUp().IsMatch(line);

            // The splitter gets each line break, because it counts the lines.
            foreach (var (position, part) in (section == Section.Down ? "\n" : line).Split(Breakpoint).Index())
            {
                if (position > 0)
                {
                    EndStatement();
                }

                statements.AddRange(splitter.AddLine(part));
            }
        }

        EndStatement();
        return section == Section.None && statements is [.., var last] && last.Line > suspect
            ? throw refuse(
                suspect.Value,
                "This comment seems to begin another tool's \"down\" section. If it does, remove that section, which would "
                    + "otherwise be executed. If it does not, reword the comment."
            )
            : statements;

        void EndStatement() => statements.AddRange(splitter.End() is { } rest ? [rest] : []);
    }

    [GeneratedRegex(@"(?<=\n|\r(?!\n))")]
    private static partial Regex LineEnd();

    [GeneratedRegex(@"^\s*--\s*(migrate:(?<name>up|down)\b|\+goose\s+(?<name>.*\S))", RegexOptions.IgnoreCase)]
    private static partial Regex Marker();

    [GeneratedRegex(@"^\s*--\W*([a-z]+\W+)?ups?\b", RegexOptions.IgnoreCase)]
    private static partial Regex ForeignUp();

    /// <summary>The markers of sql-migrate, node-sqlite, MyBatis, Play and tern, and similar ones.</summary>
    [GeneratedRegex(@"^\s*--(\W*(migrat\w+\W+)?(downs?|undo|rollback)\b|\W*[a-z]+\W+down\W*$|.*\bdrop below\b)", RegexOptions.IgnoreCase)]
    private static partial Regex ForeignDown();
}
