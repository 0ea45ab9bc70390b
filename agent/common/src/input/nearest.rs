//! Finds the name that the user probably meant.

/// Returns the known name that differs least from `given`, if it is similar enough for a typing error.
pub fn nearest<'a>(given: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let with_distance = known.into_iter().map(|name| (distance(given, name), name));
    let (distance, name) = with_distance.min()?;
    (distance <= given.chars().count().div_ceil(3)).then_some(name)
}

/// Returns the number of characters to insert, delete or replace to turn `a` into `b`.
fn distance(a: &str, b: &str) -> usize {
    let b: Vec<char> = b.chars().collect();
    let mut row: Vec<usize> = (0..=b.len()).collect();
    for (i, x) in a.chars().enumerate() {
        let mut diagonal = row[0];
        row[0] = i + 1;
        for (j, y) in b.iter().enumerate() {
            let replaced = diagonal + usize::from(x != *y);
            diagonal = row[j + 1];
            row[j + 1] = replaced.min(row[j] + 1).min(diagonal + 1);
        }
    }
    row[b.len()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_typing_errors_but_no_other_words() {
        let known = ["sources", "max-age", "before", "after"];
        assert_eq!(nearest("sorces", known), Some("sources"));
        assert_eq!(nearest("max-ages", known), Some("max-age"));
        assert_eq!(nearest("retention", known), None);
        assert_eq!(nearest("x", []), None);
    }
}
