using Xunit;

namespace DistDb.EfCoreTests.Variants;

/// <summary>Interceptors must also work without a diagnostic listener.</summary>
public sealed class UnobservedFixture<TTest> : InterceptionFixture<TTest>
{
    protected override string StoreName => "Unobserved" + base.StoreName;

    protected override bool ShouldSubscribeToDiagnosticListener => false;
}

public sealed class UnobservedCommandInterception(UnobservedFixture<CommandInterception> fixture)
    : CommandInterception(fixture),
        IClassFixture<UnobservedFixture<CommandInterception>>;

public sealed class UnobservedConnectionInterception(UnobservedFixture<ConnectionInterception> fixture)
    : ConnectionInterception(fixture),
        IClassFixture<UnobservedFixture<ConnectionInterception>>;

public sealed class UnobservedQueryExpressionInterception(UnobservedFixture<QueryExpressionInterception> fixture)
    : QueryExpressionInterception(fixture),
        IClassFixture<UnobservedFixture<QueryExpressionInterception>>;

public sealed class UnobservedSaveChangesInterception(UnobservedFixture<SaveChangesInterception> fixture)
    : SaveChangesInterception(fixture),
        IClassFixture<UnobservedFixture<SaveChangesInterception>>;

public sealed class UnobservedTransactionInterception(UnobservedFixture<TransactionInterception> fixture)
    : TransactionInterception(fixture),
        IClassFixture<UnobservedFixture<TransactionInterception>>;
