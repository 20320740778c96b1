using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Sessions;
using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Monitoring;

namespace DistDb.Node.Api.Monitoring;

/// <summary>
/// <c>GET /activity</c> lists the running statements and open transactions of the cluster, and <c>DELETE /activity/{id}</c> cancels one.
/// They take no place among the limited requests, so they also work on an overloaded node.
/// </summary>
internal static class ActivityEndpoints
{
    public static void Map(IEndpointRouteBuilder routes)
    {
        routes.MapGet("/activity", ListAsync).Needs(TokenRole.Read);
        routes.MapDelete("/activity/{id}", CancelAsync).Needs(TokenRole.Read).IsAudited();
    }

    private static async Task<IResult> ListAsync(HttpContext context, ClusterNode node, ClusterPoll poll) =>
        Results.Json(await ReadAsync(context, node, poll).ConfigureAwait(false), ApiJsonContext.Default.ActivityAnswer);

    private static async Task<ActivityAnswer> ReadAsync(HttpContext context, ClusterNode node, ClusterPoll poll)
    {
        if (ClusterPoll.IsLocal(context))
        {
            return new(ListOwn(context, node), []);
        }

        var (answers, missing) = await poll.GetAsync(context, "/activity", ApiJsonContext.Default.ActivityAnswer).ConfigureAwait(false);
        answers.Add((node.Id.Value, new(ListOwn(context, node), [])));
        var isOwn = answers
            .SelectMany(answer => answer.Answer.Activity, (answer, item) => (answer.Node, Item: item))
            .ToLookup(entry => entry.Item.Node == entry.Node, entry => entry.Item);
        return new(ActivityItem.Merge(isOwn[true], isOwn[false]), missing);
    }

    private static List<ActivityItem> ListOwn(HttpContext context, ClusterNode node)
    {
        var access = ClientAccess.Of(context);
        return node.Activity.List().FindAll(item => access.Role == TokenRole.Admin || item.TokenId == access.Token?.Id);
    }

    private static async Task CancelAsync(string id, HttpContext context, ClusterNode node, ClusterPoll poll, StreamOwnerProxy proxy)
    {
        var item = ActivityId.NodeOf(id) is null
            ? null
            : (await ReadAsync(context, node, poll).ConfigureAwait(false)).Activity.FirstOrDefault(item => item.Id == id);
        if (item is null)
        {
            throw new RequestRejectedException(
                FailureCode.NoSuchActivity,
                "No running statement or open transaction has this id; it may have ended. Nothing was done; GET /activity lists "
                    + "the current ones."
            );
        }

        // Only the leader can tell whether a write will be in the log.
        var owner = ActivityId.IsOfWrite(id) ? node.Leader ?? node.Id : new NodeId(item.Node);
        if (owner != node.Id && !ClusterPoll.IsLocal(context) && item.State != ActivityItem.Committing)
        {
            ClusterPoll.MakeLocal(context);
            if (await proxy.ForwardAsync(context, owner, ReadOnlyMemory<byte>.Empty).ConfigureAwait(false) is not null)
            {
                throw new RequestRejectedException(
                    FailureCode.NotReady,
                    $"Node {owner}, which has {id}, did not respond. Check with GET /activity whether it has ended, and try again."
                );
            }

            return;
        }

        _ = ClientAccess.Of(context).BeginChange();
        context.Response.StatusCode = node.Activity.Cancel(id)
            ? StatusCodes.Status204NoContent
            : throw new RequestRejectedException(
                FailureCode.Conflict,
                item.State == ActivityItem.Waiting && item.BlockedBy is null
                    ? $"{id} was not cancelled, because it waits for {item.WaitsFor}. It ends at its time limit; or try again."
                    : $"{id} was not cancelled: it is on its way to the leader, is being committed, or has ended. "
                        + "Try again while GET /activity lists it."
            );
    }
}

/// <summary>The response of <c>GET /activity</c>.</summary>
/// <param name="Activity">The oldest first.</param>
/// <param name="Missing">The nodes that did not respond.</param>
internal sealed record ActivityAnswer(IReadOnlyList<ActivityItem> Activity, IReadOnlyList<MissingNode> Missing);
