//! Keeps the last snapshot before a table has lost its rows, until the user accepts that loss.

use std::collections::{BTreeMap, HashMap};

use delivery::{Contents, Table, format::contents::Loss, subscription::kept_contents};
use snapshot::{
    catalog::{ListedSnapshot, summary},
    retention::Reason,
};
use store::Store;

use crate::{Error, Session, input::KeyOptions, text::Printable};

/// Number of rows below which a table that has filled again has lost nothing.
const FEW_ROWS: u64 = 10;

/// Adds a reason for each such snapshot, and warns of it. `command` accepts the losses.
pub(super) fn keep(
    session: &Session,
    store: &Store,
    snapshots: &[ListedSnapshot],
    reasons: &mut [Vec<Reason>],
    command: &str,
) -> Result<(), Error> {
    if !reasons.iter().any(Vec::is_empty) {
        return Ok(());
    }
    let home = session.open_home()?;
    let is_hosted = tlog::hosted::is_hosted(home.path());
    let identities = KeyOptions::default().load_without_prompt(Some(&home));
    let streams_of = |root| match summary::summary(store, root)? {
        Some(summary) => Ok::<_, Error>(Some(summary.streams)),
        // Not each stored snapshot has a summary.
        None => Ok(identities.as_ref().ok().and_then(|identities| {
            let open = snapshot::open::open(store, root, identities, None).ok()?;
            Some(summary::streams(&open.manifest).collect())
        })),
    };
    let mut digests = HashMap::new();
    if is_hosted {
        let deliveries = session.account(&home).history()?.deliveries;
        digests.extend(deliveries.into_iter().map(|one| (one.root, one.contents)));
    }

    // The first source is the database of a delivery, whose folders can come and go.
    let mut all_series = BTreeMap::<_, Vec<_>>::new();
    let mut uncounted = Vec::new();
    for (place, snapshot) in snapshots.iter().enumerate() {
        let contents = match digests.get(&snapshot.root) {
            Some(digest) => kept_contents(home.path(), digest)?,
            None => streams_of(&snapshot.root)?.map(contents_of),
        };
        let ids = &snapshot.record.source_ids;
        let sources = if is_hosted {
            &ids[..ids.len().min(1)]
        } else {
            &ids[..]
        };
        match contents {
            Some(contents) => all_series
                .entry(sources)
                .or_default()
                .push((place, contents)),
            None if !is_hosted && !snapshot.has_accepted_losses() => {
                uncounted.push((place, sources))
            }
            None => {}
        }
    }

    // Any snapshot whose rows are unknown can be the last one before a loss.
    uncounted.retain(|(place, sources)| {
        let mut series = all_series.get(sources).into_iter().flatten();
        reasons[*place].is_empty() && series.any(|(_, contents)| !contents.tables.is_empty())
    });
    for (place, _) in &uncounted {
        reasons[*place].push(Reason::Loss("rows not counted".to_owned()));
    }
    if !uncounted.is_empty() {
        let text = format!(
            "snapshots that stay, because this home cannot count their rows without its key: {}; if no table has lost rows since, run `{command}`",
            uncounted.len()
        );
        session.caution("earlier-loss", Printable(&text))?;
    }

    for series in all_series.values() {
        let steps: Vec<Step<'_>> = series
            .iter()
            .map(|(place, contents)| Step {
                contents,
                is_kept: !reasons[*place].is_empty(),
                is_accepted: snapshots[*place].has_accepted_losses(),
            })
            .collect();
        for (at, pin) in pins(&steps) {
            let place = series[at].0;
            let Pin::Before(loss) = pin else {
                reasons[place].push(Reason::Loss("first after a loss".to_owned()));
                continue;
            };
            let table = Printable(&loss.table.name);
            reasons[place].push(Reason::Loss(format!("last before a loss in {table}")));
            // A tenant may delete its rows, and its own node warns of that.
            if !is_hosted {
                let root = snapshots[place].root;
                let text = format!(
                    "{root} stays, because {loss} after it; if that is intended, run `{command}`"
                );
                session.caution("earlier-loss", Printable(&text))?;
            }
        }
    }
    Ok(())
}

fn contents_of(streams: Vec<summary::StreamSummary>) -> Contents {
    // Two sources can have tables with the same name.
    let mut rows = BTreeMap::<String, u64>::new();
    for stream in streams {
        if let Some(count) = stream.rows {
            *rows.entry(stream.name).or_default() += count;
        }
    }
    let tables = rows.into_iter().map(|(name, rows)| Table { name, rows });
    Contents {
        tables: tables.collect(),
        ..Contents::default()
    }
}

/// Snapshot in a series with the same sources.
struct Step<'a> {
    contents: &'a Contents,
    is_kept: bool,
    /// The user has accepted all that later snapshots lack of it.
    is_accepted: bool,
}

#[derive(Debug, PartialEq)]
enum Pin {
    Before(Loss),
    /// Only this snapshot shows the loss, because the table has filled again with rows that can be others.
    After,
}

/// Returns the further snapshots to keep, by their positions in a series that begins with the oldest one.
fn pins(series: &[Step<'_>]) -> BTreeMap<usize, Pin> {
    let mut pins = BTreeMap::new();
    let Some(newest) = series.last() else {
        return pins;
    };
    for (at, pair) in series.windows(2).enumerate().rev() {
        let [before, after] = pair else { continue };
        if before.is_accepted {
            continue;
        }

        let mut lost = after.contents.compare(before.contents).lost;
        let lasting = newest.contents.compare(before.contents).lost;
        lost.retain(|loss| {
            loss.table.rows >= FEW_ROWS
                || lasting.iter().any(|one| one.table.name == loss.table.name)
        });
        let stays = |at: &usize| series[*at].is_kept || pins.contains_key(at);
        let next_kept = &series[(at + 1..series.len()).find(stays).unwrap_or(at + 1)];
        if !lost.is_empty() && next_kept.contents.compare(before.contents).lost.is_empty() {
            pins.insert(at + 1, Pin::After);
        }

        // Even a few rows count if their table is still empty.
        let emptied = |later: &Step<'_>| later.contents.emptied(before.contents);
        let still_empty = emptied(newest);
        let few = emptied(after)
            .into_iter()
            .find(|loss| still_empty.contains(loss));
        if let Some(loss) = lost.into_iter().next().or(few)
            && !before.is_kept
        {
            pins.insert(at, Pin::Before(loss));
        }
    }
    pins
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the further snapshots that stay if a table has these numbers of rows, and the rules keep only the last one.
    fn pinned(table: &str, rows: &[u64], is_accepted: bool) -> Vec<usize> {
        let contents = |&rows: &u64| Contents {
            tables: [(table, rows), ("events", 5000)]
                .map(|(name, rows)| Table {
                    name: name.to_owned(),
                    rows,
                })
                .into(),
            ..Contents::default()
        };
        let all: Vec<Contents> = rows.iter().map(contents).collect();
        let series: Vec<Step<'_>> = (1..)
            .zip(&all)
            .map(|(number, contents)| Step {
                contents,
                is_kept: number == rows.len(),
                is_accepted,
            })
            .collect();
        pins(&series).into_keys().collect()
    }

    #[test]
    fn keeps_the_last_snapshot_before_a_loss_until_consent() {
        assert_eq!(pinned("invoices", &[900, 1000, 0, 0], false), [1]);
        assert_eq!(pinned("invoices", &[900, 1000, 0, 0], true), [0; 0]);
        assert_eq!(pinned("invoices", &[1000, 900, 800], false), [0; 0]);
    }

    #[test]
    fn new_rows_do_not_hide_a_loss() {
        assert_eq!(pinned("invoices", &[1000, 0, 600, 1000], false), [0, 1]);
    }

    #[test]
    fn keeps_a_few_rows_only_while_their_table_is_empty() {
        assert_eq!(pinned("rates", &[3, 0, 0], false), [0]);
        assert_eq!(pinned("rates", &[3, 0, 1], false), [0; 0]);
        assert_eq!(pinned("sessions", &[300, 0, 0], false), [0; 0]);
    }
}
