CREATE TABLE parent (id);
CREATE TABLE imported (id REFERENCES parent (id));
INSERT INTO imported VALUES (1);
