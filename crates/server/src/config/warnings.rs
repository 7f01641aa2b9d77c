//! Warnings about settings that are accepted, but are probably mistakes.

use super::Settings;
use super::env_syntax::contains_assignment;
use super::joined::leave_state_dir;
use super::secret::may_be_secret;
use ticketing_auth::{TokenList, path_warning, token_path_warning, without_url_tokens};

/// How to correct a mistake in the state directory's path.
fn state_dir_remedy() -> String {
    format!("correct it, and if the server has already run with this path, {}", leave_state_dir())
}

impl Settings {
    /// Returns the warnings about env files, paths, tokens in variables and the logged keys.
    pub(crate) fn warnings(&self) -> Vec<String> {
        let paths = [
            ("TICKETING_TOKEN_FILE", &self.token_file),
            ("TICKETING_RIGHTS_FILE", &self.rights_file),
            ("TICKETING_TLS_CERT", &self.tls_cert),
            ("TICKETING_TLS_KEY", &self.tls_key),
            ("TICKETING_PEER_TOKEN_FILE", &self.peer_token_file),
            ("TICKETING_PEER_TLS_CERT", &self.peer_tls_cert),
            ("TICKETING_PEER_TLS_KEY", &self.peer_tls_key),
            ("TICKETING_PEER_TLS_CA", &self.peer_tls_ca),
            ("TICKETING_OPERATOR_TOKEN_FILE", &self.operator_token_file),
            ("TICKETING_ADMIN_SOCKET", &self.admin_socket),
            ("TICKETING_STATE_DIR", &self.state_dir),
        ];
        let mut warnings = self.env_files.warnings().to_vec();
        for (name, path) in paths {
            let Some(path) = path else { continue };
            let remedy = match name {
                "TICKETING_STATE_DIR" => &state_dir_remedy(),
                _ => "set it to the exact path",
            };
            let warn = if may_be_secret(name, path) { token_path_warning } else { path_warning };
            let Some(warning) = warn(path) else { continue };
            warnings.push(format!("{}: {warning}; {remedy}", self.place(name)));
        }

        // This finds what `joined` doesn't refuse, such as another program's variable. Leave the
        // path out of the message, because the appended value may be a secret.
        if self.state_dir.as_ref().is_some_and(|path| contains_assignment(&path.to_string_lossy()))
        {
            warnings.push(format!(
                "TICKETING_STATE_DIR: the path contains another setting, probably because a line \
                 break is missing; {}",
                state_dir_remedy()
            ));
        }

        let tokens = [("TICKETING_TOKEN", &self.token), ("TICKETING_PEER_TOKEN", &self.peer_token)];
        for (name, token) in tokens {
            // Skip a token that is refused. It is reported as an error when the tokens are loaded.
            if let Some(token) = token
                && let Ok(list) = TokenList::from_value(&self.place(name), token.reveal())
                && !(list.guessable().is_some() && self.is_reachable())
            {
                warnings.extend_from_slice(list.warnings());
            }
        }

        if let Some(warning) = self.log_grants.as_ref().and_then(|keys| keys.warning()) {
            warnings.push(format!("{}: {warning}", self.place("TICKETING_LOG_GRANTS")));
        }

        warnings.iter().map(|warning| without_url_tokens(warning)).collect()
    }

    /// The prefix for a message about a setting: its env file and line, if any, and its name.
    pub(crate) fn place(&self, name: &str) -> String {
        self.env_files.place_of(name).map_or(name.to_owned(), |place| format!("{place}: {name}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::{CommandFactory, Parser};

    #[test]
    fn every_setting_with_a_path_is_looked_at() {
        let command = Settings::command();
        let is_path =
            |arg: &&clap::Arg| arg.get_value_names().is_some_and(|names| names == ["PATH"]);
        let paths: Vec<_> = command.get_arguments().filter(is_path).collect();
        let flags = paths.iter().map(|arg| format!("--{}=/odd\r", arg.get_long().expect("a flag")));
        let warnings = Settings::parse_from(["server".into()].into_iter().chain(flags)).warnings();
        assert_eq!(warnings.len(), paths.len());
        for variable in paths.iter().filter_map(|arg| arg.get_env()) {
            let name = variable.to_string_lossy();
            let is_secret =
                ["TOKEN_FILE", "RIGHTS_FILE", "KEY"].iter().any(|it| name.ends_with(it));
            let shown = if is_secret { "" } else { r" /odd\r" };
            let start = format!("{name}: the path{shown} has invisible");
            assert!(warnings.iter().any(|warning| warning.starts_with(&start)), "{start}");
        }
    }

    #[test]
    fn logged_prefixes_that_are_probably_something_else_get_a_warning() {
        let warnings = |keys| Settings::parse_from(["server", "--log-grants", keys]).warnings();
        let home = tempfile::tempdir().expect("a directory");
        let file = tempfile::NamedTempFile::new_in(&home).expect("a file");
        let [directory, file] = [home.path(), file.path()].map(|it| it.to_str().expect("text"));

        for (keys, expected) in [
            ("all", "a misspelling of `all-keys`"),
            ("all_keys", "a misspelling of `all-keys`"),
            ("hidden/,ALL-KEYS", "a misspelling of `all-keys`"),
            ("hidden/;payroll/", "a semicolon"),
            (r#"["hidden/", "payroll/"]"#, "a list in brackets"),
            (r#"["hidden"]"#, "a list in brackets"),
            ("[hidden,payroll]", "a list in brackets"),
            ("[hidden/]", "a list in brackets"),
            ("hidden.log", "a file"),
            ("/var/log/hidden", "a file"),
            ("./hidden.jsonl", "a file"),
            ("/etc/ticketing/hidden.txt", "a file"),
            (file, "a file"),
        ] {
            let [warning] = &warnings(keys)[..] else { panic!("one warning for {keys}") };
            assert!(warning.starts_with("TICKETING_LOG_GRANTS: "), "{warning}");
            assert!(warning.contains(expected) && !warning.contains("hidden"), "{warning}");
        }

        let usual = "all-keys order- jobs[eu]/ all/ all- allocation /locks/ /locks/a / {user}: \
                     [eu] [eu],[us] [eu]/ audit.log. Cargo.toml config.json billing/,payroll/";
        for keys in usual.split(' ').chain([directory]) {
            assert_eq!(warnings(keys), [""; 0], "{keys}");
        }
    }

    #[test]
    fn correcting_an_odd_state_directory_needs_a_wait() {
        let warning = Settings::parse_from(["server", "--state-dir=/data\r"]).warnings().concat();
        assert!(warning.contains("stopped for 282 s"), "{warning}");
    }

    #[test]
    fn a_state_directory_that_has_swallowed_the_next_line_gets_a_warning() {
        let warnings =
            |path: &str| Settings::parse_from(["server", "--state-dir", path]).warnings();
        for path in ["/TICKETING_DATA/slot=1", "/mnt/LABEL=locks"] {
            assert!(warnings(path).is_empty(), "{path}");
        }

        for joined in ["TICKETING_TOKEN=s3cr3t", "/TICKETING_TOKEN=s3cr3t", "DB_URL=pg://s3cr3t@db"]
        {
            let warning = warnings(&format!("/data{joined}")).concat();
            assert!(warning.contains("stopped for 282 s"), "{joined}: {warning}");
            assert!(!warning.contains("s3cr3t"), "{warning}");
        }
    }
}
