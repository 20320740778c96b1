using DistDb.Data;

namespace DistDb.Tools.Migrate;

/// <summary>A statement, and the file for which it runs.</summary>
internal sealed record MigrationStep(MigrationFile File, MigrationStatement Statement)
{
    /// <summary>The file, with the line if the statement has one.</summary>
    public string Place => Statement.Line is { } line ? FormattableString.Invariant($"{File.Record.Name}:{line}") : File.Record.Name;

    /// <summary>Prepares the execution of steps in the connection's transaction, if it has one.</summary>
    public static Execution Begin(DistDbConnection connection, IEnumerable<MigrationStep> steps) =>
        Execution.Begin(connection, connection.Transaction, [.. steps.Select(step => step.Statement.Statement)], connection.DefaultTimeout);

    /// <summary>Adds the place of the failed statement to an error. An error of the whole request belongs to the first file.</summary>
    public static MigrationException Explain(DistDbException failure, List<MigrationStep> steps) =>
        failure.Statement is { } index && index < steps.Count
            ? steps[index].Explain(failure)
            : new($"{steps[0].File.Record.Name}: {ApiAdvice.ForTools(failure)}", failure);

    /// <summary>Adds the place of this step to its error.</summary>
    public MigrationException Explain(DistDbException failure)
    {
        failure.Advice ??= NameCheck.FindAdvice(failure, Statement.Text);
        return new($"{Place}: {ApiAdvice.ForTools(failure)}", failure);
    }
}
