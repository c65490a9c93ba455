//! Assigns each test to a stage. The second stage runs the suites that are listed here, and the first stage all other tests.

/// The packages that have no test for this command: the fuzz targets, the programs of single roles, and those of
/// `cargo xtask test-servers`.
pub(super) const UNTESTED: [&str; 3] = ["skald-fuzz", "skald-roles", "skald-server-tests"];

/// The Debian packages that compile librdkafka.
pub(super) const LIBRDKAFKA: &[&str] = &["make", "g++", "pkg-config", "libssl-dev"];

/// What tests need to start servers: Redis, certificates and `kill`.
const SERVERS: &[&str] = &["redis-server", "openssl", "procps"];

/// The tests of one package that need more than Rust and a C compiler.
pub(super) struct Suite {
    pub(super) name: &'static str,
    pub(super) package: &'static str,
    /// A test belongs to the suite if its name contains one of these. `None` takes all tests of the package.
    pub(super) tests: Option<&'static [&'static str]>,
    /// Groups of Debian packages.
    pub(super) needs: &'static [&'static [&'static str]],
}

pub(super) const SUITES: &[Suite] = &[
    Suite {
        name: "tests of clusters",
        package: "skald-cluster-tests",
        tests: None,
        needs: &[
            LIBRDKAFKA,
            SERVERS,
            &["memcached", "etcd-server", "rsyslog", "bsdutils", "kcat"],
            &["prometheus", "prometheus-alertmanager"],
        ],
    },
    Suite {
        name: "tests of chart and manual",
        package: "skald-deploy-tests",
        tests: None,
        needs: &[LIBRDKAFKA, SERVERS, &["nginx", "prometheus", "curl", "bsdutils", "shellcheck", "dpkg", "rpm"]],
    },
    Suite {
        name: "tests in a browser",
        package: "skald-page-tests",
        tests: None,
        needs: &[SERVERS, &["chromium-driver", "curl", "nginx", "prometheus-alertmanager"]],
    },
    Suite { name: "tests of Kafka", package: "skald-kafka", tests: None, needs: &[LIBRDKAFKA, &["openssl"]] },
    Suite {
        name: "tests of stores and caches",
        package: "skald-conformance",
        tests: Some(&[
            "::blob_azure",
            "one_container",
            "azure_errors",
            "gcs_emulator",
            "blob_s3_tls::",
            "cache_redis",
            "cache_tiers",
            "memcached::",
            "etcd",
        ]),
        needs: &[SERVERS, &["memcached", "etcd-server", "nginx"]],
    },
    Suite { name: "tests of Redis", package: "skald-cache", tests: Some(&["redis::tests::"]), needs: &[SERVERS] },
    Suite { name: "tests of certificates", package: "skald-tls", tests: None, needs: &[&["openssl"]] },
    Suite {
        name: "tests of servers with TLS",
        package: "skald-server",
        tests: Some(&["tests::tls::", "spans_reach_the_collector"]),
        needs: &[&["openssl"]],
    },
    Suite {
        name: "some tests of skaldctl",
        package: "skaldctl",
        tests: Some(&["tls::", "a_signal_ends_the_push", "an_interrupt_exits", "terminal_shows_progress"]),
        needs: &[&["openssl", "procps", "bsdutils"]],
    },
];

/// Returns the suite of `package`.
pub(super) fn of(package: &str) -> Option<&'static Suite> {
    SUITES.iter().find(|suite| suite.package == package)
}

impl Suite {
    /// The arguments with which a test program leaves this suite out.
    pub(super) fn skip_arguments(&self) -> impl Iterator<Item = String> {
        self.tests.into_iter().flatten().map(|test| format!("--skip={test}"))
    }

    /// The filter with which nextest selects this suite. Like `--skip`, `test()` matches a part of a name.
    pub(super) fn filter(&self) -> String {
        let Some(tests) = self.tests else { return format!("package(={})", self.package) };
        let tests: Vec<_> = tests.iter().map(|test| format!("test(~{test})")).collect();
        format!("package(={}) & ({})", self.package, tests.join(" | "))
    }
}

/// Says which of `needs` are `missing`, if any.
pub(super) fn lacking(needs: &[&[&str]], missing: &[&str]) -> Option<String> {
    let lacking: Vec<_> = needs.concat().into_iter().filter(|package| missing.contains(package)).collect();
    (!lacking.is_empty()).then(|| format!("needs {}", lacking.join(", ")))
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeSet, fs};

    use super::*;
    use crate::{cargo::workspace, members, system::PROGRAMS};

    /// The first stage would run a second suite of a package too.
    #[test]
    fn each_package_exists_and_is_listed_once() {
        let mut members: BTreeSet<_> = members::tree(&["--depth=0"]).unwrap().into_iter().map(|it| it.name).collect();
        for package in SUITES.iter().map(|suite| suite.package).chain(UNTESTED) {
            assert!(members.remove(package), "{package}");
        }
    }

    /// The first stage tests `skald` without its feature `kafka`, and the second stage only builds it.
    #[test]
    fn code_that_neither_stage_tests_has_no_test() {
        let programs = workspace().join("crates/bin");
        assert!(!programs.join("roles/tests").exists());
        assert!(!fs::read_to_string(programs.join("skald/src/assemble/kafka.rs")).unwrap().contains("cfg(test)"));
    }

    #[test]
    fn the_suites_need_exactly_what_is_installed() {
        let needed: BTreeSet<_> = SUITES.iter().flat_map(|suite| suite.needs.concat()).collect();
        let installed = PROGRAMS.iter().map(|(_, package)| *package).chain(["libssl-dev"]);
        assert_eq!(needed, installed.collect());
    }

    #[test]
    fn the_second_stage_selects_what_the_first_skips() {
        let suite = Suite { name: "", package: "p", tests: Some(&["a::", "b"]), needs: &[] };
        assert!(suite.skip_arguments().eq(["--skip=a::", "--skip=b"]));
        assert_eq!(suite.filter(), "package(=p) & (test(~a::) | test(~b))");
    }

    #[test]
    fn a_missing_program_stops_only_the_suites_that_need_it() {
        let reasons = SUITES.iter().filter_map(|suite| Some((suite.package, lacking(suite.needs, &["rpm"])?)));
        assert!(reasons.eq([("skald-deploy-tests", "needs rpm".to_owned())]));
    }
}
