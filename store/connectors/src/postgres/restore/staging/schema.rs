//! Staging of one schema: two helper schemas keep its new objects and its old ones during an import.
//!
//! Usually the schemas swap their names, which takes no lock. A *fixed* schema must keep its name: it has an extension or other
//! objects that stay, or the role does not own it. Then its objects move, and only those that a transaction names.

use std::collections::{BTreeSet, HashMap, HashSet};

use super::mark::{MOVE_BATCH, Mark};
use crate::postgres::{
    client::Client,
    failure::Failure,
    name::quote,
    restore::{
        objects::{self, Object, ObjectId},
        transactions::Transactions,
    },
};

pub(super) struct StagedSchema {
    name: String,
    new: String,
    old: String,
    /// True if the restored database has the schema.
    pub(super) is_wanted: bool,
    /// True once the schema `new` exists.
    pub(super) is_created: bool,
    /// Present if the target has the schema.
    existing: Option<ExistingSchema>,
    fixed: Option<Contents>,
}

struct ExistingSchema {
    is_replaced: bool,
    /// Statements that give the new schema the owner and the privileges of the old one. Empty if it does not get them.
    properties: String,
}

/// Objects of a fixed schema.
#[derive(Default)]
struct Contents {
    old: Index,
    new: Index,
    /// Names of the objects that stay.
    foreign: HashSet<String>,
    /// Old objects that this transaction has moved away.
    aside: Vec<ObjectId>,
}

#[derive(Default)]
struct Index {
    all: BTreeSet<ObjectId>,
    by_name: HashMap<String, BTreeSet<ObjectId>>,
}

impl Index {
    fn add(&mut self, object: Object) {
        self.all.insert(object.id);
        for name in object.names {
            self.by_name.entry(name).or_default().insert(object.id);
        }
    }

    fn find(&self, name: &str) -> Vec<ObjectId> {
        self.by_name
            .get(name)
            .into_iter()
            .flatten()
            .copied()
            .collect()
    }
}

impl StagedSchema {
    pub(super) fn new(name: &str, mark: &Mark, number: usize) -> Self {
        Self {
            name: name.to_owned(),
            new: mark.new_schema(number),
            old: mark.old_schema(number),
            is_wanted: name == "public",
            is_created: false,
            existing: None,
            fixed: None,
        }
    }

    /// Notes that the target has the schema.
    pub(super) fn read_existing(
        &mut self,
        client: &mut Client,
        is_fixed: bool,
        is_replaced: bool,
    ) -> Result<(), Failure> {
        let mut properties = String::new();
        if is_fixed {
            let mut contents = Contents::default();
            for object in objects::list(client, &self.name, false)? {
                contents.old.add(object);
            }
            let schema = objects::schema_id(&self.name);
            let names: Vec<String> = client.values(&format!(
                "SELECT relname FROM pg_class WHERE relnamespace = {schema} AND relkind NOT IN ('i', 'I')
                 UNION SELECT proname FROM pg_proc WHERE pronamespace = {schema}
                 UNION SELECT typname FROM pg_type WHERE typnamespace = {schema} AND typelem = 0"
            ))?;
            let stays = |name: &String| !is_replaced || !contents.old.by_name.contains_key(name);
            contents.foreign = names.into_iter().filter(stays).collect();
            self.fixed = Some(contents);
        } else if !is_replaced || self.name == "public" {
            properties = objects::schema_properties(client, &self.name, !is_replaced)?;
        }
        self.existing = Some(ExistingSchema {
            is_replaced,
            properties,
        });
        Ok(())
    }

    pub(super) fn staged_name(&self) -> &str {
        &self.new
    }

    pub(super) fn is_fixed(&self) -> bool {
        self.fixed.is_some()
    }

    fn is_replaced(&self) -> bool {
        self.existing.as_ref().is_some_and(|old| old.is_replaced)
    }

    /// Returns true if the owner, the privileges and the comment of the schema are those of the target until the switch.
    pub(super) fn keeps_properties(&self) -> bool {
        self.is_fixed()
            || self
                .existing
                .as_ref()
                .is_some_and(|old| !old.properties.is_empty())
    }

    /// Returns true if an object with this name stays in the schema.
    pub(super) fn has_foreign(&self, name: &str) -> bool {
        self.fixed
            .as_ref()
            .is_some_and(|contents| contents.foreign.contains(name))
    }

    /// Returns true if an old or a new object of a fixed schema has this name.
    pub(super) fn has_object(&self, name: &str) -> bool {
        let mut indexes = self
            .fixed
            .iter()
            .flat_map(|contents| [&contents.old, &contents.new]);
        indexes.any(|index| index.by_name.contains_key(name))
    }

    /// Returns the statements that begin to use the schema in a transaction.
    pub(super) fn open(&mut self) -> String {
        let [name, new, old] = [&self.name, &self.new, &self.old].map(|name| quote(name));
        let mut sql = String::new();
        if !std::mem::replace(&mut self.is_created, true) {
            sql += &format!("CREATE SCHEMA {new};");
            if self.is_fixed() {
                sql += &format!("CREATE SCHEMA {old};");
            }
        }
        if !self.is_fixed() {
            if self.existing.is_some() {
                sql += &format!("ALTER SCHEMA {name} RENAME TO {old};");
            }
            sql += &format!("ALTER SCHEMA {new} RENAME TO {name};");
        }
        sql
    }

    /// Returns the statements that give a name to the new objects.
    pub(super) fn open_name(&mut self, name: &str) -> String {
        let is_replaced = self.is_replaced();
        let Some(contents) = &mut self.fixed else {
            return String::new();
        };
        let mut sql = String::new();
        let old = contents.old.find(name);
        if is_replaced && !old.is_empty() {
            sql += &objects::move_statement(&old, &self.name, &self.old);
            contents.aside.extend(old);
        }
        sql + &self.place(name)
    }

    /// Returns the statement that moves the new objects with a name into a fixed schema.
    pub(super) fn place(&self, name: &str) -> String {
        match self.fixed.as_ref().map(|contents| contents.new.find(name)) {
            Some(new) if !new.is_empty() => objects::move_statement(&new, &self.new, &self.name),
            _ => String::new(),
        }
    }

    /// Returns the statement that moves all new objects into a fixed schema.
    pub(super) fn place_all(&self) -> String {
        self.fixed.as_ref().map_or_else(String::new, |contents| {
            let ids = Vec::from_iter(contents.new.all.iter().copied());
            objects::move_statement(&ids, &self.new, &self.name)
        })
    }

    /// Undoes all that was opened in this transaction.
    pub(super) fn close(&mut self, client: &mut Client) -> Result<(), Failure> {
        let [name, new, old] = [&self.name, &self.new, &self.old].map(|name| quote(name));
        let Some(contents) = &mut self.fixed else {
            let back = self
                .existing
                .as_ref()
                .map(|_| format!("ALTER SCHEMA {old} RENAME TO {name}"));
            return client.execute(&format!(
                "ALTER SCHEMA {name} RENAME TO {new}; {}",
                back.unwrap_or_default()
            ));
        };
        let mut recent = objects::list(client, &self.name, true)?;
        recent.retain(|object| !contents.old.all.contains(&object.id));
        let ids: Vec<ObjectId> = recent.iter().map(|object| object.id).collect();
        recent
            .into_iter()
            .for_each(|object| contents.new.add(object));
        client.execute(&objects::move_statement(&ids, &self.name, &self.new))?;
        let aside = std::mem::take(&mut contents.aside);
        client.execute(&objects::move_statement(&aside, &self.old, &self.name))
    }

    /// Returns about as many locks as moving all objects takes. A table also locks its sequences, but not its indexes.
    pub(super) fn locks(&self, client: &mut Client) -> Result<u64, Failure> {
        if !self.is_fixed() {
            return Ok(0);
        }
        let moved = [Some(&self.new), self.is_replaced().then_some(&self.name)];
        let moved: Vec<String> = moved
            .into_iter()
            .flatten()
            .map(|name| objects::schema_id(name))
            .collect();
        client.value(&format!(
            "SELECT count(*) FROM pg_depend d WHERE refclassid = 'pg_namespace'::regclass AND refobjid IN ({})
             AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = d.classid AND objid = d.objid AND deptype = 'e' OFFSET 0)",
            moved.join(", ")
        ))
    }

    /// Moves the old objects out of a fixed schema. With `is_gradual`, this can take several transactions.
    pub(super) fn set_aside(
        &mut self,
        transactions: &mut Transactions,
        is_gradual: bool,
    ) -> Result<(), Failure> {
        if !self.is_fixed() || !self.is_replaced() {
            return Ok(());
        }
        transactions.client.execute(&self.open())?;
        let old = objects::list(&mut transactions.client, &self.name, false)?;
        let ids: Vec<ObjectId> = old.iter().map(|object| object.id).collect();
        match is_gradual {
            true => (ids.chunks(MOVE_BATCH)).try_for_each(|ids| {
                transactions.step(&objects::move_statement(ids, &self.name, &self.old))
            }),
            false => transactions
                .client
                .execute(&objects::move_statement(&ids, &self.name, &self.old)),
        }
    }

    /// Gives the name to the new objects for good. With `leaves_rest`, those of a fixed schema do not move yet.
    pub(super) fn switch(
        &mut self,
        transactions: &mut Transactions,
        leaves_rest: bool,
    ) -> Result<(), Failure> {
        self.set_aside(transactions, false)?;
        let (client, is_replaced) = (&mut transactions.client, self.is_replaced());
        let [name, old] = [&self.name, &self.old].map(|name| quote(name));
        match (self.is_fixed(), leaves_rest) {
            (true, true) => return Ok(()),
            (true, false) => return client.execute(&self.place_all()),
            (false, _) => {}
        }
        if is_replaced && !self.is_wanted {
            return client.execute(&format!("ALTER SCHEMA {name} RENAME TO {old}"));
        }
        if !is_replaced && !self.is_created {
            return Ok(());
        }
        client.execute(&self.open())?;
        let Some(existing) = &self.existing else {
            return Ok(());
        };
        // The schema was empty when the import began. This fails if it no longer is.
        if !is_replaced
            && client
                .attempt(&format!("DROP SCHEMA {old} RESTRICT"))?
                .is_err()
        {
            return Err(Failure::new(
                format!(
                    "another session has created objects in the schema {}",
                    self.name
                ),
                "stop the application, and import into an empty database; nothing was restored",
            ));
        }
        client.execute(&existing.properties)
    }
}
