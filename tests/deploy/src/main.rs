//! Regenerates the reference pages. A test fails when they are out of date.
//!
//! With the argument `released`, it records this tree's names as those of the last release instead.

use anyhow::{Context, Result, bail};
use skald_deploy_tests::{names, references, root};

fn main() -> Result<()> {
    let files = match std::env::args().nth(1).as_deref() {
        None => references()?.to_vec(),
        Some("released") => vec![(names::RELEASED, names::all()?.into_iter().map(|name| name + "\n").collect())],
        Some(other) => bail!("the only argument is `released`, not `{other}`"),
    };
    for (path, text) in files {
        std::fs::write(root().join(path), text).context(path)?;
    }
    Ok(())
}
