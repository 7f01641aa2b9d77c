//! The admin socket of a server whose settings name none.

use super::rig::{Server, command, end, run};
use std::net::Ipv4Addr;
use std::os::unix::fs::PermissionsExt;
use ticketing_test_servers::{free_address, output_of};

#[test]
fn commands_find_a_server_by_its_address() {
    let home = tempfile::tempdir().expect("a directory");
    let home = home.path().to_str().expect("text");
    let address = free_address(Ipv4Addr::LOCALHOST).expect("a free port");
    let (listen, port) = (address.to_string(), address.port());
    let start =
        |listen: &str| Server::start_with(&[], &[("TMPDIR", home), ("TICKETING_LISTEN", listen)]);
    let status =
        || run(&["status"], &[("TMPDIR", home.to_owned()), ("TICKETING_LISTEN", listen.clone())]);
    let server = start(&listen);
    assert!(status().output.starts_with("mode single\nready true\n"), "{}", status().errors);
    let by_flag = run(&["status", "--listen", &listen], &[("TMPDIR", home.to_owned())]);
    assert!(by_flag.status.success(), "{}", by_flag.errors);

    // Another user has another directory for sockets, but can see that the server is running.
    let elsewhere = [("TMPDIR", format!("{home}/elsewhere"))];
    for flags in [&[][..], &["--wait-ready", "1"]] {
        let errors = run(&[&["status", "--listen", &listen], flags].concat(), &elsewhere).errors;
        assert!(errors.contains(&format!("a server is running on {listen}, but")), "{errors}");
    }

    // The commands do not take one server for another one with the same port.
    let other = format!("127.0.0.2:{port}");
    let other_status = || run(&["status", "--listen", &other], &[("TMPDIR", home.to_owned())]);
    let second = start(&other);
    assert!(other_status().status.success(), "{}", other_status().errors);
    second.stop();
    assert!(!other_status().status.success());
    assert!(status().status.success(), "{}", status().errors);
    server.stop();
    let nobody = format!("nothing is listening on {listen}");
    assert!(status().errors.contains(&nobody), "{}", status().errors);

    // Another user could have made such a directory.
    let directory = std::fs::read_dir(home).expect("ours").next().expect("one").expect("ours");
    let open = std::fs::Permissions::from_mode(0o777);
    std::fs::set_permissions(directory.path(), open).expect("ours");
    let server = start(&listen);
    assert!(status().errors.contains("users can access it"), "{}", status().errors);
    server.stop();
}

#[test]
fn status_waits_for_the_first_server_of_a_machine() {
    let home = tempfile::tempdir().expect("a directory");
    let listen = free_address(Ipv4Addr::LOCALHOST).expect("a free port").to_string();
    let settings = [("TMPDIR", home.path().to_str().expect("text")), ("TICKETING_LISTEN", &listen)];
    let status = |seconds| command(&["status", "--wait-ready", seconds], &settings);
    let waiting = status("60").spawn().expect("it starts");

    // Meanwhile, the first command finds no directory either.
    let impatient = end(status("1"));
    assert!(impatient.errors.contains("does not seem to be running"), "{}", impatient.errors);
    let server = Server::start_with(&[], &settings);
    let waited = output_of(waiting);
    assert!(waited.status.success(), "{}", String::from_utf8_lossy(&waited.stderr));
    server.stop();
}

#[test]
fn a_socket_that_a_cleaner_has_removed_is_made_again() {
    let home = tempfile::tempdir().expect("a directory");
    let listen = free_address(Ipv4Addr::LOCALHOST).expect("a free port");
    let (port, listen) = (listen.port().to_string(), listen.to_string());
    let settings = [("TMPDIR", home.path().to_str().expect("text")), ("TICKETING_LISTEN", &listen)];
    let server = Server::start_with(&[], &settings);
    let directory = std::fs::read_dir(&home).expect("ours").next().expect("one").expect("ours");
    let (directory, socket) = (directory.path(), directory.path().join(port));
    let expect_status = || {
        let ended = end(command(&["status", "--wait-ready", "30"], &settings));
        assert!(ended.status.success(), "{}", ended.errors);
    };
    std::fs::remove_file(&socket).expect("it is there");
    expect_status();
    std::fs::rename(&directory, home.path().join("trash")).expect("it is there");
    expect_status();
    assert_eq!(socket.metadata().expect("it is there").permissions().mode() & 0o777, 0o600);
    server.stop();
    assert!(!socket.exists());
}
