using System.Xml.Linq;
using Microsoft.AspNetCore.DataProtection.Repositories;
using Microsoft.EntityFrameworkCore;

/// <summary>Stores the keys of ASP.NET Core's data protection, which encrypt the login cookies.</summary>
sealed class KeyStore(IServiceScopeFactory scopes) : IXmlRepository
{
    private int _lastId;

    public IReadOnlyCollection<XElement> GetAllElements()
    {
        using var scope = scopes.CreateScope();
        var todos = scope.ServiceProvider.GetRequiredService<Todos>();
        todos.Database.EnsureCreated();
        var keys = todos.Keys.ToList();
        _lastId = keys.Select(key => key.Id).DefaultIfEmpty().Max();
        return [.. keys.Select(key => XElement.Parse(key.Xml))];
    }

    // Instances that start together all find no key, and each creates one. If all were stored, an instance would not know the later ones,
    // and would log their users out. So a new key is dropped if another has been stored since this instance has looked. ASP.NET Core then
    // reads the table again, and uses that one.
    public void StoreElement(XElement element, string friendlyName)
    {
        using var scope = scopes.CreateScope();
        int? id = element.Name == "key" ? _lastId + 1 : null;
        scope
            .ServiceProvider.GetRequiredService<Todos>()
            .Database.ExecuteSql($"INSERT OR IGNORE INTO Keys (Id, Xml) VALUES ({id}, {element.ToString()})");
        if (id is null)
        {
            // A revocation has taken the next id.
            GetAllElements();
        }
    }
}

sealed class Key
{
    public int Id { get; set; }

    public required string Xml { get; set; }
}
