//! Reads the deliveries in a home for the rules that judge them.

use std::{cell::OnceCell, collections::HashMap, rc::Rc};

use common::{
    Error, Session,
    diff::remains::{self, Remains},
};
use delivery::{
    Contents, TenantLog,
    rules::{Inspector, Loss, Part, Question, Series, loss},
    subscription::{Subscription, kept_contents},
};
use protocol::manifest::{
    Manifest, Omission, OmissionKind, SourceWarning, StreamKind, WarningKind,
};
use snapshot::{
    catalog::{self, circumstances, delivered},
    home::Home,
    keys::Identities,
    open::OpenSnapshot,
};
use store::Store;

use crate::further_keys::FurtherKeys;

/// Divisor for the share of rows or bytes that may differ after a repair, because the tenant's work goes on.
const CHANGED_ONE_IN: u64 = 10;

pub(super) struct Reader<'a> {
    session: &'a Session,
    home: &'a Home,
    pub(super) store: &'a Store,
    pub(super) history: &'a TenantLog,
    pub(super) keys: FurtherKeys,
    handled: u64,
    identities: OnceCell<Option<Identities>>,
    lists: HashMap<u64, Option<Rc<Contents>>>,
}

impl<'a> Reader<'a> {
    pub(super) fn new(
        session: &'a Session,
        home: &'a Home,
        subscription: &Subscription,
        store: &'a Store,
        history: &'a TenantLog,
    ) -> Self {
        Self {
            session,
            home,
            store,
            history,
            keys: FurtherKeys::of(subscription),
            handled: subscription.handled,
            identities: OnceCell::new(),
            lists: HashMap::new(),
        }
    }

    /// Returns the keys that need no passphrase.
    pub(super) fn identities(&self) -> Option<&Identities> {
        let load = || self.keys.load_ready(self.home);
        self.identities.get_or_init(load).as_ref()
    }

    /// Returns `None` if the home lacks the delivery, or its key.
    pub(super) fn open(&self, seq: u64) -> Option<OpenSnapshot> {
        let root = &self.history.delivery(seq)?.root;
        snapshot::open::open(self.store, root, self.identities()?, None).ok()
    }

    /// Lets a change of a series see the sizes in the catalog, and then tells the catalog which deliveries lack data.
    pub(super) fn change(
        &mut self,
        name: &str,
        series: &mut Series,
        change: impl FnOnce(&mut Series, &mut Self) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let mut held = catalog::listed(self.store)?;
        // A server must not mark a snapshot that is not its own.
        held.retain(|one| delivered::is_in_series(&one.record, name));
        let held: HashMap<_, _> = held.iter().map(|one| (one.root.to_string(), one)).collect();
        for arrival in series
            .arrivals
            .iter_mut()
            .filter(|one| one.sizes.is_empty())
        {
            let own = held.get(&arrival.root);
            arrival.sizes = own.map_or_else(Vec::new, |own| delivered::sizes(own));
        }

        change(series, self)?;

        let mut flags = HashMap::new();
        for arrival in &series.arrivals {
            let lacks_data = series.verdict.lacking.contains(&arrival.seq);
            // Only the catalog has the verdict of an earlier release.
            if lacks_data || arrival.follows.is_none() {
                flags.insert(&arrival.root, lacks_data);
            }
        }
        for (root, lacks_data) in flags {
            if let Some(own) = held.get(root).filter(|own| own.lacks_data() != lacks_data) {
                circumstances::set_lacks_data(self.store, &own.root, lacks_data)?;
            }
        }
        Ok(self.store.commit()?)
    }

    /// Returns the warnings of the operator's export that the earlier delivery does not have, and then the others.
    pub(super) fn gaps(
        &self,
        earlier: Option<u64>,
        later: u64,
    ) -> (Vec<SourceWarning>, Vec<SourceWarning>) {
        let of = |seq| {
            self.open(seq)
                .map_or_else(Vec::new, |one| gaps_of(&one.manifest))
        };
        let known = earlier.map(of);
        of(later).into_iter().partition(|gap| match &known {
            Some(known) => !known.contains(gap),
            // A new subscriber has no files to lose.
            None => gap.kind == WarningKind::HiddenObjects,
        })
    }

    /// Returns the omissions in the signed contents, with keys and paths if the home can decrypt them.
    pub(super) fn omissions(&mut self, seq: u64) -> Result<Vec<Omission>, Error> {
        let mut all = self.contents(seq)?.unwrap_or_default().omissions.clone();
        if all.iter().any(|one| one.kind.has_private_items())
            && let Some(open) = self.open(seq)
        {
            let sources = open.manifest.sources.iter();
            for full in sources.flat_map(|source| &source.omissions) {
                let public = full.clone().for_contents();
                if let Some(signed) = all.iter_mut().find(|one| **one == public) {
                    signed.clone_from(full);
                }
            }
        }
        Ok(all)
    }

    fn omits_no_more(&mut self, earlier: Option<u64>, later: u64) -> Result<bool, Error> {
        if !self.gaps(earlier, later).0.is_empty() {
            return Ok(false);
        }
        let Some(earlier) = earlier else {
            return Ok(true);
        };

        let before = self.omissions(earlier)?;
        let all = self.omissions(later)?;
        let mut files = all.iter().filter(|one| one.kind == OmissionKind::Files);
        Ok(files.all(|now| before.iter().any(|before| were_missing(now, before))))
    }

    /// Returns true if the tables of a source without a routine loss have kept at least half of their size.
    fn keeps_rows(&mut self, earlier: u64, later: u64, source: &str) -> Result<bool, Error> {
        let old = self.contents(earlier)?.unwrap_or_default();
        let routine = loss(&*old, &*self.contents(later)?.unwrap_or_default()).routine;
        let size = |seq| size_of_rows(&self.open(seq)?.manifest, source, &routine);
        let sizes = size(earlier).zip(size(later));
        Ok(sizes.is_some_and(|(before, now)| now >= before / 2))
    }

    /// Looks for a part of a delivery in another one.
    fn remains(
        &self,
        seq: u64,
        other: Option<OpenSnapshot>,
        part: &Part,
    ) -> Result<Option<Remains>, Error> {
        let Some(both) = self.open(seq).zip(other) else {
            return Ok(None);
        };
        let measured = remains::measure(self.session, self.store, &both.into(), part);
        self.session.stop_if_interrupted()?;
        // Damage in an old delivery must not keep new ones from arriving.
        Ok(Some(measured.ok().flatten().unwrap_or(Remains {
            total: 0,
            missing: u64::MAX,
        })))
    }

    /// Opens a delivery or, if the rules have forgotten it, the next good one of its plan.
    fn open_or_next(&self, seq: u64) -> Result<Option<OpenSnapshot>, Error> {
        let held = catalog::listed(self.store)?;
        let plan = self.history.delivery(seq).map(|one| &one.plan);
        let all = self.history.deliveries.iter();
        let mut later = all.filter(|one| one.seq >= seq && Some(&one.plan) == plan);
        let found = later.find(|one| {
            let own = held.iter().find(|own| own.root == one.root);
            own.is_some_and(|own| one.seq == seq || own.is_good())
        });
        Ok(found.and_then(|one| self.open(one.seq)))
    }
}

impl Inspector for Reader<'_> {
    type Error = Error;

    fn handled(&self) -> u64 {
        self.handled
    }

    fn contents(&mut self, seq: u64) -> Result<Option<Rc<Contents>>, Error> {
        if !self.lists.contains_key(&seq)
            && let Some(delivery) = self.history.delivery(seq)
        {
            let contents = kept_contents(self.home.path(), &delivery.contents)?;
            self.lists.insert(seq, contents.map(Rc::new));
        }
        Ok(self.lists.get(&seq).cloned().flatten())
    }

    fn answer(&mut self, question: &Question) -> Result<Option<bool>, Error> {
        Ok(match question {
            Question::OmitsNoMore { earlier, later } => Some(self.omits_no_more(*earlier, *later)?),
            Question::KeepsRows {
                earlier,
                later,
                source,
            } => Some(self.keeps_rows(*earlier, *later, source)?),
            Question::Repairs {
                earlier,
                later,
                part,
            } => {
                let found = self.remains(*earlier, self.open_or_next(*later)?, part)?;
                found.map(|found| found.missing <= found.total / CHANGED_ONE_IN)
            }
            Question::Contains {
                earlier,
                later,
                part,
            } => {
                let found = self.remains(*later, self.open(*earlier), part)?;
                found.map(|found| found.missing == 0)
            }
        })
    }
}

pub(super) fn gaps_of(manifest: &Manifest) -> Vec<SourceWarning> {
    let warnings = manifest.sources.iter().flat_map(|one| &one.warnings);
    let gaps = warnings.filter(|one| one.kind.gap().is_some());
    gaps.cloned().collect()
}

fn were_missing(now: &Omission, before: &Omission) -> bool {
    let knows_all_paths = before.items.len() as u64 == before.count;
    (now.kind, &now.name) == (before.kind, &before.name)
        && now.count <= before.count
        && (!knows_all_paths || now.items.iter().all(|item| before.items.contains(item)))
}

/// Returns `None` for a source without other tables.
fn size_of_rows(manifest: &Manifest, source: &str, routine: &[Loss]) -> Option<u64> {
    let place = manifest.sources.iter().position(|one| one.name == source)?;
    let streams = manifest.streams.iter().map(|stream| &stream.meta);
    streams
        .filter(|meta| meta.source as usize == place && meta.kind == StreamKind::Table)
        .filter(|meta| routine.iter().all(|loss| loss.table.name != meta.name))
        .map(|meta| {
            meta.bytes
                .saturating_sub(u64::from(meta.head) + u64::from(meta.tail))
        })
        .reduce(u64::saturating_add)
}
