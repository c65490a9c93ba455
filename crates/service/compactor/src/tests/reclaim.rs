//! A filesystem store on a disk that fills up.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use futures::executor::block_on;
use prometheus_client::registry::Registry;
use skald_blob::BlobStore;
use skald_catalog::{GRACE, keys::RESERVE_KEY};
use skald_limits::{ByteSize, Period, StreamRetention};
use skald_retention::RETENTION_DELAY;
use skald_ring::PROTOCOL;

use super::{
    cluster::Line,
    digits,
    pending::begin_delays,
    sharing::{metric, rings},
    site::{Harm, Site},
    sizes::days_ago,
};
use crate::DiskSpace;

const DAYS: i64 = 20;
const ROWS_PER_DAY: i64 = 200;

/// A site whose objects share a disk with other files.
struct Mounted {
    site: Site,
    others: Arc<AtomicU64>,
    size_bytes: u64,
}

fn day(days: i64) -> Vec<Line> {
    let line = |row| ("t", "x", days_ago(days) + row, 1, digits((days * ROWS_PER_DAY + row) as u64));
    (0..ROWS_PER_DAY).map(line).collect()
}

fn object_bytes(catalog: &skald_catalog::Catalog) -> u64 {
    // Roots are left out: unlike real ones, they are not small beside these objects.
    let objects = ["seg/", "log/", "cluster/"].map(|prefix| block_on(catalog.list_all(prefix)).unwrap());
    objects.iter().flatten().map(|meta| meta.size).sum()
}

impl Mounted {
    /// One flushed object for each of the `days`, which fill `percent` of the disk.
    async fn new(days: impl IntoIterator<Item = i64>, percent: u64, limit: u32) -> Self {
        let mut site = Site::new();
        site.cluster.config.disk_percent = limit;
        for (seq, days) in (1..).zip(days) {
            site.cluster.flush("a", seq, &day(days)).await;
        }
        let catalog = site.cluster.catalog.clone();
        let size_bytes = object_bytes(&catalog) * 100 / percent;
        let others = Arc::new(AtomicU64::new(0));
        let other_bytes = others.clone();
        site.cluster.measure_disk = Some(Arc::new(move || {
            let used_bytes = object_bytes(&catalog) + other_bytes.load(Relaxed);
            assert!(used_bytes <= size_bytes, "a job has overfilled the disk");
            Some(DiskSpace { used_bytes, size_bytes })
        }));
        Self { site, others, size_bytes }
    }

    fn percent(&self) -> u64 {
        (object_bytes(&self.site.cluster.catalog) + self.others.load(Relaxed)) * 100 / self.size_bytes
    }

    fn fill_up(&self) {
        self.others.store(self.size_bytes - object_bytes(&self.site.cluster.catalog), Relaxed);
    }

    /// The number of days that stay. Panics unless they are the newest, and no loss is recorded.
    async fn days_kept(&self) -> i64 {
        let rows = self.site.rows().await;
        let all = (1..=DAYS).rev().flat_map(day).map(|line| format!("t x {} {}", line.2, line.4));
        assert!(all.collect::<Vec<_>>().ends_with(&rows));
        assert_eq!(self.site.states().await, []);
        assert!(self.site.verify().await.losses.is_empty());
        rows.len() as i64 / ROWS_PER_DAY
    }
}

#[tokio::test]
async fn a_disk_that_fills_before_the_first_fold_gives_up_its_oldest_rows() {
    // Folds take the log in order and write more than they read, so its oldest rows may be out of their reach.
    for (is_newest_first, kept_min) in [(false, 15), (true, 12)] {
        let days = (1..=DAYS).map(|days| if is_newest_first { days } else { DAYS + 1 - days });
        let disk = Mounted::new(days, 91, 80).await;
        disk.site.round().await;
        assert!(disk.percent() <= 80, "{}", disk.percent());
        let kept = disk.days_kept().await;
        assert!((kept_min..DAYS).contains(&kept), "{kept}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_leader_frees_the_disk_unasked_within_a_second() {
    let disk = Mounted::new((1..=DAYS).rev(), 86, 80).await;
    disk.site.cluster.rings.send_replace(Arc::new(rings(&[PROTOCOL])));
    disk.site.cluster.start("m0", true, &mut Default::default());
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert!(disk.percent() <= 82, "{}", disk.percent());
}

#[tokio::test]
async fn garbage_and_copies_go_before_any_row() {
    let disk = Mounted::new((1..=DAYS).rev().chain(1..=DAYS / 2), 84, 80).await;
    disk.site.store.put("seg/0/20270115/ORPHAN", vec![0; 1000].into()).await.unwrap();
    disk.site.round().await;
    assert!(disk.percent() <= 80, "{}", disk.percent());
    assert!(disk.site.store.head("seg/0/20270115/ORPHAN").await.is_err());
    disk.site.round().await;
    assert_eq!(disk.days_kept().await, DAYS);
}

#[tokio::test]
async fn without_a_limit_only_a_shorter_period_frees_rows() {
    let disk = Mounted::new((1..=DAYS).rev(), 91, 0).await;
    let compactor = disk.site.cluster.compactor();
    // There is no room for all folds at once, so some may fail.
    let _ = compactor.run_now().await;
    assert!(disk.percent() > 85);
    disk.site.cluster.limits.lock().retention_period = Period(Duration::from_hours(5 * 24 + 1));
    compactor.run_now().await.unwrap();
    assert!(disk.percent() <= 85, "{}", disk.percent());
    assert_eq!(disk.days_kept().await, 5);
}

#[tokio::test]
async fn a_pending_period_gives_up_only_the_oldest_rows_that_the_disk_needs() {
    // limit, app with a longer period, percent filled | percent afterwards
    for (limit, app, filled, expect) in [
        (0, None, 84, 84..=84),
        (0, None, 91, 80..=85),
        (0, Some("y"), 91, 80..=85),
        (0, Some("x"), 91, 91..=91),
        (80, None, 84, 84..=84),
        (80, None, 91, 80..=85),
    ] {
        let mut disk = Mounted::new((1..=DAYS).rev(), 25, limit).await;
        disk.site.settle().await;
        begin_delays(&mut disk.site).await;
        let rule =
            |app| StreamRetention { selector: format!("{{app=\"{app}\"}}"), priority: 1, period: Period::days(99) };
        disk.site.cluster.limits.lock().retention_stream = app.into_iter().map(rule).collect();
        disk.site.cluster.limits.lock().retention_period = Period::minutes(3);
        let used_bytes = disk.size_bytes * (filled * 10 + 5) / 1000;
        disk.others.store(used_bytes - object_bytes(&disk.site.cluster.catalog), Relaxed);
        disk.site.round().await;
        let case = format!("{limit} {app:?} {filled}: {}", disk.percent());
        assert!(expect.contains(&disk.percent()), "{case}");
        assert_eq!(disk.days_kept().await == DAYS, expect.contains(&filled), "{case}");
    }
}

#[tokio::test]
async fn a_pending_period_or_limit_frees_a_disk_before_the_first_fold() {
    for (limit, period) in [(0, Period::minutes(3)), (0, Period::days(2)), (8, Period::ZERO)] {
        let mut disk = Mounted::new((1..=DAYS).rev(), 97, limit).await;
        disk.site.cluster.config.retention_delay = RETENTION_DELAY;
        disk.site.cluster.limits.lock().retention_period = period;
        disk.site.round().await;
        assert!(disk.percent() <= 85, "{limit} {period}: {}", disk.percent());
        let kept = disk.days_kept().await;
        assert!((15..DAYS).contains(&kept), "{limit} {period}: {kept}");
    }
}

#[tokio::test]
async fn a_pending_size_or_limit_hides_rows_and_removes_only_what_a_full_disk_needs() {
    // limit of the disk, size of the tenant, percent filled | days that stay
    for case @ (limit, size, filled, kept_min) in
        [(40, 0, 84, DAYS), (0, 1, 84, DAYS), (40, 0, 91, 14), (0, 1, 91, 14), (80, 1, 91, 14)]
    {
        let mut disk = Mounted::new((1..=DAYS).rev(), 40, if size > 0 { limit } else { 0 }).await;
        disk.site.settle().await;
        begin_delays(&mut disk.site).await;
        disk.site.cluster.config.disk_percent = limit;
        disk.site.cluster.limits.lock().retention_size = ByteSize(size);
        disk.site.round().await;
        assert!(!disk.site.cluster.content().await.root().pending_cutoffs.is_empty(), "{case:?}");
        let used_bytes = disk.size_bytes * (filled * 10 + 5) / 1000;
        disk.others.store(used_bytes - object_bytes(&disk.site.cluster.catalog), Relaxed);
        disk.site.round().await;
        assert!(disk.percent() <= 85, "{case:?}: {}", disk.percent());
        assert!(disk.days_kept().await >= kept_min, "{case:?}: {}", disk.days_kept().await);
    }
}

#[tokio::test]
async fn a_full_disk_gives_up_waiting_rows_before_older_visible_ones() {
    // The audit stream shares the sections of the other, or has older ones of its own.
    for audit_days in [1..=DAYS, DAYS + 1..=DAYS + 2] {
        let mut disk = Mounted::new((1..=DAYS).rev(), 25, 80).await;
        let lines = Vec::from_iter(audit_days.clone().map(|days| ("t", "audit", days_ago(days), 1, "a".to_owned())));
        disk.site.cluster.flush("b", 1, &lines).await;
        disk.site.settle().await;
        disk.site.settle().await;
        begin_delays(&mut disk.site).await;
        let rule = StreamRetention { selector: r#"{app="x"}"#.to_owned(), priority: 1, period: Period::days(2) };
        disk.site.cluster.limits.lock().retention_stream = vec![rule];
        disk.others.store(disk.size_bytes * 91 / 100 - object_bytes(&disk.site.cluster.catalog), Relaxed);
        disk.site.round().await;
        let rows = disk.site.rows().await;
        assert!(disk.percent() <= 85, "{audit_days:?}: {}", disk.percent());
        assert_eq!(rows.iter().filter(|row| row.starts_with("t audit")).count(), lines.len(), "{audit_days:?}");
        assert!(rows.len() as i64 > 10 * ROWS_PER_DAY, "{audit_days:?}: {}", rows.len());
    }
}

#[tokio::test]
async fn the_reserve_makes_room_when_other_files_fill_the_disk() {
    let disk = Mounted::new((1..=DAYS).rev(), 40, 80).await;
    disk.site.settle().await;
    disk.site.store.head(RESERVE_KEY).await.unwrap();
    disk.fill_up();
    disk.site.round().await;
    assert!(disk.percent() <= 82, "{}", disk.percent());
    assert!((5..DAYS).contains(&disk.days_kept().await));
    disk.site.store.head(RESERVE_KEY).await.unwrap();
}

#[tokio::test]
async fn no_unexpired_row_goes_while_other_files_alone_reach_the_limit() {
    // limit, period, whether the rows are folded, percent of other files | days that stay
    for case @ (limit, period, is_folded, others, expect) in [
        (80, Period::ZERO, true, 81, DAYS),
        (80, Period::ZERO, true, 90, DAYS),
        (80, Period::ZERO, false, 90, DAYS),
        (80, Period::minutes(3), true, 81, DAYS),
        (0, Period::minutes(3), true, 86, DAYS),
        (80, Period::hours(5 * 24 + 12), true, 81, 5),
    ] {
        let mut disk = Mounted::new((1..=DAYS).rev(), 5, limit).await;
        if is_folded {
            disk.site.settle().await;
        }
        if period == Period::minutes(3) {
            begin_delays(&mut disk.site).await;
        }
        disk.site.cluster.limits.lock().retention_period = period;
        let mut registry = Registry::default();
        let compactor = disk.site.cluster.start("c", true, &mut registry);
        let free_bytes = disk.size_bytes - object_bytes(&disk.site.cluster.catalog);
        for (other_bytes, is_suspended) in [(free_bytes.min(disk.size_bytes * others / 100), limit > 0), (0, false)] {
            disk.others.store(other_bytes, Relaxed);
            let round = compactor.run_now().await;
            assert!(round.is_ok() || (other_bytes > 0 && !is_folded), "{case:?}: {round:?}");
            assert_eq!(metric(&registry, "store_disk_limit_suspended") == 1, is_suspended, "{case:?}");
        }
        assert!(disk.site.cluster.content().await.root().cutoffs.is_empty(), "{case:?}");
        assert_eq!(disk.days_kept().await, expect, "{case:?}");
    }
}

#[tokio::test]
async fn a_file_that_grows_displaces_no_row() {
    let disk = Mounted::new((1..=DAYS).rev(), 40, 80).await;
    disk.site.settle().await;
    let mut registry = Registry::default();
    let compactor = disk.site.cluster.start("c", true, &mut registry);
    for percent in (0..=55).step_by(5).chain([0]) {
        disk.others.store(disk.size_bytes * percent / 100, Relaxed);
        compactor.run_now().await.unwrap();
        if !(79..=80).contains(&disk.percent()) {
            assert_eq!(metric(&registry, "store_disk_limit_suspended") == 1, disk.percent() > 80, "{percent}");
        }
    }
    assert_eq!(disk.days_kept().await, DAYS);
}

#[tokio::test]
async fn an_object_without_room_for_its_fold_stays_if_other_files_fill_the_disk() {
    let disk = Mounted::new((1..=DAYS).rev(), 5, 80).await;
    disk.fill_up();
    // Enough for a commit, but not for the rows of a day.
    disk.others.fetch_sub(disk.size_bytes / 500, Relaxed);
    assert!(disk.site.cluster.compactor().run_now().await.is_err_and(|error| error.is_full()));
    disk.others.store(0, Relaxed);
    disk.site.round().await;
    assert_eq!(disk.days_kept().await, DAYS);
}

#[tokio::test]
async fn inputs_stay_while_their_output_is_damaged() {
    let disk = Mounted::new([1], 40, 80).await;
    let mut site = disk.site;
    let measure = site.cluster.measure_disk.take();
    site.round().await;
    let rows = site.rows().await;
    site.harm(&site.keys("seg/").await[0], Harm::Flip).await;
    site.cluster.measure_disk = measure;
    disk.others.store(disk.size_bytes / 20, Relaxed);
    let compactor = site.cluster.compactor();
    // Healing finds no room for the new copy yet.
    for _ in 0..30 {
        compactor.run_now().await.unwrap_err();
    }
    assert_eq!(site.keys("log/").await.len(), 1);
    site.cluster.measure_disk = None;
    let compactor = site.round().await;
    site.pass(GRACE);
    // The first round scrubs, and the second heals.
    compactor.run_now().await.unwrap();
    compactor.run_now().await.unwrap();
    assert_eq!(site.rows().await, rows);
}
