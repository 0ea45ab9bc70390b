//! Lists, moves and drops the objects in schemas, whatever their kind.

use crate::postgres::{
    client::{Client, Row},
    failure::Failure,
    name::{literal, oid_array},
};

/// Condition for the schemas `n` that do not belong to the system.
pub(super) const USER_SCHEMA: &str = "n.nspname !~ '^pg_' AND n.nspname <> 'information_schema'";

/// Condition for the rows `d` of `pg_depend` that put an object into the schema `d.refobjid`. Leaves out the members of extensions,
/// sequences that go wherever their table goes, and the constructors of a range type, which can belong to a superuser. Other objects,
/// such as a default, can depend on a schema because they name it.
pub(super) const IN_SCHEMA: &str = "d.refclassid = 'pg_namespace'::regclass AND d.deptype = 'n'
    AND CASE d.classid
        WHEN 'pg_class'::regclass THEN (SELECT relnamespace = d.refobjid AND relkind NOT IN ('i', 'I') FROM pg_class WHERE oid = d.objid)
        WHEN 'pg_type'::regclass THEN (SELECT typnamespace = d.refobjid FROM pg_type WHERE oid = d.objid)
        WHEN 'pg_proc'::regclass THEN (SELECT pronamespace = d.refobjid AND (pg_has_role(proowner, 'USAGE') OR NOT EXISTS (
            SELECT FROM pg_depend WHERE classid = d.classid AND objid = d.objid AND deptype = 'i')) FROM pg_proc WHERE oid = d.objid)
        ELSE d.classid = ANY('{pg_operator, pg_opclass, pg_opfamily, pg_collation, pg_conversion, pg_statistic_ext,
            pg_ts_config, pg_ts_dict, pg_ts_parser, pg_ts_template}'::regclass[]) END
    AND NOT EXISTS (SELECT FROM pg_depend e WHERE e.classid = d.classid AND e.objid = d.objid AND e.objsubid = 0
        AND (e.deptype = 'e' OR e.deptype IN ('a', 'i') AND e.refobjsubid > 0 AND e.classid = 'pg_class'::regclass)
        OFFSET 0)";

/// Key words for the kind of the object `d`, which `pg_identify_object` has described as `i`.
pub(super) const KIND: &str = "CASE WHEN d.classid = 'pg_proc'::regclass THEN 'ROUTINE'
    WHEN i.type = 'statistics object' THEN 'STATISTICS' ELSE upper(replace(i.type, '-', ' ')) END";

/// Catalog of an object, and its id in it.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize,
)]
pub(super) struct ObjectId(pub(super) u32, pub(super) u32);

/// Object in a schema.
pub(super) struct Object {
    pub(super) id: ObjectId,
    /// Names that it takes in the schema: a table also has those of its indexes and sequences. Kinds that are never numerous, such
    /// as operators, have the empty name.
    pub(super) names: Vec<String>,
}

impl ObjectId {
    pub(super) fn at(row: &Row) -> Result<Self, Failure> {
        Ok(Self(row.get(0)?, row.get(1)?))
    }
}

/// Returns the id of a schema in SQL.
pub(super) fn schema_id(name: &str) -> String {
    format!(
        "(SELECT oid FROM pg_namespace WHERE nspname = {})",
        literal(name)
    )
}

/// Returns objects as the table `d` with the columns `classid` and `objid`.
pub(super) fn as_table(ids: &[ObjectId]) -> String {
    let (classes, oids) = (ids.iter().map(|id| id.0), ids.iter().map(|id| id.1));
    format!(
        "unnest({}, {}) d (classid, objid)",
        oid_array(classes),
        oid_array(oids)
    )
}

/// Returns the objects in a schema. With `is_recent`, only those that this transaction has put there.
pub(super) fn list(
    client: &mut Client,
    schema: &str,
    is_recent: bool,
) -> Result<Vec<Object>, Failure> {
    let rows = client.query(&format!(
        "SELECT d.classid, d.objid, to_json(CASE d.classid
            WHEN 'pg_class'::regclass THEN ARRAY(SELECT relname FROM pg_class WHERE oid = ANY(d.objid
                || ARRAY(SELECT indexrelid FROM pg_index WHERE indrelid = d.objid)
                || ARRAY(SELECT objid FROM pg_depend WHERE refclassid = d.classid AND refobjid = d.objid
                    AND classid = d.classid AND refobjsubid > 0)))
            WHEN 'pg_proc'::regclass THEN ARRAY(SELECT proname FROM pg_proc WHERE oid = d.objid)
            WHEN 'pg_type'::regclass THEN ARRAY(SELECT typname FROM pg_type WHERE oid = d.objid)
            WHEN 'pg_statistic_ext'::regclass THEN ARRAY(SELECT stxname FROM pg_statistic_ext WHERE oid = d.objid)
            ELSE ARRAY[''::name] END)
         FROM pg_depend d WHERE d.refobjid = {} AND (NOT {is_recent} OR age(d.xmin) <= 0) AND {IN_SCHEMA}",
        schema_id(schema)
    ))?;
    let object = |row: &Row| {
        let (id, names) = (ObjectId::at(row)?, row.get(2)?);
        Ok(Object { id, names })
    };
    rows.iter().map(object).collect()
}

/// Returns a statement that moves objects to another schema, as far as they are in the schema `from`.
pub(super) fn move_statement(ids: &[ObjectId], from: &str, to: &str) -> String {
    // Each object is described right before its move, because the name of a function includes the schemas of its types.
    let body = format!(
        "DECLARE o record; what text; origin oid := {}; BEGIN FOR o IN SELECT * FROM {} LOOP
            SELECT {KIND} || ' ' || i.identity INTO what
            FROM (SELECT * FROM pg_depend WHERE classid = o.classid AND objid = o.objid OFFSET 0) d,
                pg_identify_object(d.classid, d.objid, 0) i
            WHERE d.refobjid = origin AND {IN_SCHEMA};
            IF FOUND THEN EXECUTE format('ALTER %s SET SCHEMA %I', what, {}); END IF;
         END LOOP; END",
        schema_id(from),
        as_table(ids),
        literal(to)
    );
    format!("DO {};", literal(&body))
}

/// Returns a query for the statements that drop the objects in some schemas, and whether the role may run each. `schemas` is a
/// query for their ids. In this order, no statement drops much more than its own object.
pub(super) fn drops(schemas: &str) -> String {
    format!(
        "SELECT statement, may FROM (
            SELECT format('ALTER TABLE %s DROP CONSTRAINT IF EXISTS %I', conrelid::regclass, conname) AS statement,
                true AS may, 0 AS rank, oid AS id
            FROM pg_constraint WHERE contype = 'f' AND conparentid = 0 AND connamespace IN ({schemas})
                AND (SELECT pg_has_role(relowner, 'USAGE') FROM pg_class WHERE oid = conrelid)
                AND NOT EXISTS (SELECT FROM pg_depend
                    WHERE classid = 'pg_class'::regclass AND objid = conrelid AND deptype = 'e')
            UNION ALL
            SELECT format('DROP %s IF EXISTS %s CASCADE', {KIND}, i.identity),
                (SELECT pg_has_role(nspowner, 'USAGE') FROM pg_namespace WHERE oid = d.refobjid)
                OR EXISTS (SELECT FROM pg_shdepend s WHERE s.classid = d.classid AND s.objid = d.objid
                    AND dbid = (SELECT oid FROM pg_database WHERE datname = current_database())
                    AND s.deptype = 'o' AND pg_has_role(s.refobjid, 'USAGE')),
                CASE WHEN i.type LIKE '%view' THEN 1 WHEN d.classid <> 'pg_class'::regclass THEN 4
                    WHEN EXISTS (SELECT FROM pg_inherits WHERE inhrelid = d.objid) THEN 2 ELSE 3 END, d.objid
            FROM pg_depend d, pg_identify_object(d.classid, d.objid, 0) i
            WHERE d.refobjid IN ({schemas}) AND {IN_SCHEMA} AND NOT EXISTS (SELECT FROM pg_depend p
                WHERE p.classid = d.classid AND p.objid = d.objid AND p.objsubid = 0 AND p.deptype = 'i' OFFSET 0)
         ) drops ORDER BY rank, id DESC"
    )
}

/// Returns statements that give a new schema the owner, the privileges and the comment that the schema `name` has now. Without
/// `has_all_grants`, only the privileges of PUBLIC.
pub(super) fn schema_properties(
    client: &mut Client,
    name: &str,
    has_all_grants: bool,
) -> Result<String, Failure> {
    let statements: Vec<String> = client.values(&format!(
        "WITH n AS (SELECT * FROM pg_namespace WHERE nspname = {})
         SELECT statement FROM (
            SELECT format('COMMENT ON SCHEMA %I IS %L;', nspname, obj_description(oid, 'pg_namespace')), 0 FROM n
            UNION ALL
            SELECT format('ALTER SCHEMA %I OWNER TO %s;', nspname, nspowner::regrole), 1 FROM n
            UNION ALL
            SELECT format('GRANT %s ON SCHEMA %I TO %s%s;', privilege_type, nspname,
                CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END,
                CASE WHEN is_grantable THEN ' WITH GRANT OPTION' END), 2
            FROM n, aclexplode(nspacl) WHERE grantee = 0 OR {has_all_grants} AND grantee <> nspowner
         ) properties (statement, rank) ORDER BY rank",
        literal(name)
    ))?;
    Ok(statements.concat())
}
