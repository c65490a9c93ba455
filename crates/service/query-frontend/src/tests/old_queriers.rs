//! Queriers that know fields only by their labels.

use skald_wire::pb::survey_task::Question;

use super::*;

/// `| search "é:1"`
const SEARCH: &str = "query={app=%22x%22}|search%22%C3%A9:1%22";

#[tokio::test]
async fn the_result_of_a_querier_that_misreads_a_search_is_never_returned() {
    let world = World::new(Limits::default(), hourly);
    let uri = format!("/loki/api/v1/query_range?{SEARCH}");
    world.scheduler.old_queriers.store(1, Ordering::Relaxed);
    assert_eq!(world.get(&uri, &[]).await.0, 200);
    assert_eq!(*world.scheduler.last_avoided.lock(), ["q0"]);
    world.scheduler.old_queriers.store(usize::MAX, Ordering::Relaxed);
    let (status, body) = world.get(&uri, &[]).await;
    assert!(status == 503 && body.contains("upgraded"), "{status} {body}");
    assert_eq!(world.get(&uri.replace("%C3%A9:1", "e:%C3%A9"), &[]).await.0, 200);
}

#[tokio::test]
async fn a_refused_binding_says_why() {
    let error =
        pb::TaskError { status: 400, message: "syntax error: unexpected IDENTIFIER".into(), ..Default::default() };
    let world = World::new(Limits::default(), move |_| Ok(Outcome::Error(error.clone())));
    world.scheduler.old_queriers.store(usize::MAX, Ordering::Relaxed);
    let (status, body) = world.get("/loki/api/v1/query_range?query={app=%22x%22}|fields+a=%22b%22", &[]).await;
    assert!(status == 503 && body.contains("upgraded"), "{status} {body}");
}

#[tokio::test]
async fn a_contrast_leaves_out_the_fields_that_queriers_name_differently() {
    // The selected lines and the baseline have the same values.
    let world = World::new(Limits::default(), |task| {
        if let Task::Streams(_) = task {
            return Ok(Outcome::Streams(Default::default()));
        }
        let Task::Survey(pb::SurveyTask { query, question: Some(Question::Values(_)), .. }) = task else {
            panic!("{task:?}")
        };
        let (name, lines) = if query.contains("|=") { ("größe", 100) } else { ("gr__e", 1000) };
        let count = |text: &str| pb::TextCount { text: text.into(), lines, missed: 0 };
        let field =
            pb::FieldCounts { present: Some(count(name)), parsers: 1, values: vec![count("9")], ..Default::default() };
        let values = pb::ValueCounts { lines, fields: vec![field], ..Default::default() };
        Ok(Outcome::Survey(pb::SurveyOutcome { values: vec![values], ..Default::default() }))
    });
    let uri = "/loki/api/v1/contrast?query={app=%22x%22}&where=|=%22a%22&since=1m";
    let (_, body) = world.get(uri, &[]).await;
    assert!(body.contains(r#"| fields field_"#) && body.contains("größe") && !body.contains("upgraded"), "{body}");
    world.scheduler.old_queriers.store(usize::MAX, Ordering::Relaxed);
    let (status, body) = world.get(uri, &[]).await;
    assert!(status == 200 && body.contains(r#""values":[]"#) && body.contains("upgraded"), "{status} {body}");
}
