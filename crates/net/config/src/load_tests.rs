//! Table tests of loading: from flags and a file to effective settings or problems.

use std::{
    collections::{HashMap, HashSet},
    io,
    path::Path,
};

use crate::{Backend, Command, Config, Loaded, Role, Target, as_yaml, diff_yaml, keys::schema, overrides};

/// Loads `args` with `file` as the content of every `.yaml` path.
pub(crate) fn load(args: &str, file: &str) -> Result<Loaded, String> {
    let env: HashMap<&str, &str> = [("BUCKET", "logs")].into();
    let read = |path: &Path| match path.extension() {
        Some(extension) if extension == "yaml" => Ok(file.to_owned()),
        _ => Err(io::ErrorKind::NotFound.into()),
    };
    let args = args.split_whitespace().map(str::to_owned);
    Config::load_with(crate::Program::Server, args, |name| env.get(name).map(|v| (*v).to_owned()), read)
        .map_err(|error| error.to_string())
}

#[test]
fn no_configuration_means_one_process() {
    let loaded = load("", "").unwrap();
    let config = &loaded.config;
    assert_eq!(loaded.file, None);
    assert!(loaded.warnings.is_empty(), "{:?}", loaded.warnings);
    assert!(!config.auth_enabled);
    assert_eq!(
        (config.limits_config.ingestion_rate_mb, config.limits_config.max_global_streams_per_user),
        (64.0, 200_000)
    );
    assert_eq!(config.common.replication_factor, 1);
    assert_eq!(config.storage_config.backend, Backend::Filesystem);
    assert_eq!(config.storage_config.filesystem.directory, Path::new("data/objects"));
    assert_eq!(config.ingester.wal.dir, Path::new("data/wal"));
    assert_eq!(config.roles(), Role::ALL);
}

#[test]
fn a_server_without_users_peers_or_an_address_listens_on_loopback() {
    // Each file, and whether it is one of Loki's.
    let files = [
        (None, false),
        (Some(""), false),
        (Some("auth_enabled: true\ncompactor: {retention_enabled: true}"), false),
        (Some("server: {http_listen_address: '', http_listen_port: 80, grpc_listen_address: 0.0.0.0}"), false),
        (Some("ingester: {chunk_idle_period: 30m}\nmemberlist: {join_members: []}"), false),
        (Some("common: {instance_addr: 10.0.0.1}"), false),
        (Some("schema_config:\n# schema_config: {configs: []}"), false),
        (Some("schema_config: {configs: [{object_store: filesystem}]}"), true),
        (Some("schema_config: {configs: [{store: tsdb}]}"), true),
    ];
    // Flags, and the address that they result in, if they decide. Empty means all.
    let flags = [
        ("", None),
        ("-auth_enabled=true -common.path_prefix=/d", None),
        ("-server.http_listen_address=", None),
        ("-server.http_listen_address=0.0.0.0", Some("0.0.0.0")),
        ("-server.http_listen_address=127.0.0.1", Some("127.0.0.1")),
        ("-auth.users_file=/u", Some("")),
        ("-auth.jwt.issuer=i -auth.jwt.audience=a -auth.jwt.jwks_file=/k", Some("")),
        ("-memberlist.join_members=a -common.ring.kvstore.store=memberlist", Some("")),
        ("-common.ring.kvstore.store=consul", Some("")),
    ];
    for (file, is_lokis) in files {
        for (flags, decided) in flags {
            for variable in [None, Some("false"), Some("true")] {
                let env = |name: &str| variable.filter(|_| name == "SKALD_ALL_ADDRESSES").map(str::to_owned);
                let args = flags.split_whitespace().chain(file.map(|_| "-config.file=c.yaml")).map(str::to_owned);
                let loaded = Config::load_with(crate::Program::Server, args, env, |_| Ok(file.unwrap().to_owned()));
                let Loaded { config, defaults_to_loopback, .. } = loaded.unwrap();
                let is_default = decided.is_none() && !is_lokis && variable != Some("true");
                let expect = if is_default { "127.0.0.1" } else { decided.unwrap_or_default() };
                let found = (config.server.http_listen_address.as_str(), defaults_to_loopback);
                assert_eq!(found, (expect, is_default), "{file:?} {flags} {variable:?}");
            }
        }
    }
}

#[test]
fn replication_factor_follows_the_members() {
    const MEMBERS: &str = "memberlist: {join_members: [a, b]}";
    for (flags, file, expect, warned) in [
        ("", "limits_config: {max_line_size: 1MB}", 1, false),
        ("", "memberlist: {join_members: ['']}", 1, false),
        ("", MEMBERS, 3, false),
        ("-memberlist.join=a:1", "", 3, false),
        ("", "common: {replication_factor: 3}", 3, true),
        ("-distributor.replication-factor=5", MEMBERS, 5, false),
        ("", "memberlist: {join_members: [a]}\ncommon: {replication_factor: 1}", 1, false),
    ] {
        let loaded = load(&format!("-config.file=c.yaml {flags}"), file).unwrap();
        assert_eq!(loaded.config.common.replication_factor, expect, "{flags} {file}");
        let texts: Vec<String> = loaded.warnings.iter().map(ToString::to_string).collect();
        assert_eq!(texts.iter().any(|text| text.contains("replication_factor")), warned, "{flags} {file}: {texts:?}");
    }
}

#[test]
fn settings_from_file_and_flags() {
    // (flags, file, path of a setting, its effective value)
    let cases = [
        ("", "server: {http_listen_port: 3200}", "server.http_listen_port", "3200"),
        ("-server.http-listen-port=3300", "server: {http_listen_port: 3200}", "server.http_listen_port", "3300"),
        ("", "auth_enabled: yes", "auth_enabled", "true"),
        ("", "ingester:\n  wal:\n", "ingester.wal.fsync", "true"),
        ("", "common: {path_prefix: /x}", "ingester.wal.dir", "/x/wal"),
        ("", "common: {path_prefix: /x}\ningester: {wal: {dir: /y}}", "ingester.wal.dir", "/y"),
        ("", "common: {storage: {filesystem: {chunks_directory: /c}}}", "storage_config.filesystem.directory", "/c"),
        ("", "common: {storage: {s3: {bucketnames: a}}}", "storage_config.backend", "s3"),
        ("", "storage_config: {aws: {bucketnames: a, region: eu}}", "storage_config.s3.region", "eu"),
        ("", "storage_config: {gcs: {bucket_name: logs}}", "storage_config.backend", "gcs"),
        ("", "storage_config: {aws: {s3: 's3://k:s@eu/a'}}", "storage_config.s3.bucketnames.0", "a"),
        ("", "common: {storage: {s3: {bucketnames: b, s3: 's3://eu/a'}}}", "storage_config.s3.bucketnames.0", "b"),
        ("", "common: {storage: {object_store: {s3: {bucket_name: a}}}}", "storage_config.s3.bucketnames.0", "a"),
        ("", "storage_config: {object_store: {gcs: {bucket_name: logs}}}", "storage_config.backend", "gcs"),
        ("", "common: {storage: {azure: {account_name: a, account_key: k}}}", "storage_config.backend", "azure"),
        ("", "storage_config: {object_prefix: loki/}", "storage_config.object_prefix", "loki/"),
        ("-store.object-prefix=a", "", "storage_config.object_prefix", "a"),
        ("", "common: {storage: {object_store: {storage_prefix: a}}}", "storage_config.object_prefix", "a"),
        (
            "",
            "storage_config: {object_store: {storage_prefix: a}, object_prefix: ''}",
            "storage_config.object_prefix",
            "a",
        ),
        (
            "",
            "storage_config: {gcs: {bucket_name: logs}, aws: {bucketnames: b}}\nschema_config: {configs: [{object_store: gcs}]}",
            "storage_config.backend",
            "gcs",
        ),
        ("", "ingester: {lifecycler: {ring: {replication_factor: 1}}}", "common.replication_factor", "1"),
        (
            "",
            "ingester: {lifecycler: {ring: {replication_factor: 1}}}\ncommon: {replication_factor: 5}",
            "common.replication_factor",
            "5",
        ),
        (
            "-distributor.zone-awareness-enabled=true",
            "target: distributor",
            "common.ring.zone_awareness_enabled",
            "true",
        ),
        ("-ingester.availability-zone=zone-a", "", "ingester.lifecycler.availability_zone", "zone-a"),
        ("-ingester.unregister-on-shutdown=false", "", "ingester.lifecycler.unregister_on_shutdown", "false"),
        (
            "-config.expand-env=true",
            "storage_config: {s3: {bucketnames: '${BUCKET}'}}",
            "storage_config.s3.bucketnames.0",
            "logs",
        ),
        ("", "memberlist: {advertise_addr: 10.0.0.7}", "common.instance_addr", "10.0.0.7"),
        (
            "",
            "ruler: {remote_write: {client: {url: 'http://p/w'}}}",
            "ruler.remote_write.clients.default.url",
            "http://p/w",
        ),
        (
            "",
            "ruler: {remote_write: {clients: {a: {url: 'http://p/w', name: a, queue_config: {capacity: 1}, \
             metadata_config: {send: false}, send_exemplars: false}}}}",
            "ruler.remote_write.clients.a.url",
            "http://p/w",
        ),
        (
            "",
            "ruler: {remote_write: {clients: {a: {url: 'http://p/w', queue_config: {capacity: 1, retry_on_http_429: false}}}}}",
            "ruler.remote_write.clients.a.queue_config.retry_on_http_429",
            "false",
        ),
        ("", "memberlist: {join_members: 'a:1, b:2'}", "memberlist.join_members.1", "b:2"),
        ("", "cache: {redis: {password: 12345}}", "cache.redis.password", "<secret>"),
        ("", "limits_config: {max_line_size: 512KB}", "limits_config.max_line_size", "512KB"),
        ("", "limits_config: {max_line_size: 1024}", "limits_config.max_line_size", "1KB"),
        ("", "limits_config: {query_timeout: 5m}", "limits_config.query_timeout", "5m"),
        ("", "ruler_storage: {backend: local, local: {directory: /r}}", "ruler.storage.local.directory", "/r"),
        ("", "ruler: {alert_relabel_configs: [{target_label: a}]}", "ruler.alert_relabel_configs.0.separator", ";"),
        ("-ruler.disabled-tenants=a,b", "", "ruler.disabled_tenants.1", "b"),
        (
            "",
            "ruler: {alertmanager_client: {credentials_file: /t, tls_min_version: VersionTLS12}}",
            "ruler.alertmanager_client.credentials_file",
            "/t",
        ),
        ("-limits_config.required-labels=a,b", "", "limits_config.required_labels.1", "b"),
        ("-memberlist.join=a:1 -memberlist.join=b:2", "", "memberlist.join_members.1", "b:2"),
        ("-memberlist.join=[::1]:7946,b:2", "", "memberlist.join_members.0", "[::1]:7946"),
        ("-auth.enabled=false", "", "auth_enabled", "false"),
        ("-ruler.evaluation.query-frontend.address=f:1", "", "ruler.evaluation.query_frontend.address", "f:1"),
        ("", "base: &b {memory_size: 1MB}\ncache:\n  <<: *b\n", "", "base"),
    ];
    for (flags, file, path, expect) in cases {
        let loaded = load(&format!("-config.file=c.yaml {flags}"), file);
        if path.is_empty() {
            assert!(loaded.unwrap_err().contains(expect), "{file}");
            continue;
        }
        let tree = schema::of(&loaded.unwrap_or_else(|error| panic!("{flags} {file}: {error}")).config);
        let value = path.split('.').fold(tree, |node, key| match key.parse::<usize>() {
            Ok(index) => node[index].clone(),
            Err(_) => node[key].clone(),
        });
        let got = yaml_serde::to_string(&value).unwrap();
        assert_eq!(got.trim().trim_matches('\''), expect, "{flags} {file} {path}");
    }
}

#[test]
fn targets_and_the_roles_behind_them() {
    use Role::*;
    for (target, roles) in [
        ("all", &Role::ALL[..]),
        ("read", &[Querier, QueryFrontend]),
        ("write", &[Distributor, Ingester]),
        ("backend", &[QueryScheduler, IndexGateway, Compactor, Ruler]),
        ("write,querier,ingester", &[Distributor, Ingester, Querier]),
        ("read,write,backend", &Role::ALL),
    ] {
        let flags = format!("-config.file=c.yaml -target={target} -ruler.evaluation.query_frontend.address=a:1");
        assert_eq!(load(&flags, "").unwrap().config.roles(), roles, "{target}");
    }
    for group in Target::GROUPS {
        assert_eq!(yaml_serde::to_string(&group).unwrap().trim(), group.to_string());
    }
}

#[test]
fn errors_keep_their_warnings() {
    let args = ["-config.file=c.yaml".to_owned()];
    let text = "ruler: {sharding_algo: by-rule}\nserver: {http_listen_prot: 1}";
    let error = Config::load_with(crate::Program::Server, args, |_| None, |_| Ok(text.to_owned())).unwrap_err();
    assert_eq!((error.problems.len(), error.warnings[0].location.as_str()), (1, "c.yaml line 1"), "{error:?}");

    let text = "configs: {}\noverrides: {t: {ingestion_rate: 4}}";
    let error = overrides::parse("o.yaml", text, &Config::default()).unwrap_err();
    assert_eq!((error.problems.len(), error.warnings.len()), (1, 1), "{error:?}");
}

#[test]
fn every_problem_names_its_location() {
    // (flags, file, parts of the message)
    let cases: &[(&str, &str, &[&str])] = &[
        ("", "ingestr: {}", &["c.yaml line 1: unknown key 'ingestr', did you mean 'ingester'?"]),
        (
            "",
            "server:\n  http_listen_prot: 1\n  grpc_listen_port: x\ncommon:\n  replication_factor: 2\n",
            &[
                "CONFIG ERROR: c.yaml line 2: unknown key 'server.http_listen_prot', did you mean 'http_listen_port'?",
                "CONFIG ERROR: c.yaml line 3: server.grpc_listen_port: invalid type: string \"x\"",
                "CONFIG ERROR: c.yaml line 5: common.replication_factor must be 1, 3 or 5",
            ],
        ),
        ("", "frobnicate: 1", &["unknown key 'frobnicate'"]),
        ("", "server: 5", &["c.yaml line 1: server is a block of settings, not a value"]),
        ("", "server: {log_level: loud}", &["unknown variant `loud`"]),
        ("", "ingester: {memtable_age: 5}", &["'5' is not a duration"]),
        (
            "",
            "ruler:\n  alert_relabel_configs: [{action: keep}, {action: hashmod, target_label: a}]",
            &["c.yaml line 2: ruler.alert_relabel_configs: relabelling step 2: modulus must be greater than 0"],
        ),
        (
            "",
            "ruler: {remote_write: {clients: {a: {url: 'http://a', write_relabel_configs: [{}]}}}}",
            &["relabelling step 1: target_label: '' is not a valid label name"],
        ),
        (
            "",
            "ruler: {evaluation: {query_frontend: {address: 'dns:///f:9095'}}}",
            &["ruler.evaluation.query_frontend.address must be host:port"],
        ),
        ("", "a: [", &["c.yaml line"]),
        ("", "- a", &["the file is a block of settings, not a value"]),
        ("", "target: table-manager", &["unknown variant `table-manager`"]),
        ("", "storage_config: {backend: gcs}", &["storage_config.gcs.bucket_name must be set"]),
        (
            "",
            "storage_config: {gcs: {bucket_name: b}}",
            &["c.yaml line 1: storage_config.gcs.bucket_name: 'b' must have"],
        ),
        ("", "storage_config: {gcs: {bucket_name: '${BUCKET}'}}", &["gcs.bucket_name: '${BUCKET}' may contain only"]),
        (
            "",
            "storage_config: {backend: azure}",
            &["storage_config.azure.account_name or connection_string must be set"],
        ),
        (
            "",
            "storage_config: {azure: {account_name: a b, container_name: L_, endpoint_suffix: 'http://azurite:10000'}}",
            &[
                "account_name: 'a b' may contain only",
                "container_name: 'L_' may contain only",
                "endpoint_suffix: 'http://azurite:10000' is not",
            ],
        ),
        (
            "",
            "storage_config: {azure: {account_name: a, use_service_principal: true, use_managed_identity: true}}",
            &["client_id, client_secret and tenant_id must be set", "only one of use_managed_identity"],
        ),
        ("", "storage_config: {backend: s3}", &["c.yaml line 1: storage_config.s3.bucketnames must be set"]),
        (
            "",
            "target: all\nschema_config:\n  configs: [{object_store: s3}]",
            &["c.yaml line 3: storage_config.s3.bucketnames must be set"],
        ),
        ("", "server:\n  log_level: info\n  log_level: debug", &["c.yaml line 3: 'log_level' appears twice"]),
        ("", "server: {http_listen_port: 9095}", &["must differ"]),
        (
            "",
            "cache: {redis: {endpoint: 'rediss://r:6379'}}",
            &["cache.redis.endpoint must be host:port without a scheme"],
        ),
        ("", "cache: {redis: {endpoint: 'r:6379', tls_ca_path: /ca}}", &["cache.redis.tls_enabled must be true"]),
        ("-serer.log_level=info", "", &["flag -serer.log_level: unknown key 'serer.log_level'"]),
        ("-server=1", "", &["flag -server: names a block"]),
        (
            "-server.http_listen_port=many",
            "",
            &["flag -server.http_listen_port: server.http_listen_port: invalid type"],
        ),
        ("-target=ingestr", "", &["flag -target: target"]),
        ("-config.expand-env", "a: 1\nb: ${X", &["c.yaml line 2: '${' is never closed"]),
    ];
    for (flags, file, texts) in cases {
        let error = load(&format!("-config.file=c.yaml {flags}"), file).unwrap_err();
        for text in *texts {
            assert!(error.contains(text), "{flags} {file}:\n{error}\nlacks {text}");
        }
    }
    assert!(load("-config.file=none.txt,none.json", "").unwrap_err().contains("none of these files exists"));
}

#[test]
fn first_existing_file_and_commands() {
    let loaded = load("-config.file=none.txt,b.yaml -verify-config", "target: ingester").unwrap();
    assert_eq!((loaded.file.as_deref(), loaded.command), (Some(Path::new("b.yaml")), Command::VerifyConfig));
    assert_eq!(loaded.config.roles(), [Role::Ingester]);
    // An invalid file does not block the help.
    assert_eq!(load("-config.file=b.yaml -help", "[").unwrap().command, Command::Help);
}

#[test]
fn the_effective_configuration_reads_back_and_hides_secrets() {
    let file = "storage_config: {s3: {bucketnames: b, access_key_id: k, secret_access_key: hunter2}}";
    let config = load("-config.file=c.yaml", file).unwrap().config;
    let text = as_yaml(&config);
    assert!(!text.contains("hunter2") && text.contains("secret_access_key: <secret>"), "{text}");
    assert!(!format!("{config:?}").contains("hunter2"));
    let again = load("-config.file=c.yaml", &text.replace("<secret>", "hunter2")).unwrap();
    assert_eq!(again.config, config);

    let diff = diff_yaml(&config);
    assert!(diff.contains("bucketnames") && !diff.contains("http_listen_port"), "{diff}");
    assert_eq!(diff_yaml(&Config::default()), "{}\n");
}

#[test]
fn no_setting_shows_the_password_of_a_url() {
    const URL: &str = "http://user:hunter2@host/x";
    let tree = schema::of(&Config::default());
    let shapes = [
        URL.to_owned(),
        "user:hunter2@host:6379".to_owned(),
        format!("[{URL}]"),
        "['user:hunter2@host:6379']".to_owned(),
        format!("{{a: {URL}}}"),
        format!("{{alertmanager_url: 'http://other,{URL}'}}"),
        format!("{{a: {{url: {URL}}}}}"),
    ];
    let mut holders = HashSet::new();
    for path in schema::leaves(&tree) {
        let keys: Vec<String> = path.split('.').map(str::to_owned).collect();
        for shape in &shapes {
            let mut tree = tree.clone();
            schema::set(&mut tree, &keys, yaml_serde::from_str(shape).unwrap());
            let Ok(config) = yaml_serde::from_value::<Config>(tree) else { continue };
            let text = as_yaml(&config) + &diff_yaml(&config);
            assert!(!text.contains("hunter2"), "{path}: {shape}");
            if text.contains("<secret>@host") {
                holders.insert(path.clone());
            }
        }
    }
    for path in [
        "cache.redis.endpoint",
        "frontend.tail_proxy_url",
        "limits_config.ruler_alertmanager_config",
        "limits_config.ruler_remote_write_config",
        "ruler.alertmanager_url",
        "ruler.evaluation.query_frontend.address",
        "ruler.external_url",
        "ruler.remote_write.clients",
        "storage_config.gcs.endpoint",
        "storage_config.s3.endpoint",
    ] {
        assert!(holders.contains(path), "{path}: {holders:?}");
    }
    // Error messages mask passwords too.
    for file in [
        "ruler: {alertmanager_url: 'ftp://user:hunter2@host'}",
        "ruler: {alertmanager_url: 'http://user:hun ter2@host'}",
        "server: {http_listen_port: 'http://user:hunter2@host'}",
    ] {
        let error = load("-config.file=c.yaml", file).unwrap_err();
        assert!(error.contains("://<secret>@host"), "{error}");
    }
}

#[test]
fn ingestion_settings_are_validated() {
    for (setting, expect) in [
        ("ingestion_rules: [{name: r, action: drop, selector: '{a='}]", "ingestion_rules[0].selector '{a=': "),
        ("ingestion_rules: [{name: r, action: shred}]", "ingestion_rules: unknown variant `shred`"),
        ("ingestion_rules: [{name: r, selector: '{}'}]", "ingestion_rules: missing field `action`"),
        ("ingestion_rules: [{name: r, action: drop, selektor: '{}'}]", "ingestion_rules: unknown field `selektor`"),
        ("demote_labels: {names: [pod, service_name]}", "demote_labels.names: 'service_name' cannot be demoted"),
        ("demote_labels: {names: [k8s.pod]}", "demote_labels.names: 'k8s.pod' is not a valid label name"),
        ("catch_up: {rate_factor: 0}", "catch_up.rate_factor must be greater than 0"),
        ("catch_up: {min_age: 0s}", "catch_up.min_age must be greater than 0"),
    ] {
        let error = load("-config.file=c.yaml", &format!("limits_config:\n  {setting}\n")).unwrap_err();
        assert!(error.contains(&format!("c.yaml line 2: limits_config.{expect}")), "{error}");
    }
}

#[test]
fn shipped_files_are_valid_without_warnings() {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../config");
    let file = |name: &str| dir.join(name).display().to_string();
    let no_env = |_: &str| None;
    let read = |path: &Path| std::fs::read_to_string(path);

    let single =
        Config::load_with(crate::Program::Server, [format!("-config.file={}", file("single.yaml"))], no_env, read)
            .unwrap();
    assert_eq!(single.warnings, []);
    assert_eq!(single.config.roles(), Role::ALL);
    assert_eq!(single.config.server.http_listen_address, "127.0.0.1");
    assert_eq!(single.config.limits_config, skald_limits::Limits::unconfigured());

    for role in Role::ALL {
        let args = [
            format!("-config.file={}", file("cluster.yaml")),
            "-config.expand-env".to_owned(),
            format!("-target={role}"),
        ];
        let cluster = Config::load_with(crate::Program::Server, args, no_env, read).unwrap();
        assert_eq!(cluster.warnings, []);
        assert_eq!(cluster.config.roles(), [role]);
        assert_eq!(cluster.config.storage_config.backend, Backend::S3);
        assert!(cluster.config.cache.redis.endpoint.is_empty());
    }

    let name = file("overrides.yaml");
    let text = std::fs::read_to_string(&name).unwrap();
    let (table, warnings) = overrides::parse(&name, &text, &Config { auth_enabled: true, ..single.config }).unwrap();
    assert_eq!(warnings, []);
    assert_eq!(table.tenants().count(), 4);
}

#[test]
fn an_audience_is_one_text_or_a_list() {
    for (written, expected) in [
        ("'CN=a,O=b'", Some(&["CN=a,O=b"][..])),
        ("42", Some(&["42"])),
        ("[a, 'https://b/mcp']", Some(&["a", "https://b/mcp"])),
        ("[]", None),
        ("[a, '']", None),
    ] {
        let file = format!("auth: {{jwt: {{issuer: i, jwks_file: keys.json, audience: {written}}}}}");
        match (load("-config.file=c.yaml", &file), expected) {
            (Ok(loaded), Some(expected)) => assert_eq!(loaded.config.auth.jwt.audience.as_slice(), expected),
            (Err(error), None) => assert!(error.to_string().contains("auth.jwt.audience"), "{error}"),
            (loaded, _) => panic!("{written}: {:?}", loaded.err()),
        }
    }
}

#[test]
fn common_mistakes_are_explained() {
    for (flag, text, expected) in [
        ("-config.file=f", "compactor: {retention_disk_percent: 80%}", "a whole number without a unit"),
        ("-config.file=f", "limits_config: {ingestion_rate_mb: 64MB}", "a number without a unit"),
        ("-config.file=f", "server:\n\tlog_level: info", "line 2: a tab cannot indent"),
        ("-config.file=f", "retention_period: 30d", "it belongs in 'limits_config'"),
        ("--config=f", "", "did you mean -config.file?"),
    ] {
        let error = Config::load_with(crate::Program::Server, [flag.to_owned()], |_| None, |_| Ok(text.to_owned()))
            .unwrap_err()
            .to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn without_a_file_only_flags_limit_the_age_of_lines() {
    let (age, reject) = ("-limits_config.reject_old_samples_max_age=1d", "-limits_config.reject_old_samples");
    for (flags, rejects) in [("", false), (age, true), (reject, true), (&format!("{age} {reject}=false"), false)] {
        let loaded = Config::load_with(
            crate::Program::Server,
            flags.split_whitespace().map(str::to_owned),
            |_| None,
            |_| unreachable!(),
        )
        .unwrap();
        assert_eq!(loaded.config.limits_config.reject_old_samples, rejects, "{flags}");
    }
}
