//! The [`Backing`] of a child.

use std::{
    collections::BTreeMap,
    io::{self, BufReader, Read},
    ops::Range,
    path::Path,
    sync::{Arc, Mutex},
    time::Duration,
};

use serde::de::DeserializeOwned;
use store::backing::{self, Access, Backing, ObjectId, Wait};
use system::sockets;

use super::{
    NAME,
    message::{Hello, Refusal, Request, Welcome, receive, send},
};
use crate::{
    FleetError,
    admission::{CHILD_VARIABLE, Pass},
    cache::names,
    lock,
    pool::PostgresPool,
    restart,
};

const HOST_ENDED: &str = "the server has ended, or lost its leases";

/// Uses the cache of the parent process. Returns false if the environment names none.
pub fn join_parent() -> Result<bool, FleetError> {
    let Ok(text) = std::env::var(CHILD_VARIABLE) else {
        return Ok(false);
    };
    let pass: Pass = serde_json::from_str(&text)
        .map_err(|_| io::Error::other(format!("{CHILD_VARIABLE} is not from a server")))?;
    let socket = sockets::Address::new(&pass.root, NAME)?;
    let mut hello = Hello { pass, child: None };
    let mut lifeline = connect(&socket, &hello)?;
    let (welcome, _) = receive::<Welcome>(&mut lifeline)?;
    std::thread::Builder::new()
        .name("lifeline".to_owned())
        .spawn(move || {
            let _ = lifeline.read_exact(&mut [0]);
            restart::fail(HOST_ENDED);
        })?;
    if let Some(state) = welcome.state {
        sql::shared::install(Arc::new(PostgresPool::new(&state.into())?), welcome.session);
    }
    hello.child = Some(welcome.child);
    backing::install(Arc::new(Client {
        socket,
        hello,
        generation: welcome.generation,
        idle: Mutex::default(),
        visits: Mutex::default(),
    }));
    Ok(true)
}

struct Client {
    socket: sockets::Address,
    hello: Hello,
    generation: String,
    /// A call can wait for a lease, so each thread needs a connection of its own.
    idle: Mutex<Vec<BufReader<sockets::Stream>>>,
    /// Nested visits share a guard, which saves most calls.
    visits: Mutex<Vec<SharedVisit>>,
}

struct SharedVisit {
    home: String,
    guard: u64,
    users: usize,
}

impl Client {
    fn call<T: DeserializeOwned>(&self, request: Request) -> io::Result<T> {
        Ok(self.exchange(request, &[])?.0)
    }

    fn exchange<T: DeserializeOwned>(
        &self,
        request: Request,
        bytes: &[u8],
    ) -> io::Result<(T, Vec<u8>)> {
        let idle = lock(&self.idle).pop();
        let mut stream = idle.map_or_else(|| connect(&self.socket, &self.hello), Ok)?;
        send(stream.get_ref(), &request, bytes)?;
        // Without an answer, it is unknown what is committed.
        let (answer, bytes) = receive::<Result<T, Refusal>>(&mut stream)
            .unwrap_or_else(|_| restart::fail(HOST_ENDED));
        lock(&self.idle).push(stream);
        Ok((answer?, bytes))
    }
}

impl Backing for Client {
    fn root(&self) -> &Path {
        &self.hello.pass.root
    }

    fn generation(&self) -> &str {
        &self.generation
    }

    fn child_environment(&self, only: Option<&Path>) -> io::Result<Vec<(String, String)>> {
        self.call(Request::ChildEnvironment(
            only.or(self.hello.pass.only.as_deref()).map(Path::to_owned),
        ))
    }

    fn derive_key(&self, purpose: &str) -> io::Result<[u8; 32]> {
        self.call(Request::DeriveKey(purpose.to_owned()))
    }

    fn visit(&self, path: &Path) -> io::Result<u64> {
        let inside = path.strip_prefix(self.root()).ok().and_then(Path::to_str);
        let Some((home, _)) = inside.and_then(names::split) else {
            return self.call(Request::Visit(path.to_owned()));
        };
        if let Some(visit) = lock(&self.visits)
            .iter_mut()
            .find(|visit| visit.home == home)
        {
            visit.users += 1;
            return Ok(visit.guard);
        }
        let guard = self.call(Request::Visit(path.to_owned()))?;
        lock(&self.visits).push(SharedVisit {
            home: home.to_owned(),
            guard,
            users: 1,
        });
        Ok(guard)
    }

    fn lease(&self, path: &Path, access: Access, wait: Wait) -> io::Result<Option<u64>> {
        self.call(Request::Lease {
            path: path.to_owned(),
            is_exclusive: access == Access::Exclusive,
            limit: match wait {
                Wait::Never => Some(Duration::ZERO),
                Wait::AtMost(limit) => Some(limit),
                Wait::Forever => None,
            },
        })
    }

    fn release(&self, guard: u64) {
        let mut visits = lock(&self.visits);
        if let Some(visit) = visits
            .iter_mut()
            .find(|visit| visit.guard == guard && visit.users > 1)
        {
            visit.users -= 1;
            return;
        }
        visits.retain(|visit| visit.guard != guard);
        drop(visits);
        if let Err(error) = self.call::<()>(Request::Release(guard)) {
            restart::fail(&format!("cannot release a lease: {error}"));
        }
    }

    fn is_leased_elsewhere(&self, path: &Path) -> io::Result<bool> {
        self.call(Request::IsLeasedElsewhere(path.to_owned()))
    }

    fn check_leases(&self) -> io::Result<()> {
        self.call(Request::CheckLeases)
    }

    fn refresh(&self) -> io::Result<()> {
        self.call(Request::Refresh)
    }

    fn commit(&self, path: &Path) -> io::Result<()> {
        self.call(Request::Commit(path.to_owned()))
    }

    fn publish(&self, path: &Path, content: &[u8]) -> io::Result<()> {
        self.exchange::<()>(Request::Publish(path.to_owned()), content)
            .map(drop)
    }

    fn revisions(&self, directory: &Path) -> io::Result<BTreeMap<String, u64>> {
        self.call(Request::Revisions(directory.to_owned()))
    }

    fn revision(&self, path: &Path) -> io::Result<Option<u64>> {
        self.call(Request::Revision(path.to_owned()))
    }

    fn move_home(&self, from: &Path, to: Option<&Path>) -> io::Result<()> {
        self.call(Request::MoveHome {
            from: from.to_owned(),
            to: to.map(Path::to_owned),
        })
    }

    fn put_object(&self, home: &Path, content: Vec<u8>) -> io::Result<ObjectId> {
        Ok(ObjectId(
            self.exchange(Request::PutObject(home.to_owned()), &content)?
                .0,
        ))
    }

    fn read_object(&self, home: &Path, id: ObjectId, range: Range<u64>) -> io::Result<Vec<u8>> {
        let request = Request::ReadObject {
            home: home.to_owned(),
            id: id.0,
            range,
        };
        Ok(self.exchange::<()>(request, &[])?.1)
    }

    fn keep_revocation(&self, token: &str) -> io::Result<()> {
        self.call(Request::KeepRevocation(token.to_owned()))
    }

    fn revocations(&self) -> io::Result<Vec<String>> {
        self.call(Request::Revocations)
    }
}

fn connect(socket: &sockets::Address, hello: &Hello) -> io::Result<BufReader<sockets::Stream>> {
    // A missing socket must not look like a missing file.
    let stream = socket
        .connect()
        .map_err(|error| backing::unavailable(format!("cannot reach the cache: {error}")))?;
    send(&stream, hello, &[])?;
    Ok(BufReader::new(stream))
}
