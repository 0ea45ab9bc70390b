//! The order in which engines apply operators. A higher number binds more tightly.

/// Ranks of the operators on which engines differ. `NOT` has 3, a sum 9, and a product 10.
#[derive(Clone, Copy, Debug)]
pub struct Precedence {
    pub is: u8,
    pub equality: u8,
    pub order: u8,
    /// `IN`, `BETWEEN`, `LIKE` and the other keywords.
    pub predicate: u8,
    /// `|`, `~` and the operators of extensions.
    pub symbol: u8,
    pub shift: u8,
    /// `||`, `->` and `->>`.
    pub concatenation: u8,
}

impl Precedence {
    /// The order that engines depart from.
    pub const STANDARD: Self = Self {
        is: 4,
        equality: 5,
        order: 5,
        predicate: 6,
        symbol: 7,
        shift: 7,
        concatenation: 7,
    };
}
