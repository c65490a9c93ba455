//! `rules mute` and `rules unmute`.

use anyhow::{Context, bail, ensure};
use serde::Deserialize;
use serde_json::json;

use super::list::{Mute, groups_with};
use crate::{cli::RulesNameArgs, params::path_segment, session::Session};

#[derive(Deserialize)]
struct Response {
    data: Option<Mute>,
}

/// Mutes the rule for `duration`. A duration of 0 ends its mute.
pub(super) async fn run(session: &Session, args: &RulesNameArgs, duration: &str) -> anyhow::Result<()> {
    let (rule, groups) = (&args.rule, groups_with(session, args).await?);
    let (namespace, group) = match &groups[..] {
        [only] => only,
        [] => bail!("no alerting rule {rule:?} is found; `skaldctl rules list` shows the names"),
        _ => {
            let names = Vec::from_iter(groups.iter().map(|(namespace, group)| format!("{namespace}/{group}")));
            bail!("{rule:?} is a rule of {}; choose one with --namespace and --group", names.join(", "))
        }
    };
    // The HTTP client resolves dots in a path, so the group is a parameter.
    ensure!(namespace != ".", "the namespace . cannot be part of a URL here: use `curl --path-as-is`");
    let path = format!("loki/api/v1/rules/{}/-/mute", path_segment(namespace));
    let params = vec![("group", group.clone()), ("alert", rule.clone()), ("duration", duration.to_owned())];
    let body = session.client.post_with(&path, &params).await?;
    let mute = serde_json::from_str::<Response>(&body).context("cannot parse the server's response to the mute")?.data;
    let state = mute.as_ref().map_or_else(|| "not muted".to_owned(), |mute| mute.describe(&session.zone));
    let record = json!({"namespace": namespace, "group": group, "rule": rule, "mute": mute});
    session.print([record], format!("{rule} is {state}\n"))
}
