namespace DistDb.Data;

/// <summary>Finds the parameters of a command in constant time, while its statements are bound in order.</summary>
internal sealed class ParameterLookup
{
    private readonly Dictionary<string, DistDbParameter> _byName = new(StringComparer.Ordinal);
    private readonly IReadOnlyList<DistDbParameter> _inOrder;
    private int _next;

    public ParameterLookup(IReadOnlyList<DistDbParameter> parameters)
    {
        List<DistDbParameter> unnamed = [];
        foreach (var parameter in parameters)
        {
            if (parameter.ParameterName.Length == 0)
            {
                unnamed.Add(parameter);
            }
            else
            {
                _byName.TryAdd(parameter.ParameterName, parameter);
            }
        }

        _inOrder = unnamed.Count > 0 ? unnamed : parameters;
    }

    /// <summary>Returns the parameter for a placeholder; null if there is none.</summary>
    /// <param name="name">The name with its prefix; null for <c>?</c>.</param>
    /// <param name="position">The placeholder's position in its statement, from 0.</param>
    public DistDbParameter? Take(string? name, int position) =>
        name switch
        {
            // Positional parameters continue across the statements of a command.
            null => _inOrder.ElementAtOrDefault(_next++),
            ['?', ..] => FindNamed(name) ?? _inOrder.ElementAtOrDefault(position),
            _ => FindNamed(name),
        };

    private DistDbParameter? FindNamed(string name) => _byName.GetValueOrDefault(name) ?? _byName.GetValueOrDefault(name[1..]);
}
