//! Opens or creates a state, and checks that its database, bucket and secret belong together.

use std::sync::Arc;

use secrecy::{ExposeSecret, SecretString};
use serde::{Deserialize, Serialize};
use sql::{Connection, params};

use crate::{
    FleetError,
    bucket::{Bucket, BucketSettings},
    keys::{Key, random, random_id},
    marks::Mark,
    session::{first, transaction},
};

const VERSION: i64 = 1;
/// Name of the object with the id of the state.
const OWNER: &str = "state";
const SETTINGS: &str = "settings";

pub(crate) struct Opened {
    pub(crate) key: Key,
    pub(crate) bucket: Arc<Bucket>,
}

#[derive(Deserialize, Serialize)]
struct Stored {
    id: String,
    key: [u8; 32],
    bucket: String,
}

pub(crate) fn key_of(secret: &SecretString) -> Result<Key, FleetError> {
    crate::keys::from_secret(secret.expose_secret()).ok_or(FleetError::ShortSecret)
}

pub(crate) fn open(
    connection: &dyn Connection,
    secret: &Key,
    blocks: Option<&BucketSettings>,
    may_create: bool,
) -> Result<Opened, FleetError> {
    if !exists(connection)? {
        refuse_other_tables(connection)?;
        if !may_create {
            return Err(FleetError::NoState);
        }
        create(connection, secret, blocks.ok_or(FleetError::NoBucket)?)?;
    }
    let stored = read(connection, secret)?;
    if blocks
        .is_some_and(|given| given.url.trim_end_matches('/') != stored.bucket.trim_end_matches('/'))
    {
        return Err(FleetError::OtherBucket(stored.bucket));
    }
    let bucket =
        Bucket::open(&BucketSettings { url: stored.bucket }).map_err(FleetError::Bucket)?;
    let is_unused: bool =
        first(connection.query("SELECT revision = 0 FROM souverain.state", &[])?)?;
    match bucket.get(OWNER).map_err(FleetError::Bucket)? {
        Some(owner) if owner == stored.id.as_bytes() => {}
        Some(_) => return Err(FleetError::BucketInUse),
        None if is_unused => bucket
            .put(OWNER, stored.id.into_bytes())
            .map_err(FleetError::Bucket)?,
        None => return Err(FleetError::EmptyBucket),
    }
    let marks = Mark::list(&bucket).map_err(FleetError::Bucket)?;
    for mark in marks.into_iter().rev().chain([Mark::default()]) {
        mark.detect_restore(connection)?;
    }
    Ok(Opened {
        key: Key::new(stored.key),
        bucket: Arc::new(bucket),
    })
}

/// Returns false if the database has a state, and fails if it cannot get one. Writes nothing.
pub(crate) fn would_create(
    connection: &dyn Connection,
    blocks: Option<&BucketSettings>,
) -> Result<bool, FleetError> {
    if exists(connection)? {
        return Ok(false);
    }
    refuse_other_tables(connection)?;
    let query = "SELECT has_database_privilege(current_database(), 'CREATE')";
    let is_allowed: bool = first(connection.query(query, &[])?)?;
    if !is_allowed {
        return Err(FleetError::NoPrivilege);
    }
    let bucket = Bucket::open(blocks.ok_or(FleetError::NoBucket)?).map_err(FleetError::Bucket)?;
    // Only a listing tells a missing bucket from a missing object.
    Mark::list(&bucket).map_err(FleetError::Bucket)?;
    match bucket.get(OWNER).map_err(FleetError::Bucket)? {
        Some(_) => Err(FleetError::BucketInUse),
        None => Ok(true),
    }
}

fn exists(connection: &dyn Connection) -> Result<bool, sql::Error> {
    let query = "SELECT EXISTS (SELECT FROM pg_tables WHERE schemaname = 'souverain' AND tablename = 'state')";
    first(connection.query(query, &[])?)
}

/// Accepts the tables of extensions, which hosting providers put into every database.
fn refuse_other_tables(connection: &dyn Connection) -> Result<(), FleetError> {
    let query = "SELECT min(nspname || '.' || relname) FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
        WHERE relkind IN ('r', 'p') AND nspname !~ '^(pg_|information_schema$|souverain(_roster|_service|_rounds)?$)'
        AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')";
    let table: Option<String> = first(connection.query(query, &[])?)?;
    table.map_or(Ok(()), |table| Err(FleetError::ForeignDatabase(table)))
}

fn create(
    connection: &dyn Connection,
    secret: &Key,
    blocks: &BucketSettings,
) -> Result<(), FleetError> {
    let bucket = Bucket::open(blocks).map_err(FleetError::Bucket)?;
    let is_taken = bucket.get(OWNER).map_err(FleetError::Bucket)?.is_some();
    if !is_taken {
        // A mistyped bucket must fail before the state records it.
        Mark::default().write(&bucket).map_err(FleetError::Bucket)?;
    }
    transaction(connection, "BEGIN", || {
        connection.batch("SELECT pg_advisory_xact_lock(1398162765, 0)")?;
        if exists(connection)? {
            return Ok(());
        }
        if is_taken {
            return Err(FleetError::BucketInUse);
        }
        connection.batch(include_str!("schema.sql"))?;
        connection.batch(crate::objects::SCHEMA)?;
        let stored = Stored {
            id: format!("{:016x}", random_id()),
            key: random(),
            bucket: blocks.url.clone(),
        };
        let sealed = secret.seal(
            SETTINGS,
            serde_json::to_vec(&stored).expect("plain structures serialize"),
        );
        let insert = "INSERT INTO souverain.state (version, settings, place) VALUES (?1, ?2, souverain.place())";
        connection.execute(insert, params![VERSION, sealed])?;
        Ok(())
    })
}

fn read(connection: &dyn Connection, secret: &Key) -> Result<Stored, FleetError> {
    let found: i64 = first(connection.query("SELECT version FROM souverain.state", &[])?)?;
    if found > VERSION {
        return Err(FleetError::LaterState {
            found,
            known: VERSION,
        });
    }
    let sealed = first(connection.query("SELECT settings FROM souverain.state", &[])?)?;
    let stored = secret
        .open(SETTINGS, sealed)
        .and_then(|json| serde_json::from_slice(&json).ok());
    stored.ok_or(FleetError::WrongSecret)
}
