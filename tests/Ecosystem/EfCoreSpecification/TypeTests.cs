using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.TestUtilities;
using Microsoft.EntityFrameworkCore.Types;
using Xunit;

namespace DistDb.EfCoreTests;

public sealed class BuiltInTypes(BuiltInTypes.Fixed fixture) : BuiltInDataTypesTestBase<BuiltInTypes.Fixed>(fixture)
{
    public sealed class Fixed : BuiltInDataTypesFixtureBase
    {
        public override bool StrictEquality => false;

        public override bool SupportsAnsi => false;

        public override bool SupportsUnicodeToAnsiConversion => true;

        public override bool SupportsLargeStringComparisons => true;

        public override bool SupportsBinaryKeys => true;

        public override bool SupportsDecimalComparisons => true;

        public override bool PreservesDateTimeKind => false;

        public override DateTime DefaultDateTime => default;

        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public sealed class ConvertToProviderTypes(ConvertToProviderTypes.Fixed fixture)
    : ConvertToProviderTypesTestBase<ConvertToProviderTypes.Fixed>(fixture)
{
    public sealed class Fixed : ConvertToProviderTypesFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;

        public override bool StrictEquality => false;

        public override bool SupportsAnsi => false;

        public override bool SupportsUnicodeToAnsiConversion => true;

        public override bool SupportsLargeStringComparisons => true;

        public override bool SupportsBinaryKeys => true;

        public override bool SupportsDecimalComparisons => true;

        public override bool PreservesDateTimeKind => false;

        public override DateTime DefaultDateTime => default;
    }
}

public sealed class CustomConverters(CustomConverters.Fixed fixture) : CustomConvertersTestBase<CustomConverters.Fixed>(fixture)
{
    public sealed class Fixed : CustomConvertersFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;

        public override bool StrictEquality => false;

        public override bool SupportsAnsi => false;

        public override bool SupportsUnicodeToAnsiConversion => true;

        public override bool SupportsLargeStringComparisons => true;

        public override bool SupportsBinaryKeys => true;

        public override bool SupportsDecimalComparisons => true;

        public override bool PreservesDateTimeKind => false;

        public override DateTime DefaultDateTime => default;
    }
}

public sealed class KeysWithConverters(KeysWithConverters.Fixed fixture) : KeysWithConvertersTestBase<KeysWithConverters.Fixed>(fixture)
{
    public sealed class Fixed : KeysWithConvertersFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;

        public override DbContextOptionsBuilder AddOptions(DbContextOptionsBuilder builder) =>
            base.AddOptions(builder).ConfigureWarnings(w => w.Default(WarningBehavior.Log));
    }
}

public sealed class ValueConvertersEndToEnd(ValueConvertersEndToEnd.Fixed fixture)
    : ValueConvertersEndToEndTestBase<ValueConvertersEndToEnd.Fixed>(fixture)
{
    public sealed class Fixed : ValueConvertersEndToEndFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public sealed class JsonTypes(NonSharedFixture fixture) : JsonTypesRelationalTestBase(fixture)
{
    protected override ITestStoreFactory NonSharedTestStoreFactory => StoreFactory.Instance;
}

public abstract class ValuesFixture<T>(T value, T otherValue) : RelationalTypeFixtureBase<T>
    where T : notnull
{
    public override T Value => value;

    public override T OtherValue => otherValue;

    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class BoolValues(BoolValues.Fixed fixture, ITestOutputHelper output)
    : RelationalTypeTestBase<bool, BoolValues.Fixed>(fixture, output)
{
    public sealed class Fixed() : ValuesFixture<bool>(false, true);
}

public sealed class StringValues(StringValues.Fixed fixture, ITestOutputHelper output)
    : RelationalTypeTestBase<string, StringValues.Fixed>(fixture, output)
{
    public sealed class Fixed() : ValuesFixture<string>("Änne", "Bob");
}

public sealed class GuidValues(GuidValues.Fixed fixture, ITestOutputHelper output)
    : RelationalTypeTestBase<Guid, GuidValues.Fixed>(fixture, output)
{
    public sealed class Fixed() : ValuesFixture<Guid>(Guid.AllBitsSet, new("0a1b2c3d-0000-4000-8000-00000000000f"));
}

public sealed class ByteArrayValues(ByteArrayValues.Fixed fixture, ITestOutputHelper output)
    : RelationalTypeTestBase<byte[], ByteArrayValues.Fixed>(fixture, output)
{
    public sealed class Fixed() : ValuesFixture<byte[]>([0, 255], [7])
    {
        public override Func<byte[], byte[], bool> Comparer => Enumerable.SequenceEqual;
    }
}

public sealed class ByteValues(ByteValues.Fixed fixture, ITestOutputHelper output)
    : RelationalTypeTestBase<byte, ByteValues.Fixed>(fixture, output)
{
    public sealed class Fixed() : ValuesFixture<byte>(1, 255);
}

public sealed class ShortValues(ShortValues.Fixed fixture, ITestOutputHelper output)
    : RelationalTypeTestBase<short, ShortValues.Fixed>(fixture, output)
{
    public sealed class Fixed() : ValuesFixture<short>(-1, short.MaxValue);
}

public sealed class IntValues(IntValues.Fixed fixture, ITestOutputHelper output)
    : RelationalTypeTestBase<int, IntValues.Fixed>(fixture, output)
{
    public sealed class Fixed() : ValuesFixture<int>(-1, int.MaxValue);
}

public sealed class LongValues(LongValues.Fixed fixture, ITestOutputHelper output)
    : RelationalTypeTestBase<long, LongValues.Fixed>(fixture, output)
{
    public sealed class Fixed() : ValuesFixture<long>(-1, long.MaxValue);
}

public sealed class DecimalValues(DecimalValues.Fixed fixture, ITestOutputHelper output)
    : RelationalTypeTestBase<decimal, DecimalValues.Fixed>(fixture, output)
{
    public sealed class Fixed() : ValuesFixture<decimal>(-0.25m, 19.99m);
}

public sealed class DoubleValues(DoubleValues.Fixed fixture, ITestOutputHelper output)
    : RelationalTypeTestBase<double, DoubleValues.Fixed>(fixture, output)
{
    public sealed class Fixed() : ValuesFixture<double>(-0.25, 1024.5);
}

public sealed class FloatValues(FloatValues.Fixed fixture, ITestOutputHelper output)
    : RelationalTypeTestBase<float, FloatValues.Fixed>(fixture, output)
{
    public sealed class Fixed() : ValuesFixture<float>(-0.25f, 1024.5f);
}

public sealed class DateTimeValues(DateTimeValues.Fixed fixture, ITestOutputHelper output)
    : RelationalTypeTestBase<DateTime, DateTimeValues.Fixed>(fixture, output)
{
    public sealed class Fixed() : ValuesFixture<DateTime>(new(2026, 12, 21, 8, 30, 15), new(1999, 1, 2));
}

public sealed class DateTimeOffsetValues(DateTimeOffsetValues.Fixed fixture, ITestOutputHelper output)
    : RelationalTypeTestBase<DateTimeOffset, DateTimeOffsetValues.Fixed>(fixture, output)
{
    public sealed class Fixed()
        : ValuesFixture<DateTimeOffset>(new(2026, 12, 21, 8, 30, 15, TimeSpan.FromHours(1)), DateTimeOffset.UnixEpoch);
}

public sealed class DateOnlyValues(DateOnlyValues.Fixed fixture, ITestOutputHelper output)
    : RelationalTypeTestBase<DateOnly, DateOnlyValues.Fixed>(fixture, output)
{
    public sealed class Fixed() : ValuesFixture<DateOnly>(new(2026, 12, 21), new(1999, 1, 2));
}

public sealed class TimeOnlyValues(TimeOnlyValues.Fixed fixture, ITestOutputHelper output)
    : RelationalTypeTestBase<TimeOnly, TimeOnlyValues.Fixed>(fixture, output)
{
    public sealed class Fixed() : ValuesFixture<TimeOnly>(new(8, 30, 15), new(23, 59));
}

public sealed class TimeSpanValues(TimeSpanValues.Fixed fixture, ITestOutputHelper output)
    : RelationalTypeTestBase<TimeSpan, TimeSpanValues.Fixed>(fixture, output)
{
    public sealed class Fixed() : ValuesFixture<TimeSpan>(new(8, 30, 15), new(0, 1, 2));
}
