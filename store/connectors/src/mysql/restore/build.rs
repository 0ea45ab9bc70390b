//! Builds new tables beside the target, and plans their swap.

use std::{collections::BTreeSet, sync::Arc};

use protocol::manifest::StreamMeta;
use snapshot::target::{Conclusion, Content, StreamReport, TargetError};

use super::{
    Import,
    batch::Insert,
    comparisons,
    dialect::Dialect,
    generated_key,
    labels::Labels,
    loaders::{Load, Loaders},
    old_code,
    rehearsal::Rehearsal,
    rounding::Precision,
    stage::Stage,
    swap::Swap,
    tables::{Tables, alter, exact_defaults, is_ordered_by_key},
};
use crate::connector::{with_fewer_jobs, without_jobs};
use crate::mysql::{
    address::Endpoint,
    catalog::Inventory,
    definition::Definition,
    failure::{Failure, refused},
    lexer::rewrite,
    literal::quote,
    object::Object,
};

/// Size of the rows from which a table gets several connections, and its indexes after its rows.
const LARGE_SIZE: u64 = 2 << 20;
const KEEP_GOING: &str = "repair it in the source, or use a server like that one; or restore everything else into an empty database with `--keep-going`";

pub(super) struct Build {
    pub(super) stage: Stage,
    dialect: Dialect,
    tables: Tables,
    pub(super) loaders: Option<Loaders>,
    /// Names of the tables and sequences on the stage.
    pub(super) created: BTreeSet<String>,
    /// Views, routines, triggers and events that the swap creates.
    pub(super) objects: Vec<Object>,
    pub(super) swap: Swap,
    /// Tables that were left out with `--keep-going`.
    refused: BTreeSet<String>,
    conclusion: Conclusion,
}

impl Build {
    pub(super) fn begin(import: &mut Import) -> Result<Self, TargetError> {
        let cannot = || refused("cannot prepare the import");
        let replaces = import.replaces_all();
        let client = &mut import.client;
        let mut dialect = Dialect::new(client, &import.endpoint.collations);
        // A missing collation should not wait for hours of loading.
        if !import.options.partial && !import.options.keeps_going {
            for (name, table) in &import.schema.tables {
                dialect
                    .table(client, &mut table.clone())
                    .map_err(cannot_create(name))?;
            }
        }
        Ok(Self {
            tables: Tables::new(client, replaces).map_err(cannot())?,
            stage: Stage::create(client, &import.endpoint.database).map_err(cannot())?,
            dialect,
            loaders: None,
            created: BTreeSet::new(),
            objects: Vec::new(),
            swap: Swap::default(),
            refused: BTreeSet::new(),
            conclusion: Conclusion::default(),
        })
    }

    pub(super) fn table(
        &mut self,
        import: &mut Import,
        meta: &StreamMeta,
        content: &mut dyn Content,
    ) -> Result<StreamReport, TargetError> {
        let error = match self.load(import, meta, content) {
            Err(error) => error,
            loaded => return loaded,
        };
        let skipped = vec![import.tolerate(error)?];
        self.refused.insert(meta.name.clone());
        std::io::copy(content, &mut std::io::sink())
            .map_err(TargetError::unreadable(&meta.name))?;
        if self.created.contains(&meta.name) {
            let emptied = import
                .client
                .execute(format!("TRUNCATE {}", self.stage.path(&meta.name)));
            emptied.map_err(cannot_create(&meta.name))?;
        }
        Ok(StreamReport {
            skipped,
            ..StreamReport::default()
        })
    }

    fn load(
        &mut self,
        import: &mut Import,
        meta: &StreamMeta,
        content: &mut dyn Content,
    ) -> Result<StreamReport, TargetError> {
        // To go on after an error, the import must know its table.
        let is_large = meta.bytes >= LARGE_SIZE && !import.options.keeps_going;
        // A conversion has a stream for each partition of a table.
        if self.refused.contains(&meta.name) {
            return Err(cannot_create(&meta.name)(Failure::new(
                "an earlier part was refused",
                KEEP_GOING,
            )));
        }
        let indexes = match self.created.contains(&meta.name) {
            true => self.await_loaders(import).map(|()| None)?,
            false => self.create(import, &meta.name, is_large)?,
        };
        let load = Arc::new(Load {
            table: meta.name.clone(),
            indexes,
        });
        let start = || {
            let endpoint = Endpoint {
                database: self.stage.database.clone(),
                ..import.endpoint.clone()
            };
            Loaders::start(&endpoint, import.options.jobs)
        };
        let is_shared = is_large && is_ordered_by_key(&import.schema.tables[&meta.name]);
        let loaders = is_shared.then(|| &*self.loaders.get_or_insert_with(start));
        let remark = match loaders {
            Some(loaders) => with_fewer_jobs(import.options, loaders.count()),
            None if meta.bytes < LARGE_SIZE => None,
            None if is_large => without_jobs(
                import.options,
                &format!("table {} must keep the order of its rows", meta.name),
            ),
            None => without_jobs(import.options, "`--keep-going` tries one part at a time"),
        };
        self.dialect.warnings.extend(remark);
        let client = &mut import.client;
        let insert = Insert {
            table: &self.stage.name(&meta.name),
            query_len_max: client.query_len_max,
            labels: Labels::new(&import.schema.tables[&meta.name], meta.row_columns()),
            precisions: meta
                .row_columns()
                .enumerate()
                .filter_map(Precision::for_edits)
                .collect(),
            readback: None,
        };
        let mut run = |load: Arc<Load>, batch| match loaders {
            Some(loaders) => loaders.run(client, load, batch),
            None => load.run(client, batch),
        };
        let report = insert.read(meta, content, &mut |batch| run(load.clone(), Some(batch)))?;
        run(load, None).map(|()| report)
    }

    /// Creates a table, and returns the statement that adds the indexes that it still lacks.
    fn create(
        &mut self,
        import: &mut Import,
        name: &str,
        is_large: bool,
    ) -> Result<Option<String>, TargetError> {
        let old = import.upgrade().zip(import.schema.tables.get(name));
        let of_constants = old.map(|(old, table)| old.of_constants(table));
        let table = import.schema.tables.get_mut(name);
        let table =
            table.ok_or_else(|| TargetError::hostile(name, "the schema lacks this table"))?;
        self.refused.insert(name.to_owned());
        self.dialect
            .table(&mut import.client, table)
            .map_err(cannot_create(name))?;
        if let Some(old) = of_constants {
            let known = self.dialect.collation(&mut import.client, &old, false);
            comparisons::write_out(table, &known.map_err(cannot_create(name))?);
        }
        let planned = (self.tables.after_swap.len(), self.tables.after_drop.len());
        let (sql, indexes) = match table.is_union() {
            true => (self.create_union(table), None),
            false => self.tables.create(&self.stage, table, is_large),
        };
        if let Err(failure) = import.client.execute(sql) {
            self.tables.after_swap.truncate(planned.0);
            self.tables.after_drop.truncate(planned.1);
            return Err(cannot_create(name)(generated_key::explain(
                &mut import.client,
                table,
                failure,
            )));
        }
        self.created.extend(self.refused.take(name));
        let warning = generated_key::warning(&mut import.client, table, &self.stage.path(name));
        self.dialect
            .warnings
            .extend(warning.map_err(cannot_create(name))?);
        Ok(indexes)
    }

    /// A table of the engine MERGE keeps the names of its parts, so it gets them after the swap.
    fn create_union(&mut self, table: &Definition) -> String {
        self.tables
            .after_swap
            .extend(alter(&table.name, std::slice::from_ref(&table.options)));
        let options = rewrite(&table.options, |_, rest| {
            rest[0].is("UNION").then(|| (rest.len(), String::new()))
        });
        Definition {
            name: self.stage.name(&table.name),
            options,
            ..table.clone()
        }
        .sql()
    }

    pub(super) fn finish(&mut self, import: &mut Import) -> Result<Conclusion, TargetError> {
        self.await_loaders(import)?;
        if !import.options.partial {
            let names = import.schema.tables.keys().cloned();
            for name in Vec::from_iter(
                names.filter(|name| !self.created.contains(name) && !self.refused.contains(name)),
            ) {
                let created = self.create(import, &name, false);
                self.note(import, created)?;
            }
        }
        for name in self.created.clone() {
            let completed = self.complete(import, &name);
            self.note(import, completed)?;
        }
        for name in Vec::from_iter(import.schema.sequences.keys().cloned()) {
            let created = self
                .sequence(import, &name)
                .map_err(|failure| failure.or_hint(KEEP_GOING));
            self.note(
                import,
                created.map_err(refused(format!("cannot create sequence {name}"))),
            )?;
        }
        if !import.options.partial {
            self.rehearse(import)?;
        }
        self.plan_swap(import)
            .map_err(refused("cannot prepare to put the new tables in place"))?;
        self.conclusion
            .warnings
            .extend(std::mem::take(&mut self.dialect.warnings));
        Ok(std::mem::take(&mut self.conclusion))
    }

    fn await_loaders(&mut self, import: &mut Import) -> Result<(), TargetError> {
        let loaders = self.loaders.take();
        loaders.map_or(Ok(()), |loaders| loaders.finish(&mut import.client))
    }

    fn note<T>(
        &mut self,
        import: &Import,
        done: Result<T, TargetError>,
    ) -> Result<(), TargetError> {
        if let Err(error) = done {
            self.conclusion.skipped.push(import.tolerate(error)?);
        }
        Ok(())
    }

    /// Adds the foreign keys and the counter of a table.
    fn complete(&mut self, import: &mut Import, name: &str) -> Result<(), TargetError> {
        let mut table = import.schema.tables[name].clone();
        // With a key to a missing table, the table would refuse all new rows.
        let is_missing = |parent: &String| {
            import.schema.tables.contains_key(parent)
                && !self.created.contains(parent)
                && (import.replaces_all() || !import.has_table(parent))
        };
        table.items.retain(|item| {
            let parent = item.foreign_key().map(|key| key.table).filter(is_missing);
            let warning = parent.as_ref().map(|parent| {
                format!("a foreign key of {name} is left out, because {parent} is not restored")
            });
            self.dialect.warnings.extend(warning);
            parent.is_none()
        });
        let mut clauses = self.tables.foreign_keys(&self.stage, &table, &self.created);
        self.tables.after_drop.extend(exact_defaults(&table));
        clauses.extend(
            import
                .schema
                .counters
                .get(name)
                .map(|next| format!("AUTO_INCREMENT={next}")),
        );
        let done = alter(&self.stage.name(name), &clauses).map(|sql| import.client.execute(sql));
        let done = done
            .transpose()
            .map_err(|failure| failure.or_hint(KEEP_GOING));
        done.map(drop).map_err(refused(format!(
            "cannot add the foreign keys and the counter of table {name}"
        )))
    }

    fn sequence(&mut self, import: &mut Import, name: &String) -> Result<(), Failure> {
        let is_used = self
            .tables
            .after_swap
            .iter()
            .any(|sql| sql.contains(&format!("({})", quote(name))));
        if import.options.partial
            && (!is_used || import.case.contains(&import.existing.sequences, name))
        {
            return Ok(());
        }
        if !import.client.is_mariadb() {
            self.tables
                .after_swap
                .retain(|sql| !sql.contains(&format!("val({})", quote(name))));
            return Err(Failure::new(
                "MySQL has no sequences, and no defaults that use them",
                KEEP_GOING,
            ));
        }
        let path = self.stage.path(name);
        import.client.execute(format!(
            "CREATE SEQUENCE {path} {}",
            import.schema.sequences[name]
        ))?;
        self.created.insert(name.clone());
        if let Some(position) = import.schema.positions.get(name) {
            import
                .client
                .execute(format!("DO SETVAL({path}, {position})"))?;
        }
        Ok(())
    }

    fn rehearse(&mut self, import: &mut Import) -> Result<(), TargetError> {
        let mut rehearsal =
            Rehearsal::new(&self.stage, &import.account, &import.source, &self.created);
        let is_upgrade = import.upgrade().is_some();
        rehearsal.clashes = is_upgrade.then(Vec::new);
        for object in &import.schema.objects {
            let plain = is_upgrade.then(|| old_code::adapt(object, &mut self.dialect.warnings));
            let adapted = self
                .dialect
                .object(&mut import.client, plain.as_ref().unwrap_or(object));
            match adapted.and_then(|adapted| rehearsal.run(&mut import.client, adapted)) {
                Ok(object) => self.objects.push(object),
                Err(failure) => {
                    let error =
                        refused(format!("cannot create {object}"))(failure.or_hint(KEEP_GOING));
                    self.conclusion.skipped.push(import.tolerate(error)?);
                }
            }
        }
        let warnings = rehearsal.end(&mut import.client);
        self.conclusion
            .warnings
            .extend(warnings.map_err(refused("cannot drop a temporary object"))?);
        Ok(())
    }

    fn plan_swap(&mut self, import: &mut Import) -> Result<(), Failure> {
        let is_whole = import.replaces_all() || import.existing == Inventory::default();
        let old = if is_whole {
            &import.existing
        } else {
            &Inventory::default()
        };
        let client = &mut import.client;
        client.execute(format!("USE {}", quote(&self.stage.target)))?;
        let mut swap = Swap::new(client, &self.stage, old, self.created.iter())?;
        if let Some(name) = import.schema.collation.as_ref().filter(|_| is_whole) {
            let name = self.dialect.collation(client, name, false)?;
            swap.set_collation(client, &name)?;
        }
        self.tables
            .after_swap
            .drain(..)
            .for_each(|sql| swap.then(sql));
        swap.create(&self.objects, &import.account);
        self.tables
            .after_drop
            .drain(..)
            .for_each(|sql| swap.finally(sql));
        if self.stage.is_separate() {
            swap.finally(format!("DROP DATABASE {}", quote(&self.stage.database)));
        }
        self.swap = swap;
        self.swap.check_size(client)
    }
}

fn cannot_create(table: &str) -> impl FnOnce(Failure) -> TargetError {
    move |failure| refused(format!("cannot create table {table}"))(failure.or_hint(KEEP_GOING))
}
