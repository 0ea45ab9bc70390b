//! Lists the objects in the current database of a session.

use crate::mysql::{client::Client, failure::Failure, object::ObjectKind};

/// MariaDB ignores case when it compares the names of databases in these lists.
const CODE: [&str; 3] = [
    "SELECT ROUTINE_TYPE, ROUTINE_NAME FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = DATABASE() \
     AND (@@lower_case_table_names OR HEX(ROUTINE_SCHEMA) = HEX(DATABASE())) ORDER BY HEX(ROUTINE_NAME)",
    // Triggers fire in the order of their creation.
    "SELECT 'TRIGGER', TRIGGER_NAME FROM information_schema.TRIGGERS WHERE EVENT_OBJECT_SCHEMA = DATABASE() \
     ORDER BY HEX(EVENT_OBJECT_TABLE), CONCAT(EVENT_MANIPULATION, ACTION_TIMING), ACTION_ORDER",
    "SELECT 'EVENT', EVENT_NAME FROM information_schema.EVENTS WHERE EVENT_SCHEMA = DATABASE() \
     AND (@@lower_case_table_names OR HEX(EVENT_SCHEMA) = HEX(DATABASE())) ORDER BY HEX(EVENT_NAME)",
];
const LIBRARIES: &str = "SELECT 'LIBRARY', LIBRARY_NAME FROM information_schema.LIBRARIES WHERE LIBRARY_SCHEMA = DATABASE() ORDER BY HEX(LIBRARY_NAME)";
/// Error of a server that was started without events.
const EVENTS_DISABLED: u16 = 1577;
/// Error of MySQL 9.0 and 9.1, which have no libraries.
const UNKNOWN_TABLE: u16 = 1109;

/// Names of the objects that the account can see.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Inventory {
    pub(crate) tables: Vec<String>,
    pub(crate) sequences: Vec<String>,
    pub(crate) objects: Vec<(ObjectKind, String)>,
}

/// Returns the start of the names under which an import into a database builds its objects. The hash keeps it from being
/// the name of anything else.
pub(crate) fn staging_name(database: &str) -> String {
    let hash = blake3::hash(database.as_bytes()).to_hex();
    format!("souverain_import_{}", &hash[..12])
}

impl Inventory {
    /// Lists the objects of the user, without those that an import is building.
    pub(crate) fn read(client: &mut Client, database: &str) -> Result<Self, Failure> {
        let staged = staging_name(database);
        Self::read_matching(client, &|name| !name.starts_with(&staged))
    }

    pub(crate) fn read_matching(
        client: &mut Client,
        is_wanted: &dyn Fn(&str) -> bool,
    ) -> Result<Self, Failure> {
        let (mut found, mut relations) = (Self::default(), client.rows("SHOW FULL TABLES")?);
        relations.sort();
        for [name, kind] in relations.into_iter().filter(|[name, _]| is_wanted(name)) {
            match &*kind {
                "VIEW" => found.objects.push((ObjectKind::View, name)),
                "SEQUENCE" => found.sequences.push(name),
                _ => found.tables.push(name),
            }
        }
        let is_recent = !client.is_mariadb() && !client.version.starts_with(['5', '8']);
        for query in CODE.into_iter().chain(is_recent.then_some(LIBRARIES)) {
            let rows = match client.rows(query) {
                Err(failure) if failure.is(&[EVENTS_DISABLED, UNKNOWN_TABLE]) => continue,
                rows => rows?,
            };
            for [kind, name] in rows.into_iter().filter(|[_, name]| is_wanted(name)) {
                found
                    .objects
                    .extend(ObjectKind::named(&kind).map(|kind| (kind, name)));
            }
        }
        found.objects.sort_by_key(|(kind, _)| *kind);
        Ok(found)
    }

    pub(crate) fn has_table(&self, name: &str) -> bool {
        self.tables
            .binary_search_by(|table| table.as_str().cmp(name))
            .is_ok()
    }

    /// Returns each object with its kind: `table orders`.
    pub(crate) fn titles(&self) -> Vec<String> {
        let tables = self.tables.iter().map(|name| format!("table {name}"));
        let sequences = self.sequences.iter().map(|name| format!("sequence {name}"));
        let objects = self.objects.iter().map(|(kind, name)| kind.title(name));
        tables.chain(sequences).chain(objects).collect()
    }
}
