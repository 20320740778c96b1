using DistDb.Node.Database.Files;

namespace DistDb.Node.Storage;

/// <summary>Recognizes the folders of builds before 0.3. Their logs cannot be read, but their databases can be imported.</summary>
internal static class OldDataFolder
{
    /// <summary>Reads the log's header, and changes nothing.</summary>
    /// <exception cref="RaftStorageException">The folder is that old.</exception>
    public static void Refuse(NodeFolder folder)
    {
        if (!File.Exists(folder.RaftLogPath) || !IsOld(folder.RaftLogPath))
        {
            return;
        }

        var commands = DatabaseFile
            .FindUserDatabases(folder.DatabasesPath)
            .Select(name => $"\n  distdb import {name} '{folder.DatabasePath(name).Replace("'", @"'\''", StringComparison.Ordinal)}'");
        throw new RaftStorageException(
            $"The folder {folder.Path} is from a version of DistDb before 0.3, whose log this version cannot read. Nothing was changed. "
                + "If this node crashed or was behind, first start and stop the cluster once with that version. Then start a cluster with "
                + $"another folder (--data), create the tokens again, and import the databases:{string.Concat(commands)}"
        );
    }

    /// <summary>The first two formats were SQLite databases.</summary>
    private static bool IsOld(string log) => DatabaseFile.HasSignature(log) || LogHeader.FindFormat(log) < LogHeader.OldestFormat;
}
