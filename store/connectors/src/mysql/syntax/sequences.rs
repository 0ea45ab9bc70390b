//! SQL for the sequences of MariaDB.

use tables::rows::SequenceSyntax;

pub(super) const SET_SEQUENCE: &str = "DO SETVAL";

pub(super) struct Sequences;

impl SequenceSyntax for Sequences {
    fn set_sequence_start(&self) -> &'static str {
        SET_SEQUENCE
    }

    fn set_sequence(&self, name: &str, value: i64, is_called: bool) -> String {
        format!(
            "{SET_SEQUENCE}({name}, {value}, {});\n",
            u8::from(is_called)
        )
    }
}
