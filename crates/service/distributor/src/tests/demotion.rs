//! Demoted labels through the router.

use prometheus_client::registry::Registry;

use super::{NOW, World, assert_metrics, limits, push, stored_rows, stream_body};

#[tokio::test]
async fn stored_rows_and_rejections() {
    const POD: &str = "demote_labels: {names: [pod]}";
    const META: &str = "demote_labels: {metadata: [pod]}";
    const LEVEL: &str = "demote_labels: {metadata: [detected_level]}, discover_log_levels: true";
    const BOTH: &str = "{b=__demoted__} x a=2 b=1 b_extracted=3";
    const ONLY_POD: &str = "demote_labels: {names: [pod], over_limit: false}";
    const ONE: &str = "max_label_names_per_series: 1";
    const SHORT: &str = "max_label_value_length: 3";
    // (settings, labels, entry, the stored row or part of the error)
    let cases: &[(&[&str], &str, &str, Result<&str, &str>)] = &[
        (&[POD], "a=1 pod=p", "x", Ok("{a=1, pod=__demoted__} x pod=p")),
        (&[META], "a=1", "x|pod=q", Ok("{a=1} x pod=q")),
        (&[META], "a=1", "x", Ok("{a=1} x")),
        (&[META], "pod=p", "x|pod=q", Ok("{pod=p} x pod=q")),
        (&["demote_labels: {names: [b], metadata: [a, b]}"], "b=1", "x|a=2 b=3", Ok(BOTH)),
        (&[LEVEL], "a=1", "ERROR", Ok("{a=1} ERROR detected_level=error")),
        (&[POD], "pod=p", "x|pod=q", Ok("{pod=__demoted__} x pod=p pod_extracted=q")),
        (
            &[POD],
            "pod=p",
            "x|pod=q pod_extracted=r",
            Ok("{pod=__demoted__} x pod=p pod_extracted=r pod_extracted_extracted=q"),
        ),
        (&[], "a=__demoted__", "x|a=forged", Ok("{a=__demoted__} x a=__demoted__ a_extracted=forged")),
        (&[ONE], "app=a b=2 c=3", "x", Ok("{app=a, b=__demoted__, c=__demoted__} x b=2 c=3")),
        (&[ONLY_POD, ONE], "a=1 pod=p", "x", Ok("{a=1, pod=__demoted__} x pod=p")),
        (&[ONLY_POD, ONE], "a=1 b=2 pod=p", "x", Err("max_label_names_per_series")),
        (&[ONE, "enforced_labels: [a, b]"], "a=1 b=2", "x", Err("max_label_names_per_series")),
        (&[ONE, "max_structured_metadata_entries_count: 1"], "a=1 b=2 c=3", "x", Err("3 label names")),
        (&[SHORT], "a=1234", "x", Ok("{a=__demoted__} x a=1234")),
        (&[SHORT], "service_name=1234", "x", Err("max_label_value_length")),
        (&[SHORT, "max_structured_metadata_size: 4B"], "a=1234", "x", Err("max_label_value_length")),
        (
            &[SHORT, "discover_service_name: [app, job]"],
            "app=1234 job=j",
            "x",
            Ok("{app=__demoted__, job=j, service_name=j} x app=1234"),
        ),
        (
            &["demote_labels: {names: [app, level]}, discover_service_name: [app], discover_log_levels: true"],
            "app=a level=WARN",
            "x",
            Ok("{app=__demoted__, level=__demoted__, service_name=a} x app=a detected_level=warn level=WARN"),
        ),
    ];
    for (settings, labels, entry, expect) in cases {
        let (distributor, stored) = World { limits: limits(&settings.join(", ")), ..World::default() }.distributor();
        let (status, text, _) = push(&distributor, stream_body(labels, NOW, &[entry])).await;
        let rows = stored_rows(&distributor, &stored).await;
        match expect {
            Ok(row) => assert!(status == 204 && rows == [*row], "{settings:?} {labels}: {text} {rows:?}"),
            Err(part) => assert!(status == 400 && text.contains(part) && rows.is_empty(), "{labels}: {text} {rows:?}"),
        }
    }
}

#[tokio::test]
async fn a_label_with_many_values_is_demoted_and_retries_stay_in_their_stream() {
    let mut registry = Registry::default();
    let world = World { limits: limits("demote_labels: {max_values: 2}"), ..World::default() };
    let (distributor, stored) = world.distributor_in(&mut registry);
    for (id, timestamp, expect) in [
        (1, NOW, "{env=e, id=1} x"),
        (2, NOW, "{env=e, id=2} x"),
        (3, NOW, "{env=e, id=__demoted__} x id=3"),
        (2, NOW, "{env=e, id=2} x"),
        (3, NOW, "{env=e, id=__demoted__} x id=3"),
        (2, NOW + 1, "{env=e, id=__demoted__} x id=2"),
    ] {
        assert_eq!(push(&distributor, stream_body(&format!("env=e id={id}"), timestamp, &["x"])).await.0, 204);
        assert_eq!(stored_rows(&distributor, &stored).await, [expect]);
    }
    assert_metrics(&registry, &[r#"skald_distributor_demoted_lines_total{tenant="t"} 3"#]);
}
