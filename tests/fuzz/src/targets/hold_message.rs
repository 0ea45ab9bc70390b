//! Messages between owners and holders: a decoded message survives a round trip.

use network::control::hold::{Answer, Request};

pub(crate) fn run(bytes: &[u8]) {
    if let Some(request) = Request::decode(bytes) {
        assert_eq!(Request::decode(&request.encode()), Some(request));
    }
    if let Some(answer) = Answer::decode(bytes) {
        assert_eq!(Answer::decode(&answer.encode()), Some(answer));
    }
}
