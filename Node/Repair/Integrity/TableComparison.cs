using DistDb.Node.Database.Comparison;
using DistDb.Node.Raft;

namespace DistDb.Node.Repair.Integrity;

/// <summary>Finds the tables in which the replicas of a database differ.</summary>
/// <param name="reference">The node that the others are compared with.</param>
/// <param name="tables">The digests of the reference and of the other nodes.</param>
internal sealed class TableComparison(string database, NodeId reference, IReadOnlyDictionary<NodeId, IReadOnlyList<TableDigest>> tables)
{
    private readonly SortedDictionary<NodeId, Dictionary<string, TableDigest>> _tables = new(
        tables.ToDictionary(node => node.Key, node => node.Value.DistinctBy(t => t.Name).ToDictionary(t => t.Name))
    );

    /// <summary>The first tables that differ.</summary>
    public IEnumerable<TableDifference> FindDifferences() =>
        _tables
            .Values.SelectMany(node => node.Keys)
            .Distinct()
            .Order(StringComparer.Ordinal)
            .Select(table => (Table: table, Nodes: _tables.Keys.Where(n => !Equals(Find(n, table), Find(reference, table))).ToList()))
            .Where(found => found.Nodes.Count > 0)
            .Take(VerificationResult.DifferencesMax)
            .Select(found => new TableDifference(
                database,
                found.Table,
                found.Nodes,
                string.Join("; ", found.Nodes.Select(node => Describe(node, Find(node, found.Table), Find(reference, found.Table))))
            ));

    private TableDigest? Find(NodeId node, string table) => _tables[node].GetValueOrDefault(table);

    private string Describe(NodeId node, TableDigest? actual, TableDigest? expected) =>
        (actual, expected) switch
        {
            (null, _) => $"node {node} does not have it",
            (_, null) => $"only node {node} has it",
            ({ IsDamaged: true }, _) => $"node {node} cannot read it completely",
            (_, { IsDamaged: true }) => $"node {reference} cannot read it completely",
            _ when actual.RowCount != expected.RowCount =>
                $"{actual.RowCount} rows on node {node}, {expected.RowCount} on node {reference}",
            _ => $"different values on node {node} than on node {reference}",
        };
}
