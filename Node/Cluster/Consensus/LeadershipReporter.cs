using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Raft;

namespace DistDb.Node.Cluster.Consensus;

/// <summary>Logs and counts elections and leader changes. Used by the Raft loop only.</summary>
internal sealed partial class LeadershipReporter(NodeInstruments instruments, ILogger logger)
{
    private Leadership? _known;
    private Leadership? _logged;

    public void Report(Leadership leadership)
    {
        if (leadership.Role == Role.Candidate && (_known is not { Role: Role.Candidate } known || known.Term != leadership.Term))
        {
            instruments.ElectionBegun();
            LogElection(leadership.Term);
        }

        _known = leadership;
        if (leadership.Leader != _logged?.Leader && leadership.Leader is { } leader)
        {
            _logged = leadership;
            instruments.LeaderChanged();
            LogLeader(leader, leadership.Term);
        }
    }

    [LoggerMessage(EventId = 415, Level = LogLevel.Debug, Message = "This node is a candidate in term {Term}.")]
    private partial void LogElection(Term term);

    [LoggerMessage(EventId = 401, Level = LogLevel.Information, Message = "Node {Leader} is the leader in term {Term}.")]
    private partial void LogLeader(NodeId leader, Term term);
}
