//! Declares where holders are.

use common::{Error, Session, text::Printable};
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::places::{Country, Place, Places};

#[derive(Clone, Debug, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// Name of the place; without --holder, also its holder
    #[arg(value_name = "NAME")]
    pub name: String,
    /// Holder in this place; can be repeated
    #[arg(long = "holder", value_name = "HOLDER")]
    pub holders: Vec<String>,
    /// Company or person who runs the machines
    #[arg(long, value_name = "NAME", value_parser = super::state::parse_text)]
    pub operator: String,
    /// Country of the machines, such as FR
    #[arg(long, value_name = "CODE")]
    pub country: Country,
    /// Country from which the operator is controlled, such as that of its parent company
    #[arg(long, value_name = "CODE")]
    pub controlled_from: Country,
    /// Price for fetching 10^9 bytes, for drills
    #[arg(long, value_name = "PRICE", requires = "currency")]
    pub price_per_gb: Option<f64>,
    /// Currency of the price, such as EUR
    #[arg(long, value_name = "CODE", requires = "price_per_gb")]
    pub currency: Option<String>,
}

impl Options {
    pub fn new(
        name: impl Into<String>,
        operator: impl Into<String>,
        country: Country,
        controlled_from: Country,
    ) -> Self {
        Self {
            name: name.into(),
            holders: Vec::new(),
            operator: operator.into(),
            country,
            controlled_from,
            price_per_gb: None,
            currency: None,
        }
    }
}

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Report {
    pub name: String,
    pub holders: Vec<String>,
    /// True if both of its countries are allowed.
    pub allowed: bool,
    /// Operator and countries of the place, in words.
    #[serde(skip)]
    pub facts: String,
}

/// Declares a place. `on_declared` gets it before the log entry is recorded.
pub fn run(
    session: &Session,
    options: &Options,
    on_declared: &mut dyn FnMut(&Report) -> Result<(), Error>,
) -> Result<(), Error> {
    session.logged(|| {
        let declared = declare(session, options.clone())?;
        session.log_entry.record_printed(on_declared(&declared))
    })
}

fn declare(session: &Session, options: Options) -> Result<Report, Error> {
    let home = super::open_home(session)?;
    // The turn keeps two commands from replacing the file at once.
    let store = session.open_store_and_log("audit place", Action::CONFIG)?;
    let turn = store.keep_turn()?;
    let places = Places::read(home.path())?;
    let old = places.iter().find(|place| place.name == options.name);
    let added = holders::copies::Settings::list(home.path())?;
    let resolve = |name: &String| match added.iter().find(|one| one.name.as_str() == name) {
        Some(holder) if name != snapshot::places::HOME => holder.address.in_log(),
        _ => holder_name(name),
    };
    let holders = match options.holders.is_empty() {
        true => old.map_or_else(|| vec![options.name.clone()], |old| old.holders.clone()),
        false => options.holders,
    };
    let place = Place {
        holders: holders.iter().map(resolve).collect(),
        name: options.name,
        operator: options.operator,
        country: options.country,
        controlled_from: options.controlled_from,
        price_per_gb: options.price_per_gb,
        currency: options.currency,
    };
    let facts = format!(
        "in {}, run by {}, controlled from {}",
        place.country,
        Printable(&place.operator),
        place.controlled_from
    );
    session.log_entry.add_detail(
        "place",
        &format!("{} ({}) {facts}", place.name, place.holders.join(", ")),
    );
    Places::declare(home.path(), &place)?;
    drop(turn);
    drop(store);
    Ok(Report {
        allowed: places.allows(&place.country) && places.allows(&place.controlled_from),
        name: place.name,
        holders: place.holders,
        facts,
    })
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
