-- Additions for a shared state.

-- Keyed hash of the columns that decide whose rows a home gets.
ALTER TABLE tenants ADD COLUMN proof BYTEA;

-- Homes that were no tenants when they had this stamp, so that no survey needs to fetch them.
CREATE TABLE other_homes (path BYTEA PRIMARY KEY, stamp BYTEA NOT NULL);
