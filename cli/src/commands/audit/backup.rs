//! `souverain audit backup`: tests a copy of the identity, and records the test.

use std::{collections::HashSet, os::unix::fs::MetadataExt, path::PathBuf, slice};

use agent::log::clear_details::BACKUP_OF;
use cid::Cid;
use protocol::{capsule::Capsule, log::entry::Action};
use serde::Serialize;
use snapshot::{
    access,
    blocks::Blocks,
    catalog,
    home::Home,
    keys::{Identities, RecipientSet},
    open,
};

use crate::{context::Context, errors::CliError, input::KeyOptions};

/// Test a copy of the identity, and record the test in the log
///
/// The copy must be outside the home, and must decrypt the exports of this home. It can be encrypted with a passphrase. If the home
/// has an identity, the copy must decrypt everything that this identity does.
#[derive(Debug, clap::Args)]
pub(super) struct Args {
    /// File with the copy
    #[arg(value_name = "FILE")]
    file: PathBuf,
}

#[derive(Serialize)]
struct JsonBackup<'a> {
    recipients: &'a [&'a str],
}

impl Args {
    pub(super) fn run(self, context: &Context, home: &Home) -> Result<(), CliError> {
        if self.file.ends_with("OFFLINE_COPY") {
            return Err(CliError::usage("OFFLINE_COPY stands for a path of your own")
                .with_hint("delete the file OFFLINE_COPY if you made one, and run the commands again with a path on an offline medium"));
        }
        let copy =
            KeyOptions::with_identities(slice::from_ref(&self.file)).load(None, &context.ui)?;
        self.refuse_original(home)?;
        context.log_entry.begin(home, Action::IDENTITY_BACKUP)?;
        let (all, mut opened) = (home.default_recipients()?, Vec::new());
        for recipient in all.strings() {
            // The plugin of another recipient may be missing here.
            if RecipientSet::parse(&[recipient])?
                .includes_any_of(&copy)
                .unwrap_or(false)
            {
                opened.push(recipient);
            }
        }
        let file = self.file.display();
        if opened.is_empty() {
            return Err(CliError::unverified(format!("{file} does not decrypt the exports of this home"))
                .with_hint("the copy must belong to a recipient in recipients.txt in the home; keep the original until a copy passes"));
        }
        if let Some(cid) = find_lost(context, home, &copy)? {
            return Err(CliError::unverified(format!(
                "{file} does not decrypt {cid}, but the identity in the home does"
            ))
            .with_hint("copy the whole file identity.txt, which can contain several keys"));
        }
        context.log_entry.add_detail(BACKUP_OF, &opened.join("\n"));
        context.log_entry.record_before_publishing()?;
        if self.file.metadata()?.dev() == home.path().metadata()?.dev() {
            context.ui.warn(
                "the copy is on the same file system as the home; keep one on another medium",
            )?;
        }
        let text = format!("{file} decrypts exports to {}", opened.join(", "));
        context.ui.print_result(
            "identity_backup",
            &JsonBackup {
                recipients: &opened,
            },
            text,
        )
    }

    fn refuse_original(&self, home: &Home) -> Result<(), CliError> {
        let inode = |path: &PathBuf| path.metadata().ok().map(|file| (file.dev(), file.ino()));
        let is_link = home
            .identity_path()
            .is_some_and(|original| inode(&original) == inode(&self.file));
        if is_link
            || self
                .file
                .canonicalize()?
                .starts_with(home.path().canonicalize()?)
        {
            return Err(CliError::usage(format!(
                "{} is no backup: it is in the home, or a link to its identity",
                self.file.display()
            ))
            .with_hint("copy the identity to another medium, and pass the path of that copy"));
        }
        Ok(())
    }
}

/// Returns a snapshot that the identity of the home decrypts, and the copy does not. The user may delete that identity next.
fn find_lost(context: &Context, home: &Home, copy: &Identities) -> Result<Option<Cid>, CliError> {
    if home.identity_path().is_none() {
        return Ok(None);
    }
    let original = KeyOptions::default().load_without_prompt(Some(home))?;
    let (store, mut tried) = (context.open_store_to_read("audit backup")?, HashSet::new());
    for (root, _) in catalog::snapshots(&store)? {
        let capsule = open::layout(&Blocks::Store(&store), &root)
            .ok()
            .and_then(|files| files.capsule);
        let Some(capsule) = capsule.or(access::kept_capsule(&store, &root)?) else {
            continue;
        };
        let opens = |identities: &Identities| Capsule::open(identities.iter(), &capsule).is_ok();
        if tried.insert(blake3::hash(&capsule)) && opens(&original) && !opens(copy) {
            return Ok(Some(root));
        }
    }
    Ok(None)
}
