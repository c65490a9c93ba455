//! Requests of `push`, and its handling of error responses.

use std::{os::unix::process::ExitStatusExt, process::Stdio};

use axum::{Router, http::StatusCode};
use prost::Message;
use skald_http_formats::{EXPIRED_LINES, logproto::PushRequest};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    process::Command,
};

use crate::support::{Received, Server, command, finish, serve};

fn lines(received: &[Received]) -> Vec<Vec<String>> {
    let of = |received: &Received| {
        let body = snap::raw::Decoder::new().decompress_vec(&received.body).unwrap();
        let request = PushRequest::decode(&*body).unwrap();
        assert_eq!(request.streams[0].labels, r#"{app="shop"}"#);
        request.streams[0].entries.iter().map(|entry| entry.line.clone()).collect()
    };
    received.iter().map(of).collect()
}

#[tokio::test]
async fn files_and_stdin_arrive_in_order() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("a.log");
    std::fs::write(&file, "1\n2\n").unwrap();
    let server = Server::start([(204, "")]).await;
    let run = server.run(&["push", "--labels", "app=shop", file.to_str().unwrap(), "-"], b"3\n4").await;
    assert_eq!((run.code, &*run.stdout), (Some(0), ""), "{}", run.stderr);
    assert_eq!(run.stderr, "sent 4 lines (7 B) in 1 request\n");
    let received = server.received();
    assert_eq!(lines(&received), [["1", "2", "3", "4"]]);
    assert_eq!(received[0].uri, "/loki/api/v1/push");
    assert_eq!(received[0].headers["content-type"], "application/x-protobuf");
    assert_eq!(received[0].headers["content-encoding"], "snappy");
}

#[tokio::test]
async fn lines_past_their_retention_period_are_told_and_fail_nothing() {
    for (status, options, code, end) in [
        (StatusCode::NO_CONTENT, &[][..], 0, "in 1 request, of which retention hides 2\n"),
        (StatusCode::NO_CONTENT, &["--quiet"], 0, "retention_stream\n"),
        (StatusCode::BAD_REQUEST, &[], 1, "were rejected\n"),
    ] {
        let addr = serve(Router::new().fallback(move || async move { (status, [(EXPIRED_LINES, "2")]) })).await;
        let mut push = command(&["push", "--addr", &addr, "--labels", "app=shop"]);
        push.args(options);
        let run = finish(push, b"1\n2\n3\n").await;
        assert_eq!(run.code, Some(code), "{}", run.stderr);
        let is_warned =
            run.stderr.starts_with("warning: lines are stored, but are already past their retention period");
        assert!(is_warned && run.stderr.ends_with(end), "{}", run.stderr);
    }
}

/// Signals a push whose input stays open. Returns the signal that ended it, and the lines that it sent.
async fn signalled(prelude: &str, signals: &[&str]) -> (Option<i32>, Vec<String>) {
    let server = Server::start([(204, ""); 3]).await;
    let mut command = Command::new("/bin/sh");
    command.args([
        "-c",
        &format!(r#"{prelude} exec "$0" push -l app=shop --multiline"#),
        env!("CARGO_BIN_EXE_skaldctl"),
    ]);
    command.env_clear().env("SKALD_ADDR", &server.addr).stdin(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.kill_on_drop(true).spawn().unwrap();
    let mut stdin = child.stdin.take().unwrap();
    stdin.write_all(b"1\xff\n2\n at x\nno end").await.unwrap();
    // The warning about the invalid byte shows that the input was read.
    let mut stderr = BufReader::new(child.stderr.take().unwrap()).lines();
    assert!(stderr.next_line().await.unwrap().unwrap().contains("line 1 is not UTF-8"));
    for signal in signals {
        let kill = Command::new("kill").arg(signal).arg(child.id().unwrap().to_string()).status();
        assert!(kill.await.unwrap().success());
    }
    (child.wait().await.unwrap().signal(), lines(&server.received()).concat())
}

#[tokio::test]
async fn lines_that_were_read_are_sent_before_a_signal_ends_the_push() {
    let expect = (Some(libc::SIGTERM), ["1\u{fffd}", "2\n at x", "no end"].map(str::to_owned).to_vec());
    let (plain, ignoring) =
        tokio::join!(signalled("", &["-TERM"]), signalled("trap '' HUP INT;", &["-HUP", "-INT", "-TERM"]));
    assert_eq!(plain, expect);
    assert_eq!(ignoring, expect);
}

#[tokio::test]
async fn input_formats_are_detected() {
    let utf16 = "\u{feff}1\r\nzwölf\r\n".encode_utf16().flat_map(u16::to_be_bytes).collect::<Vec<_>>();
    let zipped = zstd::encode_all(&utf16[..], 1).unwrap();
    // Input, exit status, pushed lines, start of stderr.
    let cases: [(&[u8], i32, &[&str], &str); 4] = [
        (b"\xef\xbb\xbf1\n2", 0, &["1", "2"], "sent 2 lines"),
        (&utf16, 0, &["1", "zwölf"], "sent 2 lines"),
        (&zipped, 0, &["1", "zwölf"], "sent 2 lines"),
        (
            b"\x04\x22\x4d\x18",
            1,
            &[],
            "error: cannot read stdin: it is compressed with lz4; push the output of lz4 -dc",
        ),
    ];
    for (input, code, expect, message) in cases {
        let server = Server::start([(204, "")]).await;
        let run = server.run(&["push", "-l", "app=shop"], input).await;
        assert_eq!(
            (run.code, lines(&server.received()).concat()),
            (Some(code), expect.iter().map(ToString::to_string).collect())
        );
        assert!(run.stderr.starts_with(message), "{}", run.stderr);
    }
}

#[tokio::test]
async fn complete_lines_of_a_truncated_file_are_pushed() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let noise = |i: u32| format!("{:08x}\n", i.wrapping_mul(2_654_435_761));
    let whole = zstd::encode_all((0..100_000).map(noise).collect::<String>().as_bytes(), 1).unwrap();
    std::fs::write(&file, &whole[..whole.len() - 9]).unwrap();
    let server = Server::start([(204, ""); 9]).await;
    let run = server.run(&["push", "-q", "-l", "app=shop", file.path().to_str().unwrap()], b"").await;
    assert_eq!(run.code, Some(1));
    let sent = lines(&server.received()).concat();
    assert!(!sent.is_empty() && sent.iter().zip(0..).all(|(line, i)| *line == noise(i).trim_end()), "{}", sent.len());
    assert!(
        run.stderr.starts_with(&format!("error: stopped after {} lines: cannot read", sent.len())),
        "{}",
        run.stderr
    );
}

#[tokio::test]
async fn terminal_shows_progress() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "1\n2\n").unwrap();
    let server = Server::start([(204, "")]).await;
    // `script` gives the program a terminal.
    let push = format!("{} push -l app=shop {}", env!("CARGO_BIN_EXE_skaldctl"), file.path().display());
    let mut command = Command::new("script");
    command.args(["--quiet", "--return", "--command", &push, "/dev/null"]);
    command.env("SKALD_ADDR", &server.addr).env("TERM", "xterm").env_remove("NO_COLOR");
    let run = finish(command, b"").await;
    assert_eq!(run.code, Some(0), "{run:?}");
    let (bar, summary) = run.stdout.rsplit_once("sent 2 lines (4 B) in 1 request").unwrap();
    assert!(bar.contains("100%  4 B of 4 B") && bar.contains("2 lines"), "{bar:?}");
    assert_eq!(summary.trim(), "");
}

#[tokio::test]
async fn large_inputs_are_cut_into_requests() {
    let input = format!("{}\n", "x".repeat(1000)).repeat(2500);
    let server = Server::start([(204, ""); 9]).await;
    let run = server.run(&["push", "-q", "-l", "app=shop"], input.as_bytes()).await;
    assert_eq!((run.code, &*run.stderr), (Some(0), ""));
    let counts: Vec<usize> = lines(&server.received()).iter().map(Vec::len).collect();
    assert_eq!(counts, [984, 984, 532]);
}

#[tokio::test]
async fn error_responses() {
    // Responses, exit status, number of requests, end of stderr.
    let cases: &[(&[(u16, &'static str)], i32, usize, &str)] = &[
        (&[(503, "busy"), (204, "")], 0, 2, "sent 2 lines (4 B) in 1 request\n"),
        (
            &[(400, "entry too old")],
            1,
            1,
            "warning: lines were rejected: the server answered 400 Bad Request: entry too old\n\
             sent 2 lines (4 B) in 1 request\nerror: lines of 1 of 1 request were rejected\n",
        ),
        (
            &[(401, "no org id")],
            1,
            1,
            "error: stopped after 0 lines: the server answered 401 Unauthorized: no org id (name the tenant with --org-id)\n",
        ),
    ];
    for (responses, code, requests, stderr) in cases {
        let server = Server::start(responses.iter().copied()).await;
        let run = server.run(&["push", "-l", "app=shop"], b"1\n2\n").await;
        assert_eq!((run.code, server.received().len()), (Some(*code), *requests), "{run:?}");
        assert!(run.stderr.ends_with(stderr), "{responses:?}: {}", run.stderr);
        let bodies: Vec<_> = server.received().iter().map(|received| received.body.clone()).collect();
        assert!(bodies.iter().all(|body| *body == bodies[0]), "a repetition sends the same bytes");
    }
}

#[tokio::test]
async fn code_pages_times_and_stack_traces() {
    // Option, input, exit status, pushed lines, part of stderr.
    let cases: [(&str, &[u8], i32, &[&str], &str); 11] = [
        ("--encoding=1252", b"K\xf6ln\r\n", 0, &["Köln"], "sent 1"),
        ("--encoding=cp936", b"\xd6\xa7\xb8\xb6", 0, &["支付"], "sent 1"),
        ("--encoding=1252", "\u{feff}Köln".as_bytes(), 0, &["Köln"], "sent 1"),
        ("--encoding=gbk", b"a\xff", 0, &["a\u{fffd}"], "line 1 is not GBK"),
        ("--encoding=latin1", b"\xc3\xbc \xc3", 0, &["ü \u{fffd}"], "line 1 is not UTF-8"),
        ("--encoding=cp850", b"", 2, &[], "iconv -f cp850"),
        (
            "--encoding=utf-8",
            b"a\nb \xff\n\xff",
            0,
            &["a", "b \u{fffd}", "\u{fffd}"],
            "line 2 is not UTF-8; 2 characters in all",
        ),
        ("-", b"a\nK\xf6ln", 0, &["a", "Köln"], "encoding detected: stdin (windows-1252)"),
        ("--quiet", b"a\rb\r", 0, &["a\rb\r"], "CR alone"),
        (
            "--multiline",
            b"a\r\n\tat b\r\nc",
            0,
            &["a\n\tat b", "c"],
            "3 lines (11 B) in 1 request, joined into 2 entries",
        ),
        ("--parse-time", b"01/02/2024 10:00:00 a", 1, &[], "--time-format"),
    ];
    for (option, input, code, expect, message) in cases {
        let server = Server::start([(204, "")]).await;
        let run = server.run(&["push", "-l", "app=shop", option], input).await;
        assert!(run.code == Some(code) && run.stderr.contains(message), "{option}: {}", run.stderr);
        assert_eq!(lines(&server.received()).concat(), expect, "{option}");
    }
}

#[tokio::test]
async fn a_pipe_has_the_named_encoding_and_its_unreadable_characters_are_counted_to_its_end() {
    let server = Server::start([(204, ""); 3]).await;
    let mut command = command(&["push", "-l", "app=shop", "--encoding=euc-kr", "--addr", &server.addr]);
    let mut child = command.spawn().unwrap();
    let (mut stdin, mut stderr) = (child.stdin.take().unwrap(), BufReader::new(child.stderr.take().unwrap()).lines());
    // The first line is also valid UTF-8.
    stdin.write_all(b"\xc3\xbc\xc5\xa9\n\xff\n").await.unwrap();
    assert!(stderr.next_line().await.unwrap().unwrap().contains("line 2 is not EUC-KR; 1 character in all"));
    stdin.write_all(b"\xff\n").await.unwrap();
    drop(stdin);
    assert!(stderr.next_line().await.unwrap().unwrap().contains("line 2 is not EUC-KR; 2 characters in all"));
    assert!(child.wait().await.unwrap().success());
    assert_eq!(lines(&server.received()).concat(), ["체크", "\u{fffd}", "\u{fffd}"]);
}

#[tokio::test]
async fn a_folder_has_a_stream_for_each_log_and_is_sent_alike_again() {
    let folder = tempfile::tempdir().unwrap();
    let files = [
        ("shop.log.1", "2024-01-01 10:00:00 a\n\tat b\n"),
        ("shop.log", "no time"),
        ("db.json", "[{\"a\":1},{"),
        ("wtmp", "\0"),
    ];
    for (name, text) in files {
        std::fs::write(folder.path().join(name), text).unwrap();
    }
    let server = Server::start([(204, ""); 9]).await;
    let path = folder.path().to_str().unwrap();
    let mut rows = Vec::new();
    for argument in [path.to_owned(), format!("{path}/./")] {
        let earlier = server.received().len();
        let run = server.run(&["push", "-z", "UTC", &argument], b"").await;
        assert_eq!(run.code, Some(1));
        for part in [
            "wtmp is left out",
            "db.json: its JSON is cut off",
            "sent 4 lines",
            "&from=1704103200000&",
            "1 file could not",
        ] {
            assert!(run.stderr.contains(part), "{part}: {}", run.stderr);
        }
        let decode = |received: &Received| {
            PushRequest::decode(&*snap::raw::Decoder::new().decompress_vec(&received.body).unwrap()).unwrap()
        };
        for stream in server.received()[earlier..].iter().flat_map(|received| decode(received).streams) {
            rows.extend(stream.entries.into_iter().map(|entry| (stream.labels.clone(), entry)));
        }
    }
    assert_eq!(rows[..3], rows[3..]);
    assert!(rows[1].0 == rows[2].0 && rows[1].0.ends_with(r#"service_name="shop"}"#), "{rows:?}");
}

#[tokio::test]
async fn only_a_doubt_gets_a_note() {
    let zoned = "2024-01-01T10:00:00Z a client has connected\n".repeat(20);
    let joined = "-- header\n2024-01-01T10:00:00Z ERROR no\nSELECT 1\n  2024-01-01 10:00:00 again\n";
    let (local, dotted) = ("2024-01-01 10:00:00 a\n", "2024.31.01 10:00:00Z a\n");
    let format = ["--time-format", "%Y.%d.%m %H:%M:%S"];
    // Files, options, start of stderr.
    let cases: [(&[(&str, &[u8])], &[&str], &str); 12] = [
        (&[("a", zoned.as_bytes()), ("b", joined.as_bytes())], &[], "sent"),
        (&[("a", zoned.as_bytes()), ("a.1", zoned.as_bytes()), ("empty", b""), ("x", b"x")], &["--exclude=x"], "sent"),
        (&[("a.csv", "time,text\n2024-01-01T10:00:00Z,\u{fffd}\n".as_bytes())], &[], "sent"),
        (&[("a", b"2024-01-01T10:00:00Z stdout F 1%\r2%\n")], &[], "sent"),
        (&[("a", b"2024-01-01T10:00:00Z \x1b$ is no kanji\n")], &[], "sent"),
        (&[("a", local.as_bytes())], &["--timezone=Asia/Seoul"], "sent"),
        (&[("a", local.as_bytes())], &[], "time zone assumed"),
        (&[("a", zoned.as_bytes()), ("b", dotted.as_bytes())], &format, "sent"),
        (&[("a", zoned.as_bytes())], &format, "--time-format or --time-field does not match"),
        (&[("a", zoned.as_bytes()), (".b", b"b")], &[], "hidden, and left out"),
        (&[("a", b"2024-01-01T10:00:00Z a\n10:00:01 b\n")], &[], "some lines look like records"),
        (&[("a.csv", b"time,text\n2024-01-01T10:00:00Z,Jos\xc3\xa9 M\xc3\n")], &[], "warning: unreadable characters"),
    ];
    for (files, options, start) in cases {
        let folder = tempfile::tempdir().unwrap();
        for (name, bytes) in files {
            std::fs::write(folder.path().join(name), bytes).unwrap();
        }
        let server = Server::start([(204, "")]).await;
        let run = server.run(&[&["push", folder.path().to_str().unwrap()][..], options].concat(), b"").await;
        assert!(run.code == Some(0) && run.stderr.starts_with(start), "{files:?}: {}", run.stderr);
    }
}

#[tokio::test]
async fn a_dry_run_shows_the_decisions_and_a_push_sums_them_up() {
    let folder = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| std::fs::write(folder.path().join(name), text).unwrap();
    write("a.log", "2024-01-01 10:00:00 a\n\tb\n2024-01-01 10:00:07 c\n");
    write("unclear.log", "01/02/2024 10:00:00 a\n");
    for number in 0..100 {
        for (kind, text) in [("binary", "\x01\x02"), ("empty", ""), ("text", "no time\n")] {
            write(&format!("{kind}{number}.txt"), text);
        }
    }
    let (server, path) = (Server::start([(204, ""); 99]).await, folder.path().to_str().unwrap());

    let run = server.run(&["push", "--dry-run", "-z", "Asia/Seoul", path], b"").await;
    assert_eq!((run.code, server.received().len(), run.stdout.lines().count()), (Some(1), 0, 303), "{}", run.stderr);
    let row = Vec::from_iter(run.stdout.lines().nth(1).unwrap().split_whitespace().skip(1)).join(" ");
    assert_eq!(row, "a UTF-8 year-month-day Asia/Seoul 2024-01-01 10:00:00 2024-01-01 10:00:07 2 -");

    for (excluded, code, part) in [("none", 1, "choose --time-format '%m/%d/%Y"), ("unc*", 0, "no time is recognised")]
    {
        let run = server.run(&["push", "--exclude", excluded, path], b"").await;
        assert!(run.code == Some(code) && run.stderr.lines().count() <= 8, "{run:?}");
        for part in [part, "sent 103 lines", "and 98 more files", "it is binary (and 99 more files", "--timezone"] {
            assert!(run.stderr.contains(part), "{part}: {}", run.stderr);
        }
    }
}
