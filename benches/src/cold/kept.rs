//! A copy of the benchmark's bucket in a folder, so that later runs need not push and merge again.
//!
//! Each object is a file named by its position in `bucket.json`, which is written last.

use std::{fs, path::Path};

use anyhow::{Context, Result};
use serde_json::{Value, json};
use skald_testkit::s3::S3Handle;

use crate::process::BUCKET;

const MANIFEST: &str = "bucket.json";

/// The lines in a bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Pushed {
    pub(super) megabytes: u64,
    pub(super) hours: i64,
    /// Their end in seconds since the epoch.
    pub(super) end: i64,
}

/// Copies `bucket` to `folder`.
pub(super) fn save(folder: &Path, bucket: &S3Handle, pushed: Pushed) -> Result<()> {
    let keys: Vec<String> = bucket.objects(BUCKET).into_iter().map(|(key, _)| key).collect();
    for (number, key) in keys.iter().enumerate() {
        let body = bucket.object(BUCKET, key).with_context(|| format!("{key} was deleted meanwhile"))?;
        fs::write(folder.join(format!("{number}.object")), body)?;
    }
    let manifest = json!({"megabytes": pushed.megabytes, "hours": pushed.hours, "end": pushed.end, "keys": keys});
    Ok(fs::write(folder.join(MANIFEST), manifest.to_string())?)
}

/// Fills `bucket` from `folder`, which is created if it is missing. Returns `None` if it has no copy.
pub(super) fn load(folder: &Path, bucket: &S3Handle) -> Result<Option<Pushed>> {
    fs::create_dir_all(folder)?;
    if !folder.join(MANIFEST).exists() {
        return Ok(None);
    }
    let manifest: Value = serde_json::from_slice(&fs::read(folder.join(MANIFEST))?).context(MANIFEST)?;
    let (pushed, keys) = parse(&manifest).with_context(|| format!("{MANIFEST} is not that of this benchmark"))?;
    for (number, key) in keys.into_iter().enumerate() {
        let name = format!("{number}.object");
        let body = fs::read(folder.join(&name)).context(name)?;
        bucket.put_object(BUCKET, key, body.into())?;
    }
    Ok(Some(pushed))
}

fn parse(manifest: &Value) -> Option<(Pushed, Vec<&str>)> {
    let pushed = Pushed {
        megabytes: manifest["megabytes"].as_u64()?,
        hours: manifest["hours"].as_i64()?,
        end: manifest["end"].as_i64()?,
    };
    Some((pushed, manifest["keys"].as_array()?.iter().map(Value::as_str).collect::<Option<_>>()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kept_bucket_comes_back() {
        let folder = tempfile::tempdir().unwrap();
        let (first, second) = (S3Handle::default(), S3Handle::default());
        assert_eq!(load(folder.path(), &first).unwrap(), None);
        for key in ["a", "a/b"] {
            first.put_object(BUCKET, key, key.into()).unwrap();
        }
        let pushed = Pushed { megabytes: 3, hours: 2, end: 1000 };
        save(folder.path(), &first, pushed).unwrap();
        assert_eq!(load(folder.path(), &second).unwrap(), Some(pushed));
        assert_eq!(second.objects(BUCKET), first.objects(BUCKET));
        assert_eq!(second.object(BUCKET, "a/b").unwrap(), "a/b");
    }
}
