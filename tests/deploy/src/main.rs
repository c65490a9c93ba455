//! Regenerates the reference pages. A test fails when they are out of date.
//!
//! With the argument `released`, it records this tree's names as those of the last release instead. With `outputs`, it runs the examples
//! of the pages that follow, or of all, and renews the outputs that differ.

use anyhow::{Context, Result, bail};
use skald_deploy_tests::{names, pages, read, references, root};

fn main() -> Result<()> {
    let files = match std::env::args().nth(1).as_deref() {
        None => references()?.to_vec(),
        Some("released") => vec![(names::RELEASED, names::all()?.into_iter().map(|name| name + "\n").collect())],
        Some("outputs") => return renew_outputs(std::env::args().skip(2).collect()),
        Some(other) => bail!("the argument is `released` or `outputs`, not `{other}`"),
    };
    for (path, text) in files {
        std::fs::write(root().join(path), text).context(path)?;
    }
    Ok(())
}

fn renew_outputs(named: Vec<String>) -> Result<()> {
    for name in if named.is_empty() { pages::names()? } else { named } {
        let page = pages::with_outputs(&read(&name)?).with_context(|| name.clone())?;
        std::fs::write(root().join(&name), page).context(name)?;
    }
    Ok(())
}
