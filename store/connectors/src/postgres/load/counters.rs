//! Moves sequences past the values of their columns, and to those of the source.

use crate::{
    load::{
        catalog::{Sequence, TableName},
        engine::NextValues,
    },
    postgres::{
        client::{Client, Row},
        failure::Failure,
        name::{literal, oid_array, quote},
    },
};

/// Query for the sequences of the column `a` of the table `c`, whose default is `d`.
///
/// SQLAlchemy and Hibernate call a sequence themselves, so only its name ties it to the column.
pub(super) const SEQUENCES: &str = "
    SELECT q.* FROM (
        SELECT objid FROM pg_depend WHERE classid = c.tableoid AND refclassid = c.tableoid AND refobjid = c.oid AND refobjsubid = a.attnum
        UNION SELECT refobjid FROM pg_depend WHERE classid = d.tableoid AND objid = d.oid AND refclassid = c.tableoid
        UNION SELECT oid FROM pg_class WHERE relnamespace = c.relnamespace AND relname = (c.relname || '_' || a.attname || '_seq')::name
            AND d.oid IS NULL AND a.attidentity = ''
    ) related (id) JOIN pg_sequence q ON seqrelid = id";

/// Values of a row of `pg_sequence` that [`Movable::read`] takes.
const PROPERTIES: &str = "seqrelid::regclass, seqrelid, seqincrement, seqmin, seqmax,
    has_sequence_privilege(seqrelid, 'UPDATE') AND has_sequence_privilege(seqrelid, 'SELECT')";

/// Sequence of one column.
struct Counter {
    movable: Movable,
    table: TableName,
    column: String,
    /// Name of the table in SQL.
    relation: String,
    /// The column has the numbers themselves, and no values that are computed from them.
    is_direct: bool,
}

/// Sequence with its limits.
struct Movable {
    /// Name in SQL.
    sequence: String,
    id: u32,
    step: i64,
    min: i64,
    max: i64,
    may_change: bool,
}

/// Lists the sequences other than those of extensions.
pub(super) fn list(client: &mut Client) -> Result<Vec<Sequence>, Failure> {
    let rows = client.query(&format!(
        "SELECT nspname, relname, own.oid IN (
             SELECT seqrelid FROM pg_class c JOIN pg_attribute a ON attrelid = c.oid AND attnum > 0
             JOIN pg_type t ON t.oid = atttypid AND typcategory = 'N'
             LEFT JOIN pg_attrdef d ON adrelid = c.oid AND adnum = attnum, LATERAL ({SEQUENCES}) s
             WHERE c.relkind IN ('r', 'p'))
         FROM pg_class own JOIN pg_namespace n ON n.oid = relnamespace
         WHERE relkind = 'S' AND relpersistence <> 't'
             AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = own.tableoid AND objid = own.oid AND deptype = 'e')
         ORDER BY 1, 2"
    ))?;
    let read = |row: &Row| {
        Ok(Sequence {
            name: TableName {
                namespace: row.get(0)?,
                name: row.get(1)?,
            },
            has_column: row.get(2)?,
        })
    };
    rows.iter().map(read).collect()
}

/// Advances one sequence, if it still exists. Can return a warning.
pub(super) fn advance_named(
    client: &mut Client,
    name: &TableName,
    next: i128,
) -> Result<Option<String>, Failure> {
    let rows = client.query(&format!(
        "SELECT {PROPERTIES} FROM pg_sequence JOIN pg_class c ON c.oid = seqrelid JOIN pg_namespace n ON n.oid = relnamespace
         WHERE nspname = {} AND relname = {}",
        literal(name.namespace.as_deref().unwrap_or_default()),
        literal(&name.name)
    ))?;
    rows.first()
        .map_or(Ok(None), |row| Movable::read(row)?.move_to(client, next))
}

/// Advances the sequences of some tables. Returns warnings.
pub(crate) fn advance(
    client: &mut Client,
    tables: &[u32],
    next: &NextValues,
) -> Result<Vec<String>, Failure> {
    if tables.is_empty() {
        return Ok(Vec::new());
    }
    let rows = client.query(&format!(
        r"SELECT {PROPERTIES}, nspname, c.relname, a.attname, c.oid::regclass,
            typcategory = 'N' AND (d.oid IS NULL OR pg_get_expr(adbin, adrelid) ~ '^\(*nextval\(.*::regclass\)(\)::[^()]+)*$')
         FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace JOIN pg_attribute a ON attrelid = c.oid AND attnum > 0
            JOIN pg_type t ON t.oid = atttypid LEFT JOIN pg_attrdef d ON adrelid = c.oid AND adnum = attnum, LATERAL ({SEQUENCES}) s
         WHERE c.oid = ANY({}) ORDER BY nspname, c.relname, a.attname",
        oid_array(tables.iter().copied())
    ))?;
    let mut warnings = Vec::new();
    for row in &rows {
        let counter = Counter::read(row)?;
        let Some(wanted) = counter.wanted(client, next)? else {
            continue;
        };
        warnings.extend(counter.movable.move_to(client, wanted)?);
    }
    Ok(warnings)
}

impl Counter {
    fn read(row: &Row) -> Result<Self, Failure> {
        Ok(Self {
            movable: Movable::read(row)?,
            table: TableName {
                namespace: row.get(6)?,
                name: row.get(7)?,
            },
            column: row.get(8)?,
            relation: row.get(9)?,
            is_direct: row.get(10)?,
        })
    }

    /// Returns the first value that neither a row nor the source has used.
    fn wanted(&self, client: &mut Client, next: &NextValues) -> Result<Option<i128>, Failure> {
        let relation = &self.relation;
        let Movable { step, min, max, .. } = self.movable;
        let sign = i128::from(step.signum());
        let mut last: Option<i64> = None;
        if self.is_direct {
            let column = quote(&self.column);
            let extreme = if sign > 0 { "max" } else { "min" };
            last = client.value(&format!(
                "SELECT {extreme}({column})::int8 FROM {relation} WHERE {column} BETWEEN '{min}'::int8 AND '{max}'::int8"
            ))?;
        }
        let candidates = [
            last.map(|last| i128::from(last) + sign),
            next.of(&self.table, &self.column),
        ];
        Ok(candidates
            .into_iter()
            .flatten()
            .max_by_key(|value| value.saturating_mul(sign)))
    }
}

impl Movable {
    fn read(row: &Row) -> Result<Self, Failure> {
        Ok(Self {
            sequence: row.get(0)?,
            id: row.get(1)?,
            step: row.get(2)?,
            min: row.get(3)?,
            max: row.get(4)?,
            may_change: row.get(5)?,
        })
    }

    /// Moves forward, or returns a warning.
    ///
    /// Skips whole steps, because servers can share a range by their remainders. The rollback only frees the lock.
    fn move_to(&self, client: &mut Client, wanted: i128) -> Result<Option<String>, Failure> {
        let Self {
            sequence,
            id,
            step,
            min,
            max,
            may_change,
        } = self;
        if !may_change {
            return Ok(Some(format!(
                "sequence {sequence} was not advanced to {wanted}, so new rows can get ids that are in use: the role lacks the privilege"
            )));
        }
        client.execute(&format!(
            "SAVEPOINT s;
             SELECT setval({id}::oid, least(greatest(upcoming + (steps - 1) * ({step}), {min}), {max})::int8)
             FROM (SELECT last_value::numeric + is_called::int * ({step}) FROM {sequence}) state (upcoming),
                div({wanted} - upcoming + ({step}) - sign(({step})::numeric), {step}) steps WHERE steps > 0;
             ROLLBACK TO s; RELEASE s"
        ))?;
        Ok(None)
    }
}
