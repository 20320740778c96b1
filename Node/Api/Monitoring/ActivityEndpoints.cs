using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Sessions;
using DistDb.Node.Api.Status;
using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Monitoring;
using DistDb.Node.Commands;
using DistDb.Node.Raft;

namespace DistDb.Node.Api.Monitoring;

/// <summary>
/// <c>GET /activity</c> lists the running statements and open transactions of the cluster, and <c>DELETE /activity/{id}</c> cancels one.
/// They take no place among the limited requests, so they also work on an overloaded node.
/// </summary>
internal static class ActivityEndpoints
{
    public static void Map(IEndpointRouteBuilder routes)
    {
        routes.MapGet("/activity", ListAsync).Accepts("local").Needs(TokenRole.Read);
        routes.MapDelete("/activity/{id}", CancelAsync).Accepts("local").Needs(TokenRole.Read).IsAudited();
    }

    private static async Task<IResult> ListAsync(HttpContext context, ClusterTopology topology, NodeActivity activity, ClusterPoll poll) =>
        Results.Json(await ReadAsync(context, topology, activity, poll), ApiJsonContext.Default.ActivityAnswer);

    private static async Task<ActivityAnswer> ReadAsync(
        HttpContext context,
        ClusterTopology topology,
        NodeActivity activity,
        ClusterPoll poll
    )
    {
        if (ClusterPoll.IsLocal(context))
        {
            return new(ListOwn(context, activity), []);
        }

        var (answers, missing) = await poll.GetAsync(context, "/activity", ApiJsonContext.Default.ActivityAnswer);
        answers.Add((topology.Self.Value, new(ListOwn(context, activity), [])));
        var isOwn = answers
            .SelectMany(answer => answer.Answer.Activity, (answer, item) => (answer.Node, Item: item))
            .ToLookup(entry => entry.Item.Node == entry.Node, entry => entry.Item);
        return new(ActivityItem.Merge(isOwn[true], isOwn[false]), missing);
    }

    private static List<ActivityItem> ListOwn(HttpContext context, NodeActivity activity)
    {
        var access = ClientAccess.Of(context);
        return activity.List().FindAll(item => access.Role == TokenRole.Admin || item.TokenId == access.Token?.Id);
    }

    private static async Task CancelAsync(
        string id,
        HttpContext context,
        ClusterTopology topology,
        NodeActivity activity,
        ClusterPoll poll,
        NodeProxy proxy
    )
    {
        var item = ActivityId.NodeOf(id) is null
            ? null
            : (await ReadAsync(context, topology, activity, poll)).Activity.FirstOrDefault(item => item.Id == id);
        if (item is null)
        {
            throw new RequestRejectedException(
                FailureCode.NoSuchActivity,
                "No running statement or open transaction has this id; it may have ended. Nothing was done; GET /activity lists "
                    + "the current ones."
            );
        }

        // Only the leader can tell whether a write will be in the log.
        var owner = ActivityId.IsOfWrite(id) ? topology.Leader ?? topology.Self : new NodeId(item.Node);
        if (owner != topology.Self && !ClusterPoll.IsLocal(context) && item.State != ActivityItem.Committing)
        {
            ClusterPoll.MakeLocal(context);
            if (await proxy.ForwardAsync(context, owner, ReadOnlyMemory<byte>.Empty) is not null)
            {
                throw new RequestRejectedException(
                    FailureCode.NotReady,
                    $"Node {owner}, which has {id}, did not respond. Check with GET /activity whether it has ended, and try again."
                );
            }

            return;
        }

        _ = ClientAccess.Of(context).BeginChange();
        context.Response.StatusCode = activity.Cancel(id)
            ? StatusCodes.Status204NoContent
            : throw new RequestRejectedException(
                FailureCode.Conflict,
                item.State == ActivityItem.Waiting && item.BlockedBy is null
                    ? $"{id} was not cancelled, because it waits for {item.WaitsFor}. Try again, or wait until it reaches its time limit."
                    : $"{id} was not cancelled: it is on its way to the leader, is being committed, or has ended. "
                        + "Try again while GET /activity lists it."
            );
    }
}

/// <summary>The response of <c>GET /activity</c>.</summary>
/// <param name="Activity">The oldest first.</param>
internal sealed record ActivityAnswer(IReadOnlyList<ActivityItem> Activity, IReadOnlyList<MissingNode> Missing);
