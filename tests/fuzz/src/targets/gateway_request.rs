//! Gateway requests: a parsed request has one normal form, which parses to the same request.

use protocol::gateway::{GatewayRequest, Scope};

pub(crate) fn run(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else {
        return;
    };
    let mut lines = text.splitn(3, '\n');
    let path = lines.next().unwrap_or_default();
    let query = lines.next();
    let accept: Vec<&str> = lines.next().unwrap_or_default().split('\n').collect();
    let Ok(ask) = GatewayRequest::parse(path, query, &accept) else {
        return;
    };
    let target = ask.target();
    let (path, query) = target.split_once('?').expect("a query");
    match GatewayRequest::parse(path, Some(query), &[]) {
        Ok(again) => assert_eq!(again, ask),
        // The normal form may be longer than the limit for requests.
        Err(refusal) => assert_eq!(refusal.status, 414),
    }
    if let GatewayRequest::Car(car) = ask
        && let Scope::Entity(Some(range)) = car.scope
    {
        for len in [0, 1, 1 << 20, u64::MAX] {
            if let Some((from, to)) = range.within(len) {
                assert!(from <= to && to < len);
            }
        }
    }
}
