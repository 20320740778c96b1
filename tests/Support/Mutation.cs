namespace DistDb.Tests.Support;

/// <summary>Damages binary messages for fuzzing.</summary>
internal static class Mutation
{
    /// <summary>Returns a copy in which one to three bytes are changed, inserted or removed.</summary>
    public static byte[] Of(byte[] bytes, Random random)
    {
        List<byte> changed = [.. bytes];
        for (var count = random.Next(1, 4); count > 0 && changed.Count > 0; count--)
        {
            var (at, value) = (random.Next(changed.Count), (byte)(random.Next(3) == 0 ? random.Next(256) : random.Next(-2, 13)));
            switch (random.Next(6))
            {
                case 0:
                    changed.Insert(at, value);
                    break;
                case 1:
                    changed.RemoveAt(at);
                    break;
                default:
                    changed[at] = value;
                    break;
            }
        }

        return [.. changed];
    }
}
