using DistDb.Data.Core;

namespace DistDb.Tests.Unit.Data;

/// <summary>The rules that SQLite cannot show, because it neither loses transactions nor sends them.</summary>
public sealed class SqlSessionTests
{
    private SqlSession _session = new(SessionSettings.None);

    [Theory]
    [InlineData("BEGIN", "DELETE FROM t; PRAGMA query_only; BEGIN", "ReportLoss ReportLoss Begin")]
    [InlineData("BEGIN", "BEGIN; BEGIN", "ReportLoss Begin")]
    [InlineData("BEGIN", "ROLLBACK; DELETE FROM t; ROLLBACK", "RollBack Send Refuse")]
    [InlineData("BEGIN", "COMMIT; DELETE FROM t; ROLLBACK", "ReportLoss ReportLoss RollBack")]
    [InlineData("BEGIN", "COMMIT; COMMIT; ROLLBACK; ROLLBACK", "ReportLoss Refuse RollBack Refuse", true)]
    [InlineData("BEGIN; SAVEPOINT a", "ROLLBACK TO a; RELEASE a; DELETE FROM t", "ReportLoss ReportLoss ReportLoss", true)]
    [InlineData("SAVEPOINT a", "ROLLBACK TO a; RELEASE a; DELETE FROM t", "ReportLoss ReportLoss Send", true)]
    public void Statements_of_a_lost_transaction_fail_until_the_client_has_ended_it(
        string before,
        string after,
        string steps,
        bool isHrana = false
    )
    {
        _session = new(SessionSettings.None) { CommitEndsLoss = isHrana };
        Run(before);

        _session.Lose(isReported: false);

        Run(after).Should().Be(steps);
    }

    [Fact]
    public void Settings_and_the_first_savepoint_wait_for_a_write()
    {
        Run("PRAGMA defer_foreign_keys = 1; SAVEPOINT a; PRAGMA legacy_alter_table = 1; PRAGMA legacy_alter_table = 0; SELECT 1");

        _session.Preamble.Should().Equal("PRAGMA defer_foreign_keys = ON", "SAVEPOINT \"a\"", "PRAGMA legacy_alter_table = OFF");
        _session.MayFollow(new("SELECT 2")).Should().BeTrue();
        _session.MayFollow(new("DELETE FROM t")).Should().BeFalse();
        _session.PreambleSent();
        _session.MayFollow(new("DELETE FROM t")).Should().BeTrue();
    }

    [Theory]
    [InlineData("PRAGMA defer_foreign_keys = ON", "defer_foreign_keys")]
    [InlineData("BEGIN; DELETE FROM t; PRAGMA defer_foreign_keys = ON", null)]
    [InlineData("BEGIN; PRAGMA foreign_keys = OFF; PRAGMA defer_foreign_keys = ON", "foreign_keys")]
    public void Setting_is_unused_only_if_it_would_outlast_the_transaction(string script, string? unused)
    {
        Run(script);

        (_session.UnusedSetting?.Name).Should().Be(unused);
    }

    [Theory]
    [InlineData("", "BEGIN; SELECT 1; DELETE FROM t; COMMIT; DELETE FROM t", 2)]
    [InlineData("", "BEGIN; PRAGMA defer_foreign_keys = ON; DELETE FROM t; END", 2)]
    [InlineData("", "BEGIN; PRAGMA legacy_alter_table = ON; DELETE FROM t; COMMIT", null)]
    [InlineData("", "BEGIN; SELECT 1; COMMIT", null)]
    [InlineData("", "BEGIN READONLY; DELETE FROM t; COMMIT", null)]
    [InlineData("", "BEGIN; SAVEPOINT a; DELETE FROM t; COMMIT", null)]
    [InlineData("", "BEGIN; DELETE FROM t; ROLLBACK", null)]
    [InlineData("", "BEGIN; DELETE FROM t", null)]
    [InlineData("BEGIN", "BEGIN; DELETE FROM t; COMMIT", null)]
    [InlineData("PRAGMA query_only = ON", "BEGIN; DELETE FROM t; COMMIT", null)]
    public void Transaction_is_one_write_only_if_that_has_the_same_effect(string before, string script, int? count)
    {
        Run(before);

        _session.FindWholeTransaction(Split(script)).Should().Be(count);
    }

    private static IEnumerable<StatementShape> Split(string script) =>
        StatementSplitter.Split(script).Select(statement => new StatementShape(statement.Text));

    /// <summary>Runs a script in which each step succeeds, and returns the names of the steps.</summary>
    private string Run(string script) => string.Join(' ', Split(script).Select(statement => Run(statement).GetType().Name));

    private SessionStep Run(StatementShape statement)
    {
        var step = _session.Next(statement);
        switch (step)
        {
            case SessionStep.Begin begin:
                _session.Began(begin);
                break;
            case SessionStep.Send:
                _session.Executed(statement);
                break;
            case SessionStep.Commit or SessionStep.RollBack:
                _session.Ended();
                break;
        }

        return step;
    }
}
