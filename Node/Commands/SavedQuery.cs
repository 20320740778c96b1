namespace DistDb.Node.Commands;

/// <summary>A query that is stored in the cluster for all users of its database.</summary>
/// <param name="Database">The database, as a <see cref="DatabaseName.Value"/>.</param>
/// <param name="Name">Its name, which is unique in the database.</param>
/// <param name="Sql">One or more SQL statements.</param>
internal sealed record SavedQuery(string Database, string Name, string Sql);
