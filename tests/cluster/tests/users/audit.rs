//! The audit log against those whom it records.

use anyhow::{Context, Result, ensure};
use reqwest::Method;
use skald_access::TokenHash;

use super::{Skald, answer, until};

#[tokio::test(flavor = "multi_thread")]
async fn neither_the_level_nor_padding_nor_masks_hide_a_request() -> Result<()> {
    let skald = Skald::start(Vec::new(), &[]).await?;
    let admin = skald.as_user("admin", "t");
    let range = "/loki/api/v1/query_range";
    let contrast = "/loki/api/v1/contrast";
    let padding = "x".repeat(200_000);
    let cut = format!("[cut from 200000 bytes, {}] match[]={{app=`series`}}", TokenHash::of(padding.as_bytes()));
    for (path, form, expect) in [
        ("/log_level", "log_level=error".to_owned(), "log_level=error"),
        ("/ring", format!("x={padding}&forget=ingester-7"), "forget=ingester-7"),
        (range, format!("query={}{{app=`spaces`}}", "+".repeat(130_000)), "{app=`spaces`}"),
        (range, "query=%23+a://b:c%0A{app=`masks`}+%23+@".to_owned(), "{app=`masks`}"),
        (range, "query={app=`a`}&since=17m".to_owned(), "since=17m"),
        ("/loki/api/v1/query", "query=vector(1)&end=1&time=1234567".to_owned(), "time=1234567"),
        ("/loki/api/v1/series", format!("query={padding}&match[]={{app=`series`}}"), cut.as_str()),
        ("/loki/api/v1/series", format!("match[]={padding}&match[]={{app=`second`}}"), "match[]={app=`second`}"),
        (contrast, "query={app=`a`}&where=id+in+({app=`inner`}|json)".to_owned(), "where=id in ({app=`inner`}|json)"),
        (contrast, "query={app=`a`}&against=9d&password=unknown-secret".to_owned(), "against=9d"),
        (contrast, format!("query={{app=`a`}}&where={}trimmed=1", "+".repeat(200_000)), "where=trimmed=1"),
    ] {
        let request = admin.request(Method::POST, path, &[])?.body(form);
        answer(request.header("content-type", "application/x-www-form-urlencoded")).await?;
        let logged = until("the request is logged", async || {
            Ok(skald.log().lines().any(|line| line.contains("msg=audit") && line.contains(expect)))
        });
        logged.await.with_context(|| expect.to_owned())?;
    }
    ensure!(!skald.log().contains("unknown-secret"), "an unknown parameter is logged");
    admin.get("/tenants/usage", &[("by", "customer")]).await?;
    until("the usage of all tenants is logged", async || Ok(skald.log().contains("by=customer"))).await
}
