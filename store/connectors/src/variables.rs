//! The variables from which the clients of databases take their defaults.

/// Returns a variable of this process. Windows has no `HOME`, and gets the folder of the user for it.
pub(crate) fn value(name: &str) -> Option<String> {
    let of_user = || system::users::home_folder()?.to_str().map(str::to_owned);
    (std::env::var(name).ok()).or_else(|| of_user().filter(|_| name == "HOME"))
}
