//! Divided database, as a worker of a shared round receives it. The byte 0x1e separates the frames.

use std::io;

use owners::tenant::{Division, FrameReader};

struct Frames<I>(I);

impl<'a, I: Iterator<Item = &'a [u8]>> FrameReader for Frames<I> {
    fn read_frame(&mut self) -> io::Result<Vec<u8>> {
        Ok(self.0.next().ok_or(io::ErrorKind::UnexpectedEof)?.to_vec())
    }
}

pub(crate) fn run(input: &[u8]) {
    let mut frames = Frames(input.split(|byte| *byte == 0x1e));
    let each = "schema".parse().expect("it is valid");
    if let Ok(division) = Division::receive(&mut frames, Default::default(), &each, |engine| {
        connectors::of(engine).ok()?.syntax()
    }) {
        let is_of_other = division
            .receive_share(0, "bolt", &mut Frames(frames.0.clone()))
            .is_ok();
        assert!(division.receive_share(0, "acme", &mut frames).is_err() || !is_of_other);
    }
}
