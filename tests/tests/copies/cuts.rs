//! Cuts the network to a bucket at random moments.

use std::{
    io::{Read, Write},
    net::{Shutdown, SocketAddr, TcpListener, TcpStream},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering::SeqCst},
    },
    thread,
};

use cid::Cid;
use holders::copies::{self, Caller, Copier, CopyError, CopyState, Environment, Records, Settings};
use snapshot::{catalog, home::Home, listing, progress::Progress};
use souverain_tests::{
    part,
    program::{Random, Sandbox},
};
use store::Store;

use super::{
    bucket::{SERVER, options},
    export, restore,
};

/// Forwards connections until a number of reads has passed, and then cuts them.
#[derive(Default)]
struct Network {
    reads_left: AtomicI64,
    /// True if the network stays down, so that the operation ends.
    stays_down: AtomicBool,
    cuts: AtomicU64,
    progress: Progress,
}

impl Network {
    fn start(target: SocketAddr) -> (Arc<Self>, SocketAddr) {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let (network, address) = (
            Arc::new(Self::default()),
            listener.local_addr().expect("an address"),
        );
        network.restore();
        let shared = network.clone();
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let server = TcpStream::connect(target).expect("the server runs");
                for (from, to) in [(&client, &server), (&server, &client)] {
                    to.set_nodelay(true).expect("an option");
                    let [from, to] = [from, to].map(|stream| stream.try_clone().expect("a socket"));
                    let network = shared.clone();
                    thread::spawn(move || network.forward(from, to));
                }
            }
        });
        (network, address)
    }

    fn forward(&self, mut from: TcpStream, mut to: TcpStream) {
        let mut buffer = [0; 16 << 10];
        while let Ok(len @ 1..) = from.read(&mut buffer) {
            let (left, stays_down) = (
                self.reads_left.fetch_sub(1, SeqCst),
                self.stays_down.load(SeqCst),
            );
            if left == 0 {
                self.cuts.fetch_add(1, SeqCst);
                self.progress.stop.store(stays_down, SeqCst);
                let _ = to.write_all(&buffer[..len / 2]);
            }
            if left == 0 || (left < 0 && stays_down) || to.write_all(&buffer[..len]).is_err() {
                break;
            }
        }
        let _ = (from.shutdown(Shutdown::Both), to.shutdown(Shutdown::Both));
    }

    fn restore(&self) {
        self.reads_left.store(i64::MAX, SeqCst);
        self.progress.stop.store(false, SeqCst);
    }

    /// Repeats an operation with cuts until it succeeds, and calls `check` after each attempt.
    fn repeat(
        &self,
        random: &mut Random,
        mut operation: impl FnMut() -> Result<(), CopyError>,
        check: impl Fn(),
    ) {
        for attempt in 1.. {
            let stays_down = random.below(8) > 0;
            self.stays_down.store(stays_down, SeqCst);
            self.reads_left
                .store(random.below(4 + attempt) as i64, SeqCst);
            let result = operation();
            self.restore();
            check();
            match result {
                Ok(()) => return,
                Err(error) => assert!(stays_down, "a single cut is no reason to fail: {error:?}"),
            }
        }
    }
}

/// Takes over five seconds, because it restores from the bucket after the cuts.
#[test]
fn copies_that_count_as_complete_survive_cuts_during_copy_release_and_repair() {
    SERVER.create_bucket("cuts", false);
    let (network, address) = Network::start(SERVER.address());
    let mut random = Random::printed("cuts");
    let sandbox = Sandbox::new();
    let (endpoint, credentials) = (format!("http://{address}"), SERVER.credentials());
    sandbox.ok(&[
        "copy",
        "add",
        "vault",
        "s3://cuts",
        "--endpoint",
        &endpoint,
        "--credentials",
        &credentials.to_string_lossy(),
    ]);
    let home = Home::open(&sandbox.home()).expect("a home");
    let settings = Settings::list(home.path()).expect("settings").remove(0);
    let caller = Caller {
        home: &home,
        session: *b"\0\0\0\0\0\0\x70\0\x80\0\0\0\0\0\0\0",
        actor: None,
        environment: &Environment::default(),
        progress: &network.progress,
    };
    let copier = || Copier::open(caller, &settings, || ());
    let check = || {
        let records = Records::read(home.path(), &settings.name).expect("records");
        let complete = records
            .copies()
            .filter(|(_, copy)| records.state(copy) == CopyState::Copied);
        let cids: Vec<String> = complete.map(|(root, _)| root.to_string()).collect();
        restore(
            "s3://cuts",
            &options(),
            &Vec::from_iter(cids.iter().map(String::as_str)),
        )
        .expect("complete copies");
    };
    let mut previous: Option<Cid> = None;
    let cuts: u64 = part::size(30, 200);
    // The second night is the first that releases a copy.
    for night in (0_u64..).take_while(|night| *night < 2 || network.cuts.load(SeqCst) < cuts) {
        let _ = std::fs::remove_file(
            sandbox.path(&format!("data/{}", night - random.below(night + 1))),
        );
        let root: Cid = export(&sandbox, night, 20_000).parse().expect("a CID");
        network.repeat(&mut random, || copier()?.copy(&root).map(drop), check);
        if let Some(old) = previous.replace(root) {
            // `forget` itself would release the copy at once.
            let store = Store::open(home.path(), "test").expect("a store");
            catalog::remove_snapshot(&store, &old)
                .and_then(|()| store.commit())
                .expect("forgets");
            drop(store);
            Records::update(home.path(), &settings.name, |records| {
                records.get_mut(&old).map(|copy| copy.is_forgotten = true)
            })
            .expect("marks");
            network.repeat(&mut random, || copier()?.release(&old).map(drop), check);
        }
        let lost = Store::open(&sandbox.path(&format!("lost-{night}")), "test").expect("a store");
        network.repeat(
            &mut random,
            || {
                copies::connect(caller, &settings)?
                    .fetch(&root, &lost)
                    .map(drop)
            },
            || (),
        );
        assert_eq!(
            listing::list_if_complete(&lost, &root, "", &network.progress).expect("reads"),
            None
        );
    }
    sandbox.ok(&["copy", "test", "--all"]);
}
