//! No line is lost, and none is stored twice.

use std::{collections::BTreeSet, fs, io::Write, ops::Range};

use super::{Folder, tar_of, zip_of};

fn lines(seconds: Range<u32>, text: &str) -> String {
    seconds.map(|second| format!("2026-01-31 10:{:02}:{:02} {text}\n", second / 60, second % 60)).collect()
}

#[test]
fn a_rotated_file_is_stored_once() {
    let names = "shop.log.1 shop.log.1.zst shop.log.zst shop.log.1.zip shop.1.log shop-1.log shop_1.log.zst shop1.log shop.log.old \
                 shop.bak shop.log-1769853600 shop20260131.log shop__2026-01-31_00-00-00.log shop-2026-01-31.log.1 old/shop.log.1 \
                 archive/2026/shop.log 2026-01/shop-01-31-2026-1.log 2026-01-31-shop.log shop.log.1.log \
                 shop.log.2026-01-31T10:00:00+01:00 shop-20260131T100000Z.log shop.log.31Jan2026 shop.log.2026-W05";
    for name in names.split(' ') {
        let folder = Folder::of(&[("shop.log", lines(0..10, "up"))]);
        let mut stored = folder.read("").stored;
        let grown = lines(0..20, "up").into_bytes();
        match name.rsplit('.').next() {
            Some("zst") => folder.write(name, zstd::encode_all(&*grown, 1).unwrap()),
            Some("zip") => folder.write(name, zip_of("shop.log.1", &grown)),
            _ => folder.write(name, grown),
        }
        // Some writers use the old file a little longer.
        for current in [String::new(), lines(18..30, "new")] {
            folder.write("shop.log", current);
            stored.extend(folder.read(name).stored.into_iter().chain(folder.read("").stored));
        }
        assert_eq!(stored.len(), 32, "{name}");
    }
}

#[test]
fn files_written_side_by_side_lose_no_line() {
    for names in [
        ["app-10.0.0.1", "app-10.0.0.2", "app-10.0.0.3"],
        ["app.log", "app.log.1", "app.log.2"],
        ["app.log", "app-1.log", "old/app.log.1"],
        ["app.log.1", "app.log.1.gz", "app.log.2"],
        ["app.log.0", "app.log.1", "app.log.2"],
        ["app-20260131-1.log", "app-20260131-2.log", "app-20260131-3.log"],
    ] {
        for step in [0, 1, 17, 19, 20] {
            let text = |n: u32| {
                lines(n * step..n * step + 20, "healthy") + &lines(n * step + 19..n * step + 20, &n.to_string())
            };
            let files = Vec::from_iter(names.into_iter().zip((0..3).rev().map(text)));
            let folder = Folder::of(&files);
            let alone: BTreeSet<_> = names.iter().flat_map(|name| folder.read(name).stored).collect();
            assert_eq!((alone.len(), alone), (63, folder.read("").stored), "{names:?} {step}");
            let members = Vec::from_iter(files.iter().map(|(name, text)| (*name, text.as_bytes())));
            assert_eq!(Folder::of(&[("a.tar", tar_of(&members))]).read("").stored.len(), 63, "{names:?} {step}");
        }
    }
}

#[test]
fn copies_are_stored_once() {
    let (old, current) = (lines(0..10, "up"), lines(10..20, "up"));
    let folder = Folder::of(&[("a.log.1", &old), ("a.log.bak", &lines(10..15, "up")), ("a.log", &current)]);
    folder.write("a.log.1.zst", zstd::encode_all(old.as_bytes(), 1).unwrap());
    assert_eq!(folder.read("").stored.len(), 20);
}

#[test]
fn a_half_written_record_waits_for_the_next_push() {
    let text = "2026-01-31 10:00:00 결제\n2026-01-31 10:00:01 failed\n\tat a\n2026-01-31 10:00:02 paid 12500\n";
    // Within a character, a timestamp, a stack trace and a number.
    for (cut, sent) in [(22, 0), (33, 1), (57, 1), (text.len() - 4, 2)] {
        let folder = Folder::of(&[("a.log", "")]);
        let mut writer = fs::File::create(folder.0.path().join("a.log")).unwrap();
        writer.write_all(&text.as_bytes()[..cut]).unwrap();
        let early = folder.read("").stored;
        writer.write_all(&text.as_bytes()[cut..]).unwrap();
        let late = folder.read("").stored;
        assert!(early.len() == sent && late.len() == 3 && early.is_subset(&late), "{cut}: {early:?}");
    }
    assert_eq!(Folder::of(&[("a.log", text.trim_end())]).read("").stored.len(), 3);
}

#[test]
fn files_of_one_instant_lose_no_line() {
    let job = |n: usize, lines: usize| (format!("job-20260131-{n}.log"), format!("job {n}\n{}", "ok\n".repeat(lines)));
    let read = |jobs: Vec<(String, String)>| {
        Folder::of(&Vec::from_iter(jobs.iter().map(|(name, text)| (name.as_str(), text)))).read("")
    };
    // So many are kept apart without a comparison.
    let many = read((0..100).map(|n| job(n, 0)).collect());
    assert_eq!(BTreeSet::from_iter(many.stored.iter().map(|(stream, ..)| stream)).len(), 100);

    // The two with the nearest timestamps share a stream only until their equal lines would meet.
    let mut starts = Vec::from_iter(many.entries.iter().enumerate().map(|(n, (_, entry))| (entry.timestamp, n)));
    starts.sort_unstable();
    let pair = starts.windows(2).min_by_key(|pair| pair[1].0 - pair[0].0).unwrap();
    let distance = usize::try_from(pair[1].0 - pair[0].0).unwrap();
    for (lines, streams) in [(distance, 1), (distance + 1, 2)] {
        let stored = read(pair.iter().map(|(_, n)| job(*n, lines)).collect()).stored;
        assert_eq!(stored.len(), 2 * (lines + 1));
        assert_eq!(BTreeSet::from_iter(stored.iter().map(|(stream, ..)| stream)).len(), streams);
    }
}
