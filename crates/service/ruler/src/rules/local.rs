//! Rules in local files. Each `<directory>/<tenant>/<namespace>` is a Prometheus rule file. Every load reads the files
//! again, so that changes to a ConfigMap take effect.

use std::{
    collections::HashMap,
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::Mutex;
use skald_model::{NO_AUTH_TENANT, TenantId};
use skald_rules::{RuleFile, RuleGroup};
use skald_runtime::blocking;
use skald_server::query_text;

use super::{GroupKey, Loaded, RuleSet, Source};
use crate::deadline::LOAD;

/// The rule files under one directory.
pub(crate) struct LocalRules {
    shared: Arc<Shared>,
    /// The groups of the last successful load of all tenants.
    last: Mutex<RuleSet>,
}

struct Shared {
    directory: PathBuf,
    has_tenants: bool,
    /// The last valid content of each file.
    cached: Mutex<HashMap<PathBuf, Vec<Arc<RuleGroup>>>>,
}

impl LocalRules {
    pub(crate) fn new(directory: PathBuf, has_tenants: bool) -> Self {
        Self { shared: Arc::new(Shared { directory, has_tenants, cached: Mutex::default() }), last: Mutex::default() }
    }

    pub(super) async fn load(&self, tenant: Option<&TenantId>) -> io::Result<Loaded> {
        let loaded = self.load_with(tenant, Shared::load).await;
        loaded.map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", self.shared.directory.display())))
    }

    /// Loads files that only add to other rules, and so must not stop those. A missing directory is empty. After any
    /// other failure, the groups of the last load stay.
    pub(super) async fn load_or_recall(&self, tenant: Option<&TenantId>) -> Loaded {
        match self.load_with(tenant, Shared::load_if_present).await {
            Ok(loaded) => {
                if tenant.is_none() {
                    self.last.lock().clone_from(&loaded.rules);
                }
                loaded
            }
            Err(error) => {
                let mut rules = self.last.lock().clone();
                rules.retain(|key, _| tenant.is_none_or(|tenant| *tenant == key.tenant));
                let broken = rules.keys().map(|key| key.tenant.clone()).collect();
                let warning = format!(
                    "{} cannot be read, so the last valid rules stay in effect: {error}",
                    self.shared.directory.display()
                );
                Loaded { rules, broken, warnings: [warning].into(), ..Loaded::default() }
            }
        }
    }

    async fn load_with(
        &self,
        tenant: Option<&TenantId>,
        load: fn(&Shared, Option<&TenantId>) -> io::Result<Loaded>,
    ) -> io::Result<Loaded> {
        let (shared, tenant) = (Arc::clone(&self.shared), tenant.cloned());
        let read = blocking(move || load(&shared, tenant.as_ref()));
        tokio::time::timeout(LOAD, read).await?.map_err(io::Error::from)?
    }
}

impl Shared {
    fn load_if_present(&self, only: Option<&TenantId>) -> io::Result<Loaded> {
        if self.directory.try_exists()? { self.load(only) } else { Ok(Loaded::default()) }
    }

    fn load(&self, only: Option<&TenantId>) -> io::Result<Loaded> {
        let mut loaded = Loaded::default();
        for (name, path) in entries(&self.directory)? {
            match TenantId::new(&name) {
                Ok(tenant) if may_be(&path, fs::Metadata::is_dir) => {
                    if only.is_none_or(|only| *only == tenant) {
                        self.load_tenant(&tenant, &path, &mut loaded)?;
                    }
                }
                _ => loaded.warnings.extend(self.misplaced(&path)),
            }
        }
        loaded.in_files = loaded.rules.clone();
        Ok(loaded)
    }

    fn load_tenant(&self, tenant: &TenantId, folder: &Path, loaded: &mut Loaded) -> io::Result<()> {
        for (namespace, file) in entries(folder)? {
            if !may_be(&file, fs::Metadata::is_file) {
                loaded.warnings.extend(self.misplaced(&file));
                continue;
            }
            if !self.has_tenants && tenant.as_str() != NO_AUTH_TENANT {
                loaded.warnings.insert(format!(
                    "the rules in {} are not listed, because auth_enabled is false: move them to {}",
                    folder.display(),
                    self.directory.join(NO_AUTH_TENANT).display()
                ));
            }
            let (groups, broken) = self.read(&file);
            if broken {
                loaded.broken.insert(tenant.clone());
                loaded.unreadable.insert(Source::File { tenant: tenant.clone(), namespace: namespace.clone() });
            }
            loaded.rules.extend(groups.into_iter().map(|group| {
                let key = GroupKey { tenant: tenant.clone(), namespace: namespace.clone(), group: group.name.clone() };
                (key, group)
            }));
        }
        Ok(())
    }

    /// The warning about a file or a folder in a place that is not read. An empty folder needs none.
    fn misplaced(&self, path: &Path) -> Option<String> {
        let has_content = path.is_file() || entries(path).is_ok_and(|entries| !entries.is_empty());
        let place = self.directory.join(if self.has_tenants { "<tenant>" } else { NO_AUTH_TENANT });
        has_content
            .then(|| format!("{} has no effect: rule files must be directly in {}", path.display(), place.display()))
    }

    /// Reads the groups of a file. If that fails, returns the last valid groups and true.
    fn read(&self, file: &Path) -> (Vec<Arc<RuleGroup>>, bool) {
        let parsed = fs::read_to_string(file)
            .map_err(|error| error.to_string())
            .and_then(|text| RuleFile::parse(&text).map_err(|error| error.to_string()));
        match parsed {
            Ok(content) => {
                let groups: Vec<_> = content.groups.into_iter().map(Arc::new).collect();
                self.cached.lock().insert(file.to_owned(), groups.clone());
                (groups, false)
            }
            Err(error) => {
                tracing::warn!(
                    file = %file.display(), error = query_text(&error),
                    "a rule file cannot be read; its last valid rules, if any, stay in effect: check it with \
                     `skaldctl rules check`"
                );
                let last_valid = self.cached.lock().get(file).cloned();
                (last_valid.unwrap_or_else(|| tolerated_groups(file)), true)
            }
        }
    }
}

/// Keeps the alerts of a file running after an upgrade whose checks reject it.
fn tolerated_groups(file: &Path) -> Vec<Arc<RuleGroup>> {
    let text = fs::read_to_string(file).unwrap_or_default();
    RuleFile::tolerated_groups(&text).into_iter().map(Arc::new).collect()
}

/// Returns false if `path` is gone or of another kind. Any other error must not pass for a removal.
fn may_be(path: &Path, is_kind: fn(&fs::Metadata) -> bool) -> bool {
    fs::metadata(path).map_or_else(|error| error.kind() != io::ErrorKind::NotFound, |metadata| is_kind(&metadata))
}

/// Lists the names and paths in a folder. Names that start with a dot are skipped, because Kubernetes keeps the
/// versions of a mounted ConfigMap in such folders.
fn entries(folder: &Path) -> io::Result<Vec<(String, PathBuf)>> {
    let mut out = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if !name.starts_with('.') {
            out.push((name, entry.path()));
        }
    }
    out.sort();
    Ok(out)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_group_that_never_ran_does_not_stop_its_neighbours() {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("t")).unwrap();
        let text = "groups: [{name: a}, {name: b, labels: {x: '{{'}, rules: [{alert: A, expr: '1'}]}]";
        fs::write(folder.path().join("t/f"), text).unwrap();
        let loaded = LocalRules::new(folder.path().to_owned(), true).load(None).await.unwrap();
        assert_eq!(loaded.rules.keys().map(ToString::to_string).collect::<Vec<_>>(), ["t/f/a"]);
        assert_eq!(loaded.broken.len(), 1);
    }

    #[tokio::test]
    async fn the_error_names_the_directory_that_cannot_be_read() {
        let folder = tempfile::tempdir().unwrap();
        let absent = folder.path().join("absent");
        let error = LocalRules::new(absent.clone(), true).load(None).await.err().unwrap();
        assert!(error.to_string().starts_with(&format!("{}: ", absent.display())), "{error}");
    }

    #[tokio::test]
    async fn files_in_the_wrong_place_get_a_warning() {
        for (path, has_tenants, expect) in [
            ("fake/a.yaml", false, ""),
            ("shop/a.yaml", true, ""),
            ("..data/a.yaml", true, ""),
            ("a.yaml", false, "./a.yaml has no effect: rule files must be directly in ./fake"),
            ("shop/more/a.yaml", true, "./shop/more has no effect: rule files must be directly in ./<tenant>"),
            ("my shop/a.yaml", true, "./my shop has no effect: rule files must be directly in ./<tenant>"),
            (
                "shop/a.yaml",
                false,
                "the rules in ./shop are not listed, because auth_enabled is false: move them to ./fake",
            ),
        ] {
            let folder = tempfile::tempdir().unwrap();
            let file = folder.path().join(path);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::create_dir(folder.path().join("lost+found")).unwrap();
            fs::write(file, "groups: [{name: a, rules: []}]").unwrap();
            let loaded = LocalRules::new(folder.path().to_owned(), has_tenants).load(None).await.unwrap();
            let warnings: String = loaded.warnings.into_iter().collect();
            assert_eq!(warnings.replace(folder.path().to_str().unwrap(), "."), expect);
        }
    }

    #[tokio::test]
    async fn files_are_namespaces() {
        let folder = tempfile::tempdir().unwrap();
        let write = |path: &str, text: &str| {
            let path = folder.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        };
        write("team/web.yaml", "groups: [{name: a, rules: []}, {name: b, rules: []}]");
        write("team/..data/web.yaml", "groups: [{name: c, rules: []}]");
        write("other/x.yaml", "groups: [{name: a, rules: []}]");
        let rules = LocalRules::new(folder.path().to_owned(), true);
        let names = |loaded: &Loaded| loaded.rules.keys().map(ToString::to_string).collect::<Vec<_>>();
        let loaded = rules.load(None).await.unwrap();
        assert_eq!(names(&loaded), ["other/x.yaml/a", "team/web.yaml/a", "team/web.yaml/b"]);
        write("team/web.yaml", "groups: [{name: a, nonsense: 1}]");
        let loaded = rules.load(Some(&TenantId::new("team").unwrap())).await.unwrap();
        assert_eq!(names(&loaded), ["team/web.yaml/a", "team/web.yaml/b"]);
        assert_eq!(loaded.broken.len(), 1);
    }
}
