namespace DistDb.Tests.Checkers.Linearizability;

/// <summary>
/// A set of configurations without redundant ones. If two configurations differ only in which operations of unknown outcome have taken
/// effect, and one used a subset of the other's, the other is redundant: such operations never have to take effect.
/// </summary>
/// <param name="optional">Bit mask of the slots with operations of unknown outcome.</param>
internal sealed class ConfigurationSet<TState>(ulong optional)
    where TState : notnull
{
    private readonly Dictionary<(TState State, ulong Required), List<ulong>> _used = [];

    public bool IsEmpty => _used.Count == 0;

    public IEnumerable<Configuration<TState>> All =>
        _used.SelectMany(group => group.Value.Select(used => new Configuration<TState>(group.Key.State, group.Key.Required | used)));

    /// <summary>Adds a configuration; returns false if it is redundant.</summary>
    public bool Add(Configuration<TState> configuration)
    {
        var key = (configuration.State, configuration.Linearized & ~optional);
        var used = configuration.Linearized & optional;
        if (!_used.TryGetValue(key, out var others))
        {
            _used.Add(key, [used]);
            return true;
        }

        if (others.Exists(other => (other & ~used) == 0))
        {
            return false;
        }

        others.RemoveAll(other => (used & ~other) == 0);
        others.Add(used);
        return true;
    }

    /// <summary>Whether the configuration was added and has not been replaced by a better one.</summary>
    public bool Contains(Configuration<TState> configuration) =>
        _used.TryGetValue((configuration.State, configuration.Linearized & ~optional), out var others)
        && others.Contains(configuration.Linearized & optional);
}
