namespace DistDb.Node;

/// <summary>A setting is invalid. The message is a sentence for the user.</summary>
internal sealed class SettingsException(string message) : Exception(message);
