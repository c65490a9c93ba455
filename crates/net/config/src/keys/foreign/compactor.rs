//! `compactor`.

use super::{CONSTANT, Foreign, ONE_RING, harmless, replaced};

const DELETES: &str = "delete requests are kept in the catalog";

pub(super) const KEYS: &[Foreign] = &[
    harmless("compactor.compactor_ring", ONE_RING),
    harmless(
        "compactor.working_directory",
        "the compactor's temporary files are in the directory compactor below common.path_prefix",
    ),
    harmless("compactor.apply_retention_interval", "retention is applied with every compaction"),
    replaced(
        "compactor.retention_delete_delay",
        "objects are deleted two hours after the catalog stops referring to them",
    )
    .unless(&["2h", "2h0m0s"]),
    harmless("compactor.retention_delete_worker_count", CONSTANT),
    harmless("compactor.retention_table_timeout", CONSTANT),
    harmless("compactor.retention_backoff_config", CONSTANT),
    harmless("compactor.delete_request_store", DELETES),
    harmless("compactor.delete_request_store_key_prefix", DELETES),
    harmless("compactor.delete_request_store_db_type", DELETES),
    harmless("compactor.backup_delete_request_store_db_type", DELETES),
    harmless("compactor.deletion_marker_object_store_prefix", DELETES),
    harmless("compactor.delete_batch_size", CONSTANT),
    harmless(
        "compactor.deletion_ignore_missing_chunks",
        "there are no chunks; for lost objects, see `skaldctl bucket repair`",
    ),
    harmless("compactor.delete_max_interval", "a delete request is not cut into intervals"),
    replaced("compactor.deletion_mode", "see limits_config.deletion_mode"),
    harmless("compactor.max_compaction_parallelism", CONSTANT),
    harmless("compactor.upload_parallelism", CONSTANT),
    replaced("compactor.run_once", "the compactor runs until it is stopped, see `skaldctl bucket compact`")
        .unless(&["false"]),
    harmless("compactor.tables_to_compact", CONSTANT),
    harmless("compactor.skip_latest_n_tables", CONSTANT),
    harmless("compactor.horizontal_scaling_mode", CONSTANT),
    harmless("compactor.worker_config", CONSTANT),
    harmless("compactor.jobs_config", CONSTANT),
    harmless("compactor.shared_store", "the store is chosen by storage_config.backend"),
    harmless("compactor.shared_store_key_prefix", DELETES),
];
