namespace DistDb.Node.Machine.Settings;

/// <summary>A setting is invalid. The message is a sentence for the user.</summary>
internal sealed class SettingsException(string message) : Exception(message);
