//! Orders the snapshots of a home by the times of their exports.
//!
//! Exports of this home, and recovered ones, stay in the order in which they were listed, whatever the clock showed. A snapshot
//! from another node goes between them by the time in its manifest, but never after its own arrival: that node chose the time.
//! Deliveries of one plan have the order of the operator's log.

use super::ListedSnapshot;
use crate::clock;

/// Sorts snapshots that are in the order in which they were listed. Copies with other recipients stay together.
pub(super) fn sort(snapshots: Vec<ListedSnapshot>) -> Vec<ListedSnapshot> {
    let arrivals = arrivals_ms(&snapshots);
    let mut times = vec![0; snapshots.len()];
    // Time of the next snapshot that keeps its place. Everything that was listed before it is older.
    let mut limit = i64::MAX;
    for (place, snapshot) in snapshots.iter().enumerate().rev() {
        let circumstances = &snapshot.circumstances;
        let is_own = snapshot.record.epoch > 0;
        let exported = match (circumstances.began_ms, circumstances.arrived_ms) {
            _ if is_own => None,
            (None, None) => snapshot.created().map(|time| time.as_millisecond()),
            (began_ms, _) => began_ms,
        };
        let known = exported.into_iter().chain(arrivals[place]);
        times[place] = known.fold(limit, i64::min);
        if is_own || circumstances.keeps_place {
            limit = times[place];
        }
    }
    follow_logs(&snapshots, &mut times);
    let mut timed: Vec<_> = times.into_iter().zip(snapshots).collect();
    for copies in timed.chunk_by_mut(|(_, a), (_, b)| a.has_same_data(b)) {
        let time = copies[0].0;
        copies.iter_mut().for_each(|copy| copy.0 = time);
    }
    timed.sort_by_key(|(time, _)| *time);
    timed.into_iter().map(|(_, snapshot)| snapshot).collect()
}

/// Moves each delivery behind the one before it in its series.
fn follow_logs(snapshots: &[ListedSnapshot], times: &mut [i64]) {
    let places = snapshots.iter().enumerate();
    let mut deliveries: Vec<_> = places
        .filter_map(|(place, one)| Some((one.circumstances.delivery.as_ref()?, place)))
        .collect();
    deliveries.sort();
    for series in deliveries.chunk_by(|(a, _), (b, _)| a.0 == b.0) {
        let mut earliest = i64::MIN;
        for (_, place) in series {
            times[*place] = times[*place].max(earliest);
            earliest = times[*place].saturating_add(1);
        }
    }
}

/// Returns when each snapshot was listed, if that is known. The times never fall: where the clock of this home was wrong, a
/// snapshot gets the time of the one before it.
fn arrivals_ms(snapshots: &[ListedSnapshot]) -> Vec<Option<i64>> {
    let shown: Vec<Option<i64>> = snapshots.iter().map(shown_by_clock_ms).collect();
    let mut line: Vec<(usize, i64)> = Vec::new();
    for (place, time) in shown.iter().enumerate() {
        let Some(time) = *time else {
            continue;
        };
        if snapshots[place].circumstances.is_misdated {
            continue;
        }
        let earlier = line.partition_point(|(_, other)| *other <= time);
        match (line[..earlier].last(), line.get(earlier)) {
            (_, None) => {}
            (Some((_, before)), Some((_, after))) if clock::has_returned(*before, time, *after) => {
            }
            _ => continue,
        }
        line.truncate(earlier);
        line.push((place, time));
    }
    let mut line = line.into_iter().peekable();
    let mut last = i64::MIN;
    let arrivals = shown.iter().enumerate().map(|(place, shown)| {
        if let Some((_, time)) = line.next_if(|(next, _)| *next == place) {
            last = time;
        }
        shown.map(|_| last)
    });
    arrivals.collect()
}

fn shown_by_clock_ms(snapshot: &ListedSnapshot) -> Option<i64> {
    let circumstances = &snapshot.circumstances;
    if snapshot.record.epoch == 0 {
        return circumstances.arrived_ms;
    }
    let created = snapshot.created().map(|time| time.as_millisecond());
    Some(circumstances.began_ms.or(created).unwrap_or(i64::MIN))
}

#[cfg(test)]
mod tests {
    use protocol::{
        block::{raw_cid, sha256},
        capsule::Mode,
    };

    use super::*;
    use crate::catalog::{Circumstances, SnapshotRecord};

    #[derive(Clone, Copy, Debug)]
    enum Listed {
        /// Day of the export.
        Own(i64),
        /// Day in the manifest if the home can read it, and day of the arrival.
        Received(Option<i64>, i64),
    }

    fn order(snapshots: &[Listed]) -> Vec<u64> {
        let day_ms = |day: i64| day * 86_400_000;
        let snapshots = (1_u64..).zip(snapshots).map(|(number, listed)| {
            let (epoch, began, arrived) = match *listed {
                Listed::Own(day) => (1, Some(day), None),
                Listed::Received(began, arrived) => (0, began, Some(arrived)),
            };
            let record = SnapshotRecord::new("", Mode::Portable, epoch);
            ListedSnapshot {
                circumstances: Circumstances {
                    began_ms: began.map(day_ms),
                    arrived_ms: arrived.map(day_ms),
                    ..Circumstances::default()
                },
                ..ListedSnapshot::new(raw_cid(&sha256(&number.to_be_bytes())), record, number)
            }
        });
        let sorted = sort(snapshots.collect());
        sorted.iter().map(|snapshot| snapshot.number).collect()
    }

    #[test]
    fn snapshots_follow_their_exports_but_never_pass_their_arrival() {
        use Listed::{Own, Received};
        for (listed, expected) in [
            (
                &[Received(Some(105), 110), Received(Some(101), 111)][..],
                &[2, 1][..],
            ),
            (&[Own(100), Own(104), Received(Some(102), 110)], &[1, 3, 2]),
            // Dated in the future by the other node.
            (&[Received(Some(900), 110), Own(111)], &[1, 2]),
            (
                &[Received(Some(900), 110), Received(Some(111), 112)],
                &[1, 2],
            ),
            (
                &[Received(Some(900), 110), Received(Some(109), 112)],
                &[2, 1],
            ),
            // No key decrypts the manifest.
            (&[Own(104), Received(None, 110)], &[1, 2]),
            // The clock of this home was wrong.
            (&[Own(900), Own(0), Own(800), Own(100)], &[1, 2, 3, 4]),
            (&[Own(104), Own(0), Received(Some(102), 110)], &[3, 1, 2]),
            (&[Own(104), Own(900), Received(Some(109), 110)], &[1, 2, 3]),
            (&[Own(104), Received(Some(109), 0)], &[1, 2]),
            (
                &[Own(104), Received(None, 900), Received(Some(109), 110)],
                &[1, 2, 3],
            ),
        ] {
            assert_eq!(order(listed), expected, "{listed:?}");
        }
    }
}
