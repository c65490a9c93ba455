//! Rules in `ruler.rules_directory` beside those in the bucket.

use std::{fs, path::PathBuf, sync::Arc};

use axum::http::Method;
use parking_lot::Mutex;
use skald_blob::MemoryStore;
use skald_limits::Limits;

use super::{World, call, config, ruler};
use crate::{Ruler, mock_server::wait_for};

const GROUP: &str = "/loki/api/v1/rules/web.yaml/g";
const NAMESPACE: &str = "/loki/api/v1/rules/web.yaml";

struct Site {
    ruler: Ruler,
    world: Arc<World>,
    directory: PathBuf,
    _folders: [tempfile::TempDir; 2],
}

fn group(name: &str, alert: &str) -> String {
    format!("{{name: {name}, interval: 1s, rules: [{{alert: {alert}, expr: 'vector(1)'}}]}}")
}

impl Site {
    /// Starts a ruler whose directory does not exist yet, and whose tenant may store one group.
    async fn start() -> Self {
        let world = Arc::new(World { value: Mutex::new(Some(1.0)), ..World::default() });
        let (url, folders) = (world.serve().await, [(); 2].map(|()| tempfile::tempdir().unwrap()));
        let directory = folders[1].path().join("rules");
        let mut config = config(&url);
        config.rules_directory.clone_from(&directory);
        let limits = Limits { ruler_max_rule_groups_per_tenant: 1, ..Limits::default() };
        let ruler = ruler(&url, config, &folders[0], Arc::new(MemoryStore::new()), limits).await;
        Self { ruler, world, directory, _folders: folders }
    }

    fn write(&self, groups: &str) {
        fs::create_dir_all(self.directory.join("t")).unwrap();
        fs::write(self.directory.join("t/web.yaml"), format!("groups: [{groups}]")).unwrap();
    }

    async fn expect(&self, method: Method, path: &str, body: &str, status: u16, text: &str) {
        let got = call(&self.ruler, method.clone(), path, body).await;
        assert!(got.0 == status && got.1.contains(text), "{method} {path}: {got:?}");
    }

    async fn fires(&self, name: &str) {
        self.world.alerts.lock().clear();
        let has_fired = || self.world.alerts.lock().iter().any(|alert| alert["labels"]["alertname"] == name);
        wait_for(name, || has_fired().then_some(())).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn files_fire_and_the_bucket_wins_for_equal_names() {
    let site = Site::start().await;
    site.expect(Method::GET, GROUP, "", 404, "group does not exist").await;
    site.write(&group("g", "InFile"));
    site.fires("InFile").await;
    site.expect(Method::DELETE, GROUP, "", 405, "remove them there").await;

    site.expect(Method::POST, NAMESPACE, &group("g", "Stored"), 202, "").await;
    site.fires("Stored").await;
    site.expect(Method::GET, GROUP, "", 200, "Stored").await;
    let warnings = site.ruler.shared.rules.load(None).await.unwrap().warnings;
    assert!(warnings.iter().any(|text| text.contains("t/web.yaml/g in ruler.rules_directory has no effect")));

    site.expect(Method::DELETE, NAMESPACE, "", 202, "").await;
    site.expect(Method::GET, GROUP, "", 200, "InFile").await;
    site.fires("InFile").await;
    site.ruler.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn broken_files_stop_neither_their_alerts_nor_the_api() {
    let site = Site::start().await;
    site.write(&group("g", "InFile"));
    site.fires("InFile").await;
    site.write("{");
    for alert in ["First", "Edited"] {
        site.expect(Method::POST, NAMESPACE, &group("h", alert), 202, "").await;
        site.fires(alert).await;
    }

    // A running ruler could see the directory missing, before a file that cannot be listed takes its place.
    site.ruler.shutdown().await;
    fs::remove_dir_all(&site.directory).unwrap();
    fs::write(&site.directory, "").unwrap();
    let loaded = site.ruler.shared.rules.load(None).await.unwrap();
    assert_eq!(loaded.rules.keys().map(ToString::to_string).collect::<Vec<_>>(), ["t/web.yaml/g", "t/web.yaml/h"]);
    assert!(loaded.warnings.iter().any(|text| text.contains("cannot be read")), "{:?}", loaded.warnings);
}
