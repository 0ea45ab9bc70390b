//! Replaces the objects of the target by the new ones.
//!
//! A single `RENAME TABLE` swaps all tables. Other objects need statements of their own. All of them go to the server in one query,
//! which it completes even if this process dies. If one fails, the earlier ones are undone: the old tables are dropped last.

use super::{rehearsal::execute_in, session, stage::Stage};
use crate::mysql::{
    catalog::{Inventory, objects},
    client::Client,
    failure::{Failure, RAISE_PACKET_SIZE},
    literal::{quote, string},
    object::{Context, Object, ObjectKind},
};

/// Start of the names that the replaced tables have until they are dropped.
pub(super) const REPLACED: &str = "souverain_replaced_";
/// Time for which the swap waits for other transactions. New queries of the application wait behind it.
const LOCK_TIMEOUT_SECONDS: u32 = 60;

#[derive(Default)]
pub(super) struct Swap {
    steps: Vec<(String, Undo)>,
    /// Statements after the last step. The import is complete even if one fails.
    cleanup: Vec<String>,
}

enum Undo {
    Nothing,
    Run(String),
    Create(Box<Object>),
}

pub(super) enum SwapError {
    /// The target is as before.
    Undone(Failure),
    /// The connection broke, or undoing has failed too.
    Unknown(Failure),
}

impl Swap {
    /// Plans to put new tables and sequences in place, and to remove all `old` objects. The target must be the current database.
    pub(super) fn new<'a>(
        client: &mut Client,
        stage: &Stage,
        old: &Inventory,
        new: impl Iterator<Item = &'a String>,
    ) -> Result<Self, Failure> {
        let (mut swap, mut moves, run) = (Self::default(), Vec::new(), fastrand::u32(..));
        let (views, code): (Vec<_>, Vec<_>) = old
            .objects
            .iter()
            .partition(|(kind, _)| *kind == ObjectKind::View);
        let tables = old.tables.iter().chain(&old.sequences).collect();
        for (kind, names) in [
            ("VIEW", Vec::from_iter(views.iter().map(|(_, name)| name))),
            ("TABLE", tables),
        ] {
            let aside = Vec::from_iter(
                (0..names.len()).map(|at| format!("{REPLACED}{run:08x}_{}", moves.len() + at)),
            );
            swap.cleanup
                .extend((!names.is_empty()).then(|| format!("DROP {kind} {}", aside.join(","))));
            moves.extend(names.into_iter().map(|name| quote(name)).zip(aside));
        }
        moves.extend(new.map(|name| (stage.path(name), quote(name))));
        if !moves.is_empty() {
            let forth = Vec::from_iter(moves.iter().map(|(from, to)| format!("{from} TO {to}")));
            let back = Vec::from_iter(
                moves
                    .iter()
                    .rev()
                    .map(|(from, to)| format!("{to} TO {from}")),
            );
            let [forth, back] =
                [forth, back].map(|moves| format!("RENAME TABLE {}", moves.join(", ")));
            swap.steps.push((forth, Undo::Run(back)));
        }
        for (kind, name) in code.into_iter().rev() {
            let object = objects::read(client, &stage.target, *kind, name)?;
            let undo = object.map_or(Undo::Nothing, |object| Undo::Create(Box::new(object)));
            swap.steps.push((kind.drop_sql(name), undo));
        }
        Ok(swap)
    }

    pub(super) fn set_collation(&mut self, client: &mut Client, new: &str) -> Result<(), Failure> {
        let old: String = client.value("SELECT @@collation_database")?;
        let [set, reset] =
            [new, &old].map(|name| format!("ALTER DATABASE COLLATE {}", string(name)));
        self.steps
            .extend((old != new).then_some((set, Undo::Run(reset))));
        Ok(())
    }

    /// Adds a statement that changes only new objects.
    pub(super) fn then(&mut self, sql: String) {
        self.steps.push((sql, Undo::Nothing));
    }

    pub(super) fn finally(&mut self, sql: String) {
        self.cleanup.push(sql);
    }

    /// A view can only be created if the definers of what it uses exist, and have privileges. So views and functions first
    /// belong to the account, and get their definers in reverse order.
    pub(super) fn create(&mut self, objects: &[Object], account: &str) {
        let is_late = |object: &Object| {
            matches!(object.kind, ObjectKind::View | ObjectKind::Function)
                && object
                    .definer
                    .as_ref()
                    .is_some_and(|(user, host)| format!("{user}@{host}") != account)
        };
        for object in objects {
            let sql = if is_late(object) {
                object.without_definer().sql
            } else {
                object.sql.clone()
            };
            self.within(
                &object.context,
                sql,
                Undo::Run(object.kind.drop_sql(&object.name)),
            );
        }
        for object in objects.iter().rev().filter(|object| is_late(object)) {
            self.then(object.kind.drop_sql(&object.name));
            self.within(&object.context, object.sql.clone(), Undo::Nothing);
        }
    }

    fn within(&mut self, context: &Context, sql: String, undo: Undo) {
        self.then(context.sql());
        self.steps.push((sql, undo));
        self.then(session::reset());
    }

    /// Fails if the statements do not fit into one query.
    pub(super) fn check_size(&self, client: &Client) -> Result<(), Failure> {
        let len: usize = self.statements().map(|sql| sql.len() + 2).sum();
        let message = format!(
            "the views, routines and triggers have {len} bytes together, which exceeds max_allowed_packet"
        );
        (len <= client.query_len_max)
            .then_some(())
            .ok_or_else(|| Failure::new(message, RAISE_PACKET_SIZE))
    }

    pub(super) fn run(&self, client: &mut Client) -> Result<(), SwapError> {
        let statements = Vec::from_iter(self.statements());
        if statements.is_empty() {
            return Ok(());
        }
        client
            .execute(format!("SET lock_wait_timeout={LOCK_TIMEOUT_SECONDS}"))
            .map_err(SwapError::Undone)?;
        match client.execute_all(&statements) {
            Ok(()) => Ok(()),
            Err((_, failure)) if !client.is_usable() => Err(SwapError::Unknown(failure)),
            Err((done, failure)) if done < self.steps.len() => match self.undo(client, done) {
                Ok(()) => Err(SwapError::Undone(failure)),
                Err(second) => Err(SwapError::Unknown(
                    second.within(&format!("{failure}; then")),
                )),
            },
            Err((done, _)) => {
                for sql in &statements[done..] {
                    if let Err(error) = client.execute(sql) {
                        tracing::warn!(%error, "the data is restored, but an administrator must still run: {sql}");
                    }
                }
                Ok(())
            }
        }
    }

    fn statements(&self) -> impl Iterator<Item = &str> {
        self.steps
            .iter()
            .map(|(sql, _)| sql)
            .chain(&self.cleanup)
            .map(String::as_str)
    }

    fn undo(&self, client: &mut Client, done: usize) -> Result<(), Failure> {
        client.execute(session::reset())?;
        let undos = || self.steps[..done].iter().rev().map(|(_, undo)| undo);
        for undo in undos() {
            if let Undo::Run(sql) = undo {
                client.execute(sql)?;
            }
        }
        // Triggers need their tables under the old names.
        undos().try_for_each(|undo| match undo {
            Undo::Create(object) => execute_in(client, object, &object.sql),
            _ => Ok(()),
        })
    }
}
