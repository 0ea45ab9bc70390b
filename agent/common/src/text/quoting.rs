//! Quotes words for command lines.

/// Quotes a word for `ExecStart=`, where `%` begins a specifier and `$` a variable.
pub fn unit_quoted(word: &str) -> String {
    system::timers::unit_quoted(word)
}

/// Quotes a word for `sh`, unless it is plain.
pub fn shell_quoted(word: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || "/._-+,:@".contains(c);
    match !word.is_empty() && word.chars().all(is_plain) {
        true => word.to_owned(),
        false => format!("'{}'", word.replace('\'', "'\\''")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_paths_for_systemd_and_the_shell() {
        assert_eq!(unit_quoted("/a/b"), "/a/b");
        assert_eq!(unit_quoted("/a b/50%\"$x"), "\"/a b/50%%\\\"$$x\"");
        assert_eq!(shell_quoted("/a/b"), "/a/b");
        assert_eq!(shell_quoted("/it's"), "'/it'\\''s'");
    }
}
