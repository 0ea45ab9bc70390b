//! The reasons for which a snapshot stays.

use std::fmt;

use snapshot::retention::Reason;

use crate::rules::Loss;

#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Keep {
    /// A rule of the user, or a default rule for frequent deliveries.
    Rule(Reason),
    /// A rule would keep it if the home had only its deliveries.
    Displaced(Reason),
    /// The default rules thin only frequent deliveries.
    NotFrequent,
    /// The newest snapshot of the source with this name, or its newest good one.
    NewestOfSource(String),
    /// The newest delivery of the plan with this name, which a subscriber may not have fetched yet.
    NewestOfPlan(String),
    /// No later delivery at the holder with this name has all its data.
    CompleteAt(String),
    /// The next snapshot lacks these rows, and nobody has accepted that.
    BeforeLoss(Loss),
    /// The next delivery has less than half of the source with this name.
    BeforeHalving(String),
    /// The snapshot shows a loss that later ones hide, because new data has made up for it.
    AfterLoss,
    /// The rows of the snapshot are unknown, so it can be the last one before a loss.
    Uncounted,
    /// The other deliveries that stay for its day have less than half of a table or source.
    Larger,
    /// The delivery can have rows of the table with this name that have lost their owner since.
    BeforeOrphans(String),
    /// The next delivery relies on foreign keys, and may not tell of a broken one yet.
    BeforeUnchecked,
    /// The delivery has data of the table or source with this name that a subscriber's later deliveries lack.
    FormerData(String),
    /// The later deliveries of a subscriber may lack data.
    LastGood,
    /// The delivery has files that the tenant has lost since.
    LostFiles,
    /// The next delivery has not arrived, and could show a loss.
    BeforeGap,
    /// A restore of the server has lost the next delivery.
    BeforeRestore,
    /// Only the next daily pass gives the warnings that need all rows.
    CleanPass,
    /// Later erasures and repairs of a live copy need it.
    LiveCopy,
}

impl fmt::Display for Keep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let newest_of = match self {
            Self::Displaced(Reason::Period(period)) => {
                return write!(f, "{period} of the deliveries");
            }
            Self::Rule(reason) | Self::Displaced(reason) => return reason.fmt(f),
            Self::NotFrequent => return f.write_str("not frequent"),
            Self::BeforeLoss(loss) => {
                return write!(f, "last before a loss in {}", loss.table.name);
            }
            Self::BeforeHalving(source) => return write!(f, "last before a loss in {source}"),
            Self::AfterLoss => return f.write_str("first after a loss"),
            Self::Uncounted => return f.write_str("rows not counted"),
            Self::NewestOfSource(source) => source,
            Self::NewestOfPlan(plan) if plan.is_empty() => "the deliveries without a plan",
            Self::NewestOfPlan(plan) => &format!("the deliveries of the plan {plan}"),
            Self::CompleteAt(holder) => &format!("the complete deliveries at {holder}"),
            Self::Larger => "the larger deliveries of its day",
            Self::BeforeOrphans(table) => &format!("the deliveries with all rows of {table}"),
            Self::BeforeUnchecked => {
                "the deliveries before one whose foreign keys were not checked"
            }
            Self::FormerData(name) => &format!("the former data of {name}"),
            Self::LastGood => "the good deliveries",
            Self::LostFiles => "the deliveries with the lost files",
            Self::BeforeGap => "those before a missing delivery",
            Self::BeforeRestore => "the deliveries before those that a restore has lost",
            Self::CleanPass => "the deliveries of a daily pass without warnings",
            Self::LiveCopy => "a live copy",
        };
        write!(f, "newest of {newest_of}")
    }
}
