-- The column has a default, so the service keeps working while its shops are migrated one by one.
ALTER TABLE Orders ADD COLUMN IsPaid INTEGER NOT NULL DEFAULT 0;
CREATE INDEX Orders_Unpaid ON Orders (Id) WHERE NOT IsPaid;
