//! Generates many lines of a few forms, so that their values become columns of every type, and queries built from
//! fragments of those lines.

use skald_logql::syntax::quote;
use skald_model::{Labels, Rows, RowsBuilder, Timestamp};

use super::{Choices, words::VALUES};
use crate::raw_bytes;

/// Keys in lines. `NAMES` has the labels in queries.
const KEYS: [&str; 9] = ["n", "level", "dur", "msg", "app", "app_extracted", "a.b", "size", "__error__"];
const NAMES: [&str; 10] = ["n", "level", "dur", "n", "msg", "app", "app_extracted", "n_extracted", "o_n", "__error__"];
/// The fields of lines of any format.
const FIELDS: [&str; 14] =
    ["n", "n", "level", "dur", "msg", "app", "o_n", "size", "status", "status", "client", "path", "vhost", "log"];

/// The syntaxes of lines: JSON, `logfmt`, text, and text within a JSON string.
pub(crate) const SYNTAXES: usize = 4;
/// A further syntax: any of these, an access log, or JSON after a prefix. It may be wrapped, packed or coloured.
pub(crate) const ANY_FORMAT: usize = SYNTAXES;

/// Generates a line form of [`ANY_FORMAT`].
fn any_form(choices: &mut Choices<'_>) -> String {
    const LINES: [&str; 10] = [
        r##"#0 - #1 [#2 +0000] "GET /#3 HTTP/1.1" #7 #0 "-" "#3""##,
        r##"#0 - - [#2] "#1 /a?n=#3 HTTP/2" 200 #7"##,
        r##"#0 - - [#2] "#1 #3 HTTP/1.1" 502 #7 "#3" "curl/#0" n=#0 dur=#2"##,
        r##"shop:443 #0 - - [#2] "POST /#3 HTTP/1.1" 404 #7 "-" "a b""##,
        r##"#0 - - [#2] "#3" 400 #7 "-" "-""##,
        r##"#2 #1 done {"n":#0,"msg":"#3","o":{"n":["#0","#1"]}}"##,
        r##"#2 level=#1 { "n": "#0" } n=#7"##,
        "#2 \u{1b}[32m#1\u{1b}[0m \u{1b}[2mn\u{1b}[0m=#0 level=\u{1b}[31m#1\u{1b}[0m",
        "\u{1b}[1m{\"n\":\"#0\",\"level\":\"#1\"}\u{1b}[0m",
        r##"level=#1 msg="Gr\u00fc\u00dfe \/#3" /a?n=#0"##,
    ];
    let line = match choices.below(2 * SYNTAXES + 1) {
        syntax if syntax < SYNTAXES => form(choices, syntax),
        _ => choices.pick(&LINES).to_owned(),
    };
    let escaped = line.replace('\\', r"\\").replace('"', "\\\"").replace('\u{1b}', r"\u001b");
    match choices.below(7) {
        0 | 1 => format!(r##"{{"log":"{escaped}\n","stream":"stdout","{}":"#2"}}"##, choices.pick(&["time", "n"])),
        2 => format!(r##"{{"{}":"#1","_entry":"{escaped}"}}"##, choices.pick(&["pod", "level", "app"])),
        3 => format!("#2 stdout F {line}"),
        _ => line,
    }
}

/// Generates a line form, in which `#` and a digit is a placeholder for a value of the key with that index.
fn form(choices: &mut Choices<'_>, syntax: usize) -> String {
    const JSON: [&str; 10] = [
        r##""{\"n\":\"#\",\"level\":null}""##,
        "\"#\"",
        "\"#\"",
        "\"#\"",
        "\"#\"",
        "#",
        "[#,\"#\"]",
        "null",
        "\"\"",
        "0,\"o\":{\"n\":\"#\"}",
    ];
    const LOGFMT: [&str; 6] = ["#", "\"#\"", "\"#\"", "#", "", "\"\""];
    const TEXT: [&str; 12] = [
        "kernel: [#2] [BLOCK] IN=eth0 OUT= n=#0 level=TCP dur=#2 #1",
        "I0614 #2 log.go:7] \"HTTP\" level=\"#1\" n=#0 msg=\"#3\" n=9",
        "got #3 n#0=#1 #1=#2 then n=#0:#2 done",
        "#2 [main] level=#1 #3=\"x n=#0\"",
        "#0 [#1]   #3 by ana@#2 in #0 ms",
        "at #2 #1 #1 user #3, n=#0 7 of 9",
        "#2 \"#1 #3 HTTP/1.1\" #0",
        "took #0 of #2",
        "[#1] \"#3\" (#0)",
        "#0",
        "I0614 #2  main.go:#0] \"#1\" n=#0",
        "\"#1\"#0 \"#3\"",
    ];
    if syntax == ANY_FORMAT {
        return any_form(choices);
    }
    if syntax == 3 {
        let text = choices.pick(&TEXT).replace('"', "\\\"");
        let (end, other) = (choices.pick(&["\\n", " and #3\\n", ""]), choices.pick(&["stream", "level", "n"]));
        return format!(r##"{{"msg":"{text} while the request was served{end}","{other}":"#1"}}"##);
    }
    let mut pairs = Vec::new();
    for _ in 0..2 + choices.below(4) {
        let key = choices.below(KEYS.len()).min(choices.below(KEYS.len()));
        let pair = match syntax {
            0 => format!("\"{}\":{}", KEYS[key], choices.pick(&JSON)),
            1 => format!("{}={}", KEYS[key], choices.pick(&LOGFMT)),
            _ => return choices.pick(&TEXT).to_owned(),
        };
        pairs.push(pair.replace('#', &format!("#{key}")));
    }
    if syntax == 0 { format!("{{{}}}", pairs.join(",")) } else { pairs.join(" ") }
}

const TYPES: usize = 17;

fn value(kind: usize, random: u64) -> String {
    let pick = |list: &[&str]| list[random as usize % list.len()].to_owned();
    match kind {
        0 => pick(&["200", "404", "500"]),
        1 => (random % 3000).to_string(),
        2 => format!("{}.{}", random % 200, pick(&["25", "50", "75"])),
        3 => format!("{}ms", random % 900),
        4 => pick(&["info", "error", "ERROR", "err"]),
        5 => format!("10.0.{}.{}", random % 3, random % 251),
        6 => format!("id-{:08x}", random as u32),
        7 => format!("2026-12-25T10:{:02}:{:02}.{:03}Z", random % 60, random % 59, random % 997),
        8 => format!("25/Mar/2026:10:{:02}:{:02}", random % 60, random % 59),
        9 => format!("{} {} a=b", pick(&["disk", "Di\u{17f}\u{212a}", "timeout after"]), random % 1000),
        10 => pick(&["", "a b", "7", "\\x", "\\u0037", "x level=warn y"]),
        11 => "7".to_owned(),
        12 => format!("{:08x}-0000-4000-8000-00000000{:04x}", random as u32, random % 9973),
        13 => (100 + random % 60).to_string(),
        14 => format!("{}{}", random % 500, pick(&["", ".5", "s", "x"])),
        15 => pick(&["Müller", "MÜLLER 7", r"M\u00fcller", "错误a", "Заказ-10"]),
        _ => raw_bytes::as_read(&pick(VALUES)),
    }
}

/// Generates sorted rows of two streams within 50 seconds, mostly of one `syntax`.
pub(crate) fn rows(choices: &mut Choices<'_>, syntax: usize) -> Rows {
    let mut state = choices.below(60_000) as u64;
    let mut random = move || {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        state >> 24
    };
    let types = KEYS.map(|_| choices.below(TYPES));
    let (metadata_key, metadata_type) = (choices.pick(&["trace", "trace", "n", "level", "app"]), choices.below(TYPES));
    // Further keys, each with the type of its values, and the share of the rows in thirds that have it.
    let more_metadata = ["dur", "span"].map(|key| (key, choices.below(TYPES), choices.pick(&[0, 0, 2, 3])));
    let (label, is_damaged) = (choices.pick(&["env", "env", "level", "n"]), choices.once_in(3));
    let mut forms = Vec::new();
    for _ in 0..=choices.below(4) {
        let syntax = if choices.once_in(6) { choices.below(SYNTAXES) } else { syntax };
        forms.push(form(choices, syntax));
    }
    let mut rows = RowsBuilder::new();
    for stream in [Labels::from_pairs([("app", "a")]), Labels::from_pairs([("app", "b"), (label, "3")])] {
        for row in 0..200 {
            let mut parts = forms[random() as usize % forms.len()].split('#');
            let mut line = parts.next().unwrap().as_bytes().to_vec();
            for part in parts {
                line.extend(
                    value(types[usize::from(part.as_bytes()[0] - b'0')], random()).bytes().chain(part[1..].bytes()),
                );
            }
            match (random() % 100, random() as usize % (line.len() + 1)) {
                (0, at) if is_damaged => line.truncate(at),
                (1, at) if is_damaged => line.insert(at, random() as u8),
                _ => {}
            }
            let mut values = Vec::new();
            for (key, kind, share) in [(metadata_key, metadata_type, 1)].into_iter().chain(more_metadata) {
                if random() % 3 < share {
                    values.push((key, value(kind, random())));
                }
            }
            values.sort();
            let metadata = values.iter().map(|(key, value)| (*key, value.as_bytes()));
            rows.push(&stream, Timestamp(row * 250_000_000), row as u64, &line, metadata);
        }
    }
    rows.finish()
}

fn some_line(choices: &mut Choices<'_>, rows: &Rows) -> Vec<char> {
    String::from_utf8_lossy(rows.lines.get(choices.below(rows.len()))).chars().collect()
}

fn piece(choices: &mut Choices<'_>, rows: &Rows) -> String {
    let line = some_line(choices, rows);
    line.iter().skip(choices.below(line.len().max(1))).take(choices.pick(&[1, 2, 3, 5, 9, 20])).collect()
}

/// Generates a pattern with these captures that matches some line. Its literals usually begin at punctuation.
fn pattern(choices: &mut Choices<'_>, rows: &Rows, captures: &[&str]) -> String {
    let mut line = some_line(choices, rows).into_iter().peekable();
    let mut pattern: String = line.by_ref().take(choices.pick(&[0, 0, 1, 5])).collect();
    for capture in captures {
        pattern += &format!("<{capture}>");
        line.nth(choices.below(4));
        let is_exact = !choices.once_in(4);
        while line.next_if(|next| is_exact && !" \"=,])".contains(*next)).is_some() {}
        if line.peek().is_none() {
            return pattern;
        }
        pattern.extend(line.by_ref().take(choices.pick(&[1, 1, 2, 4])));
    }
    pattern + "<_>"
}

/// Generates an expression of the kind that is written for access logs.
fn regexp(choices: &mut Choices<'_>) -> String {
    const GROUPS: [&str; 10] =
        [r"\S+", r"\d+", "[^\"]*", ".*", ".+?", r"\w*", r"\d{1,3}", "info|err|200", r"[^ \]]+?", "7?"];
    const BETWEEN: [&str; 8] = [" ", " ", "\"", " \"", r"\W+", ".*? ", "", "(?: |$)"];
    let mut regexp = choices.pick(&["", "^", " ", "\"", "n=", r#""n":"?"#, r"\b(?:took|by) "]).to_owned();
    for name in ["n", "level", "dur"].into_iter().take(1 + choices.below(3)) {
        regexp += &format!("(?P<{name}>{}){}", choices.pick(&GROUPS), choices.pick(&BETWEEN));
    }
    regexp
}

/// Generates a regular expression for a piece of a line, with classes in place of its start or its end.
fn loose_piece(choices: &mut Choices<'_>, rows: &Rows) -> String {
    let piece: Vec<char> = piece(choices, rows).chars().collect();
    let start = choices.below(piece.len() + 1);
    let literal = start..start + 1 + choices.below(4);
    let digit = choices.pick(&[r"\d", "[1-9]", "[0-9.]+", r"\S"]);
    let parts = piece.iter().enumerate().map(|(at, &character)| match regex::escape(&character.to_string()) {
        text if literal.contains(&at) => text,
        _ if character.is_ascii_digit() => digit.to_owned(),
        text => format!("[{text}Q-X]"),
    });
    let middle: String = parts.collect();
    [choices.pick(&["", "", r"\b", "[1-9].*"]), &middle, choices.pick(&["", "", r"\b", "[^0]", ".*[1-9]$"])].concat()
}

/// Generates a plain search for the fields and the words of `rows`.
fn search(choices: &mut Choices<'_>, rows: &Rows, depth: usize) -> String {
    let line: String = some_line(choices, rows).into_iter().collect();
    let words: Vec<&str> =
        line.split(|c: char| !c.is_alphanumeric() && c != '.').filter(|word| !word.is_empty()).collect();
    let word =
        words.get(choices.below(words.len().max(1))).map_or_else(|| "müller".to_owned(), |word| word.to_lowercase());
    let field = choices.pick(&FIELDS);
    match choices.below(if depth < 2 { 12 } else { 8 }) {
        0 | 1 => word,
        2 => quote(
            &piece(choices, rows)
                .replace(|c: char| c.is_control(), "x")
                .chars()
                .chain(['7'])
                .take(4)
                .collect::<String>(),
        ),
        3 | 4 => format!("{field}:{word}"),
        5 | 6 => {
            format!("{field}:{}", choices.pick(&[">=404", "<130", ">400ms", "=200", "error", "müller", "5*", "*"]))
        }
        7 => format!("{field}:({word} OR 500 OR info)"),
        8 => format!("-({})", search(choices, rows, depth + 1)),
        9 => format!("{} {}", search(choices, rows, depth + 1), search(choices, rows, depth + 1)),
        _ => format!("({} OR {})", search(choices, rows, depth + 1), search(choices, rows, depth + 1)),
    }
}

/// Generates the stages that read lines of [`ANY_FORMAT`].
fn reader(choices: &mut Choices<'_>, rows: &Rows) -> String {
    let before = choices.pick(&["", "", "", "", " | decolorize", " | unpack"]);
    let parser = match choices.below(6) {
        0 if !before.is_empty() => " | logfmt",
        1 if !before.is_empty() => " | json | drop __error__, __error_details__",
        0..3 => "",
        _ => " | fields",
    };
    let mut stages = [before, parser].concat();
    if parser.is_empty() || choices.once_in(4) {
        stages += &format!(" | search {}", quote(&search(choices, rows, 0)));
    }
    if parser == " | fields" && !choices.once_in(3) {
        stages += &format!(" | label_format level={}", choices.pick(&FIELDS));
    }
    stages
}

/// Generates a parser, mostly of this `syntax`.
fn parser(choices: &mut Choices<'_>, rows: &Rows, syntax: usize) -> String {
    if syntax == ANY_FORMAT {
        return reader(choices, rows);
    }
    if syntax == 3 && !choices.once_in(4) {
        let inner = choices.pick(&[
            "pattern `<n> <level> <_>`",
            "pattern `<_> <_> <dur> <_>`",
            "pattern `<_>n=<n> <msg>`",
            "pattern `<_>[<level>] <_> by <n>`",
            "logfmt",
            "logfmt n, level",
            r"regexp `n=(?P<n>\S+)`",
            r"regexp `^(?P<dur>\S+) (?P<level>[^ ]+)`",
        ]);
        return format!(" | json {} | line_format `{{{{.msg}}}}` | {inner}", choices.pick(&["", "", "msg"]));
    }
    if syntax == 2 && choices.once_in(3) {
        return choices.pick(&[" | logfmt", " | logfmt n, dur", ""]).to_owned();
    }
    match if choices.once_in(3) { choices.below(5) } else { syntax } {
        0 => choices
            .pick(&[" | json", " | json", " | json n, level=\"o\", dur=\"n[1]\"", " | json n=\"o.n\", msg"])
            .to_owned(),
        1 => " | logfmt ".to_owned() + choices.pick(&["", "", "--strict", "--keep-empty", "n, level=\"msg\""]),
        2 if choices.once_in(2) => format!(" | regexp {}", quote(&regexp(choices))),
        2 => {
            let captures = choices.pick(&[["n", "level", "dur"], ["level", "_", "n"], ["msg", "n", "app"]]);
            format!(" | pattern {}", quote(&pattern(choices, rows, &captures)))
        }
        3 => " | json | logfmt | drop __error__, __error_details__".to_owned(),
        _ if choices.once_in(2) => format!(" | regexp {}", quote(&regexp(choices))),
        _ => String::new(),
    }
}

/// Generates a log query over `rows`.
pub(crate) fn log(choices: &mut Choices<'_>, rows: &Rows, syntax: usize) -> String {
    let mut query = "{app=~\".+\"}".to_owned();
    query += &match choices.below(13) {
        10.. => format!(" {} {}", choices.pick(&["|~", "!~"]), quote(&loose_piece(choices, rows))),
        5 | 6 => format!(" {} {}", choices.pick(&["|=", "!="]), quote(&piece(choices, rows))),
        7 => format!(" |= {} or {}", quote(&piece(choices, rows)), quote(&piece(choices, rows))),
        8 => format!(
            " {} {}",
            choices.pick(&["|~", "!~"]),
            quote(&format!("(?i){}", regex::escape(&piece(choices, rows).to_uppercase())))
        ),
        9 => format!(" {} {}", choices.pick(&["|>", "!>"]), quote(&pattern(choices, rows, &["_", "_"]))),
        _ => String::new(),
    };
    query += &parser(choices, rows, syntax);
    for _ in 0..choices.pick(&[0, 0, 0, 1, 1, 1, 2, 2, 2, 5]) {
        let name = choices.pick(&NAMES);
        query += &match choices.below(14) {
            12 => parser(choices, rows, syntax),
            13 => {
                let other = choices.below(SYNTAXES);
                parser(choices, rows, other)
            }
            9 => format!(" | label_format other=`{{{{ .{name} | trunc 1 }}}}`"),
            10 => format!(" | line_format `{{{{.{name}}}}}` {}", choices.pick(&["| json", "| logfmt", "!= `7`"])),
            11 => format!(" | {name} > 130 or {} = `info`", choices.pick(&NAMES)),
            0 => format!(" | {name} {}", choices.pick(&["> 130", "< 500ms", "!= ip(\"10.0.1.0/24\")"])),
            1 => format!(" | {name} {} {}", choices.pick(&["=", "!="]), quote(&value(choices.below(TYPES), 1))),
            2 | 3 => format!(
                " | {name} =~ {}",
                quote(&format!("{}{}.*", choices.pick(&["", ".*"]), regex::escape(&piece(choices, rows))))
            ),
            4 => format!(" | drop {}", choices.some(&NAMES, 5).join(",")),
            5 => format!(" | keep {}", choices.some(&NAMES, 3).join(",")),
            6 => format!(" | label_format {}={name}", choices.pick(&["level", "n", "other"])),
            _ => format!(" | {name} != \"\""),
        };
    }
    query
}

/// Generates a metric query over `rows`.
pub(crate) fn metric(choices: &mut Choices<'_>, rows: &Rows, syntax: usize) -> String {
    let grouping = match choices.once_in(3) {
        true => format!("without ({})", choices.some(&NAMES, 9).join(",")),
        false => format!("by ({})", choices.some(&NAMES, 2).join(",")),
    };
    let (range, errors) = (choices.pick(&["20s", "3s"]), choices.pick(&["| __error__=\"\"", ""]));
    let log = log(choices, rows, syntax);
    let unwrap =
        format!("| unwrap {} {errors} [{range}]", choices.pick(&["n", "n", "dur", "duration(n)", "bytes(level)"]));
    match choices.below(11) {
        8 => format!("count(sum {grouping} (count_over_time({log} {errors} [{range}])) > 1)"),
        9 => format!("max {grouping} (sum_over_time({log} {unwrap}))"),
        10 => format!("approx_count_distinct({}, {log} {errors} [{range}]) {grouping}", choices.pick(&NAMES[..5])),
        6 => format!("{} {grouping} (count_over_time({log} {errors} [{range}]))", choices.pick(&["count", "max"])),
        7 => format!("count {grouping} (max_over_time({log} {unwrap}))"),
        0 => format!("topk(2, sum {grouping} (rate({log} {errors} [{range}])))"),
        1 | 2 => format!("sum {grouping} ({}_over_time({log} {errors} [{range}]))", choices.pick(&["count", "bytes"])),
        3 => format!(
            "sum {grouping} ({}({log} {unwrap}))",
            choices.pick(&["sum_over_time", "rate", "rate_counter", "absent_over_time"])
        ),
        4 => format!("quantile_over_time(0.9, {log} {unwrap}) {grouping}"),
        _ => format!(
            "{}_over_time({log} {unwrap}) {grouping}",
            choices.pick(&["avg", "min", "max", "first", "last", "stddev", "stdvar"])
        ),
    }
}
