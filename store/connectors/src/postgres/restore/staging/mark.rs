//! Marks the schemas of a staged import, and removes them at its end or after a kill.
//!
//! The mark is the comment of an empty schema `souverain_import_ID`. The schemas `…_new_N` and `…_old_N` belong to it. Their names
//! are random, so no application writes to them, and the mark says in one place which of the two kinds is worth keeping.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::GLOBAL_OBJECTS;
use crate::postgres::{
    STAGING_PREFIX,
    client::Client,
    failure::Failure,
    name::{literal, oid_array, quote},
    restore::{
        objects::{self, IN_SCHEMA, KIND, ObjectId},
        transactions::Transactions,
    },
    session::{self, Purpose},
};

/// Number of objects to move in one statement.
pub(super) const MOVE_BATCH: usize = 8;
/// Start of the comment. JSON follows it.
const LABEL: &str = "Staging of an import by souverain. The next import removes it. ";

/// Query for an object outside of the schemas `$1` that needs one inside them.
const DEPENDENT: &str = "
    WITH located (class, id, schema) AS (
        SELECT tableoid, oid, relnamespace FROM pg_class
        UNION ALL SELECT tableoid, oid, typnamespace FROM pg_type
        UNION ALL SELECT tableoid, oid, pronamespace FROM pg_proc
        UNION ALL SELECT tableoid, oid, connamespace FROM pg_constraint
        UNION ALL SELECT p.tableoid, p.oid, relnamespace FROM pg_rewrite p JOIN pg_class c ON c.oid = ev_class
        UNION ALL SELECT p.tableoid, p.oid, relnamespace FROM pg_attrdef p JOIN pg_class c ON c.oid = adrelid
        UNION ALL SELECT p.tableoid, p.oid, relnamespace FROM pg_policy p JOIN pg_class c ON c.oid = polrelid
        UNION ALL SELECT p.tableoid, p.oid, relnamespace FROM pg_trigger p JOIN pg_class c ON c.oid = tgrelid)
    SELECT pg_describe_object(d.classid, d.objid, d.objsubid)
    FROM located outside, LATERAL (SELECT * FROM pg_depend WHERE classid = outside.class AND objid = outside.id OFFSET 0) d
    WHERE outside.id >= 16384 AND outside.schema <> ALL($1) AND d.deptype IN ('n', 'a') AND CASE d.refclassid
        WHEN 'pg_class'::regclass THEN (SELECT relnamespace FROM pg_class WHERE oid = d.refobjid)
        WHEN 'pg_type'::regclass THEN (SELECT typnamespace FROM pg_type WHERE oid = d.refobjid)
        WHEN 'pg_proc'::regclass THEN (SELECT pronamespace FROM pg_proc WHERE oid = d.refobjid) END = ANY($1)
        AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = d.classid AND objid = d.objid
            AND (deptype = 'e' OR deptype = 'i' AND classid = 'pg_proc'::regclass) OFFSET 0)
        AND pg_describe_object(d.classid, d.objid, 0) NOT LIKE '%pg_toast.%'
    LIMIT 1";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Phase {
    /// The old objects count.
    Building,
    /// The old objects count, and the new ones are being removed.
    Abandoned,
    /// The new objects count.
    Complete,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Mark {
    pub(super) phase: Phase,
    /// Id of the schema with the mark. A copy of the database has another one, so nothing in it is staging.
    id: u32,
    /// Real names of the fixed schemas, by their numbers.
    pub(super) fixed: BTreeMap<usize, String>,
    /// Objects outside of schemas that the import has created.
    pub(super) created: Vec<ObjectId>,
    /// Objects outside of schemas that go with the old ones.
    pub(super) replaced: Vec<ObjectId>,
    #[serde(skip)]
    name: String,
    #[serde(skip)]
    owner: String,
}

impl Mark {
    pub(super) fn new() -> Self {
        Self {
            phase: Phase::Building,
            id: 0,
            fixed: BTreeMap::new(),
            created: Vec::new(),
            replaced: Vec::new(),
            name: format!("{STAGING_PREFIX}{:016x}", fastrand::u64(..)),
            owner: String::new(),
        }
    }

    /// Returns the marks whose owners the role may act as.
    fn all(client: &mut Client) -> Result<Vec<Self>, Failure> {
        let rows = client.query(&format!(
            "SELECT nspname, pg_get_userbyid(nspowner), obj_description(oid, 'pg_namespace'), oid FROM pg_namespace
             WHERE nspname ~ '^{STAGING_PREFIX}[0-9a-f]{{16}}$' AND pg_has_role(nspowner, 'USAGE') ORDER BY 1"
        ))?;
        let mut marks = Vec::new();
        for row in rows {
            let (name, owner, comment) = (row.get(0)?, row.get(1)?, row.get::<Option<String>>(2)?);
            let mark = comment
                .and_then(|text| serde_json::from_str::<Self>(text.strip_prefix(LABEL)?).ok());
            let id: u32 = row.get(3)?;
            marks.extend(mark.filter(|mark| mark.id == id).map(|mark| Self {
                name,
                owner,
                ..mark
            }));
        }
        Ok(marks)
    }

    fn find(client: &mut Client, name: &str) -> Result<Option<Self>, Failure> {
        Ok(Self::all(client)?
            .into_iter()
            .find(|mark| mark.name == name))
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    pub(super) fn new_schema(&self, number: usize) -> String {
        format!("{}_new_{number}", self.name)
    }

    pub(super) fn old_schema(&self, number: usize) -> String {
        format!("{}_old_{number}", self.name)
    }

    pub(super) fn create(&mut self, client: &mut Client) -> Result<(), Failure> {
        let (name, id) = (&self.name, objects::schema_id(&self.name));
        self.id = client.value(&format!("CREATE SCHEMA {name}; SELECT {id}"))?;
        self.write(client)
    }

    /// Stores the mark, unless another import has begun to remove its schemas.
    pub(super) fn update(&self, client: &mut Client) -> Result<(), Failure> {
        match Self::find(client, &self.name)?.map(|stored| stored.phase) {
            Some(Phase::Building) => self.write(client),
            _ => Err(Failure::new(
                "another import has removed the objects of this one",
                "run one import at a time",
            )),
        }
    }

    fn write(&self, client: &mut Client) -> Result<(), Failure> {
        let json = serde_json::to_string(self).expect("it has only numbers and texts");
        let comment = literal(&format!("{LABEL}{json}"));
        client.execute(&format!("COMMENT ON SCHEMA {} IS {comment}", self.name))
    }

    /// Returns the schemas with objects that count, each with the fixed schema that they belong in.
    fn displaced(&self) -> impl Iterator<Item = (String, &String)> {
        self.fixed.iter().map(|(number, real)| match self.phase {
            Phase::Complete => (self.new_schema(*number), real),
            Phase::Building | Phase::Abandoned => (self.old_schema(*number), real),
        })
    }

    /// Moves the objects that count into their fixed schemas, in as many transactions as that takes.
    pub(super) fn move_into_place(&self, transactions: &mut Transactions) -> Result<(), Failure> {
        for (from, to) in self.displaced() {
            let found = objects::list(&mut transactions.client, &from, false)?;
            let ids: Vec<ObjectId> = found.iter().map(|object| object.id).collect();
            for batch in ids.chunks(MOVE_BATCH) {
                transactions.step(&objects::move_statement(batch, &from, to))?;
            }
        }
        Ok(())
    }

    /// Returns the ids and the names of the schemas that belong to the mark.
    fn schemas(&self, client: &mut Client) -> Result<Vec<(u32, String)>, Failure> {
        let sql = format!(
            "SELECT oid, nspname FROM pg_namespace WHERE nspname ~ '^{}_(new|old)_[0-9]+$'",
            self.name
        );
        client
            .query(&sql)?
            .iter()
            .map(|row| Ok((row.get(0)?, row.get(1)?)))
            .collect()
    }

    /// Fails if one of the old objects is not `known`. Nobody has agreed to delete it.
    pub(super) fn refuse_other_objects(
        &self,
        client: &mut Client,
        known: &[u32],
    ) -> Result<(), Failure> {
        let other: Option<String> = client.optional(&format!(
            "SELECT o.type || ' ' || coalesce(o.name, o.identity)
             FROM pg_namespace n JOIN pg_depend d ON d.refobjid = n.oid, pg_identify_object(d.classid, d.objid, 0) o
             WHERE starts_with(nspname, '{}_old_') AND d.objid NOT IN (SELECT unnest({})) AND {IN_SCHEMA}
             LIMIT 1",
            self.name,
            oid_array(known.iter().copied())
        ))?;
        other.map_or(Ok(()), |object| {
            Err(Failure::new(
                format!("another session has created the {object}, which `--replace` would delete"),
                "stop the application, and import again; nothing was restored",
            ))
        })
    }

    /// Returns one statement that undoes an import before its switch. It leaves all that is not simple to [`Mark::remove`].
    pub(super) fn removal(&self) -> String {
        let body = format!(
            "DECLARE stored jsonb := substr(obj_description({id}, 'pg_namespace'), {start}); doomed regnamespace;
                staged oid[] := ARRAY(SELECT oid FROM pg_namespace WHERE nspname ~ '^{name}_(new|old)_[0-9]+$');
             BEGIN
                IF stored IS NULL OR stored->>'phase' = 'complete' THEN RETURN; END IF;
                IF EXISTS ({dependent}) THEN RETURN; END IF;
                FOREACH doomed IN ARRAY staged LOOP
                    EXECUTE format('DROP SCHEMA %s %s', doomed, CASE WHEN doomed::text ~ '_new_' THEN 'CASCADE' END);
                END LOOP;
                IF NOT EXISTS ({GLOBAL_OBJECTS} AND stored->'created' @> format('[[%s,%s]]', class, id)::jsonb) THEN
                    DROP SCHEMA {name};
                END IF;
             END",
            id = self.id,
            start = LABEL.len() + 1,
            name = self.name,
            dependent = DEPENDENT.replace("$1", "staged"),
        );
        format!("DO {}", literal(&body))
    }

    /// Removes all objects that do not count, and then the mark.
    fn remove(&mut self, transactions: &mut Transactions) -> Result<(), Failure> {
        if self.phase == Phase::Building {
            self.phase = Phase::Abandoned;
            self.write(&mut transactions.client)?;
        }
        self.move_into_place(transactions)?;
        transactions.renew()?;
        let schemas = self.schemas(&mut transactions.client)?;
        let ids = oid_array(schemas.iter().map(|(id, _)| *id));
        if !schemas.is_empty()
            && let Some(dependent) = transactions
                .client
                .optional::<String>(&DEPENDENT.replace("$1", &ids))?
        {
            return Err(Failure::new(
                format!("{dependent} needs an object in the schemas {}_…", self.name),
                "drop or change it, and import again",
            ));
        }
        let drops = objects::drops(&format!("SELECT unnest({ids})"));
        let drops: Vec<String> = transactions.client.values(&drops)?;
        let of_schemas = schemas
            .iter()
            .map(|(_, name)| format!("DROP SCHEMA {name} CASCADE"));
        for statement in drops.into_iter().chain(of_schemas) {
            transactions.step(&statement)?;
        }
        let others = if self.phase == Phase::Complete {
            &self.replaced
        } else {
            &self.created
        };
        drop_unless_used(&mut transactions.client, others)?;
        transactions
            .client
            .execute(&format!("DROP SCHEMA {}", self.name))
    }
}

/// Drops objects outside of schemas, as far as they exist and nothing but user mappings needs them.
fn drop_unless_used(client: &mut Client, ids: &[ObjectId]) -> Result<(), Failure> {
    let drops: Vec<String> = client.values(&format!(
        "SELECT concat((SELECT string_agg(format('DROP USER MAPPING FOR %I SERVER %I;', usename, srvname), '')
                FROM pg_user_mappings WHERE srvid = d.objid), 'DROP ', {KIND}, ' ', i.identity)
         FROM (SELECT * FROM {} WHERE objid IN (SELECT oid FROM pg_extension UNION SELECT oid FROM pg_foreign_server
                UNION SELECT oid FROM pg_foreign_data_wrapper UNION SELECT oid FROM pg_language
                UNION SELECT oid FROM pg_am UNION SELECT oid FROM pg_cast) OFFSET 0) d,
            pg_identify_object(d.classid, d.objid, 0) i
         ORDER BY d.objid DESC",
        objects::as_table(ids)
    ))?;
    for statement in drops {
        if let Err(error) = client.attempt(&statement)? {
            tracing::debug!(%error, "cannot drop an object of an import");
        }
    }
    Ok(())
}

/// Returns an array in SQL with the ids of the schemas that [`remove_leftovers`] would drop with their objects.
pub(in crate::postgres::restore) fn leftover_schemas(
    client: &mut Client,
) -> Result<String, Failure> {
    let mut ids = Vec::new();
    for mark in Mark::all(client)? {
        let schemas = mark.schemas(client)?.into_iter();
        let dropped = schemas.filter(|(_, name)| mark.displaced().all(|(kept, _)| kept != *name));
        ids.extend(dropped.map(|(id, _)| id));
    }
    Ok(oid_array(ids))
}

/// Returns true if a kill has left objects that count outside of their schemas.
pub(in crate::postgres::restore) fn has_displaced_objects(
    client: &mut Client,
) -> Result<bool, Failure> {
    for mark in Mark::all(client)? {
        for (schema, _) in mark.displaced() {
            if !objects::list(client, &schema, false)?.is_empty() {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

/// Cleans up after imports that were killed. Returns a warning for each.
pub(in crate::postgres::restore) fn remove_leftovers(
    transactions: &mut Transactions,
) -> Result<Vec<String>, Failure> {
    session::begin(&mut transactions.client, Purpose::Import)?;
    let marks = Mark::all(&mut transactions.client)?;
    transactions.client.execute("ROLLBACK")?;
    let mut warnings = Vec::new();
    for Mark { name, owner, .. } in marks {
        // Whoever can create a schema can forge a mark, so it must not get more done than its owner could.
        transactions.settings = vec![format!("SET LOCAL ROLE {};", quote(&owner))];
        let removed = remove_own(transactions, &name);
        transactions.settings.clear();
        warnings.extend(removed?.map(|phase| {
            let kept = if phase == Phase::Complete { "of that import" } else { "from before that import" };
            format!("removed the schemas {name}…, which an interrupted import had left, and kept the data {kept}")
        }));
    }
    Ok(warnings)
}

/// Removes the schemas of one import. Returns the last phase of its mark, if it has one.
pub(super) fn remove_own(
    transactions: &mut Transactions,
    name: &str,
) -> Result<Option<Phase>, Failure> {
    transactions.is_silent = true;
    let removed = transactions.begin(Purpose::Stage).and_then(|()| {
        let mut mark = Mark::find(&mut transactions.client, name)?;
        mark.iter_mut()
            .try_for_each(|mark| mark.remove(transactions))?;
        transactions.commit()?;
        Ok(mark.map(|mark| mark.phase))
    });
    transactions.is_silent = false;
    removed
}
