// An ordinary web service with a SQLite file. It has no reference to DistDb; docs/tutorials/existing-application.md replicates it.
using Dapper;
using Microsoft.Data.Sqlite;

const string Database = "Data Source=notes.db";
using (var connection = new SqliteConnection(Database))
{
    connection.Execute("CREATE TABLE IF NOT EXISTS notes (id INTEGER PRIMARY KEY, text TEXT)");
}

var app = WebApplication.Create(args);
app.MapGet("/", () =>
{
    using var connection = new SqliteConnection(Database);
    return string.Join(", ", connection.Query<string>("SELECT text FROM notes ORDER BY id")) + "\n";
});
app.MapPost("/{text}", (string text) =>
{
    using var connection = new SqliteConnection(Database);
    connection.Execute("INSERT INTO notes (text) VALUES (@text)", new { text });
});
app.Run();
