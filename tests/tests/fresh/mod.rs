//! Plans with `--every`, which keep the copies of tenants about a minute old.

mod choice;
mod continuous;
mod cost;
mod indirect;
mod only;
mod placeholders;
mod root;
mod slot;
mod sums;
