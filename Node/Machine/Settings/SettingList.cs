using System.Collections.Immutable;

namespace DistDb.Node.Machine.Settings;

/// <summary>
/// The list of settings that an options record declares next to its properties. The command-line options, the environment variables, the
/// help, the validation, the start-up banner and the comparison of settings between nodes are all derived from this list, so they cannot
/// disagree with each other.
/// </summary>
/// <param name="All">The settings, in the order of the help.</param>
internal sealed record SettingList<TOptions>(ImmutableArray<Setting<TOptions>> All)
{
    public SettingList()
        : this(ImmutableArray<Setting<TOptions>>.Empty) { }

    /// <summary>Returns the list with another setting. Its default is the property's.</summary>
    /// <param name="option">See <see cref="Setting{TOptions}.Option"/>.</param>
    /// <param name="description">See <see cref="Setting{TOptions}.Description"/>.</param>
    /// <param name="isCommon">See <see cref="Setting{TOptions}.IsCommon"/>.</param>
    public SettingList<TOptions> Add<T>(
        string option,
        SettingGroup group,
        string description,
        SettingValues<T> values,
        Func<TOptions, T> get,
        Func<TOptions, T, TOptions> set,
        bool isCommon = false
    )
        where T : struct =>
        new(
            All.Add(
                new(option, group, description, values.Syntax, isCommon)
                {
                    Format = options => values.Format(get(options)),
                    Describe = options => values.Describe(get(options)),
                    Apply = (options, text) => set(options, values.Read(option, text)),
                    Check = (options, name) => values.Require(name, get(options)),
                }
            )
        );

    /// <summary>Returns the list with the settings of a record inside this one.</summary>
    public SettingList<TOptions> Include<TInner>(
        SettingList<TInner> inner,
        Func<TOptions, TInner> get,
        Func<TOptions, TInner, TOptions> set
    ) =>
        new(
            All.AddRange(
                inner.All.Select(setting => new Setting<TOptions>(
                    setting.Option,
                    setting.Group,
                    setting.Description,
                    setting.Syntax,
                    setting.IsCommon
                )
                {
                    Format = options => setting.Format(get(options)),
                    Describe = options => setting.Describe(get(options)),
                    Apply = (options, text) => set(options, setting.Apply(get(options), text)),
                    Check = (options, name) => setting.Check(get(options), name),
                })
            )
        );
}
