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
