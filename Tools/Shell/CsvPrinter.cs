using System.Buffers;
using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Api.Query;

namespace DistDb.Tools.Shell;

/// <summary>Prints rows as CSV in the nodes' format.</summary>
internal sealed class CsvPrinter(TextWriter output) : RowsPrinter(output)
{
    private readonly ArrayBufferWriter<byte> _buffer = new();
    private bool _hasNames;

    public override void End()
    {
        var csv = new CsvRowsWriter(_buffer);
        ShowNames(csv);
        Flush();
    }

    protected override void Take(SqlValue[] row)
    {
        var csv = new CsvRowsWriter(_buffer);
        ShowNames(csv);
        csv.Write(row);
        Flush();
    }

    private void ShowNames(CsvRowsWriter csv)
    {
        if (!_hasNames)
        {
            _hasNames = true;
            csv.Begin(Columns);
        }
    }

    private void Flush()
    {
        Output.Write(Encoding.UTF8.GetString(_buffer.WrittenSpan));
        _buffer.ResetWrittenCount();
    }
}
