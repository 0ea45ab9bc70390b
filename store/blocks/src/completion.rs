//! Tells a write operation how much of it to execute.

/// Share of a write that is executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Completion {
    Whole,
    #[cfg_attr(
        not(feature = "fault"),
        allow(
            dead_code,
            reason = "only a fault tears a write; a test build of the crate has some"
        )
    )]
    Half,
}
