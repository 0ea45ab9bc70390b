//! The data of the tenant. Rows and bytes are ranges of numbers, so that new data differs from lost data of the same size.

use std::ops::Range;

use fastrand::Rng;
use protocol::manifest::{Omission, OmissionKind};
use souverain_delivery::{Contents, Table};

#[derive(Clone, Copy, Debug)]
pub(crate) enum Change {
    Growth(u8),
    /// A fifth of the orders and files goes.
    Cleanup,
    Cart(u8),
    Renaming,
    /// Only this number of tenths of the orders stays.
    LostOrders(u8),
    LostUploads(u8),
    /// The orders and files from before the last loss come back.
    Repair,
    MissingFile(bool),
}

#[derive(Clone, Debug)]
pub(crate) struct Data {
    pub(crate) orders: Range<u64>,
    pub(crate) uploads: Range<u64>,
    pub(crate) lacks_file: bool,
    cart: u64,
    is_renamed: bool,
}

pub(crate) struct Application {
    pub(crate) data: Data,
    before_loss: Option<Data>,
}

impl Change {
    pub(crate) fn draw(random: &mut Rng) -> Self {
        match random.u8(0..40) {
            0..20 => Self::Growth(random.u8(0..80)),
            20..25 => Self::Cleanup,
            25..29 => Self::Cart(20 * random.u8(0..2)),
            29..30 => Self::Renaming,
            30..33 => Self::LostOrders(random.u8(0..5)),
            33..35 => Self::LostUploads(random.u8(0..5)),
            35..37 => Self::Repair,
            _ => Self::MissingFile(random.u8(0..3) == 0),
        }
    }
}

impl Application {
    pub(crate) fn new() -> Self {
        let data = Data {
            orders: 0..100,
            uploads: 0..100,
            lacks_file: false,
            cart: 20,
            is_renamed: false,
        };
        Self {
            data,
            before_loss: None,
        }
    }

    pub(crate) fn change(&mut self, change: Change) {
        if matches!(change, Change::LostOrders(_) | Change::LostUploads(_)) {
            self.before_loss = Some(self.data.clone());
        }

        let data = &mut self.data;
        let keep = |range: &mut Range<u64>, tenths: u8| {
            range.start = range.end - len(range) * u64::from(tenths) / 10;
        };
        match change {
            Change::Growth(count) => {
                data.orders.end += u64::from(count);
                data.uploads.end += u64::from(count);
            }
            Change::Cleanup => {
                keep(&mut data.orders, 8);
                keep(&mut data.uploads, 8);
            }
            Change::Cart(rows) => data.cart = rows.into(),
            Change::Renaming => data.is_renamed ^= true,
            Change::LostOrders(tenths) => keep(&mut data.orders, tenths),
            Change::LostUploads(tenths) => keep(&mut data.uploads, tenths),
            Change::Repair => {
                if let Some(before) = self.before_loss.take() {
                    data.orders.start = before.orders.start;
                    data.uploads.start = before.uploads.start;
                }
            }
            Change::MissingFile(lacks) => data.lacks_file = lacks,
        }
    }
}

impl Data {
    pub(crate) fn contents(&self) -> Contents {
        let notes = if self.is_renamed { "memos" } else { "notes" };
        let tables = [
            ("orders", len(&self.orders)),
            ("cart", self.cart),
            (notes, 5000),
        ];
        let missing = Omission {
            count: 1,
            ..Omission::new(OmissionKind::Files, Vec::new())
        };
        Contents {
            tables: tables
                .map(|(name, rows)| Table {
                    name: name.to_owned(),
                    rows,
                })
                .into(),
            shapes: vec![1, 2, 3],
            omissions: self.lacks_file.then_some(missing).into_iter().collect(),
            ..Contents::default()
        }
    }

    /// Returns the rows of `orders`, or the bytes of `uploads`.
    pub(crate) fn part(&self, name: &str) -> &Range<u64> {
        if name == "orders" {
            &self.orders
        } else {
            &self.uploads
        }
    }

    /// Returns true if a later state has lost so much of a part that nobody would call it routine.
    pub(crate) fn loses(&self, later: &Self, name: &str) -> bool {
        let before = len(self.part(name));
        let now = len(later.part(name));
        now < before / 2 && before - now > 10
    }

    /// Counts the rows or bytes of a part that another state lacks.
    pub(crate) fn missing_in(&self, other: &Self, name: &str) -> u64 {
        let own = self.part(name);
        let other = other.part(name);
        len(own) - len(&(own.start.max(other.start)..own.end.min(other.end)))
    }
}

pub(crate) fn len(range: &Range<u64>) -> u64 {
    range.end.saturating_sub(range.start)
}
