//! Loading into existing schemas, and live copies.

mod applications;
mod casts;
mod existing;
mod live;
mod meaning;
mod moves;
mod sessions;
mod statements;
