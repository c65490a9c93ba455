use skald_model::{DEMOTED_VALUE, Labels, RowsBuilder, Timestamp};
use xxhash_rust::xxh3::xxh3_64;

use super::*;

/// Stages in which `§` is the number of a user, and whether such requests get a screen.
const STAGES: [(&str, bool); 26] = [
    (r#"| json | user="kim§""#, true),
    (r#"| json | user=~"kim§|lee§""#, true),
    (r#"| json | user=~"(?i)KIM§.*""#, true),
    (r#"| json | id=§"#, true),
    (r#"| json | msg="login", user="kim§""#, true),
    (r#"|= "login" | json | id>10 | user="kim§""#, true),
    (r#"| json | id>10 | __error__="" | user="kim§""#, true),
    (r#"| json | addr=ip("10.0.0.§")"#, true),
    (r#"| json | __error__="" | addr=ip("10.0.0.§")"#, true),
    (r#"| json | __error__!="" or user="kim§""#, true),
    (r#"| json | id>10 and addr=ip("10.0.0.§")"#, false),
    (r#"| json who="users[*]" | who="kim§""#, true),
    (r#"| json | user_extracted="kim§""#, true),
    (r#"| json | label_format who=user | who="kim§""#, true),
    (r#"| json | line_format "<{{.user}}>" |= "<kim§>""#, true),
    (r#"| logfmt | user="kim§""#, true),
    (r#"| drop app | json app="user" | app_extracted="kim§""#, true),
    (r#"| user="kim§""#, true),
    (r#"| pod="p§""#, true),
    (r#"|= "kim§" or "lee§" != "logout""#, true),
    (r#"|~ "(?i)kim§\\b""#, true),
    (r#"|~ "(?i)ÜBER§""#, true),
    (r#"|= ip("10.0.0.§")"#, true),
    (r#"|> "user=kim§ <_>""#, true),
    (r#"| json | user!="kim§""#, false),
    (r#"| json | user="kim§" or id=§"#, false),
];

const LINES: [&str; 10] = [
    r#"{"msg":"login","user":"kim§","id":§,"addr":"10.0.0.§"}"#,
    r#"{"msg":"logout","user":"lee§","id":§.0}"#,
    r#"{"msg":"login","user":"\u006bim§","id":"none"}"#,
    r#"{"user":"KIM§x","user":"kim§"}"#,
    "{\"user\":\"\u{212a}im§\"}",
    r#"{"users":["a","k\u0069m§"]}"#,
    r#"{"user":"kim§","broken"#,
    "user=kim§ msg=login",
    "über§ from 10.0.0.§",
    "",
];

fn dice(seed: u64, sides: usize) -> usize {
    xxh3_64(&seed.to_le_bytes()) as usize % sides
}

fn rows(lines: &[&str]) -> Rows {
    let mut rows = RowsBuilder::new();
    for (stream, (app, pod)) in (0..).zip([("a", DEMOTED_VALUE), ("a", "p11"), ("b", "q")]) {
        let labels = Labels::from_pairs([("app", app), ("pod", pod)]);
        for at in 0..300 {
            let seed = 4 * (stream * 300 + at);
            let user = (10 + dice(seed, 20)).to_string();
            let line = lines[dice(seed + 1, lines.len())].replace('§', &user);
            let (pod, name) = (format!("p{user}"), format!("kim{}", 10 + dice(seed + 2, 20)));
            let metadata = [("pod", pod.as_bytes()), ("user", name.as_bytes())].into_iter().take(dice(seed + 3, 3));
            rows.push(&labels, Timestamp(at as i64), at, line.as_bytes(), metadata);
        }
    }
    rows.finish()
}

/// Requests that differ in their users, selectors, times and arrivals.
fn requests(stages: &str) -> Vec<Deletion> {
    let request = |user: u64| {
        let selector = [r#"{app="a"}"#, r#"{app=~".+"}"#, r#"{pod=~"p1.*"}"#][dice(user, 3)];
        let query = format!("{selector} {}", stages.replace('§', &user.to_string()));
        let deletion = Deletion::new(&query, Timestamp(user as i64), Timestamp(270 + user as i64)).unwrap();
        deletion.arrived_by(user.is_multiple_of(3).then_some(200))
    };
    (10..22).map(request).collect()
}

#[test]
fn requests_mark_together_what_each_marks_alone() {
    let rows = rows(&LINES);
    for mix in STAGES.chunks(1).chain(STAGES.chunks(5)) {
        let compile = || mix.iter().flat_map(|(stages, _)| requests(stages)).collect::<Vec<_>>();
        let (mut alone, mut together) = (compile(), Deletions::from(compile()));
        let [mut expected, mut hidden] = [(); 2].map(|()| vec![false; rows.len()]);
        alone.iter_mut().for_each(|deletion| deletion.mark(&rows, None, &mut expected).unwrap());
        together.mark(&rows, &mut hidden).unwrap();
        assert!(hidden == expected && hidden.contains(&true), "{mix:?}");
        assert!(together.all.iter().map(Deletion::marked).eq(alone.iter().map(Deletion::marked)), "{mix:?}");
    }
}

#[test]
fn a_row_is_tested_by_about_one_of_many_similar_requests() {
    let rows = rows(&LINES[..2]);
    for (stages, has_screen) in STAGES {
        let candidates = Deletions::from(requests(stages)).candidates(&rows);
        let tests: usize = candidates.iter().map(|own| own.as_ref().map_or(rows.len(), Vec::len)).sum();
        // Every request tests the rows that have an array.
        assert_eq!(tests <= rows.len() || stages.contains("[*]"), has_screen, "{stages}: {tests}");
    }
}

#[test]
fn a_costly_stage_fails_its_requests_also_behind_a_screen() {
    let rows = rows(&LINES[..1]).slice(20..24);
    let mut deletions = Deletions::from(requests("| line_format `{{range 200000}}{{end}}` |= `kim§`"));
    let error = deletions.mark(&rows, &mut [false; 4]).unwrap_err();
    assert!(error.to_string().contains("cannot be evaluated") && !deletions.are_reusable(), "{error}");
}
