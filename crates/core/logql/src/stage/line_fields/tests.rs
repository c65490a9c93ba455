use super::*;

const REQUEST: &str = r#"10.0.0.1 - ann [10/Oct/2026:13:55:36 +0000] "GET /a?b=1 HTTP/1.1" 502 17"#;
const FIELDS: &str = "client=10.0.0.1 user=ann method=GET path=/a?b=1 protocol=HTTP/1.1 status=502 size=17";

fn shown(line: &str) -> String {
    let mut found = Vec::new();
    line_fields(line.as_bytes(), &mut |field| found.push(format!("{}={}", field.name, text(field.value))));
    found.join(" ")
}

fn in_docker(line: &str) -> String {
    let escaped = line.replace('\\', r"\\").replace('"', "\\\"").replace('\x1b', r"\u001b");
    format!(r#"{{"log":"{escaped}\n","stream":"stdout"}}"#)
}

fn cases() -> Vec<(String, String)> {
    let broken = "client=10.0.0.1 user=ann status=502 size=17";
    let with_request = |request: &str| REQUEST.replace("GET /a?b=1 HTTP/1.1", request);
    let cases: &[(&str, &str)] = &[
        (r#"{"a.b":{"1":"x\u00e9","":2},"1":null,"2":true}"#, "a_b_1=xé a_b=2 _2=true"),
        (r#"{"tags":["a",[1],{"k":"v"}],"cut":"x"#, "tags=a tags=1 tags_k=v"),
        (r#"{"path":"C:\dir","empty":"","n":1}"#, "path= empty= n=1"),
        (r#"12:00 INFO paid user.id=7 msg="a \"b\"" empty= x"#, r#"user_id=7 msg=a "b""#),
        ("\x1b[32mINFO\x1b[0m \x1b[3mqueue\x1b[0m\x1b[2m=\x1b[0mmail\x1b[0mx", "queue=mail"),
        ("dir=\"\x1b[1mC:\\\x1b[0m\" n=1 msg=\"a b=2\"", "n=1 msg=a b=2"),
        ("dir=\"\x1b[1mC:\\\\\x1b[0m\" n=1", r"dir=C:\ n=1"),
        ("msg=\"say \\\x1b[01;31m\x1b[K\"hi\x1b[m\x1b[K\\\" ok\" n=3", r#"msg=say "hi " ok n=3"#),
        ("msg=\"5\\\x1b[31m\"\x1b[m x=9\" n=3", r#"msg=5" x=9 n=3"#),
        (r#"12:00 INFO id=7 {"status":502} done"#, "id=7 status=502"),
        (r#"got="{" { "a": 1 }"#, "got={ a=1"),
        ("GET /a?b=1 http://h/p=2 /q=3 ok?=4 a/b=5", "ok_=4 a_b=5"),
        (r#"{"결과":{"\uc9c0 역":1},"gr\u00f6\u00dfe":2,"\ud842\udfb7":3}"#, "결과_지_역=1 größe=2 𠮷=3"),
        ("код.ответа=502 الحالة=1", "код_ответа=502 الحالة=1"),
        (REQUEST, FIELDS),
        (&format!("{REQUEST} rt=0.2"), &format!("{FIELDS} rt=0.2")),
        (
            &format!(r#"{REQUEST} "-" "curl status=200 8" rt=2"#),
            &format!("{FIELDS} referer=- agent=curl status=200 8 rt=2"),
        ),
        (&format!("shop.test:443 {REQUEST} rt=0.2"), &format!("vhost=shop.test:443 {FIELDS} rt=0.2")),
        (&format!("Oct 10 13:55:36 web nginx[7]: {REQUEST}"), FIELDS),
        (&with_request(""), broken),
        (&with_request("-"), broken),
        (&with_request(r"\x16\x03 \x01"), broken),
        (&(with_request("GET /") + r#" "-" "-""#), &format!("{broken} referer=- agent=-")),
        (&REQUEST.replace("502", "x"), ""),
        (
            r#"see the list [1] "a b c" 200 times"#,
            "client=see user=list method=a path=b protocol=c status=200 size=times",
        ),
        (r#"now see the list [1] "a b c" 200 times"#, ""),
        ("", ""),
    ];
    cases.iter().map(|&(line, fields)| (line.to_owned(), fields.to_owned())).collect()
}

#[test]
fn fields_of_each_format() {
    for (line, expect) in cases() {
        assert_eq!(shown(&line), expect, "{line}");
    }
    assert_eq!(shown(&"{\"a\":".repeat(100_000)), "");
}

#[test]
fn wrappers_keep_the_fields_of_their_lines() {
    for (line, expect) in cases() {
        let own = format!("log={line}\n stream=stdout {expect}");
        assert_eq!(shown(&in_docker(&line)), own.trim_end_matches(' '));
        // The prose passes for a request only at the start of a line. After a prefix, an agent's pairs count too.
        if !line.starts_with("see") && !line.contains("curl status=") {
            assert_eq!(shown(&format!("2026-10-10T13:55:36.1Z stdout F {line}")), expect);
        }
    }
    assert!(!shown(&in_docker(&in_docker("a=1"))).contains(" a=1"), "a line is unwrapped once");
}

#[test]
fn members_are_visited_as_written_until_the_visitor_stops() {
    let json = br#"{"a":{"@b":"x\n","c":[1,null]},"d":true,"e":2} rest"#;
    let walk = |last: &[u8]| {
        let mut found = Vec::new();
        let flow = json::members(json, &mut |Member { key, parent, value, depth, is_element }| {
            found.push(format!("{}/{}={} {depth} {is_element}", text(parent), text(key), text(value.text)));
            if key == last { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        (found.join(", "), flow)
    };
    let start = r"a/@b=x\n 2 false, a/c=1 3 true, /d=true 1 false";
    assert_eq!(walk(b"d"), (start.to_owned(), ControlFlow::Break(())));
    assert_eq!(walk(b""), (format!("{start}, /e=2 1 false"), ControlFlow::Continue(json.len() - " rest".len())));
}

#[test]
fn a_field_names_the_parser_that_finds_it() {
    use FieldParser::{Json, Logfmt};
    let cases: [(&str, &[Option<FieldParser>]); 5] = [
        (r#"{"a":[1],"b":{"c":2}}"#, &[None, Some(Json)]),
        (r#"a=1 {"b":2}"#, &[Some(Logfmt), None]),
        ("\x1b[1ma\x1b[0m=1 b=2", &[None, Some(Logfmt)]),
        (r#"{"log":"a=1"}"#, &[Some(Json), None]),
        (r#"c - u [t] "-" 400 0 a=1"#, &[None, None, None, None, Some(Logfmt)]),
    ];
    for (line, expect) in cases {
        let mut parsers = Vec::new();
        line_fields(line.as_bytes(), &mut |field| parsers.push(field.parser));
        assert_eq!(parsers, expect, "{line}");
    }
}
