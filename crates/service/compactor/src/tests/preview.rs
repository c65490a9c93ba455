//! The preview of retention.

use skald_blob::BlobStore;
use skald_effort::Random;
use skald_limits::{Limits, Period};
use skald_model::{DEMOTED_VALUE, Labels, Rows, RowsBuilder, TenantId, Timestamp};
use skald_retention::{Retention, Visible};
use skald_segment::SectionKey;

use super::{
    demoted::{DAY, limits},
    site::Site,
    sizes::{days_ago, preview, preview_with},
};

const SELECTORS: [&str; 7] = [
    r#"{app="a"}"#,
    r#"{detected_level="error"}"#,
    r#"{detected_level=~"debug|info"}"#,
    r#"{app=~"a|b", detected_level!="error"}"#,
    r#"{pod="1"}"#,
    r#"{app="b", pod!="2"}"#,
    r#"{team="x"}"#,
];

fn random_limits(random: &mut Random) -> Limits {
    let rules: Vec<_> = (0..random.below(4)).map(|_| (random.one_of(&SELECTORS), 1 + random.below(7))).collect();
    let mut limits = limits(random.one_of(&[0, 3, 5]), &rules);
    limits.retention_stream.iter_mut().for_each(|rule| rule.priority = random.one_of(&[0, 1]));
    limits.demote_labels.metadata.extend(random.one_of(&[None, Some("pod")]).map(str::to_owned));
    limits
}

/// Returns a section for each of the last six days, with a row every half hour.
fn random_sections(random: &mut Random) -> Vec<(SectionKey, Rows)> {
    let mut sections = Vec::new();
    for days in (1..=6).rev() {
        let window_start = Timestamp(days_ago(days) / DAY * DAY);
        let mut rows = RowsBuilder::new();
        for number in 0..48 {
            let pod = random.one_of(&["", "", "1", DEMOTED_VALUE]);
            let labels = Labels::from_pairs([("app", random.one_of(&["a", "b"])), ("pod", pod)]);
            let metadata = [
                ("detected_level", random.one_of(&["", "debug", "info", "error"])),
                ("pod", random.one_of(&["", "1", "2"])),
                ("team", random.one_of(&["", "", "x"])),
            ];
            let time = window_start.saturating_add(number * DAY / 48);
            rows.push(&labels, time, 1, b"line", metadata.map(|(name, value)| (name, value.as_bytes())));
        }
        let tenant = TenantId::new("t").unwrap();
        sections.push((SectionKey { shard: 0, tenant, window_start, window_len: DAY as u64 }, rows.finish()));
    }
    sections
}

/// Returns those of `rows` that a query shows at `now`.
fn shown(rows: &[Rows], limits: &Limits, now: i64) -> Vec<Rows> {
    let mut visible = Visible::new(Retention::new(limits).unwrap(), Timestamp(now), Vec::new());
    rows.iter().map(|rows| visible.keep(rows.clone()).unwrap()).collect()
}

/// Returns those of `rows` that are in the bucket. Their timestamps must be distinct.
async fn still_stored(site: &Site, rows: &[Rows]) -> Vec<Rows> {
    let times: Vec<i64> = site.rows().await.iter().map(|row| row.split(' ').nth(2).unwrap().parse().unwrap()).collect();
    let stored = |rows: &Rows| {
        rows.gather(&Vec::from_iter(
            (0..rows.len() as u32).filter(|&row| times.contains(&rows.timestamps[row as usize])),
        ))
    };
    rows.iter().map(stored).collect()
}

#[tokio::test]
async fn the_lines_that_go_are_those_that_queries_hide() {
    let (mut random, mut divided) = (Random::mmix(1), 0);
    for _ in 0..12 {
        // This round removes some expired rows, and gives each section a class under these rules.
        let (site, folded_under, sections) = (Site::new(), random_limits(&mut random), random_sections(&mut random));
        let pushed: Vec<Rows> = sections.iter().map(|(_, rows)| rows.clone()).collect();
        *site.cluster.limits.lock() = folded_under.clone();
        site.cluster.flush_rows("a", 1, sections).await;
        let compactor = site.round().await;
        let stored = still_stored(&site, &pushed).await;
        let count = |rows: &[Rows]| rows.iter().map(Rows::len).sum::<usize>() as u64;
        let [before, after] = [&pushed, &stored].map(|rows| count(&shown(rows, &folded_under, days_ago(0))));
        assert_eq!(before, after, "only expired rows are removed");

        for round in 0..8 {
            let limits = if round < 3 { folded_under.clone() } else { random_limits(&mut random) };
            let at = days_ago(0) + random.one_of(&[0, DAY / 4, DAY, 2 * DAY + DAY / 2]);
            let stays = shown(&stored, &limits, at);
            let oldest = stays.iter().filter_map(Rows::time_range).map(|(first, _)| first.0 / 1_000_000_000).min();
            let case =
                format!("{at} {} {:?} {:?}", limits.retention_period, limits.retention_stream, limits.demote_labels);
            *site.cluster.limits.lock() = limits;
            let tenant = preview_with(&compactor, &format!("at={}", at / 1_000_000_000)).await["tenants"][0].take();
            let lines = ["goes", "stays"].map(|part| tenant[part]["lines"].as_u64().unwrap_or(0));
            assert_eq!(lines, [count(&stored) - count(&stays), count(&stays)], "{case}");
            assert_eq!(tenant["oldest"].as_i64(), oldest, "{case}");
            divided += usize::from(!lines.contains(&0));
        }
    }
    assert!(divided > 48, "{divided}");
}

#[tokio::test]
async fn only_a_rule_that_tests_rows_reads_pages_and_damage_is_reported() {
    let mut site = Site::new();
    site.write([days_ago(5), days_ago(5) + 1]).await;
    let compactor = site.round().await;
    let entry = site.cluster.content().await.entries().next().unwrap().clone();
    let mut object = site.store.get(&entry.object).await.unwrap().to_vec();
    object[entry.section.data.start as usize..entry.section.data.end as usize].fill(0xff);
    site.store.put(&entry.object, object.into()).await.unwrap();
    // limits | lines that go, whether the damaged page is read
    for (limits, goes, is_read) in [
        (limits(30, &[(r#"{app="x"}"#, 2)]), 2, false),
        (limits(30, &[(r#"{pod="x"}"#, 2)]), 0, false),
        (Limits { retention_period: Period::minutes(3), ..Limits::default() }, 2, false),
        (limits(30, &[(r#"{detected_level="info"}"#, 2)]), 0, true),
    ] {
        *site.cluster.limits.lock() = limits;
        let preview = preview(&compactor).await;
        assert_eq!(preview["tenants"][0]["goes"]["lines"], goes, "{preview}");
        assert_eq!(preview["warning"].to_string().contains("2 lines cannot be read"), is_read, "{preview}");
    }
}
