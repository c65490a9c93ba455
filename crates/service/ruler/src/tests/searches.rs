//! What the web UI needs: saved searches, its alerts and test messages, through the router.

use super::*;

/// A search in version 1 of its format.
const STORED: &str = r#"{"name":"Zü/1","query":"{app=\"shop\"}"}"#;

/// A search with a layout.
const STORED_TABLE: &str = r#"{"name":"Zü/2","query":"{a=`b`}","layout":{"columns":"path,status","order":"oldest"}}"#;

const AS_JSON: &str =
    r#"{"searches":[{"name":"..","interval":"30s","rules":[{"alert":"A","expr":"vector(0)","for":"1h"}]}]}"#;

#[tokio::test]
async fn statuses_and_bodies() {
    let (folder, store) = (tempfile::tempdir().unwrap(), Arc::new(MemoryStore::new()));
    for (key, body) in
        [("t/Z=c3=bc=2f1", STORED), ("t/Z=c3=bc=2f2", STORED_TABLE), ("t/broken", "{"), ("t2/other", STORED)]
    {
        store.put(&format!("saved-searches/{key}"), body.into()).await.unwrap();
    }
    let url = Arc::new(World::default()).serve().await;
    let ruler = ruler(&url, config(&url), &folder, store, Limits::default()).await;
    for (method, path, body, status, part) in [
        (Method::GET, "searches", "", 200, r#""layout":{"columns":"path,status","order":"oldest"}"#),
        (Method::DELETE, "searches/Z%C3%BC%2F2", "", 204, ""),
        (Method::POST, "searches/a?view=patterns&split=&other=1", "{a=`b`}", 204, ""),
        (Method::GET, "searches", "", 200, r#""layout":{"view":"patterns"}"#),
        (Method::POST, "searches/a", "{a=`b`}", 204, ""),
        (Method::GET, "searches", "", 200, &*format!(r#"[{{"name":"a","query":"{{a=`b`}}"}},{STORED}]"#)),
        (Method::POST, "searches/a?from=now-7d&to=now", "{a=`b`}", 204, ""),
        (Method::GET, "searches", "", 200, r#""range":{"from":"now-7d","to":"now"}"#),
        (Method::POST, "searches/a?from=now-7d", "{a=`b`}", 400, "a time range needs"),
        (Method::POST, "searches/a", "{a=", 400, "parse error"),
        (Method::POST, "searches/a", "vector(1)", 400, "only a query for lines"),
        (Method::POST, "searches/a", &format!("{{a=`{}`}}", "b".repeat(20_000)), 400, "at most 16384 bytes"),
        (Method::POST, "searches/a%0A", "{a=`b`}", 400, "in one line"),
        (Method::DELETE, "searches/Z%C3%BC%2F1", "", 204, ""),
        (Method::DELETE, "searches/Z%C3%BC%2F1", "", 404, "no search"),
        (
            Method::POST,
            "rules/searches",
            "{name: '..', interval: 30s, rules: [{alert: A, expr: vector(0), for: 1h}]}",
            202,
            "",
        ),
        (Method::GET, "rules/searches?format=json", "", 200, AS_JSON),
        (Method::DELETE, "rules/searches/-?group=..", "", 202, ""),
        (Method::GET, "rules/searches?format=json", "", 404, "no rule groups"),
        (Method::GET, "alerts/test", "", 200, "true"),
        (Method::POST, "alerts/test", "", 202, r#""result":"accepted""#),
        (Method::POST, "alerts/test", "", 429, "every 30s"),
    ] {
        let (got, text) = call(&ruler, method, &format!("/loki/api/v1/{path}"), body).await;
        assert!(got == status && text.contains(part), "{path}: {got} {text}");
    }
}
