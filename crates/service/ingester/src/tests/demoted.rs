//! Reads of streams with a demoted label, from memtables and flush files.

use skald_model::DEMOTED_VALUE;

use super::*;

/// Pushes six rows from the time `from` on, whose pods are `x`, `y` and `secret` in turn.
async fn push_pods(ingester: &Ingester, from: i64) {
    let mut rows = StreamBatchBuilder::with_capacity(0);
    for (time, pod) in (from..from + 6).zip(["x", "y", "secret"].into_iter().cycle()) {
        rows.push(Timestamp(time), b"line", [("pod", pod.as_bytes()), ("trace", b"1")]);
    }
    let batch = rows.finish(&Labels::from_pairs([("app", "a"), ("pod", DEMOTED_VALUE)]), from as u64).unwrap();
    ingester.push(push_of(from as u64 + 1, vec![batch.bytes().clone()])).await.unwrap();
}

#[tokio::test]
async fn rows_streams_and_labels_are_selected_by_demoted_values() {
    let world = World::new(1);
    let ingester = world.start().await;
    push_pods(&ingester, 0).await;
    world.store.reject_next(u64::MAX);
    ingester.freeze().await;
    push_pods(&ingester, 6).await;
    let allowed = selection(r#"{pod!="secret"}"#, 1, 100);

    let request = pb::QueryRows { selection: Some(allowed.clone()), ..all() };
    for (limit, expect) in [(0, &[1, 3, 4, 6, 7, 9, 10][..]), (3, &[7, 9, 10])] {
        let (_, rows) = query(&ingester, pb::QueryRows { limit, backward: true, ..request.clone() }).await.unwrap();
        assert_eq!(rows.iter().map(|row| row.1).collect::<Vec<_>>(), expect);
    }
    let stubs = ingester.query(pb::QueryRows { lines: false, metadata: false, ..request }).await.unwrap();
    let parts: Vec<pb::QueryRowsPart> = stubs.try_collect().await.unwrap();
    assert_eq!(parts[0].has_altered_streams, Some(true));
    assert_eq!(Rows::decode(&parts[1].rows).unwrap().metadata.row(0).collect::<Vec<_>>(), [("pod", &b"y"[..])]);

    let streams = ingester.streams(allowed.clone()).await.unwrap().streams;
    let shown =
        |s: &pb::StreamInfo| format!("{} {} {}", skald_wire::labels_from_bytes(&s.labels).unwrap(), s.rows, s.bytes);
    let expect = [r#"{app="a", pod="x"} 3 15"#, r#"{app="a", pod="y"} 4 20"#];
    assert_eq!(streams.iter().map(shown).collect::<Vec<_>>(), expect);

    let cases = [
        (r#"{pod!="secret"}"#, "pod", "x y"),
        ("{}", "pod", "secret x y"),
        (r#"{pod="x"}"#, "", "app pod"),
        (r#"{pod="z"}"#, "app", ""),
    ];
    for (matchers, name, expect) in cases {
        let labels = Some(pb::LabelsRequest { name: name.into(), seen_from_ns: 0 });
        let response = ingester.streams(pb::Selection { labels, ..selection(matchers, 0, 100) }).await.unwrap();
        assert_eq!(response.labels.join(" "), expect, "{matchers} {name}");
    }
}
