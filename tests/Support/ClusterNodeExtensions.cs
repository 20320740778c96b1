using DistDb.Node.Api.Hrana;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Host;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Requests.Transactions;

namespace DistDb.Tests.Support;

/// <summary>Shortcuts for the requests of most tests.</summary>
internal static class ClusterNodeExtensions
{
    /// <summary>Executes a statement without a limit for the memory of its result.</summary>
    public static Task<StepOutcome> RunAsync(
        this Transaction transaction,
        Statement statement,
        TimeSpan limit,
        CancellationToken cancellationToken
    ) => transaction.RunAsync(statement, limit, new MemoryBudget(long.MaxValue).Open(), cancellationToken);

    public static Task<WriteResult> WriteAsync(
        this ClusterNode node,
        string database,
        IReadOnlyList<Statement> statements,
        bool isTransaction,
        string? idempotencyKey,
        CancellationToken cancellationToken
    ) =>
        node.Writes.WriteAsync(
            new WriteCommand
            {
                Database = database,
                Statements = statements,
                IsTransaction = isTransaction,
                IdempotencyKey = idempotencyKey,
                Client = "127.0.0.1",
            },
            node.Timeouts.Default,
            memory: null,
            cancellationToken
        );

    public static Task<QueryResult> QueryAsync(
        this ClusterNode node,
        string database,
        Statement statement,
        bool isStrong,
        LogIndex minIndex,
        CancellationToken cancellationToken
    ) => node.Reads.QueryAsync(database, statement, new(isStrong, minIndex), new(node.Timeouts.Default), cancellationToken);

    /// <summary>What the node's container gives to libSQL's streams.</summary>
    public static HranaBackend CreateHranaBackend(this ClusterNode node) =>
        new(
            node.Topology,
            node.Timeouts,
            node.Position,
            node.Authority,
            node.Barrier,
            node.Reads,
            node.Recorder,
            node.Writes,
            new(
                node.Topology,
                node.Timeouts,
                node.Position,
                node.Transactions,
                new(node.Topology),
                // A stream keeps its transaction itself, so these are not used.
                store: null!,
                seal: null!,
                runtime: null!
            )
        );
}
