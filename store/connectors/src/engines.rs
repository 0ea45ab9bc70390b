//! The connectors, for code that knows only the traits of `tables`.

use protocol::manifest::Engine;
use snapshot::{blocks::Blocks, open::OpenSnapshot, progress::Progress, source::SourceError};
use tables::database::{Database, Engines, Intent, Location, Writer};

use crate::{
    database::{self, StoredDatabase},
    environment, registry,
};

/// The engines in [`crate::CONNECTORS`].
#[derive(Clone, Copy, Debug)]
pub struct AllEngines;

impl Engines for AllEngines {
    fn check(&self, engine: &Engine) -> Result<(), SourceError> {
        registry::of(engine)?;
        Ok(())
    }

    fn locate(&self, address: &str) -> Result<Location, SourceError> {
        database::locate(address)
    }

    fn variable<'a>(&self, address: &'a str) -> Option<&'a str> {
        environment::variable(address)
    }

    fn address(&self, identity: &[u8]) -> Option<String> {
        let parts = Vec::from_iter(str::from_utf8(identity).ok()?.split('\0'));
        registry::named(parts[0])?.argument(&parts[1..])
    }

    fn open(&self, address: &str) -> Result<Box<dyn Database>, SourceError> {
        crate::open_database(address.as_ref())
    }

    fn open_writer(&self, address: &str, intent: Intent) -> Result<Box<dyn Writer>, SourceError> {
        database::open_writer(address, intent)
    }

    fn open_stored<'a>(
        &self,
        blocks: &'a dyn Blocks,
        snapshot: &'a OpenSnapshot,
        source: usize,
        progress: &Progress,
    ) -> Result<Box<dyn Database + 'a>, SourceError> {
        Ok(Box::new(StoredDatabase::open(
            blocks, snapshot, source, progress,
        )?))
    }
}
