//! Reads the tables of a database from the catalog of its server.

use std::collections::{BTreeMap, HashMap};

use protocol::manifest;
use tables::values::{TypeKind, type_numbers};

use super::{EMPTY_PATH, USUAL_PATH, counters::SEQUENCES};
use crate::{
    load::catalog::{Accepts, Catalog, Column, ForeignKey, Special, Table, TableName},
    postgres::{
        STAGING_PREFIX,
        client::{Client, Row},
        failure::Failure,
        name::oid_array,
        types,
    },
};

/// Number of digits after the point of seconds, unless a type has fewer.
const FRACTION_LEN: i32 = 6;
/// Size in bytes at which the server cuts a value of the type `name`.
const NAME_LEN_MAX: u64 = 63;
/// Maximum number of domains and arrays around a type.
const NESTING_MAX: usize = 64;

/// Id of a type, with its modifier.
type TypeId = (u32, i64);

/// Row of `pg_type`.
struct Type {
    sql: String,
    is_domain: bool,
    /// Base of a domain, or element of an array.
    inner: TypeId,
    is_required: bool,
    has_default: bool,
    labels: Vec<String>,
}

struct Types {
    all: HashMap<TypeId, Type>,
    letters: Option<(char, &'static str)>,
}

pub(super) fn read(client: &mut Client) -> Result<Catalog, Failure> {
    let default: Option<String> = client.value(&format!(
        "{USUAL_PATH}; SELECT pg_catalog.current_schema(); {EMPTY_PATH}"
    ))?;
    let mut tables = BTreeMap::new();
    for row in client.query(&format!(
        "SELECT c.oid, nspname, relname, relkind = 'p' FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
         WHERE relkind IN ('r', 'p') AND NOT relispartition AND nspname !~ '^(pg_|information_schema$|{STAGING_PREFIX})'
            AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = c.tableoid AND objid = c.oid AND deptype = 'e' OFFSET 0)"
    ))? {
        let table = Table { name: name_at(&row, 1)?, is_partitioned: row.get(3)?, ..Table::default() };
        tables.insert(row.get::<u32>(0)?, table);
    }
    read_columns(client, &mut tables)?;
    read_keys(client, &mut tables)?;
    let mut tables = Vec::from_iter(tables.into_values());
    tables.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(Catalog {
        tables,
        default_namespace: Some(default.unwrap_or_else(|| "public".to_owned())),
        ignores_case: false,
    })
}

fn name_at(row: &Row, at: usize) -> Result<TableName, Failure> {
    Ok(TableName {
        namespace: row.get(at)?,
        name: row.get(at + 1)?,
    })
}

fn read_columns(client: &mut Client, tables: &mut BTreeMap<u32, Table>) -> Result<(), Failure> {
    let is_listed = format!(
        "attrelid IN (SELECT unnest({})) AND attnum > 0 AND NOT attisdropped",
        oid_array(tables.keys().copied())
    );
    let types = Types::read(client, &is_listed)?;
    for row in client.query(&format!(
        "SELECT attrelid, attname, atttypid, atttypmod, attnotnull, atthasdef OR attidentity <> '', attgenerated <> '', EXISTS ({SEQUENCES})
         FROM pg_attribute a JOIN pg_class c ON c.oid = attrelid LEFT JOIN pg_attrdef d ON adrelid = attrelid AND adnum = attnum
         WHERE {is_listed} ORDER BY attrelid, attnum"
    ))? {
        let id = (row.get(2)?, row.get(3)?);
        tables.entry(row.get(0)?).or_default().columns.push(Column {
            name: row.get(1)?,
            accepts: types.accepts(id, 0),
            is_required: row.get(4)? || types.bases(id).any(|base| base.is_required),
            has_default: row.get(5)? || types.all.get(&id).is_some_and(|own| own.has_default),
            is_generated: row.get(6)?,
            has_counter: row.get(7)?,
        });
    }
    Ok(())
}

fn read_keys(client: &mut Client, tables: &mut BTreeMap<u32, Table>) -> Result<(), Failure> {
    let names = |table: &str, numbers: &str| {
        format!(
            "to_json(ARRAY(SELECT attname FROM unnest({numbers}) WITH ORDINALITY u (number, place)
                JOIN pg_attribute ON attrelid = {table} AND attnum = number ORDER BY place))"
        )
    };
    for row in client.query(&format!(
        "SELECT indrelid, {}, CASE WHEN indisprimary THEN 'p' ELSE 'u' END FROM pg_index
         WHERE indisunique AND indisvalid AND indexprs IS NULL AND indpred IS NULL ORDER BY indexrelid;
         SELECT conrelid, {}, contype, conname, nspname, relname, {}
         FROM pg_constraint JOIN pg_class p ON p.oid = confrelid JOIN pg_namespace n ON n.oid = relnamespace
         WHERE contype = 'f' AND conparentid = 0 ORDER BY conname",
        names("indrelid", "(indkey::int2[])[0:indnkeyatts - 1]"),
        names("conrelid", "conkey"),
        names("confrelid", "confkey"),
    ))? {
        let Some(table) = tables.get_mut(&row.get::<u32>(0)?) else { continue };
        let Some(columns) = table.positions(&row.get::<Vec<String>>(1)?) else { continue };
        match &*row.get::<String>(2)? {
            "p" => table.primary = columns,
            "u" => table.unique.push(columns),
            _ => table.foreign.push(ForeignKey { name: row.get(3)?, columns, parent: name_at(&row, 4)?, references: row.get(6)? }),
        }
    }
    Ok(())
}

impl Types {
    /// Reads the types of the columns that meet a condition, and the types inside them.
    fn read(client: &mut Client, condition: &str) -> Result<Self, Failure> {
        let inner = "CASE typtype WHEN 'd' THEN typbasetype ELSE typelem END, CASE typtype WHEN 'd' THEN typtypmod ELSE modifier END";
        let mut all = HashMap::new();
        for row in client.query(&format!(
            "WITH RECURSIVE used (id, modifier) AS (
                SELECT atttypid, atttypmod FROM pg_attribute WHERE {condition}
                UNION SELECT {inner} FROM used JOIN pg_type ON oid = id WHERE typtype = 'd' OR typcategory = 'A')
             SELECT id, modifier, format_type(id, modifier), typtype = 'd', {inner}, typnotnull, typdefault IS NOT NULL,
                to_json(ARRAY(SELECT enumlabel FROM pg_enum WHERE enumtypid = id ORDER BY enumsortorder))
             FROM used JOIN pg_type ON oid = id"
        ))? {
            let found = Type {
                sql: row.get(2)?,
                is_domain: row.get(3)?,
                inner: (row.get(4)?, row.get(5)?),
                is_required: row.get(6)?,
                has_default: row.get(7)?,
                labels: row.get(8)?,
            };
            all.insert((row.get(0)?, row.get(1)?), found);
        }
        let letters = (client.charset().name() == "LATIN1").then_some(('ÿ', ""));
        Ok(Self { all, letters })
    }

    /// Iterates from a type through its domains to their base.
    fn bases(&self, id: TypeId) -> impl Iterator<Item = &Type> {
        let base = |outer: &&Type| self.all.get(&outer.inner).filter(|_| outer.is_domain);
        std::iter::successors(self.all.get(&id), base).take(NESTING_MAX)
    }

    fn accepts(&self, id: TypeId, depth: usize) -> Accepts {
        let Some(base) = self.bases(id).last().filter(|_| depth < NESTING_MAX) else {
            return Accepts {
                kind: TypeKind::Other,
                ..Accepts::default()
            };
        };
        if !base.sql.ends_with("[]") {
            return Accepts {
                letters: self.letters,
                ..scalar(base)
            };
        }
        let element = self.accepts(base.inner, depth + 1);
        Accepts {
            kind: TypeKind::Array(Box::new(element.kind.clone())),
            sql: base.sql.clone(),
            element: Some(Box::new(element)),
            ..Accepts::default()
        }
    }
}

fn scalar(base: &Type) -> Accepts {
    let sql = &*base.sql;
    let name = sql.split(['(', ' ']).next().unwrap_or_default();
    let [first, second] = type_numbers::<i32>(sql);
    let kind = if sql.ends_with(".citext") {
        TypeKind::TEXT
    } else {
        types::declared(&manifest::Column {
            native_type: sql.to_owned(),
            labels: base.labels.clone(),
            ..manifest::Column::default()
        })
    };
    Accepts {
        sql: sql.to_owned(),
        special: match name {
            "interval" => Some(Special::Interval),
            "inet" | "cidr" => Some(Special::Inet),
            "jsonb" => Some(Special::ParsedJson),
            "time" if kind == TypeKind::Other => Some(Special::TimeWithZone),
            _ => None,
        },
        range: match kind {
            _ if name == "oid" => Some(0..=u32::MAX.into()),
            TypeKind::Integer { bytes } => {
                let max = i128::from(i64::MAX >> (64 - 8 * bytes));
                Some(-max - 1..=max)
            }
            _ => None,
        },
        fraction_len: match name {
            "numeric" => first.map(|_| second.unwrap_or(0)),
            "money" => Some(2),
            "time" | "timestamp" | "interval" => Some(first.unwrap_or(FRACTION_LEN)),
            _ => None,
        },
        bytes_max: match name {
            "name" => Some(NAME_LEN_MAX),
            "\"char\"" => Some(1),
            _ => None,
        },
        is_padded: sql.starts_with("character("),
        kind,
        ..Accepts::default()
    }
}
