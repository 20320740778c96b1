using System.Runtime.InteropServices;
using DistDb.Node.Engine.Native;

namespace DistDb.Tests.Unit.Engine;

/// <summary>The other systems are covered by every test that opens a database.</summary>
public sealed unsafe class VariadicFunctionTests
{
    private static readonly VariadicFunction _apple = new(
        (delegate* unmanaged<nint, nint, nint, nint, nint, nint, nint, nint, nint, nint, nint, int>)&ReadStack
    );

    [Fact]
    public void Variable_arguments_are_where_Apple_expects_them()
    {
        _apple.Call(9, 1, 2, 3).Should().Be(123);
        _apple.CallWithTwoFixed(9, 9, 4, 5).Should().Be(450);
    }

    /// <summary>Arm64 has eight registers for arguments.</summary>
    [UnmanagedCallersOnly]
    private static int ReadStack(nint x0, nint x1, nint x2, nint x3, nint x4, nint x5, nint x6, nint x7, nint a, nint b, nint c) =>
        (int)((100 * a) + (10 * b) + c);
}
