//! Sets of row numbers, with one bit for each row.

use std::ops::Range;

#[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct RowSet(Vec<u64>);

impl RowSet {
    #[inline]
    pub fn contains(&self, row: u64) -> bool {
        self.0
            .get((row / 64) as usize)
            .is_some_and(|word| word >> (row % 64) & 1 == 1)
    }

    #[inline]
    pub fn insert(&mut self, row: u64) {
        let word = (row / 64) as usize;
        if word >= self.0.len() {
            self.0.resize(word + 1, 0);
        }
        self.0[word] |= 1 << (row % 64);
    }

    #[inline]
    pub fn remove(&mut self, row: u64) {
        if let Some(word) = self.0.get_mut((row / 64) as usize) {
            *word &= !(1 << (row % 64));
        }
    }

    pub fn remove_all(&mut self, other: &Self) {
        self.0
            .iter_mut()
            .zip(&other.0)
            .for_each(|(own, other)| *own &= !other);
    }

    /// Returns the first member that is at least `row`.
    pub fn first_from(&self, row: u64) -> Option<u64> {
        let mut index = (row / 64) as usize;
        let mut word = self.0.get(index)? & (u64::MAX << (row % 64));
        while word == 0 {
            index += 1;
            word = *self.0.get(index)?;
        }
        Some(index as u64 * 64 + u64::from(word.trailing_zeros()))
    }

    pub fn iter(&self) -> impl Iterator<Item = u64> {
        std::iter::successors(self.first_from(0), |row| self.first_from(row + 1))
    }

    pub(crate) fn count_in(&self, rows: Range<u64>) -> u64 {
        let words = (rows.start / 64..rows.end.div_ceil(64))
            .zip(self.0.iter().skip((rows.start / 64) as usize));
        let count = |(index, word): (u64, &u64)| {
            let from_start = u64::MAX << rows.start.saturating_sub(index * 64);
            let before_end = u64::MAX >> (index * 64 + 64).saturating_sub(rows.end);
            u64::from((word & from_start & before_end).count_ones())
        };
        words.map(count).sum()
    }
}

impl Extend<u64> for RowSet {
    fn extend<I: IntoIterator<Item = u64>>(&mut self, rows: I) {
        rows.into_iter().for_each(|row| self.insert(row));
    }
}

impl FromIterator<u64> for RowSet {
    fn from_iter<I: IntoIterator<Item = u64>>(rows: I) -> Self {
        let mut set = Self::default();
        set.extend(rows);
        set
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_the_members_of_any_range() {
        let set: RowSet = (0..130).filter(|row| row % 5 != 1).collect();
        for rows in (0..200).flat_map(|end| (0..=end).map(move |start| start..end)) {
            let members = rows.clone().filter(|&row| set.contains(row));
            assert_eq!(set.count_in(rows), members.count() as u64);
        }
    }
}
