//! Entries of the users file, and saved logins.

use std::{fs, os::unix::fs::PermissionsExt};

use skald_access::{TokenHash, Users};

use crate::support::{Run, Server, command, finish};

const ME: (u16, &str) = (200, r#"{"user":"alice","tenants":["a"],"rights":["query"],"selectors":{}}"#);
const NO_LABELS: (u16, &str) = (200, r#"{"status":"success","data":[]}"#);

async fn run(line: &str, home: &tempfile::TempDir, input: &str) -> Run {
    let mut command = command(&line.split(' ').collect::<Vec<_>>());
    command.env("HOME", home.path()).current_dir(home);
    finish(command, input.as_bytes()).await
}

#[tokio::test]
async fn entries_make_a_file_that_the_server_takes() {
    let home = tempfile::tempdir().unwrap();
    let file = home.path().join("users.yaml");
    let printed =
        run(r#"users add alice --tenants a,b --rights query,rules --selector a={x="y"}"#, &home, "hunter2\n").await;
    let indented: String = printed.stdout.lines().flat_map(|line| ["  ", line, "\n"]).collect();
    fs::write(&file, format!("# ours\nusers:\n{}", indented.trim_end())).unwrap();
    let add = "users add agent --tenants * --rights push --token --file users.yaml";
    let token = run(add, &home, "").await.stdout;

    let text = fs::read_to_string(&file).unwrap();
    assert!(text.starts_with("# ours\n") && !text.contains("hunter2") && !text.contains(token.trim()), "{text}");
    let users = Users::parse(&text).unwrap();
    assert_eq!(users.with_token(&TokenHash::of(token.trim().as_bytes())).unwrap().name(), "agent");
    assert!(users.password_of("alice", &[0; 32]).unwrap().0.matches(b"hunter2"));
    let expect = "NAME   TENANTS  RIGHTS       SELECTORS\nagent  *        push         -\nalice  a,b      query,rules  a={x=\"y\"}\n";
    assert_eq!(run("users list users.yaml", &home, "").await.stdout, expect);

    for (line, code, part) in [
        (add, 1, "the name is listed twice"),
        ("users add b --rights query", 2, "its rights need tenants"),
        ("users add b --tenants a --rights read", 2, "is not a known right"),
        (r#"users add b --tenants a --rights query --selector {x="1"} --selector {x="2"}"#, 2, "two selectors"),
        ("users add b --tenants a --rights query", 1, "nothing was given"),
    ] {
        let rejected = run(line, &home, "").await;
        assert!(
            rejected.code == Some(code) && rejected.stderr.contains(part) && rejected.stdout.is_empty(),
            "{rejected:?}"
        );
    }
    assert_eq!(fs::read_to_string(&file).unwrap(), text);
}

#[tokio::test]
async fn entries_are_changed_and_removed() {
    let home = tempfile::tempdir().unwrap();
    let file = home.path().join("users.yaml");
    let edit = async |line: &str| {
        let done = run(&format!("users {line} --file users.yaml"), &home, "hunter2\n").await;
        assert_eq!(done.code, Some(0), "{done:?}");
        (TokenHash::of(done.stdout.trim().as_bytes()), Users::parse(&fs::read_to_string(&file).unwrap()).unwrap())
    };
    let first = TokenHash::of(b"first");
    let entry = format!(r#"{{"name": "a", "tokens": ["{first}"], "rights": ["metrics"]}}"#);
    let other = "\n  # theirs\n  - {subject: a, rights: []}\n";
    for (before, after) in [
        (format!("users:\n  - {entry}{other}"), format!("users:{other}")),
        (format!(r#"{{"users": [{entry}]}}"#), "users:\n".to_owned()),
    ] {
        fs::write(&file, before).unwrap();
        let (second, users) = edit("token a --keep-old").await;
        assert!(users.with_token(&first).is_some() && users.with_token(&second).is_some());
        let (_, users) = edit("token a --drop-old").await;
        assert!(users.with_token(&first).is_none() && users.with_token(&second).is_some());
        let (third, users) = edit("token a").await;
        assert!(users.with_token(&second).is_none() && users.with_token(&third).is_some());
        assert!(edit("password a").await.1.with_password("a").unwrap().1.matches(b"hunter2"));
        edit("add --group a --tenants t --rights query").await;
        edit("remove a").await;
        assert!(run("users remove a --file users.yaml", &home, "").await.stderr.contains("has no user \"a\""));
        edit("remove --group a").await;
        assert_eq!(fs::read_to_string(&file).unwrap(), after);
    }
}

#[tokio::test]
async fn a_kept_token_goes_to_its_server_only() {
    let home = tempfile::tempdir().unwrap();
    let file = home.path().join(".config/skald/login.json");
    let (server, other) = (Server::start([(401, "no"), ME, NO_LABELS]).await, Server::start([NO_LABELS]).await);
    let login = format!("login --addr {} --org-id a", server.addr);
    assert_eq!(run(&login, &home, "wrong\n").await.code, Some(1));
    assert!(!file.exists());
    assert!(run(&login, &home, "secret\n").await.stderr.contains("tenants a; rights query"));
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);

    assert_eq!(run("labels", &home, "").await.code, Some(0));
    let headers = &server.received()[2].headers;
    assert!(headers["authorization"] == "Bearer secret" && headers["x-scope-orgid"] == "a", "{headers:?}");
    assert_eq!(run(&format!("labels --addr {}", other.addr), &home, "").await.code, Some(0));
    assert!(!other.received()[0].headers.contains_key("authorization"));
    assert_eq!(run("logout", &home, "").await.code, Some(0));
    assert!(!file.exists());
}

#[tokio::test]
async fn passwords_and_tokens_of_files_are_not_kept() {
    let home = tempfile::tempdir().unwrap();
    let kept = || fs::read_to_string(home.path().join(".config/skald/login.json")).unwrap();
    let server = Server::start([ME, NO_LABELS, ME, NO_LABELS]).await;
    run(&format!("login --addr {} --username alice", server.addr), &home, "hunter2\n").await;
    assert!(kept().contains("alice") && !kept().contains("hunter2") && !kept().contains("YWxpY2U6"), "{}", kept());
    assert!(run("labels", &home, "").await.stderr.contains("set LOKI_PASSWORD"));
    assert_eq!(run("labels --password hunter2", &home, "").await.code, Some(0));
    assert_eq!(server.received()[1].headers["authorization"], "Basic YWxpY2U6aHVudGVyMg==");

    fs::write(home.path().join("jwt"), "first\n").unwrap();
    run(&format!("login --addr {} --bearer-token-file jwt", server.addr), &home, "").await;
    assert!(!kept().contains("first"), "{}", kept());
    fs::write(home.path().join("jwt"), "second\n").unwrap();
    assert_eq!(run("labels", &home, "").await.code, Some(0));
    assert_eq!(server.received()[3].headers["authorization"], "Bearer second");
}
