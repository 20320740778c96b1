using System.Diagnostics.CodeAnalysis;

namespace DistDb.Node.Commands;

/// <summary>
/// A database name: 1 to 64 ASCII letters, digits, <c>_</c> and <c>-</c>, not beginning with <c>-</c>. Names are case-insensitive and
/// stored in lower case, because they are used as file names and some file systems ignore case: <c>MyDb</c> is <c>mydb</c>. Equal names
/// refer to the same database.
/// </summary>
internal sealed record DatabaseName
{
    /// <summary>
    /// Maximum length of a name, in characters. With any suffix it stays well below the limit of 255 bytes of common file systems.
    /// </summary>
    public const int LengthMax = 64;

    /// <summary>The rules for names, for error messages.</summary>
    public const string Rule =
        "a database name has 1 to 64 characters: letters (a to z, A to Z), digits, \"_\" and \"-\", but no \"-\" at the beginning";

    /// <summary>The file, and the lane, of what belongs to no database: their list, tokens, members and settings.</summary>
    public const string Cluster = InternalPrefix + "_cluster";

    private const string InternalPrefix = "_distdb";
    private const string StagingPrefix = InternalPrefix + "_staging_";
    private const string CopyPrefix = StagingPrefix + "copy_";

    private DatabaseName(string value) => Value = value;

    /// <summary>The default database, which always exists.</summary>
    public static DatabaseName Main { get; } = new("main");

    /// <summary>The built-in database with the query history. Only the cluster writes to it.</summary>
    public static DatabaseName HistoryQuery { get; } = new("history_query");

    /// <summary>An empty staging database that exists until a new cluster has restored its backup (docs/design/backups.md).</summary>
    public static string RestoreMarker { get; } = StagingOf(Guid.Empty);

    /// <summary>The name in lower case; safe as a file name.</summary>
    public string Value { get; }

    public static bool TryParse(string text, [NotNullWhen(true)] out DatabaseName? name)
    {
        name =
            text.Length is > 0 and <= LengthMax && text[0] != '-' && text.All(c => char.IsAsciiLetterOrDigit(c) || c is '_' or '-')
                ? new(text.ToLowerInvariant())
                : null;
        return name is not null;
    }

    /// <summary>Whether the name belongs to an internal database, which is hidden from clients.</summary>
    public bool IsInternal => Value.StartsWith(InternalPrefix, StringComparison.Ordinal);

    /// <summary>The name of a staging database, which holds an uploaded file until it is loaded.</summary>
    /// <param name="number">A unique id for the file.</param>
    /// <param name="isCopy">Whether the file is the copy of a template.</param>
    public static string StagingOf(Guid number, bool isCopy = false) => $"{(isCopy ? CopyPrefix : StagingPrefix)}{number:n}";

    public static bool IsStagingOfCopy(string name) => name.StartsWith(CopyPrefix, StringComparison.Ordinal);

    /// <summary>Whether a name was created by <see cref="StagingOf"/>.</summary>
    public static bool IsStaging(string name) => name.StartsWith(StagingPrefix, StringComparison.Ordinal);

    /// <summary>Why the content of this database cannot be replaced, or null.</summary>
    public Failure? RefusalToReplace() => Reserved("replace") ?? Unstorable();

    /// <summary>Why this database cannot be a template, or null.</summary>
    public Failure? RefusalToCopy() => Reserved("copy");

    /// <summary>
    /// Why a database with this name cannot be created, or null. Does not check whether it already exists, except for <c>main</c>.
    /// </summary>
    /// <param name="ifNotExists">Whether an existing database is accepted.</param>
    public Failure? RefusalToCreate(bool ifNotExists) =>
        this == Main
            ? ifNotExists
                ? null
                : new(FailureCode.Conflict, "The database \"main\" always exists. Nothing was done; choose another name.")
            : Reserved("create") ?? Unstorable();

    /// <summary>Why a database with this name cannot be dropped, or null. Does not check whether it exists.</summary>
    public Failure? RefusalToDrop() =>
        this == Main
            ? new(FailureCode.Forbidden, "The database \"main\" cannot be dropped. Nothing was done; drop its tables instead.")
            : Reserved("drop");

    public override string ToString() => Value;

    /// <summary>Windows takes these files for devices, whatever their extension is. Any cluster may get a Windows node later.</summary>
    private Failure? Unstorable() =>
        Value is "con" or "prn" or "aux" or "nul" || (Value is [.. "com" or "lpt", >= '0' and <= '9'])
            ? new(
                FailureCode.Forbidden,
                $"The name \"{Value}\" is reserved, because Windows cannot store such a file: con, prn, aux, nul, com0 to com9 and lpt0 to "
                    + "lpt9 are devices. Nothing was done; choose another name."
            )
            : null;

    private Failure? Reserved(string verb) =>
        this == HistoryQuery || IsInternal
            ? new(
                FailureCode.Forbidden,
                $"The name \"{Value}\" is reserved, as are \"{HistoryQuery}\" and all names that begin with "
                    + $"\"{InternalPrefix}\"; you cannot {verb} such a database. Nothing was done; choose another name."
            )
            : null;
}
