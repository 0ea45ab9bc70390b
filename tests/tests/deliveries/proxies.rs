//! A load balancer between the server and a tenant's node.

use std::{
    io::{self, BufRead, BufReader, Read, Write},
    net::{Shutdown, TcpListener, TcpStream},
    thread,
    time::Duration,
};

use souverain_tests::{program::Sandbox, running::RunningAgent};

use super::service::{Service, notes, run, sync};

fn connect(url: &str) -> TcpStream {
    TcpStream::connect(url.trim_start_matches("http://")).expect("connects")
}

/// Reads a head, and returns its first line.
fn read_head(stream: &TcpStream) -> Option<String> {
    let lines = BufReader::new(stream).lines().map_while(Result::ok);
    let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
    head.first().cloned()
}

/// Returns the URL of a proxy that gives its first connections these answers, and passes the others on.
fn failing_proxy(server: &RunningAgent, answers: &'static [&str]) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("listens");
    let url = format!("http://{}", listener.local_addr().expect("is bound"));
    let server = server.url("");
    thread::spawn(move || {
        for (answer, mut client) in answers.iter().zip(listener.incoming().flatten()) {
            read_head(&client);
            client.write_all(answer.as_bytes()).expect("writes");
            let _ = client.shutdown(Shutdown::Write);
            let _ = io::copy(&mut client, &mut io::sink());
        }
        for client in listener.incoming().flatten() {
            let server = connect(&server);
            for ends in [[&client, &server], [&server, &client]] {
                let [mut from, mut to] = ends.map(|end| end.try_clone().expect("clones"));
                thread::spawn(move || io::copy(&mut from, &mut to));
            }
        }
    });
    url
}

#[test]
fn sync_repeats_requests_that_can_succeed_later() {
    let service = Service::start();
    let acme = service.acme();
    service.deliver();
    let answers = &[
        "HTTP/1.1 502 \r\nConnection: close\r\n\r\n",
        "HTTP/1.1 429 \r\nConnection: close\r\nRetry-After: 1\r\n\r\n",
        "HTTP/1.1 403 \r\nConnection: close\r\n\r\n",
        "",
        "HTTP/1.1 200 \r\nContent-Length: 100\r\n\r\ncut",
    ];
    acme.ok(&[
        "subscribe",
        "--address",
        &failing_proxy(service.server(), answers),
    ]);
    run(&acme, "sync").failed(1, "403");
    assert_eq!(sync(&acme).len(), 1);
    assert_eq!(notes(&acme, "latest"), "anvil axe");
}

#[test]
fn idle_connections_outlast_a_load_balancer_and_unfinished_heads_do_not() {
    let service = Service::start();
    let node = Sandbox::new();
    let gateway = RunningAgent::start(&node, &["--http", "127.0.0.1:0", "--gateway"]);
    let urls = [service.server().url(""), gateway.url("")];
    let ask = |mut stream: &TcpStream| {
        stream
            .write_all(b"HEAD / HTTP/1.1\r\nHost: localhost\r\n\r\n")
            .expect("writes");
        read_head(stream).expect("an answer")
    };
    let idle = urls.each_ref().map(|url| connect(url));
    let first = idle.each_ref().map(ask);
    let mut unfinished = urls.each_ref().map(|url| connect(url));
    for stream in &mut unfinished {
        stream.write_all(b"HEAD / HT").expect("writes");
    }
    thread::sleep(Duration::from_secs(souverain_tests::part::size(0, 62)));
    for stream in &mut unfinished {
        assert_eq!(stream.read(&mut [0]).expect("ends"), 0);
    }
    assert_eq!(idle.each_ref().map(ask), first);
}
