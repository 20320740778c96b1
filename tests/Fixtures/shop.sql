-- A shop for tea and coffee, whose rows are generated. It has simple, composite and self-referencing keys, and values of all types.
CREATE TABLE Supplier (SupplierId INTEGER PRIMARY KEY, Name NVARCHAR(120) NOT NULL);
CREATE TABLE Category (
    CategoryId INTEGER PRIMARY KEY,
    Name NVARCHAR(40) NOT NULL,
    ParentId INTEGER REFERENCES Category
);
CREATE TABLE Brand (
    BrandId INTEGER PRIMARY KEY,
    Name NVARCHAR(160) NOT NULL,
    SupplierId INTEGER NOT NULL REFERENCES Supplier
);
CREATE TABLE [Product] (
    [ProductId] INTEGER NOT NULL,
    [Name] NVARCHAR(200) NOT NULL,
    [BrandId] INTEGER,
    [CategoryId] INTEGER NOT NULL,
    [Origin] NVARCHAR(220),
    [Grams] INTEGER NOT NULL,
    [UnitPrice] NUMERIC(10,2) NOT NULL,
    [Barcode] BLOB,
    CONSTRAINT [PK_Product] PRIMARY KEY ([ProductId]),
    FOREIGN KEY ([BrandId]) REFERENCES [Brand] ([BrandId]) ON DELETE NO ACTION ON UPDATE NO ACTION,
    FOREIGN KEY ([CategoryId]) REFERENCES [Category] ([CategoryId])
);
CREATE TABLE Customer (CustomerId INTEGER PRIMARY KEY, Company NVARCHAR(80) NOT NULL, City NVARCHAR(40), PostalCode NVARCHAR(10));
CREATE TABLE Invoice (
    InvoiceId INTEGER PRIMARY KEY AUTOINCREMENT,
    CustomerId INTEGER NOT NULL REFERENCES Customer,
    InvoiceDate DATETIME NOT NULL,
    Total NUMERIC(10,2) NOT NULL
);
CREATE TABLE InvoiceLine (
    InvoiceLineId INTEGER PRIMARY KEY,
    InvoiceId INTEGER NOT NULL REFERENCES Invoice ON DELETE CASCADE,
    ProductId INTEGER NOT NULL REFERENCES Product,
    UnitPrice NUMERIC(10,2) NOT NULL,
    Quantity INTEGER NOT NULL
);
CREATE TABLE Catalog (CatalogId INTEGER PRIMARY KEY, Name NVARCHAR(120));
CREATE TABLE CatalogProduct (
    CatalogId INTEGER NOT NULL REFERENCES Catalog,
    ProductId INTEGER NOT NULL REFERENCES Product,
    PRIMARY KEY (CatalogId, ProductId)
);
CREATE INDEX ProductsOfBrand ON Product (BrandId);
CREATE INDEX InvoicesOfCustomer ON Invoice (CustomerId);
CREATE INDEX LinesOfInvoice ON InvoiceLine (InvoiceId);
CREATE INDEX LinesOfProduct ON InvoiceLine (ProductId);

INSERT INTO Category VALUES
    (1, 'Tea', NULL), (2, 'Coffee', NULL), (3, 'Black tea', 1), (4, 'Green tea', 1), (5, 'Oolong', 1), (6, 'Maté', 1), (7, 'Rooibos', 1),
    (8, 'Espresso', 2), (9, 'Filter coffee', 2), (10, 'Decaf', 2);

INSERT INTO Supplier (Name)
SELECT place.column1 || ' ' || trade.column1
FROM (VALUES ('Harbor'), ('Highland'), ('Lantern'), ('Monsoon'), ('Río Claro'), ('Sailor''s')) AS place,
    (VALUES ('Estates'), ('Imports'), ('Roasters'), ('Leaf & Bean')) AS trade
ORDER BY trade.column1, place.column1;

INSERT INTO Brand
SELECT row_number() OVER win, quality.column1 || ' ' || thing.column1, 1 + row_number() OVER win * 7 % 24
FROM (VALUES ('Amber'), ('Early'), ('Golden'), ('Misty'), ('Quiet'), ('Silver'), ('Wild'), ('Winter')) AS quality,
    (VALUES ('Cup'), ('Garden'), ('Harvest'), ('Kettle'), ('Morning'), ('Peak'), ('Trail'), ('Valley')) AS thing
WINDOW win AS (ORDER BY thing.column1, quality.column1);

INSERT INTO Product
WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n LIMIT 3000)
SELECT i, Name || ' "No. ' || i || '"', iif(i % 97 = 0, NULL, 1 + i % 64), CategoryId,
    '["Assam", "Yirgacheffe", "São Paulo", "静岡", "Đà Lạt", "Nyeri; Kenya", null]' ->> (i % 7),
    50 * (1 + i % 10), (350 + i * 37 % 2000) / 100.0, iif(i % 3 = 0, NULL, CAST(char(0) || (i * 7919) AS BLOB))
FROM n JOIN Category ON CategoryId = 3 + i * i % 47 % 8;

INSERT INTO Customer
WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n LIMIT 60)
SELECT i, 'Café ' || i, '["Leipzig", "Kraków", "Montréal", "Tromsø", null]' ->> (i % 5), printf('%05d', i * 811) FROM n;

INSERT INTO Invoice
WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n LIMIT 400)
SELECT i, 1 + i * 17 % 60, datetime('2025-01-01', (i * 19) || ' hours'), 0 FROM n;

INSERT INTO InvoiceLine
WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n LIMIT 2400)
SELECT i, 1 + i % 400, ProductId, UnitPrice, 1 + i % 4 FROM n JOIN Product ON ProductId = 1 + i * 131 % 3000;

UPDATE Invoice SET Total = (SELECT round(sum(UnitPrice * Quantity), 2) FROM InvoiceLine WHERE InvoiceId = Invoice.InvoiceId);

INSERT INTO Catalog VALUES (1, 'Everything'), (2, 'Gifts'), (3, 'Offices'), (4, NULL);
INSERT INTO CatalogProduct SELECT CatalogId, ProductId FROM Catalog, Product WHERE ProductId % CatalogId = 0 ORDER BY 1, 2;
