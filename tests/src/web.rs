//! HTTP helpers for tests: a client based on `curl`, and servers with custom answers.

use std::{
    collections::BTreeMap,
    io::{BufRead, BufReader, Write},
    net::{TcpListener, TcpStream},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
};

use crate::child;

/// Response to a `curl` request.
#[derive(Debug)]
pub struct Answer {
    /// Status code, or 0 if there was no response.
    pub status: u16,
    /// Header fields, with their names in lower case.
    pub headers: BTreeMap<String, String>,
    /// Body, possibly incomplete.
    pub body: Vec<u8>,
    /// Exit code of `curl`: 0 if the response is complete, 18 if it was cut off.
    pub exit: i32,
}

impl Answer {
    /// Returns a header field, or "" if it is missing.
    #[must_use]
    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", String::as_str)
    }
}

/// Sends a request with `curl` and these additional options.
#[must_use]
pub fn curl(url: &str, args: &[&str]) -> Answer {
    let place = tempfile::tempdir().expect("a directory");
    let (head, body) = (place.path().join("head"), place.path().join("body"));
    let output = child::command("curl")
        .args([
            "-q",
            "--silent",
            "--globoff",
            "--noproxy",
            "*",
            "--path-as-is",
        ])
        .args(["--max-time", "120", "--dump-header"])
        .arg(&head)
        .arg("--output")
        .arg(&body)
        .args(args)
        .arg(url)
        .output()
        .expect("curl is installed");
    let head = std::fs::read_to_string(head).unwrap_or_default();
    let mut lines = head.lines();
    let status = lines.next().and_then(|line| line.split(' ').nth(1));
    let field = |line: &str| {
        let (name, value) = line.split_once(':')?;
        Some((name.to_ascii_lowercase(), value.trim().to_owned()))
    };
    Answer {
        status: status.and_then(|code| code.parse().ok()).unwrap_or(0),
        headers: lines.filter_map(field).collect(),
        body: std::fs::read(body).unwrap_or_default(),
        exit: output.status.code().unwrap_or(-1),
    }
}

/// A request to a [`ScriptedServer`] server.
#[derive(Debug)]
pub struct ReceivedRequest {
    /// Path and query.
    pub target: String,
    /// Connection for the response.
    pub stream: TcpStream,
}

impl ReceivedRequest {
    /// Sends a response with a `Content-Length`, and keeps the connection open.
    pub fn answer(&mut self, status: &str, headers: &str, body: &[u8]) {
        let length = body.len();
        let head = format!("HTTP/1.1 {status}\r\n{headers}Content-Length: {length}\r\n\r\n");
        // The client may have closed the connection.
        let _ = self.stream.write_all(&[head.as_bytes(), body].concat());
    }
}

/// An HTTP server with custom answers. Dropping it stops the server.
#[derive(Debug)]
pub struct ScriptedServer {
    /// Base URL: `http://127.0.0.1:PORT`.
    pub url: String,
    /// Path and query of all requests so far.
    pub asked: Arc<Mutex<Vec<String>>>,
    stop: Arc<AtomicBool>,
}

impl ScriptedServer {
    /// Starts a server with one thread per connection. `answer` handles each request, and returns false to close the
    /// connection.
    #[must_use]
    pub fn start(answer: impl Fn(&mut ReceivedRequest) -> bool + Send + Sync + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("listens");
        let address = listener.local_addr().expect("an address");
        let asked = Arc::new(Mutex::new(Vec::new()));
        let stop = Arc::new(AtomicBool::new(false));
        let (answer, received, ended) = (Arc::new(answer), asked.clone(), stop.clone());
        std::thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                if ended.load(Ordering::Relaxed) {
                    return;
                }
                let (answer, received) = (answer.clone(), received.clone());
                std::thread::spawn(move || connection(stream, &*answer, &received));
            }
        });
        Self {
            url: format!("http://{address}"),
            asked,
            stop,
        }
    }

    /// Returns the number of requests so far.
    #[must_use]
    pub fn count(&self) -> usize {
        self.asked.lock().expect("no panic while it is held").len()
    }
}

impl Drop for ScriptedServer {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        let address = self.url.trim_start_matches("http://");
        drop(TcpStream::connect(address));
    }
}

fn connection(
    stream: TcpStream,
    answer: &(impl Fn(&mut ReceivedRequest) -> bool + ?Sized),
    received: &Mutex<Vec<String>>,
) {
    let mut reader = BufReader::new(stream.try_clone().expect("a second handle"));
    loop {
        let mut first = String::new();
        if reader.read_line(&mut first).is_err() || first.is_empty() {
            return;
        }
        let mut line = String::new();
        while line != "\r\n" {
            line.clear();
            if !matches!(reader.read_line(&mut line), Ok(1..)) {
                return;
            }
        }
        let target = first.split(' ').nth(1).unwrap_or_default().to_owned();
        received
            .lock()
            .expect("no panic while it is held")
            .push(target.clone());
        let stream = stream.try_clone().expect("a second handle");
        if !answer(&mut ReceivedRequest { target, stream }) {
            return;
        }
    }
}
