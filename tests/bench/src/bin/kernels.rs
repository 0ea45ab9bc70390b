//! Times the kernels of sealing over files, each alone, on one core: `kernels FILE…`.
//!
//! One line a kernel: name, seconds, MB/s of its input. `sum` is what one core needs for all
//! of them; divided by the number of cores it bounds an export from below.

use std::{
    env,
    error::Error,
    hint::black_box,
    time::{Duration, Instant},
};

use protocol::{
    chunker::{Boundary, CHUNK_SIZE_MAX, Chunker},
    keys::{ClassIdentity, KeyKind},
    seal::{LEVEL_DEFAULT, Sealer},
};

#[derive(Default)]
struct Kernel {
    time: Duration,
    bytes: u64,
}

impl Kernel {
    fn run<T>(&mut self, bytes: usize, work: impl FnOnce() -> T) -> T {
        let start = Instant::now();
        let out = black_box(work());
        self.time += start.elapsed();
        self.bytes += bytes as u64;
        out
    }
}

#[expect(clippy::print_stdout, reason = "the measurement is the output")]
fn main() -> Result<(), Box<dyn Error>> {
    let chunker = Chunker::new(&[7; 32]);
    let recipient = ClassIdentity::generate(KeyKind::X25519).to_public();
    let mut sealer = Sealer::new(Box::new(recipient), LEVEL_DEFAULT, false)?;
    let [mut cut, mut hash, mut seal, mut digest]: [Kernel; 4] = Default::default();
    for path in env::args().skip(1) {
        let data = std::fs::read(path)?;
        let mut rest = data.as_slice();
        while !rest.is_empty() {
            let len = {
                let start = Instant::now();
                let len = black_box(
                    chunker.first_len(&rest[..rest.len().min(2 * CHUNK_SIZE_MAX)], Boundary::Byte),
                );
                cut.time += start.elapsed();
                cut.bytes += len as u64;
                len
            };
            let (piece, later) = rest.split_at(len);
            rest = later;
            hash.run(len, || blake3::hash(piece));
            let sealed = seal.run(len, || sealer.seal(piece))?.into_bytes();
            digest.run(sealed.len(), || protocol::block::sha256(&sealed));
        }
    }
    let kernels = [
        ("cut", cut),
        ("blake3", hash),
        ("zstd+age", seal),
        ("sha256", digest),
    ];
    let mut sum = 0.0;
    for (name, kernel) in kernels {
        let seconds = kernel.time.as_secs_f64();
        sum += seconds;
        println!(
            "{name} {seconds:.3} {:.0}",
            kernel.bytes as f64 / 1e6 / seconds
        );
    }
    println!("sum {sum:.3}");
    Ok(())
}
