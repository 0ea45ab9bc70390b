//! Measures the detection of structured identifiers: `detect FILE` prints the seconds for all lines, and the number found.

use std::{env, error::Error, fs, time::Instant};

#[expect(clippy::print_stdout, reason = "the measurement is the output")]
fn main() -> Result<(), Box<dyn Error>> {
    let text = fs::read_to_string(env::args().nth(1).ok_or("usage: detect FILE")?)?;
    let began = Instant::now();
    let found: usize = text
        .lines()
        .map(|line| owners::detect::find(line).len())
        .sum();
    println!("{} {found}", began.elapsed().as_secs_f64());
    Ok(())
}
