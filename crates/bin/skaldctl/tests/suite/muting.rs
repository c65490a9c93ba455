//! `rules mute` and `rules unmute`, and mutes in the lists.

use crate::support::Server;

const RULES: &str = r#"{"data":{"groups":[
    {"name":"..","file":"a/b","rules":[{"name":"Errors","state":"firing","health":"ok","alerts":[{"state":"firing"}],
     "mute":{"by":"ann","until":"2024-01-01T00:00:00Z"}}]},
    {"name":"g","file":"web","rules":[{"name":"Errors","state":"inactive"},{"name":"lines","type":"recording"}]}]}}"#;
const MUTED: &str = r#"{"data":{"by":"ann","until":"2024-01-01T00:00:00Z"}}"#;
const SHOWN: &str = "muted by ann until 2024-01-01T00:00:00.000Z";

#[tokio::test]
async fn a_rule_is_found_by_its_name() {
    for (words, response, duration, state) in
        [("mute --for 2h", MUTED, "2h", SHOWN), ("unmute", r#"{"data":null}"#, "0", "not muted")]
    {
        let server = Server::start([(200, RULES), (200, response)]).await;
        let run = server.run(&Vec::from_iter(format!("rules {words} Errors --group ..").split(' ')), b"").await;
        assert_eq!(run.stdout, format!("Errors is {state}\n"), "{run:?}");
        let uri = format!("/loki/api/v1/rules/a%2Fb/-/mute?group=..&alert=Errors&duration={duration}");
        assert_eq!(server.received()[1].uri.replace("%2E", "."), uri);
    }
}

#[tokio::test]
async fn an_unclear_name_mutes_nothing() {
    for (name, reason) in [("Errors", "is a rule of a/b/.., web/g; choose"), ("lines", "no alerting rule")] {
        let server = Server::start([(200, RULES)]).await;
        let run = server.run(&["rules", "mute", name, "--for", "2h"], b"").await;
        assert!(run.code == Some(1) && run.stderr.contains(reason) && server.received().len() == 1, "{run:?}");
    }
}

#[tokio::test]
async fn the_lists_show_a_mute() {
    let server = Server::start([(200, RULES), (200, RULES)]).await;
    assert!(server.run(&["rules", "list"], b"").await.stdout.contains(&format!("firing, {SHOWN}")));
    assert_eq!(server.run(&["rules", "alerts"], b"").await.stderr, format!("1 alert\nErrors is {SHOWN}\n"));
}
