//! A slot marks each tenant whose export changes, or ends. It leaves nothing on the server.

mod basis;
mod orphans;
mod random;
mod rows;
mod run;
mod server;

use std::{error::Error, iter, sync::Arc, time::Duration};

use owners::{PrivacyError, map::Map, subset::Request, tenant::changes::Marks};
use postgres::Client;
use snapshot::progress::Progress;
use souverain_tests::postgres::PostgresServer;
use tables::database::feed::FeedOptions;

const IDS: [&str; 3] = ["1", "2", "3"];
const LOGICAL: &str = "-c wal_level=logical -c autovacuum=off -c wal_writer_delay=5ms";
const NOTES: &str = "CREATE TABLE orgs (id int PRIMARY KEY); INSERT INTO orgs VALUES (1), (2), (3);
    CREATE TABLE notes (id serial PRIMARY KEY, org_id int NOT NULL REFERENCES orgs, body text);
    INSERT INTO notes (org_id) VALUES (1), (2), (3);";

/// Marks of a database, with a session that changes it.
struct Follower {
    client: Client,
    marks: Marks,
    request: Request,
    ids: Vec<String>,
}

impl Follower {
    fn start(server: &PostgresServer, url: &str, map: &str) -> Self {
        let mut map = Map::parse(map, "map.toml".as_ref()).expect("parses");
        map.is_lenient = true;
        Self::with_request(
            server,
            url,
            Request {
                map,
                ..Request::default()
            },
        )
    }

    fn with_request(server: &PostgresServer, url: &str, request: Request) -> Self {
        Self {
            client: server.connect(url),
            marks: marks(url, &request).expect("succeeds"),
            request,
            ids: IDS.map(str::to_owned).into(),
        }
    }

    /// Returns the ids that are marked since the last call, or the error.
    fn poll(&mut self) -> String {
        let value = |marks: &Marks, id| marks.values(std::slice::from_ref(id));
        let before = Vec::from_iter(self.ids.iter().map(|id| value(&self.marks, id)));
        if let Err(error) = self
            .marks
            .advance(&self.request, &self.ids, &Progress::default())
        {
            return cause(&error);
        }
        let marked = self
            .ids
            .iter()
            .zip(before)
            .filter(|(id, old)| value(&self.marks, *id) != *old);
        Vec::from_iter(marked.map(|(id, _)| id.as_str())).join(" ")
    }

    /// Runs each change, and compares the marked tenants with the expected ones.
    fn check(&mut self, changes: &[(&str, &str)]) {
        let mut wrong = Vec::new();
        for &(sql, expected) in changes {
            self.client.batch_execute(sql).expect("runs");
            let marked = self.poll();
            if marked != expected {
                wrong.push(format!("{sql}: [{marked}] instead of [{expected}]"));
            }
        }
        assert!(wrong.is_empty(), "{wrong:#?}");
    }
}

fn options(idle_timeout: Duration) -> FeedOptions {
    FeedOptions {
        size_min_bytes: 0,
        idle_timeout,
        stop: Arc::default(),
    }
}

fn marks(url: &str, request: &Request) -> Result<Marks, PrivacyError> {
    let feed = connectors::database::open_feed(url, &options(Duration::from_secs(600)))?;
    let each = "orgs.id".parse().expect("parses");
    Marks::new(
        feed,
        request,
        &each,
        &IDS.map(str::to_owned),
        &Progress::default(),
    )
}

fn cause(error: &(dyn Error + 'static)) -> String {
    iter::successors(Some(error), |&error| error.source())
        .last()
        .expect("exists")
        .to_string()
}

/// Starts a server with the database of [`NOTES`], and returns its URL too.
fn server_with_notes(options: &str) -> (PostgresServer, String) {
    let server = PostgresServer::start_with(&format!("{LOGICAL} {options}"));
    let url = server.create_database("app");
    server.psql(&url, NOTES);
    (server, url)
}

fn wait_for(server: &PostgresServer, url: &str, condition: &str) {
    let mut client = server.connect(url);
    souverain_tests::federation::wait_until(condition, || {
        let row = client
            .query_one(&format!("SELECT {condition}"), &[])
            .expect("runs");
        row.get::<_, bool>(0).then_some(())
    });
}
