//! Live tails through the query frontend, which proxies them to a querier.

use anyhow::{Result, ensure};
use skald_testkit::{Line, load::now};

use crate::cluster;

/// Stored and newly pushed lines each arrive once, although three ingesters have them. Lines of other streams do not
/// arrive.
#[tokio::test(flavor = "multi_thread")]
async fn a_tail_through_the_frontend_gets_every_line_once() -> Result<()> {
    let cluster = cluster().await;
    let client = cluster.client("t")?;
    let start = now();
    let push = async |from: i64, to: i64| -> Result<Vec<Line>> {
        let lines: Vec<_> = (from..to).map(|n| Line { timestamp: now() + n, text: format!("n={n}") }).collect();
        ensure!(client.push(&[("app", "tail")], &lines, 20).await?, "not acknowledged");
        ensure!(client.push(&[("app", "other")], &lines, 20).await?, "not acknowledged");
        Ok(lines)
    };
    let mut pushed = push(0, 50).await?;
    let mut tail = client.tail(r#"{app="tail"} |= "n=""#, start).await?;
    let mut got = Vec::new();
    for wave in 1..=3 {
        while got.len() < pushed.len() {
            got.extend(tail.next().await?);
        }
        got.sort();
        ensure!(got == pushed, "before wave {wave}: {} lines of {}, or others", got.len(), pushed.len());
        pushed.extend(push(wave * 50, wave * 50 + 50).await?);
    }
    Ok(())
}
