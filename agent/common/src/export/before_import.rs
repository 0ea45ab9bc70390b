//! Saves the rows that an import is about to replace.

use cid::Cid;
use snapshot::source::Source;

use super::{OpenSources, Options, report};
use crate::{Error, Session, input::UNDO_TAG};

/// Exports a source to the home, with a log entry of its own. Durable on return.
pub fn save_before_import(
    session: &Session,
    url: &str,
    source: Box<dyn Source + '_>,
) -> Result<Cid, Error> {
    let mut options = Options::new([url]);
    options.encryption.tags.push(UNDO_TAG.to_owned());
    // A tenant that was deleted has no rows.
    options.one_time.accept_smaller = true;
    options.one_time.is_internal = true;
    let import = session.log_entry.set_aside();
    let saved = session.logged(|| {
        let home = session.open_home()?;
        options.begin_log_entry(session, &home)?;
        let recipients = options.encryption.recipients(session, Some(&home))?;
        let sources = OpenSources {
            sources: vec![source],
            counts: Vec::new(),
            owners: Vec::new(),
        };
        session.progress.reset();
        let (_, exported) =
            options.to_store(session, &home, &recipients, sources, &mut |_| Ok(()))?;
        let root = exported.root.expect("only a dry run has no root");
        report::add_to_log(session, &exported, &root);
        session.log_entry.record_success()?;
        Ok(root)
    });
    session.log_entry.resume(import);
    saved
}
