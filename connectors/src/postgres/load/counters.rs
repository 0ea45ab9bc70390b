//! Moves the sequences of columns past their values.

use crate::{
    load::{catalog::TableName, engine::NextValues},
    postgres::{
        client::{Client, Row},
        failure::Failure,
        name::{oid_array, quote},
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

/// Sequence of one column.
struct Counter {
    table: TableName,
    column: String,
    /// Names of the table and of the sequence in SQL.
    relation: String,
    sequence: String,
    id: u32,
    step: i64,
    min: i64,
    max: i64,
    /// The column has the numbers themselves, and no values that are computed from them.
    is_direct: bool,
    may_change: bool,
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
        r"SELECT nspname, c.relname, a.attname, c.oid::regclass, seqrelid::regclass, seqrelid, seqincrement, seqmin, seqmax,
            typcategory = 'N' AND (d.oid IS NULL OR pg_get_expr(adbin, adrelid) ~ '^\(*nextval\(.*::regclass\)(\)::[^()]+)*$'),
            has_sequence_privilege(seqrelid, 'UPDATE') AND has_sequence_privilege(seqrelid, 'SELECT')
         FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace JOIN pg_attribute a ON attrelid = c.oid AND attnum > 0
            JOIN pg_type t ON t.oid = atttypid LEFT JOIN pg_attrdef d ON adrelid = c.oid AND adnum = attnum, LATERAL ({SEQUENCES}) s
         WHERE c.oid = ANY({}) ORDER BY 1, 2, 3",
        oid_array(tables.iter().copied())
    ))?;
    let mut warnings = Vec::new();
    for row in &rows {
        let counter = Counter::read(row)?;
        let Some(wanted) = counter.wanted(client, next)? else {
            continue;
        };
        if counter.may_change {
            counter.move_to(client, wanted)?;
        } else {
            warnings.push(format!(
                "sequence {} was not advanced to {wanted}, so new rows can get ids that are in use: the role lacks the privilege",
                counter.sequence
            ));
        }
    }
    Ok(warnings)
}

impl Counter {
    fn read(row: &Row) -> Result<Self, Failure> {
        Ok(Self {
            table: TableName {
                namespace: row.get(0)?,
                name: row.get(1)?,
            },
            column: row.get(2)?,
            relation: row.get(3)?,
            sequence: row.get(4)?,
            id: row.get(5)?,
            step: row.get(6)?,
            min: row.get(7)?,
            max: row.get(8)?,
            is_direct: row.get(9)?,
            may_change: row.get(10)?,
        })
    }

    /// Returns the first value that neither a row nor the source has used.
    fn wanted(&self, client: &mut Client, next: &NextValues) -> Result<Option<i128>, Failure> {
        let Self {
            relation, min, max, ..
        } = self;
        let sign = i128::from(self.step.signum());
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

    /// Skips whole steps, because servers can share a range by their remainders. The rollback only frees the lock.
    fn move_to(&self, client: &mut Client, wanted: i128) -> Result<(), Failure> {
        let Self {
            sequence,
            id,
            step,
            min,
            max,
            ..
        } = self;
        client.execute(&format!(
            "SAVEPOINT s;
             SELECT setval({id}::oid, least(greatest(upcoming + (steps - 1) * ({step}), {min}), {max})::int8)
             FROM (SELECT last_value::numeric + is_called::int * ({step}) FROM {sequence}) state (upcoming),
                div({wanted} - upcoming + ({step}) - sign(({step})::numeric), {step}) steps WHERE steps > 0;
             ROLLBACK TO s; RELEASE s"
        ))
    }
}
