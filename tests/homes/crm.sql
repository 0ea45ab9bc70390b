-- The database that make-format-1 exports. Its keys have all forms in which pg_dump declares them.
CREATE SCHEMA "Sales";
CREATE TYPE mood AS ENUM ('calm', 'it''s fine');
CREATE TABLE tenants (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, name text NOT NULL UNIQUE);
CREATE TABLE people (
    id serial PRIMARY KEY,
    tenant_id bigint NOT NULL REFERENCES tenants ON DELETE CASCADE,
    email varchar(80) DEFAULT 'nobody@corp.test' NOT NULL,
    mood mood
);
CREATE UNIQUE INDEX emails ON people (tenant_id, email DESC);
CREATE UNIQUE INDEX lowercase ON people (lower(email));
CREATE TABLE "Sales"."order" (n int, person int REFERENCES people, note text, PRIMARY KEY (n, person)) PARTITION BY RANGE (n);
CREATE TABLE "Sales".early PARTITION OF "Sales"."order" FOR VALUES FROM (0) TO (10);
CREATE TABLE "Sales".late PARTITION OF "Sales"."order" DEFAULT;
CREATE TABLE former (left_on date) INHERITS (people);
CREATE VIEW names AS SELECT name FROM tenants;
INSERT INTO tenants (name) VALUES ('north'), ('south');
INSERT INTO people (tenant_id, email, mood) VALUES (1, 'ann@corp.test', 'calm'), (2, 'bob@corp.test', NULL);
INSERT INTO "Sales"."order" VALUES (1, 1, E'für\nann'), (11, 2, 'for bob');
DO $$ BEGIN PERFORM lo_from_bytea(4711, 'large'); END $$;
