//! Carries earlier cosignatures in a bundle, as comments in the sender's policy.

use std::collections::BTreeMap;

use protocol::log::{bundle::Bundle, policy::POLICY_SIZE_MAX};

use super::witnessed_times::Cosignature;

const PREFIX: &str = "# cosigned ";

/// Returns the cosignatures of earlier checkpoints that a bundle has.
#[must_use]
pub fn bundled_cosignatures(bundle: &Bundle) -> Vec<Cosignature> {
    let lines = bundle.policy.iter().flat_map(|policy| policy.lines());
    lines
        .filter_map(|line| Cosignature::parse(line.strip_prefix(PREFIX)?))
        .collect()
}

/// Adds the first cosignature of each witness after each delivery. Both lists are sorted.
///
/// If not all fit, leaves out the oldest, and returns the index of the last entry that these cover.
pub(crate) fn attach(
    bundle: &mut Bundle,
    cosignatures: &[Cosignature],
    deliveries: &[u64],
) -> Option<u64> {
    let end = bundle.first + bundle.count;
    let mut covered = BTreeMap::new();
    let mut needed = Vec::new();
    for one in cosignatures.iter().filter(|one| one.size <= end) {
        let count = deliveries.partition_point(|index| *index < one.size);
        if count > covered.insert(one.key_id(), count).unwrap_or(0) {
            needed.push(one);
        }
    }
    for one in needed.into_iter().rev() {
        let line = format!("{PREFIX}{one}\n");
        let policy = bundle.policy.get_or_insert_default();
        if policy.len() + line.len() > POLICY_SIZE_MAX {
            return Some(one.size - 1);
        }
        policy.push_str(&line);
    }
    None
}

#[cfg(test)]
mod tests {
    use data_encoding::BASE64;

    use super::*;

    #[test]
    fn keeps_the_newest_needed_cosignatures_and_names_the_rest() {
        let mut bundle = Bundle {
            checkpoint: String::new(),
            first: 0,
            count: 4000,
            range: Vec::new(),
            controls: Vec::new(),
            policy: None,
            forks: Vec::new(),
            disclosures: Vec::new(),
            sealed: 0,
            time: None,
        };
        let bytes = BASE64.encode(&[1; 76]);
        let all = Vec::from_iter(
            (1..=4000).filter_map(|size| Cosignature::parse(&format!("{size} {bytes}"))),
        );
        let left_out =
            attach(&mut bundle, &all, &Vec::from_iter((0..4000).step_by(2))).expect("too many");
        let sizes = bundled_cosignatures(&bundle)
            .into_iter()
            .rev()
            .map(|one| one.size);
        assert!(sizes.eq((left_out + 3..4000).step_by(2)));
        assert!(left_out < 2000 && bundle.block().is_ok());
    }
}
