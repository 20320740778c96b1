using DistDb.Data.Core;
using DistDb.Node.Api.Query;

namespace DistDb.Tools.Shell;

/// <summary>Prints rows as a sheet of a workbook, which <see cref="ShellOutput"/> completes after the last result.</summary>
internal sealed class XlsxPrinter(StreamWriter output, XlsxRowsWriter workbook) : RowsPrinter(output)
{
    public override void Begin(IReadOnlyList<string> columns) => workbook.Begin(columns);

    protected override void Take(SqlValue[] row)
    {
        workbook.Write(row);
        output.BaseStream.Write(workbook.Take());
    }
}
