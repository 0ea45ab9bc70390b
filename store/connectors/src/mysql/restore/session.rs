//! Connections of an import.

use snapshot::target::TargetError;

use crate::mysql::{
    address::Endpoint,
    catalog::staging_name,
    client::{Client, Stop},
    failure::{Failure, refused},
    name_case::NameCase,
    script::SETTINGS,
};

/// Settings under which a table is created as it is written. Not each server has them, and not each account may set them.
const WISHES: [&str; 7] = [
    "explicit_defaults_for_timestamp=1",
    // Where the server requires a key, a table without one needs the generated key.
    "sql_generate_invisible_primary_key=(@@sql_generate_invisible_primary_key AND @@sql_require_primary_key)",
    "restrict_fk_on_non_standard_key=0",
    "system_versioning_alter_history=KEEP",
    "innodb_strict_mode=0",
    "unique_checks=1",
    "max_error_count=1024",
];
/// Time for which an import waits for another one. The server can still be working for one that was killed.
const LOCK_TIMEOUT_SECONDS: u64 = 60;

const SYSTEM_DATABASES: [&str; 4] = ["mysql", "sys", "information_schema", "performance_schema"];

/// Connects to a database that is to get rows.
pub(in crate::mysql) fn open(url: &str) -> Result<(Endpoint, Client, NameCase), TargetError> {
    let mut endpoint = Endpoint::from_url(url).map_err(refused("cannot use the address"))?;
    if SYSTEM_DATABASES.contains(&&*endpoint.database.to_lowercase()) {
        let failure = Failure::new(
            "this database belongs to the server",
            "create another one with `CREATE DATABASE`",
        );
        return Err(refused(format!("cannot restore to {endpoint}"))(failure));
    }
    let cannot = || refused(format!("cannot connect to {endpoint}"));
    let mut client = connect(&endpoint).map_err(cannot())?;
    let case = NameCase::read(&mut client).map_err(cannot())?;
    // All spellings of the database must have one lock and one stage.
    endpoint.database = case.key(&endpoint.database);
    Ok((endpoint, client, case))
}

pub(super) fn connect(endpoint: &Endpoint) -> Result<Client, Failure> {
    let mut client = Client::connect(endpoint, &Stop::default())?;
    client.execute(SETTINGS)?;
    for setting in WISHES {
        client.attempt(&format!("SET {setting}"))?;
    }
    Ok(client)
}

/// Returns the statement that ends the settings of an object.
pub(super) fn reset() -> String {
    format!("{SETTINGS}, sql_notes=1, NAMES utf8mb4")
}

/// Keeps other imports out of a database until the session ends.
pub(super) fn lock(client: &mut Client, database: &str) -> Result<(), Failure> {
    lock_within(client, database, LOCK_TIMEOUT_SECONDS)
}

pub(crate) fn lock_within(
    client: &mut Client,
    database: &str,
    seconds: u64,
) -> Result<(), Failure> {
    let name = staging_name(database);
    match client.value(&format!("SELECT IFNULL(GET_LOCK('{name}', {seconds}), 0)"))? {
        1_u8 => Ok(()),
        _ => Err(Failure::new(
            "another import into this database is running",
            "run again when it has ended",
        )),
    }
}

/// Returns a new session with the lock, once the server has ended the one whose connection broke.
pub(super) fn reconnect(endpoint: &Endpoint) -> Result<Client, Failure> {
    let mut client = connect(endpoint)?;
    lock(&mut client, &endpoint.database)?;
    Ok(client)
}
