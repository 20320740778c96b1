namespace DistDb.Bench.Applications;

/// <summary>Where the node is that an application with DistDb.Sqlite uses.</summary>
internal enum Placement
{
    /// <summary>All nodes are a round trip away.</summary>
    Remote,

    /// <summary>A follower runs on the application's machine.</summary>
    Sidecar,

    /// <summary>A follower runs in the application.</summary>
    Follower,

    /// <summary>The leader runs in the application.</summary>
    Leader,
}
