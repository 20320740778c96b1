using System.Globalization;
using System.IO.Compression;
using System.Xml;
using System.Xml.Linq;

namespace DistDb.Tests.Support;

/// <summary>Reads .xlsx files without the library that writes them.</summary>
internal static class Workbook
{
    /// <summary>The rows of each sheet. A cell is a string, a double or null.</summary>
    public static List<List<object?[]>> Read(byte[] file)
    {
        using var zip = new ZipArchive(new MemoryStream(file));
        zip.GetEntry("xl/workbook.xml").Should().NotBeNull();
        return [.. zip.Entries.Where(entry => entry.FullName.StartsWith("xl/worksheets/sheet", StringComparison.Ordinal)).Select(RowsOf)];
    }

    private static List<object?[]> RowsOf(ZipArchiveEntry sheet)
    {
        using var stream = sheet.Open();
        var rows = XDocument.Load(stream).Descendants().Where(element => element.Name.LocalName == "row");
        return [.. rows.Select(row => row.Elements().Select(ValueOf).ToArray())];
    }

    private static object? ValueOf(XElement cell) =>
        cell.Elements().SingleOrDefault()?.Name.LocalName switch
        {
            null => null,
            "v" => double.Parse(cell.Value, CultureInfo.InvariantCulture),
            // Names in XML have the same escapes as strings in a workbook.
            "is" => XmlConvert.DecodeName(cell.Value),
            var other => throw new InvalidDataException($"A cell contains <{other}>."),
        };
}
