//! Orders tables so that each comes after those that it refers to.

/// Returns all positions in `parents`, each after the positions that it lists. Otherwise, and within a cycle, the order changes as
/// little as possible.
pub(crate) fn parents_first(parents: &[Vec<usize>]) -> Vec<usize> {
    let (mut order, mut is_seen) = (Vec::new(), vec![false; parents.len()]);
    for start in 0..parents.len() {
        if std::mem::replace(&mut is_seen[start], true) {
            continue;
        }
        let mut path = vec![(start, parents[start].iter())];
        while let Some((table, rest)) = path.last_mut() {
            match rest.find(|parent| !is_seen[**parent]) {
                Some(&parent) => {
                    is_seen[parent] = true;
                    path.push((parent, parents[parent].iter()));
                }
                None => {
                    order.push(*table);
                    path.pop();
                }
            }
        }
    }
    order
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn puts_parents_first_and_survives_cycles() {
        assert_eq!(
            parents_first(&[vec![2], vec![], vec![3, 2], vec![]]),
            [3, 2, 0, 1]
        );
        assert_eq!(parents_first(&[vec![1], vec![0], vec![0]]), [1, 0, 2]);
    }
}
