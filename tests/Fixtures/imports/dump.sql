PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
CREATE TABLE imported (id INTEGER PRIMARY KEY AUTOINCREMENT, text); -- A comment; with a semicolon.
INSERT INTO imported VALUES (1, 'a;b');
CREATE TRIGGER t AFTER INSERT ON imported BEGIN UPDATE imported SET text = 'x' WHERE id = new.id; SELECT 1; END;
DELETE FROM sqlite_sequence;
INSERT INTO sqlite_sequence VALUES('imported',7);
COMMIT;
INSERT INTO imported (text) VALUES (NULL)
