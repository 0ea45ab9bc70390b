//! Answers the calls of children.

use std::{
    collections::{BTreeSet, HashMap},
    io::{self, BufReader, ErrorKind, Read},
    path::Path,
    sync::{Arc, Mutex},
    thread,
    time::Duration,
};

use secrecy::{ExposeSecret, SecretString};
use serde_json::{Value, json};
use store::backing::{Access, Backing, ObjectId, Wait};
use system::sockets;

use super::{
    NAME,
    message::{Hello, Refusal, Request, Welcome, receive, send},
};
use crate::{keeper::Keeper, keys::random_id, lock};

/// Pause after the system had no descriptor or thread left.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

pub(crate) fn listen(backing: Arc<Keeper>, state: SecretString) -> io::Result<()> {
    let listener = sockets::Address::new(backing.root(), NAME)?.bind()?;
    let server = Arc::new(Server {
        backing,
        state,
        guards: Mutex::default(),
    });
    let builder = || thread::Builder::new().name("cache".to_owned());
    builder().spawn(move || {
        loop {
            let stream = listener.accept();
            let server = server.clone();
            if stream
                .and_then(|stream| builder().spawn(move || server.serve(&stream)))
                .is_err()
            {
                thread::sleep(RETRY_INTERVAL);
            }
        }
    })?;
    Ok(())
}

struct Server {
    backing: Arc<Keeper>,
    state: SecretString,
    /// The guards of each living child.
    guards: Mutex<HashMap<i64, BTreeSet<u64>>>,
}

impl Server {
    fn serve(&self, stream: &sockets::Stream) -> io::Result<()> {
        let mut reader = BufReader::new(stream);
        let (Hello { pass, child }, _) = receive(&mut reader)?;
        if !sockets::is_trusted(stream) || !self.backing.admission.accepts(&pass) {
            return Ok(());
        }
        let Some(child) = child else {
            self.watch(stream, pass.only.is_some());
            return Ok(());
        };
        loop {
            let (request, mut bytes) = receive(&mut reader)?;
            let answer = match &pass.only {
                Some(home) if !stays_in(&request, home) => Err(io::Error::new(
                    ErrorKind::PermissionDenied,
                    "this job can use only its own home",
                )),
                _ => self.answer(child, stream, request, &mut bytes),
            };
            send(stream, &answer.map_err(Refusal::from), &bytes)?;
        }
    }

    /// Waits for the end of a child, and releases its guards. Its files stay as a kill has left them.
    fn watch(&self, mut lifeline: &sockets::Stream, is_limited: bool) {
        let child = random_id();
        lock(&self.guards).insert(child, BTreeSet::new());
        let welcome = Welcome {
            child,
            generation: self.backing.generation().to_owned(),
            session: self.backing.session.id,
            state: (!is_limited).then(|| self.state.expose_secret().to_owned()),
        };
        let _ = send(lifeline, &welcome, &[]).and_then(|()| lifeline.read_exact(&mut [0]));
        let guards = lock(&self.guards).remove(&child).unwrap_or_default();
        guards
            .into_iter()
            .rev()
            .for_each(|guard| self.backing.release(guard));
    }

    /// Replaces the bytes of the request by those of the answer.
    fn answer(
        &self,
        child: i64,
        stream: &sockets::Stream,
        request: Request,
        bytes: &mut Vec<u8>,
    ) -> io::Result<Value> {
        let backing = &self.backing;
        let content = std::mem::take(bytes);
        let nothing = |()| Value::Null;
        match request {
            Request::ChildEnvironment(only) => {
                Ok(json!(backing.child_environment(only.as_deref())?))
            }
            Request::DeriveKey(purpose) => Ok(json!(backing.derive_key(&purpose)?)),
            Request::Visit(path) => Ok(json!(
                self.lend(child, backing.outlast(|| backing.visit(&path))?)
            )),
            Request::Lease {
                path,
                is_exclusive,
                limit,
            } => {
                let access = if is_exclusive {
                    Access::Exclusive
                } else {
                    Access::Shared
                };
                let wait = match limit {
                    Some(Duration::ZERO) => Wait::Never,
                    Some(limit) => Wait::AtMost(limit),
                    None => Wait::Forever,
                };
                Ok(json!(
                    backing
                        .lease(&path, access, wait)?
                        .map(|guard| self.lend(child, guard))
                ))
            }
            Request::Release(guard) => {
                let is_own = lock(&self.guards)
                    .get_mut(&child)
                    .is_some_and(|guards| guards.remove(&guard));
                if is_own {
                    backing.release(guard);
                }
                Ok(Value::Null)
            }
            Request::IsLeasedElsewhere(path) => Ok(json!(backing.is_leased_elsewhere(&path)?)),
            Request::CheckLeases => backing.check_leases().map(nothing),
            Request::Refresh => backing.outlast(|| backing.refresh()).map(nothing),
            Request::Commit(path) => backing.commit(&path).map(nothing),
            Request::Publish(path) => backing
                .publish_for(&path, &content, &|| is_open(stream))
                .map(nothing),
            Request::Revisions(directory) => {
                Ok(json!(backing.outlast(|| backing.revisions(&directory))?))
            }
            Request::Revision(path) => Ok(json!(backing.revision(&path)?)),
            Request::MoveHome { from, to } => backing.move_home(&from, to.as_deref()).map(nothing),
            Request::PutObject(home) => Ok(json!(backing.put_object(&home, content)?.0)),
            Request::KeepRevocation(token) => backing.keep_revocation(&token).map(nothing),
            Request::Revocations => Ok(json!(backing.revocations()?)),
            Request::ReadObject { home, id, range } => {
                *bytes = backing.read_object(&home, ObjectId(id), range)?;
                Ok(Value::Null)
            }
        }
    }

    /// Records the guard of a child, or releases it if the child has died meanwhile.
    fn lend(&self, child: i64, guard: u64) -> u64 {
        let is_alive = lock(&self.guards)
            .get_mut(&child)
            .is_some_and(|guards| guards.insert(guard));
        if !is_alive {
            self.backing.release(guard);
        }
        guard
    }
}

/// Returns true if the child still waits for its answer.
fn is_open(stream: &sockets::Stream) -> bool {
    !sockets::waiting::is_readable(stream, Duration::ZERO)
}

/// The keeper refuses every path with `..`, so a prefix is enough.
fn stays_in(request: &Request, home: &Path) -> bool {
    match request {
        Request::Release(_) | Request::CheckLeases | Request::Refresh => true,
        Request::DeriveKey(_)
        | Request::Revisions(_)
        | Request::MoveHome { .. }
        | Request::KeepRevocation(_)
        | Request::Revocations
        | Request::ChildEnvironment(None) => false,
        Request::ChildEnvironment(Some(path))
        | Request::Visit(path)
        | Request::Lease { path, .. }
        | Request::IsLeasedElsewhere(path)
        | Request::Commit(path)
        | Request::Publish(path)
        | Request::Revision(path)
        | Request::PutObject(path)
        | Request::ReadObject { home: path, .. } => path.starts_with(home),
    }
}
