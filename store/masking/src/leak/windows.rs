//! Splits a long text for the search, because its list of words can take sixteen times its size.

use std::ops::Range;

/// Length in bytes of the part of a text that one window is responsible for.
pub(super) const CORE_LEN: usize = 1 << 20;
/// Length in bytes of the context on each side of a core. Words at the edge of a window can be cut.
const MARGIN_LEN: usize = 64 << 10;

/// Iterates over overlapping windows of a text, each with its core. A match counts if it begins in the core.
pub(super) fn of(text: &str) -> impl Iterator<Item = (&str, Range<usize>)> {
    let boundary = move |at: usize| {
        let found = (at..text.len()).find(|at| text.is_char_boundary(*at));
        found.unwrap_or(text.len())
    };
    (0..text.len()).step_by(CORE_LEN).map(move |core| {
        let start = boundary(core.saturating_sub(MARGIN_LEN));
        let window = &text[start..boundary(core + CORE_LEN + MARGIN_LEN)];
        (window, core - start..core + CORE_LEN - start)
    })
}

/// Passes long binary data to `visit` in overlapping pieces. They are cut only at bytes that are no UTF-8, which end a word anyway.
pub(super) fn pieces(bytes: &[u8], mut visit: impl FnMut(&[u8])) {
    let (mut start, mut next_start, mut end) = (0, None, 0);
    for chunk in bytes.utf8_chunks().take_while(|_| bytes.len() > CORE_LEN) {
        end += chunk.valid().len() + chunk.invalid().len();
        match next_start {
            None if end - start >= CORE_LEN => next_start = Some(end),
            Some(next) if end - next >= MARGIN_LEN => {
                visit(&bytes[start..end]);
                (start, next_start) = (next, None);
            }
            _ => {}
        }
    }
    visit(&bytes[start..]);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::leak::finds;

    #[test]
    fn the_edges_of_windows_neither_hide_nor_invent_identifiers() {
        let at = |offset: usize, text: &str| format!("{}{text} é", " ".repeat(offset));
        assert!(finds("Jean Martin", &at(CORE_LEN - 5, "Jean Martin")).unwrap());
        assert!(finds("Jean Martin", &at(CORE_LEN, "Jean Martin")).unwrap());
        assert!(!finds("Martin", &at(CORE_LEN + MARGIN_LEN - 6, "Martinique")).unwrap());
        let binary = format!(
            "\\x{}4ae972f46d65ff",
            "ff".repeat(CORE_LEN + MARGIN_LEN - 3)
        );
        let mut lens = Vec::new();
        pieces(&vec![0xff; CORE_LEN + MARGIN_LEN + 4], |piece| {
            lens.push(piece.len())
        });
        assert_eq!(lens, [CORE_LEN + MARGIN_LEN, MARGIN_LEN + 4]);
        assert!(finds("Dupont", &format!("{binary}4475706f6e74")).unwrap());
    }
}
