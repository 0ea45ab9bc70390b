//! Proxy in front of the S3 server, for the behaviour of providers that the server lacks.

use std::{
    io::{Read, Write},
    net::{SocketAddr, TcpStream},
    sync::{Arc, Mutex},
};

use bytes::Bytes;

use crate::http::{self, HttpServer};

pub type Request = hyper::Request<Bytes>;
pub type Response = hyper::Response<Bytes>;
/// Answers a request. Its second argument gets the answer of the server.
type Rule = Box<dyn Fn(&Request, &dyn Fn() -> Response) -> Response + Send>;

/// A running proxy. It forwards every request until it gets a rule.
pub struct S3Proxy {
    server: HttpServer,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    rule: Option<Rule>,
    requests: Vec<String>,
}

impl S3Proxy {
    #[must_use]
    pub fn start(upstream: SocketAddr) -> Self {
        let state = Arc::<Mutex<State>>::default();
        let shared = state.clone();
        let server = HttpServer::start(move |request| {
            let mut state = shared.lock().expect("no panic");
            state.requests.push(line(&request));
            let forward = || forward(upstream, &request);
            let rule = state.rule.as_ref();
            rule.map_or_else(forward, |rule| rule(&request, &forward))
                .map(http::body)
        });
        Self { server, state }
    }

    /// Starts a proxy that removes signatures, so that a public server accepts programs with a false clock.
    #[must_use]
    pub fn start_unsigned(upstream: SocketAddr) -> Self {
        let proxy = Self::start(upstream);
        proxy.answer(move |request, _| {
            let mut unsigned = request.clone();
            unsigned.headers_mut().remove("authorization");
            forward(upstream, &unsigned)
        });
        proxy
    }

    #[must_use]
    pub fn endpoint(&self) -> String {
        format!("http://{}", self.server.address)
    }

    /// Replaces the rule.
    pub fn answer(
        &self,
        rule: impl Fn(&Request, &dyn Fn() -> Response) -> Response + Send + 'static,
    ) {
        self.state.lock().expect("no panic").rule = Some(Box::new(rule));
    }

    /// Replaces the rule with one that refuses each request whose [`line()`] contains all of these texts.
    pub fn refuse(&self, texts: &[&str], status: u16, code: &'static str) {
        let texts = Vec::from_iter(texts.iter().map(ToString::to_string));
        self.answer(move |request, forward| {
            match texts.iter().all(|text| line(request).contains(text)) {
                true => error(status, code),
                false => forward(),
            }
        });
    }

    pub fn forward_all(&self) {
        self.state.lock().expect("no panic").rule = None;
    }

    /// Returns the [`line()`] of each request since the last call.
    #[must_use]
    pub fn take_requests(&self) -> Vec<String> {
        std::mem::take(&mut self.state.lock().expect("no panic").requests)
    }
}

impl std::fmt::Debug for S3Proxy {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.server.fmt(f)
    }
}

/// Returns the method and the target of a request.
#[must_use]
pub fn line(request: &Request) -> String {
    format!("{} {}", request.method(), request.uri())
}

/// Returns an error as S3 sends it.
#[must_use]
pub fn error(status: u16, code: &str) -> Response {
    let body = format!("<Error><Code>{code}</Code><Message>refused</Message></Error>");
    let response = hyper::Response::builder().status(status);
    response.body(body.into()).expect("a status")
}

/// Keeps the header `Host`, which is signed. With HTTP/1.0, the answer ends with the connection.
fn forward(upstream: SocketAddr, request: &Request) -> Response {
    let mut sent = format!("{} HTTP/1.0\r\n", line(request)).into_bytes();
    for (name, value) in request.headers() {
        sent.extend([name.as_ref(), &b": "[..], value.as_bytes(), b"\r\n"].concat());
    }
    sent.extend([&b"\r\n"[..], request.body()].concat());
    let mut stream = TcpStream::connect(upstream).expect("the server listens");
    stream.write_all(&sent).expect("sends");
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).expect("receives");
    let end = answer.windows(4).position(|four| four == b"\r\n\r\n");
    let body = answer.split_off(end.expect("a head") + 4);
    let head = String::from_utf8(answer).expect("text");
    let status = hyper::Response::builder().status(head.split(' ').nth(1).expect("a status"));
    let fields = head.lines().filter_map(|line| line.split_once(": "));
    let response = fields.fold(status, |response, (name, value)| {
        response.header(name, value)
    });
    response.body(body.into()).expect("valid headers")
}
