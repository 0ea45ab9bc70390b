//! `souverain audit place`: declares where holders are.

use operations::{Error, text::Printable};
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::{
    home::Home,
    places::{Country, Place, Places},
};

use crate::context::Context;

/// Declare the operator and the country of a holder, in places.toml
///
/// A holder is `home`, the name or id of a peer, the URL of a gateway or Kubo node, the name of a pinning service, or the absolute
/// path of a directory with CAR files. An existing place with this name is updated. To remove a place, or to change the allowed
/// countries, edit the file.
#[derive(Debug, clap::Args)]
pub(super) struct Args {
    /// Name of the place; without --holder, also its holder
    #[arg(value_name = "NAME")]
    name: String,
    /// Holder in this place; can be repeated
    #[arg(long = "holder", value_name = "HOLDER")]
    holders: Vec<String>,
    /// Company or person who runs the machines
    #[arg(long, value_name = "NAME", value_parser = super::state::parse_text)]
    operator: String,
    /// Country of the machines, such as FR
    #[arg(long, value_name = "CODE")]
    country: Country,
    /// Country from which the operator is controlled, such as that of its parent company
    #[arg(long, value_name = "CODE")]
    controlled_from: Country,
    /// Price for fetching 10^9 bytes, for drills
    #[arg(long, value_name = "PRICE", requires = "currency")]
    price_per_gb: Option<f64>,
    /// Currency of the price, such as EUR
    #[arg(long, value_name = "CODE", requires = "price_per_gb")]
    currency: Option<String>,
}

#[derive(Serialize)]
struct JsonPlace<'a> {
    name: &'a str,
    holders: &'a [String],
    allowed: bool,
}

impl Args {
    pub(super) fn run(self, context: &Context, home: &Home) -> Result<(), Error> {
        // The turn keeps two commands from replacing the file at once.
        let store = context.open_store_and_log("audit place", Action::CONFIG)?;
        let turn = store.keep_turn()?;
        let places = Places::read(home.path())?;
        let old = places.iter().find(|place| place.name == self.name);
        let added = holders::copies::Settings::list(home.path())?;
        let resolve = |name: &String| match added.iter().find(|one| one.name.as_str() == name) {
            Some(holder) if name != snapshot::places::HOME => holder.address.in_log(),
            _ => holder_name(name),
        };
        let holders = match self.holders.is_empty() {
            true => old.map_or_else(|| vec![self.name.clone()], |old| old.holders.clone()),
            false => self.holders,
        };
        let place = Place {
            holders: holders.iter().map(resolve).collect(),
            name: self.name,
            operator: self.operator,
            country: self.country,
            controlled_from: self.controlled_from,
            price_per_gb: self.price_per_gb,
            currency: self.currency,
        };
        let facts = format!(
            "in {}, run by {}, controlled from {}",
            place.country,
            Printable(&place.operator),
            place.controlled_from
        );
        context.log_entry.add_detail(
            "place",
            &format!("{} ({}) {facts}", place.name, place.holders.join(", ")),
        );
        Places::declare(home.path(), &place)?;
        drop(turn);
        drop(store);
        let declared = JsonPlace {
            name: &place.name,
            holders: &place.holders,
            allowed: places.allows(&place.country) && places.allows(&place.controlled_from),
        };
        let verdict = if declared.allowed {
            "allowed"
        } else {
            "not allowed"
        };
        let printed = context.ui.print_result(
            "place",
            &declared,
            format!("{} is {facts}: {verdict}", Printable(&place.name)),
        );
        context.log_entry.record_printed(printed)
    }
}

/// Resolves a path as the log does. Other holders stay as they are.
pub(super) fn holder_name(given: &str) -> String {
    let is_path = given.starts_with(['/', '.']);
    let resolved = std::fs::canonicalize(given).ok().filter(|_| is_path);
    resolved.map_or_else(
        || given.to_owned(),
        |path| path.to_string_lossy().into_owned(),
    )
}
