//! Builds a database in several transactions, where no application finds it, and then puts it in place.
//!
//! A transaction keeps a lock on each object that it creates, and a server has room for a few thousand. Between its transactions,
//! a larger import keeps the new objects in schemas of its own, and the old objects stay where they are. The SQL of the snapshot
//! names the real schemas, so each transaction first gives the new objects their real names, and takes these back before it
//! commits. No other session sees that. A mark (see `mark.rs`) lets the next import clean up after a kill.

mod mark;
mod names;
mod portions;
mod schema;
mod sharing;

use std::collections::{BTreeMap, BTreeSet, HashSet};

use mark::{Mark, Phase};
pub(super) use mark::{has_displaced_objects, leftover_schemas, remove_leftovers};
use names::{Definitions, Key};
use schema::StagedSchema;
pub(super) use sharing::Watchdog;

use super::{
    emptying,
    objects::{ObjectId, USER_SCHEMA},
    statement::{Kind, Statement},
    transactions::Transactions,
};
use crate::postgres::{
    client::Client,
    failure::Failure,
    name::{TableName, literal, quote},
    session::Purpose,
};

/// Query for the objects outside of schemas that neither the system nor an extension has made.
pub(super) const GLOBAL_OBJECTS: &str = "
    SELECT class, id, is_recent FROM (
        SELECT tableoid, oid, age(xmin) <= 0 FROM pg_extension
        UNION ALL SELECT tableoid, oid, age(xmin) <= 0 FROM pg_foreign_server
        UNION ALL SELECT tableoid, oid, age(xmin) <= 0 FROM pg_foreign_data_wrapper
        UNION ALL SELECT tableoid, oid, age(xmin) <= 0 FROM pg_language
        UNION ALL SELECT tableoid, oid, age(xmin) <= 0 FROM pg_am
        UNION ALL SELECT tableoid, oid, age(xmin) <= 0 FROM pg_cast) g (class, id, is_recent)
    WHERE id >= 16384
        AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = class AND objid = id AND deptype IN ('e', 'i'))";

/// Query for the objects in all schemas, except those of the system.
const MEMBERS: &str =
    "SELECT objid FROM pg_depend WHERE objid >= 16384 AND refclassid = 'pg_namespace'::regclass";

pub(super) struct Staging {
    mark: Mark,
    replaces: bool,
    /// True if one transaction has locks for all objects, so that each puts all of them in place.
    pub(super) opens_all: bool,
    /// Schemas by their real names.
    schemas: BTreeMap<String, StagedSchema>,
    definitions: Definitions,
    /// Names that have their new meaning in this transaction.
    opened: HashSet<Key>,
    /// Schemas whose objects are in place in this transaction.
    open_schemas: BTreeSet<String>,
    /// Schemas of the new extensions. The script of another extension can name them.
    extension_schemas: Vec<Key>,
    /// Query for the extensions of the target that stay.
    kept_extensions: String,
    /// Objects outside of schemas that the target had before.
    old_objects: Vec<ObjectId>,
    /// Ids of the objects in schemas that the target had before.
    old_members: Vec<u32>,
    /// True if the last transaction has too few locks to move all objects.
    has_rest: bool,
}

/// Returns false if the role cannot create schemas, or if old and new objects that cannot be moved could have the same name: foreign
/// servers, and the constructors of range types.
pub(super) fn is_possible(
    client: &mut Client,
    schema: &[Statement],
    replaces: bool,
) -> Result<bool, Failure> {
    let is_foreign =
        |s: &Statement| s.starts_with("create server") || s.starts_with("create foreign data");
    let types = schema.iter().filter(|s| s.starts_with("create type"));
    let types = types.filter_map(|s| Some(format!(", {}", literal(&s.object.as_ref()?.table))));
    client.value(&format!(
        "SELECT has_database_privilege(current_database(), 'CREATE') AND NOT ({replaces} AND (
            {} AND EXISTS (SELECT FROM pg_foreign_data_wrapper)
            OR EXISTS (SELECT FROM pg_proc p JOIN pg_namespace n ON n.oid = pronamespace JOIN pg_range ON rngtypid = prorettype
                WHERE p.oid >= 16384 AND proname IN (''{}) AND NOT pg_has_role(proowner, 'USAGE') AND {})))",
        schema.iter().any(is_foreign),
        types.collect::<String>(),
        emptying::is_fixed("SELECT oid FROM pg_extension")
    ))
}

fn keys_of(name: &TableName) -> [Key; 2] {
    ["", &name.table].map(|table| (name.schema.clone(), table.to_owned()))
}

impl Staging {
    pub(super) fn new(replaces: bool, opens_all: bool) -> Self {
        Self {
            mark: Mark::new(),
            replaces,
            opens_all,
            schemas: BTreeMap::new(),
            definitions: Definitions::default(),
            opened: HashSet::new(),
            open_schemas: BTreeSet::new(),
            extension_schemas: Vec::new(),
            kept_extensions: String::new(),
            old_objects: Vec::new(),
            old_members: Vec::new(),
            has_rest: false,
        }
    }

    /// Replaces the current transaction, which has changed nothing, by the first of several.
    pub(super) fn begin(
        &mut self,
        transactions: &mut Transactions,
        schema: &[Statement],
    ) -> Result<(), Failure> {
        transactions.client.execute("ROLLBACK")?;
        transactions.is_silent = self.replaces;
        transactions.begin(Purpose::Stage)?;
        let client = &mut transactions.client;
        // A database can have an extension only once, so one that the snapshot needs stays.
        let needed = schema.iter().filter_map(|statement| match &statement.kind {
            Kind::CreateExtension(name) => Some(format!(", {}", literal(name))),
            _ => None,
        });
        let kept: Vec<String> = client.values(&format!(
            "SELECT oid FROM pg_extension WHERE NOT {} OR extname IN (''{}) UNION {}",
            self.replaces,
            needed.collect::<String>(),
            emptying::KEPT_EXTENSIONS
        ))?;
        self.kept_extensions = format!("SELECT unnest('{{{}}}'::oid[])", kept.join(","));
        let old = client.query(GLOBAL_OBJECTS)?;
        self.old_objects = old.iter().map(ObjectId::at).collect::<Result<_, _>>()?;
        self.old_members = client.values(MEMBERS)?;
        self.add_existing_schemas(client, false)?;
        for statement in schema.iter().filter(|s| s.kind == Kind::CreateSchema) {
            let (name, number) = (
                statement.schema.clone().unwrap_or_default(),
                self.schemas.len(),
            );
            let new = || StagedSchema::new(&name, &self.mark, number);
            self.schemas
                .entry(name.clone())
                .or_insert_with(new)
                .is_wanted = true;
        }
        self.mark.create(client)
    }

    /// Adds the schemas that are not known yet. With `is_recent`, only those that an extension has just created.
    fn add_existing_schemas(
        &mut self,
        client: &mut Client,
        is_recent: bool,
    ) -> Result<(), Failure> {
        let rows = client.query(&format!(
            "SELECT nspname, {is_recent} OR {} OR NOT {} AND EXISTS (
                SELECT FROM pg_depend WHERE refclassid = n.tableoid AND refobjid = n.oid)
             FROM pg_namespace n WHERE {USER_SCHEMA} AND NOT starts_with(nspname, {})
                AND (NOT {is_recent} OR age(xmin) <= 0)",
            emptying::is_fixed(&self.kept_extensions),
            self.replaces,
            literal(self.mark.name())
        ))?;
        for row in rows {
            let (name, number) = (row.get::<String>(0)?, self.schemas.len());
            if self.schemas.contains_key(&name) {
                continue;
            }
            let mut schema = StagedSchema::new(&name, &self.mark, number);
            schema.read_existing(client, row.get(1)?, self.replaces)?;
            if schema.is_fixed() {
                self.mark.fixed.insert(number, name.clone());
            }
            self.schemas.insert(name, schema);
        }
        Ok(())
    }

    /// Returns the schemas of the target that keep their default privileges.
    pub(super) fn fixed_schemas(&self) -> Vec<&String> {
        self.mark.fixed.values().collect()
    }

    /// Returns true until the last transaction begins.
    pub(super) fn is_building(&self) -> bool {
        self.mark.phase == Phase::Building
    }

    /// Returns true if a statement changes something that a failed import would not remove.
    pub(super) fn must_wait(&self, statement: &Statement) -> bool {
        match (&statement.schema, &statement.object) {
            _ if statement.kind == Kind::CreateRole => false,
            _ if statement.starts_with("alter default privileges") => true,
            (Some(name), _) => self
                .schemas
                .get(name)
                .is_none_or(StagedSchema::keeps_properties),
            (None, Some(TableName { schema, table })) => self
                .schemas
                .get(schema)
                .is_none_or(|schema| schema.has_foreign(table)),
            (None, None) => true,
        }
    }

    /// Puts the objects that a statement needs in place. Returns false if that was all that the statement does.
    pub(super) fn open_for(
        &mut self,
        transactions: &mut Transactions,
        statement: &Statement,
    ) -> Result<bool, Failure> {
        let mut keys = names::mentioned(statement, &|name| self.schemas.contains_key(name));
        if let Kind::CreateExtension(_) = statement.kind {
            self.extension_schemas.append(&mut keys);
            keys.clone_from(&self.extension_schemas);
        }
        self.definitions.add(statement, &keys);
        self.open(transactions, keys)?;
        Ok(statement.kind != Kind::CreateSchema)
    }

    pub(super) fn open_table(
        &mut self,
        transactions: &mut Transactions,
        name: &TableName,
    ) -> Result<(), Failure> {
        self.open(transactions, keys_of(name).into())
    }

    /// Returns true if loading a table can look up names that are in its rows.
    pub(super) fn looks_up_names(&self, table: &TableName) -> bool {
        self.definitions.is_dynamic(keys_of(table).into())
    }

    /// Moves the objects that a statement needs, if the switch has left them for later transactions.
    pub(super) fn place_for(
        &mut self,
        client: &mut Client,
        statement: &Statement,
    ) -> Result<(), Failure> {
        if !self.has_rest {
            return Ok(());
        }
        let keys = names::mentioned(statement, &|name| self.schemas.contains_key(name));
        let moves = keys
            .iter()
            .filter_map(|(schema, name)| Some(self.schemas.get(schema)?.place(name)));
        client.execute(&moves.collect::<String>())
    }

    /// Notes what a statement has created besides its object.
    pub(super) fn record(
        &mut self,
        client: &mut Client,
        statement: &Statement,
    ) -> Result<(), Failure> {
        match statement.kind {
            Kind::CreateExtension(_) => self.add_existing_schemas(client, true),
            _ => Ok(()),
        }
    }

    fn open(&mut self, transactions: &mut Transactions, mut keys: Vec<Key>) -> Result<(), Failure> {
        if self.opens_all {
            let used = self.schemas.iter().filter(|(_, schema)| schema.is_created);
            keys.extend(used.map(|(name, _)| (name.clone(), String::new())));
        } else if transactions.is_full()? {
            self.close(&mut transactions.client)?;
            transactions.renew()?;
        }
        let mut sql = String::new();
        while let Some(key) = keys.pop() {
            let Some(schema) = self.schemas.get_mut(&key.0) else {
                continue;
            };
            if self.open_schemas.insert(key.0.clone()) {
                sql += &schema.open();
                sql.extend(self.opens_all.then(|| schema.place_all()));
            }
            if self.opened.insert(key.clone()) && !self.opens_all {
                sql += &schema.open_name(&key.1);
                keys.extend_from_slice(self.definitions.of(&key));
            }
        }
        match sql.is_empty() {
            true => Ok(()),
            false => transactions.client.execute(&sql),
        }
    }

    /// Gives the names back to the old objects.
    fn close(&mut self, client: &mut Client) -> Result<(), Failure> {
        self.opened.clear();
        for name in std::mem::take(&mut self.open_schemas) {
            if let Some(schema) = self.schemas.get_mut(&name) {
                schema.close(client)?;
            }
        }
        for row in client.query(&format!("{GLOBAL_OBJECTS} AND is_recent"))? {
            let id = ObjectId::at(&row)?;
            if !self.old_objects.contains(&id) && !self.mark.created.contains(&id) {
                self.mark.created.push(id);
            }
        }
        self.mark.update(client)
    }

    /// Begins the last transaction, and puts the new objects in the place of the old ones.
    pub(super) fn switch(&mut self, transactions: &mut Transactions) -> Result<(), Failure> {
        self.close(&mut transactions.client)?;
        let locks = self
            .schemas
            .values()
            .map(|schema| schema.locks(&mut transactions.client));
        self.has_rest = locks.sum::<Result<u64, _>>()? > transactions.capacity;
        if self.has_rest {
            transactions.renew()?;
            for schema in self.schemas.values_mut() {
                schema.set_aside(transactions, true)?;
            }
        }
        transactions.commit()?;
        transactions.is_silent = false;
        transactions.begin(Purpose::Stage)?;
        self.mark.phase = Phase::Complete;
        if self.replaces {
            let client = &mut transactions.client;
            let drops = format!("{}; {}", emptying::EVENT_TRIGGERS, emptying::LARGE_OBJECTS);
            for statement in client.values::<String>(&drops)? {
                client.execute(&statement)?;
            }
            let replaced = client.query(&format!(
                "SELECT tableoid, oid FROM pg_extension WHERE oid NOT IN ({})
                 UNION ALL SELECT tableoid, oid FROM pg_foreign_server
                 UNION ALL SELECT tableoid, oid FROM pg_foreign_data_wrapper",
                self.kept_extensions
            ))?;
            self.mark.replaced = replaced
                .iter()
                .map(ObjectId::at)
                .collect::<Result<_, _>>()?;
            self.mark
                .replaced
                .retain(|id| self.old_objects.contains(id));
        }
        for schema in self.schemas.values_mut() {
            schema.switch(transactions, self.has_rest)?;
        }
        (self.mark).refuse_other_objects(&mut transactions.client, &self.old_members)?;
        self.mark.update(&mut transactions.client)
    }

    /// Commits the switch if it has left objects to move, and moves them. Returns true if it has committed.
    pub(super) fn move_rest(&mut self, transactions: &mut Transactions) -> Result<bool, Failure> {
        if self.has_rest {
            transactions.renew()?;
            self.mark.move_into_place(transactions)?;
            transactions.renew()?;
        }
        Ok(self.has_rest)
    }

    /// Removes the old objects if the switch is committed. Otherwise removes the new ones, and `roles`, which the import has created.
    pub(super) fn clean_up(
        &self,
        transactions: &mut Transactions,
        roles: &[String],
    ) -> Result<(), Failure> {
        transactions.settings.clear();
        if mark::remove_own(transactions, self.mark.name())? == Some(Phase::Complete) {
            return Ok(());
        }
        for role in roles {
            // The role stays if something has begun to use it.
            if let Err(error) = transactions
                .client
                .execute(&format!("DROP ROLE IF EXISTS {}", quote(role)))
            {
                tracing::debug!(%error, "cannot drop a role");
            }
        }
        Ok(())
    }
}
