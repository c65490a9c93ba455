//! Generates wide lines of many forms, with objects whose keys vary, so that pages get path indexes and copies.

use skald_bench_corpus::Random;

use crate::{
    SECOND,
    reference::{Map, Row},
};

/// The keys of scalars, as they are written in JSON. The later ones collide with earlier ones, labels or reserved names.
pub const KEYS: [&str; 18] = [
    "n",
    "level",
    "dur",
    "user",
    "$db",
    "User-Agent",
    "결과",
    "지역",
    "msg",
    "o.n",
    "o_n",
    "app",
    "level_extracted",
    "log",
    "docn",
    r"\u006e",
    "n ",
    "__error__",
];
/// The keys of objects.
pub const OBJECT_KEYS: [&str; 6] = ["o", "doc", "headers", "log", "", "결과"];
const PLAIN_KEYS: usize = 9;
const PLAIN_OBJECT_KEYS: usize = 3;

const VALUE_TYPES: u64 = 10;
/// Values of `logfmt` in which the reader of fields might see colours, JSON or an access log.
const ODD_PAIR_VALUES: [&str; 7] = [
    "\"\x1b[33mwarn\x1b[0m\"",
    "\"\x1b[0m\"",
    "\"C:\\\x1b[0m\"",
    "\"C:\\\\\x1b[0m\"",
    "{",
    "\"{ \"",
    r#""a - ann [now] \"GET / HTTP/1.1\" 404 7 [then] ""#,
];

/// The choices that hold for all rows of one seed.
struct Style {
    /// One in this many keys and values is of a kind that makes its shape doubtful.
    odd: u64,
    /// The usual type of the values of each key.
    types: [u64; KEYS.len()],
    /// The members that each line has besides, which make its shape long.
    fillers: u64,
    separator: &'static str,
}

/// A member of a form of lines.
struct Member {
    key: String,
    /// It is in this many of 4 rows.
    share: u64,
    value: Value,
}

enum Value {
    Of(u64),
    Object(Vec<Member>),
}

impl Style {
    fn members(&self, depth: u64, is_irregular: bool, random: &mut Random) -> Vec<Member> {
        let mut members: Vec<Member> = Vec::new();
        for _ in 0..3 + random.below(4) {
            let is_odd = random.below(self.odd) == 0;
            let (key, value) = if depth < 3 && random.below(2 + 2 * depth) == 0 {
                let key = *random.pick(if is_odd { &OBJECT_KEYS } else { &OBJECT_KEYS[..PLAIN_OBJECT_KEYS] });
                (key, Value::Object(self.members(depth + 1, is_irregular || key == "doc", random)))
            } else {
                let key = random.below(if is_odd { KEYS.len() } else { PLAIN_KEYS } as u64) as usize;
                (KEYS[key], Value::Of(if is_odd { random.below(VALUE_TYPES) } else { self.types[key] }))
            };
            if is_odd || members.iter().all(|member| member.key != key) {
                let share = if is_irregular { 2 + random.below(3) } else { 4 };
                members.push(Member { key: key.to_owned(), share, value });
            }
        }
        for number in 0..if depth == 0 { self.fillers } else { 0 } {
            let filler = Member { key: format!("filler_{number}_{}", random.below(3)), share: 4, value: Value::Of(0) };
            members.insert(random.below(members.len() as u64) as usize, filler);
        }
        members
    }

    fn value(&self, mut value_type: u64, random: &mut Random) -> String {
        if random.below(8 * self.odd) == 0 {
            value_type = random.below(VALUE_TYPES + 1);
        }
        match value_type {
            0 => (*random.pick(&["200", "404", "500"])).to_owned(),
            1 => random.below(3000).to_string(),
            2 | 3 => format!("\"{}\"", random.pick(&["info", "warn", "error", "실패"])),
            4 => format!("\"{}ms\"", random.below(40)),
            5 => "\"same\"".to_owned(),
            6 => format!("\"{:012x}\"", random.below(1 << 48)),
            7 => (*random.pick(&["null", "true", "\"\"", "7", "\"7\"", r#""w\u0061rn""#, "{}"])).to_owned(),
            8 => (*random.pick(&["[]", "[7]", "[\"warn\"]", "[404,500]", r#"[{"n":7},{"level":"warn"}]"#])).to_owned(),
            9 => format!("\"the request {} of user=ann ended with n=7 after it had waited\"", random.below(9000)),
            _ => (*random.pick(&[r#""\x""#, r#""a level=""#, r#""{\"n\":7}""#, r#""dur=7 x""#, "\"level:warn\""]))
                .to_owned(),
        }
    }

    fn json(&self, members: &[Member], random: &mut Random) -> String {
        let mut written = Vec::new();
        for Member { key, share, value } in members {
            let value = match value {
                _ if random.below(4) >= *share => continue,
                Value::Of(value_type) => self.value(*value_type, random),
                Value::Object(members) => self.json(members, random),
            };
            written.push(format!("\"{key}\":{value}"));
            if *share < 4 && random.below(6) == 0 {
                written.push(format!("\"k{}\":{{\"n\":1}}", random.below(500)));
            }
        }
        format!("{{{}}}", written.join(self.separator))
    }

    fn logfmt(&self, members: &[Member], random: &mut Random) -> String {
        let pair = |Member { key, value, .. }: &Member| {
            let Value::Of(value_type) = value else { return None };
            let value = match random.below(4 * self.odd) {
                0 => (*random.pick(&ODD_PAIR_VALUES)).to_owned(),
                _ => self.value(*value_type, random),
            };
            Some(format!("{}={value}", key.trim()))
        };
        members.iter().filter_map(pair).collect::<Vec<_>>().join(" ")
    }
}

/// Generates sorted rows of two streams within 50 seconds, with about this many `bytes` of lines.
pub fn rows(random: &mut Random, bytes: usize) -> Vec<Row> {
    let style = Style {
        odd: *random.pick(&[6, 30, 200, 100_000]),
        types: KEYS.map(|_| random.below(VALUE_TYPES)),
        fillers: *random.pick(&[0, 0, 6, 14]),
        separator: random.pick::<&str>(&[",", ",", ", "]),
    };
    let forms: Vec<_> = (0..*random.pick(&[2, 6, 40])).map(|_| style.members(0, false, random)).collect();
    let (logfmt_in_8, is_damaged) = (*random.pick(&[0, 0, 0, 1, 8]), random.below(3) == 0);
    let label = *random.pick(&["env", "env", "level", "o_n"]);
    let metadata_key = *random.pick(&["trace", "trace", "n", "level", "doc_user"]);
    let mut rows = Vec::new();
    for stream in [&[("app", "a")][..], &[("app", "b"), (label, "3")]] {
        let stream: Map = stream.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect();
        let (mut lines, mut len) = (Vec::new(), 0);
        while len < bytes / 2 {
            let form = random.pick(&forms);
            let mut line =
                if random.below(8) < logfmt_in_8 { style.logfmt(form, random) } else { style.json(form, random) };
            match random.below(100) {
                0 if is_damaged => {
                    line.truncate(line.floor_char_boundary(random.below(line.len() as u64 + 1) as usize))
                }
                1 if is_damaged => line = format!("panic {} in level=fatal", random.below(9)),
                2 if is_damaged => line.clear(),
                _ => {}
            }
            len += line.len() + 1;
            lines.push(line);
        }
        let step = 50 * SECOND / lines.len() as i64;
        for (line, row) in lines.into_iter().zip(0..) {
            let metadata = (random.below(3) == 0).then(|| (metadata_key.to_owned(), random.below(3).to_string()));
            let metadata = metadata.into_iter().collect();
            rows.push(Row { stream: stream.clone(), time: row * step, arrival: row as u64, line, metadata });
        }
    }
    rows
}
