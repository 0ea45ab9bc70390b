//! Requests to a witness, and its answers: both are encoded to the same text.

use protocol::log::{replica::AddCheckpoint, witness::WitnessResponse};

pub(crate) fn run(bytes: &[u8]) {
    if let Ok(request) = AddCheckpoint::parse(bytes) {
        assert_eq!(request.to_string().as_bytes(), bytes);
    }
    for status in [200, 409, 422] {
        let written = match WitnessResponse::parse(status, bytes) {
            Ok(WitnessResponse::Cosigned(lines)) => lines.iter().map(|line| format!("{line}\n")).collect(),
            Ok(WitnessResponse::Conflict { size }) => format!("{size}\n"),
            Ok(WitnessResponse::Refused { .. }) | Err(_) => continue,
        };
        assert_eq!(written.as_bytes(), bytes);
    }
}
