//! Tables in which frameworks record the migrations of a schema. They describe the target, so it keeps its own.

use std::collections::BTreeSet;

use tables::{database::Database, values::Value};

use super::{Destination, Load, LoadError, pairing::TablePair};
use crate::load::{fit::Framework, session::Session};

/// Maximum number of migrations that are compared, and of the characters of a value.
const MIGRATIONS_MAX: usize = 50_000;
const NAME_LEN_MAX: usize = 200;

/// Name of a table, with `*` for any beginning or ending; the columns that name a migration; and other columns that it must have.
type Signature = (
    &'static str,
    &'static [&'static str],
    &'static [&'static str],
);

const SIGNATURES: &[Signature] = &[
    ("django_migrations", &["app", "name"], &[]),
    ("alembic_version*", &["version_num"], &[]),
    ("*_alembic_version", &["version_num"], &[]),
    ("migrate_version", &["repository_id", "version"], &[]),
    ("aerich", &["app", "version"], &[]),
    ("_yoyo_migration", &["migration_id"], &[]),
    // Rails, Ecto, Diesel, dbmate and golang-migrate.
    ("*schema_migrations", &["version"], &[]),
    ("schema_migrations", &["filename"], &[]),
    ("ar_internal_metadata", &[], &["key", "value"]),
    // Laravel.
    ("*migrations", &["migration"], &["batch"]),
    // TypeORM.
    ("migrations", &["name"], &["id", "timestamp"]),
    ("typeorm_migrations", &["name"], &[]),
    ("typeorm_metadata", &[], &[]),
    ("*migration_versions", &["version"], &["executed_at"]),
    ("phinxlog", &["version"], &[]),
    ("_prisma_migrations", &["migration_name"], &[]),
    ("flyway_schema_history", &["version", "description"], &[]),
    (
        "schema_version",
        &["version", "description"],
        &["installed_rank"],
    ),
    ("databasechangelog", &["id", "author"], &[]),
    ("databasechangeloglock", &[], &[]),
    // Knex.
    ("*migrations", &["name"], &["batch", "migration_time"]),
    ("*migrations_lock", &[], &["is_locked"]),
    ("sequelizemeta", &["name"], &[]),
    ("mikro_orm_migrations", &["name"], &[]),
    ("kysely_migration", &["name"], &[]),
    ("kysely_migration_lock", &[], &[]),
    ("__drizzle_migrations", &["hash"], &[]),
    ("_sqlx_migrations", &["version"], &[]),
    ("seaql_migrations", &["version"], &[]),
    ("refinery_schema_history", &["version"], &[]),
    ("goose_db_version", &["version_id"], &[]),
    ("gorp_migrations", &["id"], &[]),
    ("atlas_schema_revisions", &["version"], &[]),
    ("__efmigrationshistory", &["migrationid"], &[]),
    ("__efmigrationshistory", &["migration_id"], &[]),
    ("__efmigrationslock", &[], &[]),
];

impl Load {
    /// Returns the columns that name a migration, if a table of the schema records migrations.
    pub(super) fn migration_columns(&self, table: usize) -> Option<&'static [&'static str]> {
        let table = &self.schema.tables[table];
        let name = table.name.to_ascii_lowercase();
        let has = |wanted: &&str| {
            table
                .columns
                .iter()
                .any(|column| column.name.eq_ignore_ascii_case(wanted))
        };
        let found = SIGNATURES.iter().find(|(pattern, naming, others)| {
            let has_name = match pattern.split_once('*') {
                Some((start, end)) => name.starts_with(start) && name.ends_with(end),
                None => name == *pattern,
            };
            has_name && naming.iter().chain(*others).all(has)
        });
        found.map(|(_, naming, _)| *naming)
    }

    /// Describes the migrations that only one side has, if there are any.
    pub(super) fn compare_migrations(
        &self,
        database: &mut dyn Database,
        session: &mut dyn Session,
        pair: &TablePair,
        naming: &[&str],
    ) -> Result<Option<String>, LoadError> {
        let table = &self.schema.tables[pair.source];
        let columns = Vec::from_iter(naming.iter().filter_map(|name| {
            pair.columns
                .iter()
                .find(|column| table.columns[column.source].name.eq_ignore_ascii_case(name))
        }));
        if columns.is_empty() {
            return Ok(None);
        }
        let mut of_source = BTreeSet::new();
        let typed = self.typed(table, columns.iter().map(|column| column.source));
        self.scanner(database)
            .scan(table, &typed, |reader, line, _| {
                let mut words = Vec::new();
                reader.read(line, |_, value| words.push(word(value)))?;
                add(&mut of_source, &words);
                Ok(())
            })?;
        let mut of_target = BTreeSet::new();
        let positions = Vec::from_iter(columns.iter().map(|column| column.target));
        session.read(&pair.target, &positions, &mut |values| {
            add(
                &mut of_target,
                &Vec::from_iter(values.iter().copied().map(word)),
            );
            Ok(())
        })?;
        let sides = [
            ("snapshot", &of_source, &of_target),
            ("target", &of_target, &of_source),
        ];
        let differences = Vec::from_iter(sides.into_iter().filter_map(|(side, own, other)| {
            let mut only = own.difference(other);
            let first = only.next()?;
            Some(match only.count() {
                0 => format!("only the {side} has {first}"),
                more => format!("only the {side} has {first} and {more} more"),
            })
        }));
        Ok((!differences.is_empty()).then(|| differences.join(", and ")))
    }

    /// Recognises the framework by its table of migrations in the target or the source, or by the layout of its SQL.
    pub(super) fn framework(&self, destination: &Destination) -> Framework {
        let tables = &destination.catalog.tables;
        let of_source = self.schema.tables.iter().map(|table| &*table.name);
        let mut names = tables
            .iter()
            .map(|table| &*table.name.name)
            .chain(of_source);
        let named = names.find_map(|name| match name {
            "django_migrations" => Some(Framework::Django),
            "ar_internal_metadata" => Some(Framework::Rails),
            _ => name
                .contains("alembic_version")
                .then_some(Framework::SqlAlchemy),
        });
        let by_layout = || {
            // Only a database in a file keeps the text of its statements. SQLAlchemy ends their lines with a space.
            let dbms = Some(self.address.dbms).filter(|dbms| dbms.server().is_none())?;
            let target = dbms
                .open(&self.address.resolved, &crate::SourceOptions::default())
                .ok()?;
            target
                .description()
                .before
                .contains(", \n\t")
                .then_some(Framework::SqlAlchemy)
        };
        named.or_else(by_layout).unwrap_or_default()
    }
}

fn word(value: Value<'_>) -> String {
    value
        .text(&mut Vec::new())
        .trim_end()
        .chars()
        .take(NAME_LEN_MAX)
        .collect()
}

fn add(migrations: &mut BTreeSet<String>, words: &[String]) {
    migrations.insert(words.join("."));
    if migrations.len() > MIGRATIONS_MAX {
        migrations.pop_first();
    }
}
