//! `souverain copy list` and `souverain copy remove`.

use holders::copies::{Address, CopyError, CopyState, Records, Settings};
use operations::{Error, text::Printable};
use serde::Serialize;
use snapshot::{home::Home, name::Name};

use crate::context::Context;

/// Print the holders, and how many copies each has
#[derive(Debug, clap::Args)]
pub(crate) struct ListArgs {}

/// Stop using a holder
///
/// The copies stay where they are, and this home no longer checks or releases them. Adding a directory or bucket again finds them.
#[derive(Debug, clap::Args)]
pub(crate) struct RemoveArgs {
    /// Name of the holder
    #[arg(value_name = "NAME")]
    name: Name,
}

#[derive(Serialize)]
struct JsonHolder<'a> {
    name: &'a str,
    address: String,
    endpoint: Option<&'a str>,
    /// Folder of this node in a directory or bucket.
    folder: Option<&'a str>,
    exports: &'static str,
    keep_at_least: Option<String>,
    limit: Option<&'a str>,
    copies: usize,
    /// Number of copies that are pending, failed or unconfirmed.
    incomplete: usize,
}

#[derive(Serialize)]
struct JsonRemoved<'a> {
    name: &'a str,
}

impl ListArgs {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        let home = context.open_home()?;
        let holders = Settings::list(home.path())?;
        if holders.is_empty() {
            context.note("this home has no holders; `souverain copy add` adds one");
        }
        holders
            .iter()
            .try_for_each(|settings| print(context, &home, settings))
    }
}

impl RemoveArgs {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        let home = context.open_home()?;
        let name = &self.name;
        match Settings::find(home.path(), name) {
            Err(CopyError::Damaged(_)) => Settings::remove(home.path(), name)?,
            found => super::open(context, &home, &found?)?.remove()?,
        }
        let json = JsonRemoved {
            name: name.as_str(),
        };
        context
            .ui
            .print_result("holder_removed", &json, format!("{name}  removed"))?;
        context.note("its copies stay where they are; a plan that names it fails until you change plans.toml");
        Ok(())
    }
}

pub(super) fn print(context: &Context, home: &Home, settings: &Settings) -> Result<(), Error> {
    let records = Records::read(home.path(), &settings.name)?;
    let is_copied = |copy| records.state(copy) == CopyState::Copied;
    let options = &settings.options;
    let json = JsonHolder {
        name: settings.name.as_str(),
        address: settings.address.to_string(),
        endpoint: options.endpoint.as_deref(),
        folder: options.folder.as_deref(),
        exports: if options.gets_every_export {
            "all"
        } else {
            "named"
        },
        keep_at_least: options.keep_at_least.map(|span| format!("{span:#}")),
        limit: options.limit.as_deref(),
        copies: records.copies().filter(|(_, copy)| is_copied(copy)).count(),
        incomplete: records
            .copies()
            .filter(|(_, copy)| !is_copied(copy) && !copy.is_forgotten)
            .count(),
    };
    let address = match &settings.address {
        Address::Peer(peer) => format!("peer:{}", context.label(&peer.to_string())),
        _ => Printable(&json.address).to_string(),
    };
    let parts = [
        Some(format!("{}  {address}", json.name)),
        Some(format!(
            "{} {}",
            json.copies,
            if json.copies == 1 { "copy" } else { "copies" }
        )),
        (json.incomplete > 0).then(|| format!("{} incomplete", json.incomplete)),
        options
            .gets_every_export
            .then(|| "gets every export".to_owned()),
        json.keep_at_least
            .as_ref()
            .map(|age| format!("keeps at least {age}")),
        json.limit.map(|limit| format!("limit {limit}")),
    ];
    let text = parts.into_iter().flatten().collect::<Vec<_>>().join("  ");
    context.ui.print_result("holder", &json, text)
}
