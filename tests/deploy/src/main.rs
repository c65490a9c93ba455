//! Regenerates the reference pages. A test fails when they are out of date.

use anyhow::{Context, Result};
use skald_deploy_tests::{references, root};

fn main() -> Result<()> {
    for (page, text) in references()? {
        std::fs::write(root().join(page), text).context(page)?;
    }
    Ok(())
}
