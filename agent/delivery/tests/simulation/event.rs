//! The events of a life. They have all their random choices, so that any part of a life can be repeated.

use fastrand::Rng;

use crate::application::Change;

pub(crate) const NODES: usize = 2;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Event {
    Round(Change),
    /// So many quiet rounds that the default rules begin, if the server has these.
    BusyDay,
    /// Nothing runs for this number of hours.
    Silence(u8),
    /// The clock of the server is wrong by this number of days in its next round.
    WrongClock(i16),
    ServerOutage,
    Backup,
    OlderServer,
    ConfirmRestore,
    LostStore,
    /// The server loses its nth newest delivery.
    Rot(u8),
    /// The nth newest delivery of the server is damaged, or an earlier damage is repaired.
    Damage(u8),
    MirrorOutage,
    /// The mirror hides its nth newest delivery, or shows it again.
    GapAtMirror(u8),
    /// The auditor takes a bundle, or returns it to a restored server. The witness signs its end.
    Audit,
    Node(usize, AtNode),
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum AtNode {
    Sync,
    /// A kill or a full disk ends the sync after this number of deliveries. The tenant then applies its rules by hand.
    BrokenSync(u8),
    SyncAndAccept,
    /// The tenant forgets its nth newest delivery by name.
    Forget(u8),
    NewMirror,
    Backup,
    OlderDisk,
    ReplacedHome,
    /// The node subscribes with new keys, also after a revocation.
    KeyChange,
    Revocation,
}

impl Event {
    pub(crate) fn draw(random: &mut Rng) -> Self {
        let nth = random.u8(0..5);
        let node = random.usize(0..NODES);
        match random.u8(0..100) {
            0..37 => Self::Round(Change::draw(random)),
            37..38 => Self::BusyDay,
            38..39 => Self::Silence(random.u8(1..100)),
            39..40 => Self::WrongClock(random.i16(-400..400)),
            40..43 => Self::ServerOutage,
            43..45 => Self::Backup,
            45..46 => Self::OlderServer,
            46..50 => Self::ConfirmRestore,
            50..52 => Self::LostStore,
            52..54 => Self::Rot(nth),
            54..55 => Self::Damage(nth),
            55..58 => Self::MirrorOutage,
            58..63 => Self::GapAtMirror(nth),
            63..65 => Self::Audit,
            65..84 => Self::Node(node, AtNode::Sync),
            84..86 => Self::Node(node, AtNode::KeyChange),
            86..87 => Self::Node(node, AtNode::Revocation),
            87..91 => Self::Node(node, AtNode::BrokenSync(nth)),
            91..94 => Self::Node(node, AtNode::SyncAndAccept),
            94..95 => Self::Node(node, AtNode::Forget(nth)),
            95..97 => Self::Node(node, AtNode::NewMirror),
            97..98 => Self::Node(node, AtNode::Backup),
            98..99 => Self::Node(node, AtNode::OlderDisk),
            _ => Self::Node(node, AtNode::ReplacedHome),
        }
    }
}
