namespace DistDb.Node.Engine.Native;

/// <summary>
/// A C function with variable arguments, which .NET cannot declare. Most systems pass integers and pointers to it like fixed arguments. But
/// Apple's Arm64 expects them on the stack, where the ninth and later arguments are. They are therefore passed in both places.
/// </summary>
/// <param name="address">The function. It returns an int.</param>
internal readonly unsafe struct VariadicFunction(void* address)
{
    private readonly delegate* unmanaged<nint, nint, nint, nint, nint, nint, nint, nint, nint, nint, nint, int> _function =
        (delegate* unmanaged<nint, nint, nint, nint, nint, nint, nint, nint, nint, nint, nint, int>)address;

    /// <summary>Calls a function that has one fixed argument.</summary>
    public int Call(nint first, nint a, nint b, nint c) => _function(first, a, b, c, 0, 0, 0, 0, a, b, c);

    /// <summary>Calls a function that has two fixed arguments.</summary>
    public int CallWithTwoFixed(nint first, nint second, nint a, nint b, nint c = 0) => _function(first, second, a, b, c, 0, 0, 0, a, b, c);
}
