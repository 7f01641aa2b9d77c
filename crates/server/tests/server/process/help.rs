//! The help, and what a mistyped flag gets.

use super::rig::run;

#[test]
fn the_help_fits_a_terminal_and_has_every_setting_in_a_group() {
    let help = run(&["--help"], &[]).output;
    assert!(help.lines().all(|line| line.chars().count() <= 100), "{help}");
    let groups: Vec<_> =
        help.lines().filter(|line| line.ends_with(':') && !line.contains(' ')).collect();
    assert_eq!(groups, ["Commands:", "Options:", "Clients:", "Cluster:", "Operation:", "Limits:"]);
    let (ungrouped, _) = help.split_once("\nClients:\n").expect("a group");
    assert!(!ungrouped.contains("[env:"), "{ungrouped}");
}

#[test]
fn a_similar_flag_or_command_is_suggested() {
    for (typed, meant) in [("--state-directory", "'--state-dir'"), ("staus", "'status'")] {
        let errors = run(&[typed], &[]).errors;
        assert!(errors.contains("similar") && errors.contains(meant), "{errors}");
    }
}

#[test]
fn the_help_of_a_command_shows_only_the_settings_that_matter_to_it() {
    for (line, shown, hidden) in [
        ("certificates --listen 127.0.0.1:1 --help", "--hosts", "--listen"),
        ("--log off cluster new -h", "--slots", "--admin-socket"),
        ("help cluster begin-again", "--state-dir", "--listen"),
        ("drain --help", "--admin-socket", "--operator-token-file"),
        ("release --help", "TICKETING_OPERATOR_TOKEN_FILE", "--state-dir"),
    ] {
        let help = run(&line.split(' ').collect::<Vec<_>>(), &[]).output;
        assert!(help.contains(shown) && !help.contains(hidden), "{line}: {help}");
    }
}
