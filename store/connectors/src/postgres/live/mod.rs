//! SQL of live copies. Their tables are in the first schema of the search path.

pub(super) mod types;

use std::error::Error;

use protocol::manifest;
use snapshot::target::TargetError;
use tables::{
    convert::{self, layout::TargetDialect},
    rows::tab_separated::encode_copy,
};

use super::{
    convert::DIALECT,
    failure::Failure,
    name::{literal, quote},
};
use crate::{
    fault::Fault,
    load::{
        dialect::{
            Alteration, Column, Dialect, Found, MARK, PREFIX, Removal, Words, list, rows,
            unique_name,
        },
        session::Session,
    },
};

const WORDS: Words = Words {
    temporary_namespace: Some("pg_temp"),
    only: "ONLY ",
    delete: "DELETE FROM",
    drop_temporary: "DROP TABLE pg_temp.",
    generated: "STORED",
    fingerprint_type: "bytea",
    tables: "SELECT relname, (oid IN (SELECT conrelid FROM pg_constraint WHERE conname = 'souverain_live_copy' AND conislocal))::int \
        FROM pg_class WHERE relnamespace = to_regnamespace(quote_ident(current_setting('souverain.schema')))",
    columns: "SELECT relname, attname, format_type(atttypid, atttypmod), (attgenerated <> '')::int \
        FROM pg_class c JOIN pg_attribute ON attrelid = c.oid \
        WHERE relnamespace = to_regnamespace(quote_ident(current_setting('souverain.schema'))) AND relkind = 'r' AND attnum > 0 AND NOT attisdropped ORDER BY c.oid, attnum",
    indexes: "SELECT c.relname, i.relname, \
        CASE WHEN indisprimary THEN 'primary' WHEN indisunique OR indisexclusion THEN 'unique' ELSE 'plain' END, attname \
        FROM pg_index JOIN pg_class c ON c.oid = indrelid JOIN pg_class i ON i.oid = indexrelid \
        CROSS JOIN unnest(indkey::int2[]) WITH ORDINALITY k (number, place) \
        LEFT JOIN pg_attribute ON attrelid = c.oid AND attnum = number \
        WHERE c.relnamespace = to_regnamespace(quote_ident(current_setting('souverain.schema'))) ORDER BY i.oid, place",
};

#[derive(Default)]
pub(super) struct Live {
    namespace: String,
}

impl Dialect for Live {
    fn choose_namespace(&mut self, session: &mut dyn Session, id: &str) -> Result<(), TargetError> {
        let chosen = rows::<1>(session, "SELECT current_setting('souverain.schema')")?;
        self.namespace = chosen.concat().concat();
        // A copy that is left behind would get no erasures.
        if self.namespace != "public" && is_in_public(session, id)? {
            session.execute("SET LOCAL souverain.schema = 'public'")?;
            "public".clone_into(&mut self.namespace);
        }
        if self.namespace.is_empty() {
            let what = "no schema in the search path exists, or the role may not use it";
            return Err(TargetError::Unsuitable(what.to_owned()));
        }
        Ok(())
    }

    fn namespace(&self) -> Option<&str> {
        Some(&self.namespace)
    }

    fn begin(&mut self, session: &mut dyn Session) -> Result<(), TargetError> {
        // Fingerprints are made of texts, which must show all digits.
        session
            .execute("SET LOCAL extra_float_digits = 3; SET LOCAL TimeZone = 'UTC'")
            .map(drop)
    }

    fn lines(&self, session: &mut dyn Session, query: &str, size: u64) -> Option<Vec<u8>> {
        session.execute("SAVEPOINT lines").ok()?;
        // Quotes make the text of a row up to four times as long as its line.
        let rows = session.query(&format!(
            "WITH r AS ({query}) SELECT * FROM r WHERE (SELECT sum(octet_length(ROW(r.*)::text)) FROM r) / 4 <= {size}"
        ));
        session
            .execute("ROLLBACK TO SAVEPOINT lines; RELEASE SAVEPOINT lines")
            .ok()?;
        let mut lines = Vec::new();
        for row in rows.ok()? {
            for value in row {
                match value {
                    Some(text) => encode_copy(text.as_bytes(), &mut lines),
                    None => lines.extend_from_slice(b"\\N"),
                }
                lines.push(b'\t');
            }
            lines.pop();
            lines.push(b'\n');
        }
        Some(lines)
    }

    fn fault(&self, cause: &(dyn Error + 'static)) -> Option<Fault> {
        cause.downcast_ref().and_then(Failure::fault)
    }

    fn words(&self) -> &'static Words {
        &WORDS
    }

    fn layout(&self) -> &'static dyn TargetDialect {
        DIALECT
    }

    fn literal(&self, text: &str) -> String {
        literal(text)
    }

    fn native_type(&self, declared: &manifest::Column, column: &convert::Column) -> String {
        types::allowed(&declared.native_type, &column.kind)
    }

    /// Makes text of an enumeration: a transaction cannot use a label that it has added.
    fn converted_type(&self, written: &str, column: &convert::Column) -> String {
        types::allowed(written, &column.kind)
    }

    fn can_index(&self, columns: &[&Column]) -> bool {
        columns.iter().all(|column| types::is_ordered(&column.sql))
    }

    fn create_temporary(&self, name: &str, items: &str, _: &[String]) -> (String, Vec<String>) {
        (
            format!("CREATE TEMPORARY TABLE {name} ({items})"),
            vec![format!("ANALYZE pg_temp.{name}")],
        )
    }

    fn alter(
        &self,
        session: &mut dyn Session,
        table: &Found,
        change: &Alteration<'_>,
    ) -> Result<(), TargetError> {
        let alter = format!("ALTER TABLE {}", self.qualified(&table.name));
        let key = change
            .drops_key
            .then(|| format!("DROP CONSTRAINT {}", quote(&table.primary.name)));
        let freed = change
            .freed
            .iter()
            .chain(&change.retyped)
            .map(|column| format!("ALTER {} DROP NOT NULL", quote(&column.name)));
        let dropped = change
            .dropped
            .iter()
            .map(|name| format!("DROP {}", quote(name)));
        let added = change
            .added
            .iter()
            .map(|column| format!("ADD {} {}", quote(&column.name), column.sql));
        for action in key.into_iter().chain(freed).chain(dropped).chain(added) {
            session.execute(&format!("{alter} {action}"))?;
        }
        for Column { name, sql, .. } in &change.retyped {
            let name = quote(name);
            let retype = format!("{alter} ALTER {name} TYPE {sql}");
            // With `USING`, the server always rewrites the table, which then looks empty to a running report.
            let through_text = format!("{retype} USING {name}::text::{sql}");
            if self.attempt(session, &retype)?.is_none()
                && self.attempt(session, &through_text)?.is_none()
            {
                session.execute(&format!("{retype} USING NULL"))?;
            }
        }
        Ok(())
    }

    fn add_key(
        &self,
        session: &mut dyn Session,
        table: &Found,
        columns: &str,
    ) -> Result<(), TargetError> {
        let table = self.qualified(&table.name);
        session
            .execute(&format!(
                "ALTER TABLE {table} ADD CONSTRAINT {} PRIMARY KEY ({columns})",
                unique_name()
            ))
            .map(drop)
    }

    fn drop_index(&self, _: &str, index: &str) -> String {
        format!("DROP INDEX {}", self.qualified(index))
    }

    fn dependents(
        &self,
        session: &mut dyn Session,
        table: &str,
        removal: Removal<'_>,
    ) -> Result<Vec<String>, TargetError> {
        let of_column = |name| {
            format!(
                "d.refobjsubid = (SELECT attnum FROM pg_attribute WHERE attrelid = d.refobjid AND attname = {})",
                literal(name)
            )
        };
        let is_view = "r.rulename = '_RETURN'";
        let is_heir = "c.relkind = 'r' AND c.oid <> d.refobjid";
        // The server itself refuses to break any other object, and names it.
        let condition = match removal {
            Removal::Table => format!("{is_view} OR {is_heir}"),
            Removal::Column(name) => format!(
                "{} AND ({is_view} OR c.relkind = 'i' AND NOT starts_with(c.relname, '{PREFIX}')) OR {is_heir}",
                of_column(name)
            ),
            Removal::Type(name) => format!("{} AND {is_view} OR {is_heir}", of_column(name)),
        };
        let sql = format!(
            "SELECT CASE c.relkind WHEN 'i' THEN 'index ' || c.relname WHEN 'r' THEN 'table ' || c.oid::regclass \
             ELSE 'view ' || r.ev_class::regclass END FROM pg_depend d \
             LEFT JOIN pg_rewrite r ON d.classid = 'pg_rewrite'::regclass AND r.oid = d.objid \
             LEFT JOIN pg_class c ON d.classid = 'pg_class'::regclass AND c.oid = d.objid \
             WHERE d.refclassid = 'pg_class'::regclass AND d.refobjid = {}::regclass AND ({condition})",
            literal(&self.qualified(table))
        );
        Ok(rows::<1>(session, &sql)?.into_flattened())
    }

    fn references(&self, table: &str) -> String {
        format!(
            "SELECT conrelid::regclass, conname, a.attname, b.attname \
             FROM pg_constraint c CROSS JOIN unnest(conkey, confkey) k (own, other) \
             JOIN pg_attribute a ON a.attrelid = conrelid AND a.attnum = own \
             JOIN pg_attribute b ON b.attrelid = confrelid AND b.attnum = other \
             WHERE confrelid = {}::regclass ORDER BY c.oid",
            literal(&self.qualified(table))
        )
    }

    fn fingerprint(&self, alias: &str, columns: &[Column]) -> String {
        let values = list(
            columns
                .iter()
                .map(|column| format!("{alias}.{}", quote(&column.name))),
        );
        format!("sha256(textsend(ROW({values})::text))")
    }

    fn row_id(&self, _: &Found) -> Option<&'static str> {
        Some("ctid")
    }
}

impl Live {
    fn qualified(&self, name: &str) -> String {
        format!("{}.{}", quote(&self.namespace), quote(name))
    }
}

/// Returns true if `public` has the state of a live copy.
fn is_in_public(session: &mut dyn Session, id: &str) -> Result<bool, TargetError> {
    let readable = format!(
        "SELECT 1 FROM pg_class WHERE relname = '{MARK}' AND relnamespace = to_regnamespace('public') \
         AND has_schema_privilege(relnamespace, 'USAGE') AND has_table_privilege(oid, 'SELECT')"
    );
    let own = format!(
        "SELECT 1 FROM public.{MARK} m WHERE to_jsonb(m) ->> 'id' = {}",
        literal(id)
    );
    Ok(!session.query(&readable)?.is_empty() && !session.query(&own)?.is_empty())
}
