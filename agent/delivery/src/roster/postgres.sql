-- Additions for a shared state.

-- Keyed hash of the columns that decide whose rows a home gets.
ALTER TABLE tenants ADD COLUMN proof BYTEA;

-- Finds an id in any spelling, such as 42, 042 and 42.0. `queries.rs` has the same expression.
CREATE INDEX tenants_by_id ON tenants (left(regexp_replace(lower(id COLLATE "C"), '[^1-9a-z]', '', 'g'), 64));

-- Homes that were no tenants when they had this stamp, so that no survey needs to fetch them.
CREATE TABLE other_homes (path BYTEA PRIMARY KEY, stamp BYTEA NOT NULL);
