//! Passes the options of the linker that depend on the target.

/// Size of the main thread's stack on Linux. Windows would give it 1 MiB.
const STACK_SIZE: usize = 8 << 20;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let variable = |name| std::env::var(name).unwrap_or_default();
    let system = variable("CARGO_CFG_TARGET_OS");
    let option = match (system.as_str(), variable("CARGO_CFG_TARGET_ENV").as_str()) {
        // The tests start a debug build thousands of times, and each start would relocate it.
        ("linux", "gnu") if variable("PROFILE") == "debug" => "-no-pie".to_owned(),
        ("windows", "gnu") => format!("-Wl,--stack,{STACK_SIZE}"),
        ("windows", _) => format!("/STACK:{STACK_SIZE}"),
        _ => return,
    };
    println!("cargo::rustc-link-arg-bins={option}");
}
