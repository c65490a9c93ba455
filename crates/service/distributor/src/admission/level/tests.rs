//! Tables of lines and pairs with their levels.

use super::{pairs::Stated, *};

fn level_of(detector: &LevelDetector<'_>, line: impl AsRef<[u8]>) -> &'static str {
    detector.of_line(line.as_ref(), 0).map_or(UNKNOWN, |found| found.level)
}

fn names() -> Vec<String> {
    ["level", "severity", "lvl"].map(str::to_owned).to_vec()
}

#[test]
fn lines() {
    let names = names();
    let detector = LevelDetector::new(&names, Origin::Lines);
    let cases: &[(&str, &str)] = &[
        (r#"{"level":"warn","msg":"error"}"#, "warn"),
        (r#"{"msg":"level","log":{"LEVEL":"ERR"}}"#, "error"),
        (r#"{"a":{"b":{"level":"fatal"}}}"#, "fatal"),
        (r#"{"a":"x\"level\":\"info\"","severity":"Information"}"#, "info"),
        (r#"{"level":null,"msg":"x"}"#, "unknown"),
        (r#"{"msg":"an error occurred"}"#, "error"),
        ("ts=1 level=dbg msg=\"error\"", "debug"),
        ("ts=1 lvl=\"WARNING\" msg=x", "warn"),
        ("level=", "unknown"),
        ("2024-01-01 ERROR failed, then info", "error"),
        ("[info] fine, no error", "info"),
        ("terrors and informational", "unknown"),
        ("", "unknown"),
        ("plain text", "unknown"),
    ];
    for (line, level) in cases {
        assert_eq!(level_of(&detector, line), *level, "{line}");
    }
}

/// Level formats other than plain words.
#[test]
fn dialects() {
    let names = names();
    let detector = LevelDetector::new(&names, Origin::Lines);
    let cases: &[(&str, &str)] = &[
        // klog, MongoDB, Celery
        ("E0301 12:00:00.123456       1 watch.go:7] no info", "error"),
        ("2026-03-01T12:00:00.1Z stderr F I0301 12:00:00.123456 1 a.go:7] \"retry\" err=\"x\"", "info"),
        (r#"{"log":"W20260301 12:00:00.123456 1 a.cc:7] slow\n"}"#, "warn"),
        ("E0301 is the code", "unknown"),
        (r#"{"t":{"$date":"2026-03-01T12:00:00.123+00:00"},"s":"D2", "attr":{"error":"x"}}"#, "debug"),
        (r#"{"s":"E"}"#, "unknown"),
        ("[2026-03-01 12:00:00,123: WARNING/ForkPoolWorker-1] no error", "warn"),
        // Java's translations
        ("1월 04, 2027 3:00:00 오후 org.example.Shop pay\n심각: no info", "error"),
        ("janv. 04, 2027 3:00:00 PM org.example.Shop pay\r\nAVERTISSEMENT: x", "warn"),
        (
            "Jan 04, 2027 3:00:00 PM org.springframework.boot.diagnostics.analyzer.BeanNotOfRequiredTypeFailureAnalyzer$Inner describeFailure\nSEVERE: x",
            "error",
        ),
        ("2027-01-04 15:00:00 INFO the tool said\nGRAVE: x", "info"),
        ("2026-03-01T12:00:00.1Z stderr F 严重: x", "error"),
        ("04-1月-2027 15:00:00.123 情報 [main] org.apache.Catalina.start no error", "info"),
        ("04-Jan-2027 15:00:00.123 AM FEINSTEN [main] x", "trace"),
        ("2027-01-04 15:00:00 회원 정보: 홍길동", "unknown"),
        ("a GRAVE: mistake", "unknown"),
        ("1월 04, 2027 1:50:58 오후 a.Logger info\n심각: x", "error"),
        ("2027-01-04 15:00:05 user changed\n信息: name", "unknown"),
        ("2027/01/04 15:00:00 [chat] <bob> press [ctrl][F] to search", "unknown"),
        ("2027/01/04 15:00:00 [app] [E]xit or [R]etry", "unknown"),
        ("2027/01/04 15:00:00 [worker][D] ERROR disk D is full", "error"),
        (r#"{"reqId":"c","level":4,"time":"x","levelName":"INFO"}"#, "info"),
        // Letters in brackets
        ("2027/01/04 15:00:00 .../repo/pull.go:88:Merge() [E] no info", "error"),
        ("2027/01/04 15:00:00 HTTPRequest [I] router: completed GET /error", "info"),
        ("[2027-01-04T15:00:00.123456000Z][com.docker.backend.ipc   ][W] slow", "warn"),
        ("(C) 2027-01-04T15:00:00 - cannot listen", "critical"),
        ("(N) 2027-01-04T15:00:00 - no error", "info"),
        ("(C) 2027 The authors", "unknown"),
        ("2027/01/04 15:00:00 Press [E] to exit", "unknown"),
        ("2027/01/04 15:00:00 Choose: yes, no or vitamin [C]", "unknown"),
        ("2027/01/04 15:00:00 [INFO] [E] x", "info"),
        ("[C 2027-01-04 15:00:00.659 ServerApp] stopping", "critical"),
        // CUPS, Xorg, Samba, WebSphere, stunnel, Eclipse
        ("E [04/Jan/2027:15:00:00 +0000] Unable to bind", "error"),
        ("d [04/Jan/2027:15:00:00 +0000] error", "debug"),
        ("E [04] x", "unknown"),
        ("[    44.946] (WW) no error", "warn"),
        ("[    44.946] (ok) x", "unknown"),
        ("[2027/01/04 15:00:00.448350,  0] server.c:7(main)", "error"),
        ("[2027/01/04 15:00:00, 10, pid=7] server.c:7(main)", "debug"),
        ("[2027/01/04 15:00:00,012] x", "unknown"),
        ("[1/4/27 15:00:00:822 UTC] 00000031 com.example.Host     E CWWKT0016E: x", "error"),
        ("[1/4/27 15:00:00:822 UTC] 00000031 vitamin and E x", "unknown"),
        ("2027.01.04 15:00:00 LOG3[7]: x", "error"),
        ("!ENTRY org.eclipse.ui 2 0 2027-01-04 15:00:00.123\n!MESSAGE error", "warn"),
        // Snapper, ZoneMinder, Nextcloud, CloudNativePG
        ("2027-01-04 15:00:00 WAR libsnapper(812) FileUtils.cc(open):7 - x", "warn"),
        ("2027-01-04 15:00:00 WAR deployed", "unknown"),
        ("01/04/27 15:00:00.123456 zmc_m1[812].ERR-zm_monitor.cpp/7 [no info]", "error"),
        ("01/04/2027 15:00:00.123456 zmdc[812].FAT [main:7] [x]", "fatal"),
        (r#"{"reqId":"a1","level":2,"time":"2027-01-04T15:00:00+00:00","remoteAddr":"","message":"no error"}"#, "warn"),
        (r#"{"level":"info","logger":"postgres","msg":"record","record":{"error_severity":"FATAL"}}"#, "fatal"),
        (r#"{"level":"info","logger":"postgres","msg":"record","record":{"error_severity":"LOG"}}"#, "info"),
        (r#"{"level":"info","logger":"api","msg":"record","record":{"error_severity":"FATAL"}}"#, "info"),
        // pino, bunyan
        (r#"{"level":40,"time":1700000000000,"msg":"no error"}"#, "warn"),
        (r#"{"name":"api","pid":7,"level":60,"msg":"x"}"#, "fatal"),
        (r#"{"level":"20","msg":"x"}"#, "debug"),
        (r#"{"level":1700,"msg":"x","severity":"info"}"#, "info"),
        // syslog: numeric fields, priorities and names
        (r#"{"version":"1.1","short_message":"x","level":3}"#, "error"),
        (r#"{"PRIORITY":"4","MESSAGE":"x"}"#, "warn"),
        (r#"{"priority":1,"message":"x"}"#, "unknown"),
        ("severity=notice msg=\"error 5\"", "info"),
        ("severity=emerg", "critical"),
        ("<11>Dec 22 13:00:00 host app[1]: cannot open", "error"),
        ("<190>1 2026-12-22T13:00:00Z host app - - - no error", "info"),
        ("<15>1 2026-12-22T13:00:00Z host app - - - level=warn", "warn"),
        ("<html> <body>", "unknown"),
        ("<999>x", "unknown"),
        ("2026/12/22 13:00:00 [notice] 1#1: error log reopened", "info"),
        ("2026/12/22 13:00:00 [emerg] 1#1: bind() failed", "critical"),
        ("a notice of an alert for the crit", "unknown"),
        // .NET and Serilog
        ("fail: Shop.Cart[3]", "error"),
        ("dbug: Shop.Cart[0]", "debug"),
        ("2 tests fail here", "unknown"),
        (r#"{"EventId":3,"LogLevel":"Warning","Message":"an error"}"#, "warn"),
        (r#"{"@t":"2026-12-22T13:00:00Z","@mt":"an error","@l":"Verbose"}"#, "trace"),
        (r#"{"@t":"2026-12-22T13:00:00Z","@mt":"an error"}"#, "info"),
        ("[13:00:00 WRN] error rate", "warn"),
        ("2026-12-22 13:00:00 [FTL] x", "fatal"),
        ("it goes to inf or +Inf", "unknown"),
        // colours, with the raw escape character and as agents encode it
        ("\u{1b}[1;31mFATAL\u{1b}[0m: error", "fatal"),
        ("13:00 \u{1b}[35mdebug\u{1b}[0m an error", "debug"),
        ("\u{1b}[90m13:00\u{1b}[0m \u{1b}[32mINF\u{1b}[0m an error", "info"),
        (r"#033[33mwarning#033[0m an error", "warn"),
        (r#"{"level":"\u001b[33mwarn\u001b[39m","message":"an error"}"#, "warn"),
        (r#"{"log":"\u001b[34mdebug\u001b[39m: an error"}"#, "debug"),
        ("level=\u{1b}[31merror\u{1b}[0m info", "error"),
        ("[farmerror [0;xmerror", "unknown"),
    ];
    for (line, level) in cases {
        assert_eq!(level_of(&detector, line), *level, "{line}");
    }
}

#[test]
fn severity_numbers() {
    for (text, level) in [("1", "trace"), ("8", "debug"), ("12", "info"), ("24", "fatal"), ("25", "unknown")] {
        assert_eq!(numbered::of_otlp(text).unwrap_or(UNKNOWN), level);
    }
}

#[test]
fn the_first_configured_name_wins() {
    let names = names();
    let detector = LevelDetector::new(&names, Origin::Lines);
    type Pairs<'a> = &'a [(&'a str, &'a str)];
    let cases: [(Pairs<'_>, Option<Stated<'_>>); 6] = [
        (&[("lvl", "info"), ("severity", "WARN"), ("other", "fatal")], Some(Stated::Word("warn"))),
        (&[("severity", "WARN"), ("level", "")], Some(Stated::Word("warn"))),
        (&[("level", "notice")], Some(Stated::Word("info"))),
        (&[("level", "50")], Some(Stated::Number)),
        (&[("level", "loud")], Some(Stated::Word("loud"))),
        (&[("levels", "info"), ("lv", "info")], None),
    ];
    for (pairs, expect) in cases {
        assert_eq!(detector.stated(pairs.iter().copied()), expect, "{pairs:?}");
    }
}

#[test]
fn a_number_counts_only_on_a_scale_that_the_line_shows() {
    let names = names();
    let detector = LevelDetector::new(&names, Origin::Lines);
    for (line, level) in [
        // A word beats it.
        (r#"{"message":"error count reset","levelName":"INFO","level":1}"#, "info"),
        (r#"{"level":30,"time":1,"pid":7,"hostname":"h","levelname":"WARNING"}"#, "warn"),
        (r#"{"level":30,"time":1,"severity":"error"}"#, "error"),
        (r#"{"message":"no error","level":300,"level_name":"WARNING"}"#, "warn"),
        (r#"{"short_message":"x","level":1,"severity":"info"}"#, "info"),
        (r#"{"level":1,"log":{"level":"error"}}"#, "error"),
        (r#"{"@t":"2026-12-22T13:00:00Z","@mt":"packing","level":1}"#, "info"),
        ("2026-03-01 10:00:00 INFO packing archive level=1 files=20", "info"),
        ("10:00:00 WARN tank level=50 time=3s pid=7 msg=low", "warn"),
        ("level=3 severity=debug", "debug"),
        ("<14>Dec 22 13:00:00 host zip: level=1", "info"),
        // No scale.
        (r#"{"reqId":"r","level":0,"time":"t","app":"files","message":"done","version":"28.0.1"}"#, "unknown"),
        (r#"{"level":1,"time":1,"pid":7,"hostname":"h","msg":"x"}"#, "unknown"),
        (r#"{"msg":"battery","level":50}"#, "unknown"),
        (r#"{"level":42,"msg":"level up"}"#, "unknown"),
        (r#"{"level":20,"message":"from Python"}"#, "unknown"),
        (r#"{"PRIORITY":"1","task":"x"}"#, "unknown"),
        ("time=10:00 level=50 msg=battery", "unknown"),
        // pino, bunyan, GELF, syslog and the journal.
        (r#"{"level":30,"time":1,"msg":"an error","db":{"severity":"ERROR"},"newLevel":"debug"}"#, "info"),
        (r#"{"level":35,"time":1,"pid":7,"hostname":"h"}"#, "info"),
        (r#"{"zip":{"level":1},"hostname":"h","level":50,"pid":7}"#, "error"),
        (r#"{"log":{"level":40,"time":1,"msg":"x"}}"#, "warn"),
        ("level=50 time=1 pid=7 hostname=h msg=x", "error"),
        (r#"{"level":6,"short_message":"an error"}"#, "info"),
        (r#"{"version":"1.1","host":"h","message":"x","level":2}"#, "critical"),
        (r#"{"severity":7,"facility":3}"#, "debug"),
        ("PRIORITY=3 _PID=7", "error"),
    ] {
        assert_eq!(level_of(&detector, line), level, "{line}");
    }
}

/// Checks lines that follow their levels.
fn check(table: &str) {
    let names = names();
    let detector = LevelDetector::new(&names, Origin::Lines);
    for row in table.trim().lines() {
        let (level, line) = row.trim().split_once(' ').unwrap();
        assert_eq!(level_of(&detector, line.trim_start()), level, "{line}");
    }
}

#[test]
fn headers_of_servers() {
    check(
        "
        error    [Sun Mar 01 12:00:00.123456 2026] [proxy_fcgi:error] [pid 7:tid 8] no info
        error    Mar  1 12:00:00 web-1 httpd[812]: [Sun Mar 01 12:00:00.123456 2026] [:error] [pid 7] x
        info     [Sun Mar 01 12:00:00.123456 2026] [mpm_prefork:notice] [pid 7] error log reopened
        critical [Sun Mar 01 12:00:00.123456 2026] [ssl:emerg] [pid 7] x
        trace    [Sun Mar 01 12:00:00.123456 2026] [ssl:trace3] [pid 7] x
        error    [2026-03-01 12:00:00] production.ERROR: no info
        critical [2026-03-01T12:00:00.123456+00:00] app.EMERGENCY: x [] []
        critical ts=1774019045.5 level=dpanic msg=x
        error    01-Mar-2026 12:00:00.123 SEVERE [main] org.example.Pool.start x
        error    SEVERE: x
        error    2026-03-01T12:00:00.123456+00:00 web-1 tomcat9[812]: 01-Mar-2026 12:00:00.123 SEVERE [main] x
        critical 2026-03-01T12:00:00.123456789Z stdout F [2026-03-01 12:00:00] production.ALERT: x
        critical Mar  1 12:00:00 web-1 httpd[812]: [Sun Mar 01 12:00:00.123456 2026] [ssl:emerg] [pid 7] x
        warn     2026-03-01 12:00:00.123456 W | op-mon: x
        error    [2026-03-01T12:00:00.123Z] E santad: x
        error    2026-03-01 12:00:00.123456 10123  1702  8671 E Zygote  : a longer line
        debug    01-Mar-2026 12:00:00.123 FINE [main] no error
        warn     7:M 01 Mar 2026 12:00:00.123 # Connection with replica lost, see INFO
        error    7:M 01 Mar 2026 12:00:00.123 # Background saving error
        info     7:C 01 Mar 12:00:00.123 * DB saved on disk
        debug    [7] 01 Mar 12:00:00 - 0 clients connected
        error    Mar  1 12:00:00 sw1 81: *Mar  1 12:00:00.123: %LINK-3-UPDOWN: Interface down
        warn     %ASA-4-106023: Deny tcp
        info     12:00:00 INFO received %LINK-3-UPDOWN: x
        warn     2026-03-01 12:00:00.123:WARN:oejs.Server:main: x
        error    MainThread::ERROR::2026-03-01 12:00:00,300::x
        error    [12:00:00] [Server thread/ERROR]: x
        error    12:00:00,123 |-ERROR in appender
        error    01.03.2026 12:00:00.123 *ERROR* [main] x
        error    2026-03-01T12:00:00Z,ERROR,shop,x
        warn     <warn>  [1772366400.1234] dhcp4: x
        error    Mar  1 12:00:00 router daemon.err dnsmasq[7]: x
        critical [2026-03-01 12:00:00 +0100] critical/Checker: x
        critical 2026-03-01 12:00:00.123 UTC [7] PANIC:  x
        info     2026-03-01T12:00:00.123456Z 8 [Note] Aborted connection (Got an error reading)
        error    ERRO[0003] x
        error    03-01 12:00:00.123  1702  8671 E Zygote  : x
        warn     03-01 12:00:00.123 W/Zygote  ( 1702): x
        fatal    F/libc( 1702): x
        error    2026-03-01T12:00:00.123+0100 E STORAGE  [conn1] x
        error    2026-03-01T12:00:00Z E! [agent] x
        error    2026/03/01 12:00:00 [E] x
        warn     [W 2026-03-01 12:00:00.123 ServerApp] x
        ",
    );
}

#[test]
fn texts_that_resemble_headers() {
    check(
        "
        unknown  GET /ERROR/1 /a,error,b /%E2-3-A X-TRACE-ID ERROR_CODE
        unknown  set to logging.DEBUG by console.error at example.info today
        unknown  <result><error>0</error> <info>x</info></result>
        unknown  a severe storm, no panic, all fine: Note: x
        unknown  [2026-03-01 12:00:00] [class std::error] x
        unknown  2026-03-01 12:00:00 I am here: x
        unknown  2026-03-01 12:00:00 I/O wait (5): x
        unknown  12 E Street: x
        unknown  2026-03-01 12:00:00.123 72 F outside: sunny
        unknown  2026-03-01 12:00:00 F | 34 | ok
        unknown  10.0.0.1:443 - - [D] x
        unknown  2026-03-01 12:00:00 user pressed PANIC button
        unknown  2026-03-01 12:00:00 called user.info in 3ms
        unknown  if level == logging.ERROR:
        unknown  usage: shop <info> <file>
        error    2026-03-01 12:00:00.123 12.5 V battery: ERROR low
        error    2026-03-01 12:00:00.123 I got: ERROR 500
        error    customer FINE FOODS: ERROR no address
        error    2026-03-01 12:00:00 - auth.debug - ERROR: login failed
        error    12:00:00 SELECT ID,NOTE,X FROM T: ERROR 1054
        info     2026-03-01 12:00:00 [api:alert] INFO sent
        ",
    );
}

#[test]
fn a_message_overrules_a_default_priority() {
    check(
        r#"
        error    {"PRIORITY":"6","_TRANSPORT":"stdout","MESSAGE":"{\"level\":\"error\"}"}
        error    PRIORITY="6" _TRANSPORT="stdout" MESSAGE="ERROR x"
        info     {"MESSAGE":"INFO x","PRIORITY":"3","CONTAINER_ID":"1f"}
        info     {"PRIORITY":"6","_TRANSPORT":"stdout","_CMDLINE":"shop --log debug","MESSAGE":"x"}
        info     {"PRIORITY":"6","_TRANSPORT":"syslog","MESSAGE":"no error"}
        warn     {"PRIORITY":"6","_TRANSPORT":"stdout","MESSAGE":"no error","level":"warn"}
        "#,
    );
}

/// Checks `line` alone, and in the envelopes of Docker, CRI and agents.
fn check_wrapped(line: &str, level: &str) {
    let names = names();
    let detector = LevelDetector::new(&names, Origin::Lines);
    let quoted = |text: &str| serde_json::Value::from(text).to_string();
    let docker = format!(r#"{{"log":{},"stream":"stderr"}}"#, quoted(&format!("{line}\n")));
    for line in [
        line,
        &docker,
        &format!(r#"{{"stream":"stdout","_p":"F","log":{},"kubernetes":{{"pod_name":"debug"}}}}"#, quoted(line)),
        &format!(r#"{{"host":"info","message":{}}}"#, quoted(&docker)),
        &format!("stream=stdout log={}", quoted(line)),
        &format!("2026-03-01T12:00:00.123456789Z stderr F {line}"),
    ] {
        assert_eq!(level_of(&detector, line), level, "{line}");
    }
}

fn check_each_wrapped(table: &str) {
    for row in table.trim().lines() {
        let (level, line) = row.trim().split_once(' ').unwrap();
        check_wrapped(line.trim_start(), level);
    }
}

#[test]
fn an_envelope_keeps_the_level() {
    check_each_wrapped(
        r#"
        error    {"level":"error","msg":"card refused"}
        info     {"msg":"the earlier error is gone","level":"info"}
        warn     {"level":40,"time":1,"msg":"x"}
        debug    msg="an error" level=debug
        error    {"msg":"an error occurred"}
        unknown  served
        "#,
    );
    check_wrapped("12:00:00\tERROR\tshop\tno stock", "error");
    check(
        r#"
        warn     {"log":"{\"level\":\"error\"}","level":"warn"}
        error    {"kubernetes":{"labels":{"level":"debug"}},"log":"{\"level\":\"error\"}"}
        error    {"log":"ERROR x","kubernetes":{"annotations":{"log-level":"info"}}}
        warn     {"log":"x","app":{"log":{"level":"warn"}}}
        error    Mar  1 12:00:00 web-1 shop[7]: {"msg":"set level=debug now","level":"error"}
        error    Mar  1 12:00:00 web-1 shop[7]: {"level":50,"time":1,"msg":"x"}
        info     12:00:00 INFO received {"level":"error"}
        "#,
    );
}

#[test]
fn a_level_word_counts_only_in_a_message() {
    check_each_wrapped(
        r#"
        unknown  {"debug":true,"trace":"4bf9","info":{"warn":1},"msg":"started"}
        unknown  {"method":"TRACE","user":"error","battery_level":"critical","agent":"an info bot"}
        unknown  {"items":[{"level":"error"}],"a":{"b":{"c":{"level":"error"}}},"request":{"body":"an error"}}
        unknown  debug=true mode=debug query="select error from t" msg=started
        unknown  started with {'debug': True, "trace" => 1} and debug = False
        unknown  GET /search?q=error /a?b=1&level=error http://host/wiki/Fault_(error) /a?error=denied
        unknown  10.0.0.1 - - [01/Mar/2026:12:00:00 +0000] "TRACE /?a=debug HTTP/1.1" 200 5 "-" "an info bot"
        warn     trace=4bf9 mode=debug msg="WARN slow"
        error    exit code 1, stdout="no info", stderr="Error 2003: no route"
        error    sda: sector=7 failed with error 5
        error    /api/cart|ERROR|x
        error    /opt/backup.sh[ERROR] x
        error    ERROR:root:user=ann is locked
        warn     [12:00:00][WARN][pid=7] no error
        warn     [12:00:00][pid=7][WARN] no error
        warn     12:00:00|pid=7|WARN|no error
        info     INFO => started
        "#,
    );
}

#[test]
fn other_names_of_a_level() {
    check_each_wrapped(
        r#"
        info     {"message":"ERROR count reset","levelname":"INFO"}
        error    {"@level":"error","@message":"x"}
        warn     {"app.log_level":"warning"}
        error    {"record":{"level":{"name":"ERROR","no":40}}}
        warn     {"type":"log","tags":["plugins","warning"],"message":"x"}
        error    {"status":"error","message":"no user info"}
        error    {"status":"info","message":"ERROR x"}
        error    12:00:00 [level=error] x
        error    time=1,level=error,msg=x
        error    at=error code=H12 desc="Request timeout"
        error    {"messageType":"ERROR","text":"x"}
        error    {"level":{"label":"error"}}
        error    {"msg":"ERROR x","config":{"log_level":"debug"}}
        warn     {"msg":"an error","meta":{"levelname":"WARNING"}}
        error    {"message":"ERROR x","app":{"log":{"level":"warn"}}}
        warn     {"message":"it ended with ERROR 7","app":{"log":{"level":"warn"}}}
        error    {"request":{"headers":{"severity":"info"}},"level":"error"}
        "#,
    );
}

#[test]
fn an_error_field_needs_a_real_text() {
    for value in
        [r#""""#, "null", "false", "0", r#""<nil>""#, r#""\u003cnil\u003e""#, "{}", "[]", r#"{"code":0}"#, "0.25"]
    {
        check_wrapped(&format!(r#"{{"status":200,"error":{value},"latency":1400}}"#), "unknown");
        check_wrapped(&format!(r#"12:00:00 served {{"err": {value}}}"#), "unknown");
    }
    check_each_wrapped(
        r#"
        unknown  msg="backup done" err=<nil> error= Error="" err=0
        unknown  msg=resolved error=NOERROR err=%!s(<nil>)
        unknown  done, error: <nil> Result(error=null, rows=1) {'error': None}
        error    {"msg":"cannot load user info","error":"disk full"}
        error    {"msg":"x","err":{"type":"Timeout"}}
        error    {"error.message":"disk full"}
        error    {"results":[{"error":"disk full"}]}
        error    msg="save failed" err="disk full"
        error    operation="load" info="no profile" error=-13
        error    answer: {'error': 'disk full'}
        fatal    {"msg":"a fatal mistake","error":"disk full"}
        warn     {"error":"timeout","level":"warn"}
        warn     {"error":"timeout","msg":"[warn] retrying"}
        info     12:00:00 INFO retrying err=timeout
        "#,
    );
}

#[test]
fn malformed_json_keeps_its_level() {
    check_each_wrapped(
        r#"
        error    {"ratio":NaN,"msg":"no info","level":"error"}
        warn     {"msg":"said "error" twice", "level":"warn"}
        error    {"level":"error","msg":"cut
        error    {"id":1,"msg":"ERROR cut
        error    {"id":1} ERROR x
        warn     {'level': 'WARNING', 'debug': 1}
        warn     {main} WARN x
        error    {"debug"=>true, "level"=>"error"}
        "#,
    );
}

#[test]
fn a_stack_trace_is_an_error() {
    for (level, entry) in [
        ("error", "java.lang.IllegalStateException: no user info\n\tat a.B.c(B.java:1)\nCaused by: x"),
        ("error", "java.lang.NullPointerException"),
        ("error", "Exception in thread \"main\" java.lang.OutOfMemoryError: level=debug\n\tat a.B.c(B.java:1)"),
        ("error", "shop.NotFound: no user info\n\tat a.B.c(Native Method)"),
        ("error", "Traceback (most recent call last):\n  File \"a.py\", line 1\n    log(INFO)\nKeyError: 'a'"),
        ("error", "  + Exception Group Traceback (most recent call last):\n  |   File \"a.py\""),
        ("error", "panic: no\n\ngoroutine 1 [running]:\nmain.f()\n\t/a.go:1"),
        ("error", "panic: runtime error: index out of range"),
        ("error", "2026/03/01 12:00:00 http: panic serving 10.0.0.1:5: no\ngoroutine 7 [running]:\nmain.f()"),
        ("fatal", "fatal error: concurrent map writes\n\ngoroutine 1 [running]:"),
        ("warn", "12:00:00 WARN retrying\njava.io.IOException: no\n\tat a.B.c(B.java:1)"),
        ("unknown", "\tat a.B.c(B.java:1)"),
        ("unknown", "LastError: none"),
        ("unknown", "shop.onError: registered"),
        ("unknown", "we meet\n  at noon (UTC)"),
    ] {
        check_wrapped(entry, level);
    }
}

#[test]
fn a_header_precedes_the_fields() {
    check_each_wrapped(
        r#"
        error    ERROR cannot apply level=debug
        error    2026-03-01 12:00:00 error cannot apply level=debug
        error    2026-03-01 12:00:00 [pid=7][ERROR] cannot apply level=debug
        error    2026-03-01 12:00:00 pid=7 ERROR cannot apply level=debug
        error    Mar  1 12:00:00 web shop[7]: ERROR cannot apply {"level":"debug"}
        info     2026-03-01 12:00:00 - shop.alerts - INFO - received severity=critical
        info     Mar  1 12:00:00 sw1 81: %SYS-6-LOGGED: ERROR count severity=critical
        warn     2026-03-01 12:00:00 the peer sent ERROR 7 level=warn
        warn     error connecting to the peer level=warn
        warn     Mar  1 12:00:00 debug shop[7]: level=warn
        warn     ts=1 msg=got ERROR 7 level=warn
        warn     level=warn ERROR 7
        error    2026/03/01 12:00:00 trace export failed level=error
        info     2026/03/01 12:00:00 error budget recalculated level=info
        error    12:00:00 redis INFO failed level=error
        error    12:00:00 main ERROR cannot apply level=debug
        error    12:00:00 User info: failed level=error
        error    12:00:00 [trace:4bf92f] level=error
        info     Mar  1 12:00:00 web1 alert: level=info
        warn     msg="%LINK-3-UPDOWN: x" level=warn
        error    <14>Mar  1 12:00:00 web shop: level=error
        error    <14>Mar  1 12:00:00 web shop: ERROR cannot apply level=debug
        error    <11>Mar  1 12:00:00 web kernel: INFO: task blocked
        info     <14>Mar  1 12:00:00 web shop: the peer sent ERROR 7
        "#,
    );
}

#[test]
fn fields_rank_by_depth_and_by_the_order_of_the_names() {
    check_each_wrapped(
        r#"
        error    {"labels":{"level":"info"},"level":"error"}
        error    {"severity":"info","level":"error"}
        error    {"levelname":"INFO","lvl":"error"}
        error    severity=critical level=error
        error    {"level":"gold","severity":"error"}
        error    {"level":"unknown","msg":"ERROR x"}
        error    level=gold msg="ERROR x"
        error    {"a":{"level":"debug"},"levelname":"ERROR"}
        error    {"a":{"level":"debug"},"msg":"ERROR x"}
        error    {"a":{"msg":"DEBUG x"},"data":"DEBUG x","msg":"ERROR x"}
        error    {"a":{"b":{"level":"debug"}},"c":{"severity":"error"}}
        error    {"a":{"severity":"debug"},"level":50,"time":1,"pid":7}
        error    {"level":50,"time":1,"pid":7,"logLevel":"debug"}
        error    {"config.log_level":"debug","msg":"ERROR x"}
        error    msg="ERROR x" config={"level":"debug"}
        "#,
    );
}

#[test]
fn an_unknown_word_in_the_header_keeps_the_place_of_the_level() {
    check_each_wrapped(
        r#"
        unknown  2026-03-01 12:00:00.120 UTC [7] LOG:  statement: select 1 where state = 'error'
        unknown  2026-03-01 12:00:00.120 UTC [7] LOG:  statement: update jobs set level='error', error='x'
        unknown  2026-03-01 12:00:00.120 UTC [7] ann@shop STATEMENT:  select 'ERROR: x'
        unknown  2026-03-01 12:00:00.120 UTC [7] DETAIL:  parameters: $1 = '{"level":"error"}'
        unknown  2026-03-01 12:00:00.120 | SUCCESS  | shop:run:7 - ERROR count reset
        unknown  2026-03-01 12:00:00,120 - shop - PROGRESS - recovered from the error
        unknown  [Nest] 7  - 03/01/2026, 12:00:00 PM     LOG [Filter] error handler registered
        unknown  12:00:00 [success] error count reset
        unknown  12:00:00 AUDIT user=ann read the error log
        warn     12:00:00 AUDIT user=ann level=warn
        warn     12:00:00 AUDIT {"level":"warn"}
        error    12:00:00 AUDIT ERROR cannot write
        error    12:00:00 [CONFIG] [main] ERROR cannot read
        error    12:00:00 - PAYMENTS - ERROR - no card
        unknown  12:00:00.120 | SNAKY    | shop:run:7 - recovered from the error
        unknown  2026-03-01 12:00:00 UTC:10.0.0.1(5432):app@shop:[7]:LOG:  statement: select error from t
        error    12:00:00 | DELETE | /x | database error
        error    12:00:00 | PAYMENTS | charge failed level=error
        error    12:00:00 | PAYMENTS | Error while charging the card
        error    12:00:00 - SERVER - Unhandled error in request
        error    12:00:00 [config] error loading file
        error    [AUDIT] 2026/03/01 12:00:00 {"level":"error"}
        error    12:00:00 API:  request failed level=error
        error    12:00:00,123 AUDIT [exec-1] ERROR a.Audit - write failed
        error    12:00:00,123 | CONFIG | loader.py:12 | ERROR | write failed
        error    Mar  1 12:00:00 LOG shop[7]: ERROR failed
        fatal    CONFIG FILE FATAL: unknown key
        info     2026-03-01T12:00:00.123456+00:00 web-1.example.org postgres[81234]: [7-1] NOTICE:  no error
        "#,
    );
}

#[test]
fn a_body_on_a_later_line_gives_no_level() {
    for body in [r#"{"level":"debug"}"#, r#"{"status":"error"}"#, r#"web-1  | {"msg":"WARN x"}"#] {
        check_wrapped(&format!("12:00:00 got:\n{body}"), "unknown");
        check_wrapped(&format!("12:00:00 level=info got:\n{body}"), "info");
        check_wrapped(&format!("12:00:00 got:\n{body}\n\tat a.B.c(B.java:1)"), "error");
    }
}

#[test]
fn events_of_windows() {
    for (number, level) in [(0, "info"), (1, "critical"), (2, "error"), (3, "warn"), (4, "info"), (5, "trace")] {
        for event in [
            r#"{"channel":"System","computer":"pc1","event_id":7000,"level":#,"levelText":"오류","message":"no error"}"#,
            r#"{"ProviderName":"x","EventID":7000,"Level":#,"Channel":"System","Message":"Error Reporting runs."}"#,
            r#"{"Id":7000,"Level":#,"RecordId":7,"LogName":"System","MachineName":"pc1"}"#,
        ] {
            check_wrapped(&event.replace('#', &number.to_string()), level);
        }
    }
    check(r#"unknown {"channel":"radio","event_id":7,"level":2}"#);
}

/// A quadratic search would not end.
#[test]
fn long_lines_of_repeated_parts() {
    let names = names();
    let detector = LevelDetector::new(&names, Origin::Lines);
    for part in ["level=", "\"level=x", "level=\"", "/?=info", "info=", ",\"level\":", "{\"log\":", "l\":", "\n at "] {
        for start in ["", "{\"a\":", "err=0 "] {
            let line = format!("{start}{}", part.repeat(20_000));
            assert_eq!(level_of(&detector, &line), "unknown", "{start}{part}");
        }
    }
}
