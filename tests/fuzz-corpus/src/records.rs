//! The small records in the bucket, in a backup repository and beside the WAL.

use std::{path::Path, sync::Arc};

use futures::FutureExt;
use skald_backup::Manifest;
use skald_blob::MemoryStore;
use skald_catalog::{Catalog, DeleteLedger, LossRecord, SHARD_ZERO, WatermarkRecord, keys};
use skald_disk::{Disk, SimDisk};
use skald_model::{LogPosition, Writer};
use skald_ring::Instance;
use skald_wal::{WalDir, scan::header};
use xxhash_rust::xxh3::xxh3_64;

/// One record of each kind, without its checksum.
pub(crate) const SEEDS: [&[u8]; 10] = [
    b"SKALDRNG\x01\x08ingester\x01a\x03a:1\0\0\0\x02\x07\0\0\0\x01\x05\0\x01x\0\x050.4.0\0\x09",
    b"SKALDLOS\x01\x13\x02\x01x\x04\x06\x04gone\x02\x0a\x0a\x01\x01t\x02\x04\x09",
    b"SKALDREG\x01\x01\x04\x01\x01t\x00\xce\x0f\x00",
    b"SKALDCLU\x01sixteen bytes id",
    b"SKALDHED\x01sixteen bytes id\x04\x09",
    b"SKALDDEL\x01\x01\x01t\x07{a=\"b\"}\x02\x04\x06\x00\x00\x00\x00",
    b"SKALDBAK\x01\x0a\x01\x01\x01k\x01nsixteen byte sum\x05\x01\x01f\x04gone",
    b"\x10\x40\x01t\x01\0\0\0\0\0\0\0\x02\0\0\0\0\0\0\0",
    b"skald-cluster 1\nid 0102\nplaced 5\nlabel prod\n",
    b"skald-origin 1\ncreated 5\nbucket memory\n",
];

/// Reads `data` as each kind of record, after adding that kind's checksum.
pub fn stored_record(data: &[u8]) {
    let checksum = crc32fast::hash(data);
    let sealed = [data, &checksum.to_le_bytes()].concat();
    if let Ok(loss) = LossRecord::decode(&sealed) {
        assert_eq!(LossRecord::decode(&loss.encode()), Ok(loss));
    }
    if let Ok(watermark) = WatermarkRecord::decode(&sealed) {
        assert_eq!(WatermarkRecord::decode(&watermark.encode()), Ok(watermark));
    }
    if let Ok(manifest) = Manifest::decode(&sealed) {
        assert_eq!(Manifest::decode(&manifest.encode()), Ok(manifest));
    }
    if let Some(instance) = Instance::decode_stored(&[data, &xxh3_64(data).to_le_bytes()].concat()) {
        assert_eq!(Instance::decode_stored(&instance.encode_stored()), Some(instance));
    }
    in_a_bucket(&sealed).now_or_never().expect("a bucket in memory does not wait");
    on_a_volume(&sealed, &[data, format!("crc {checksum:08x}\n").as_bytes()].concat());
}

fn writer() -> Writer {
    Writer::new("x").unwrap()
}

/// Reads `object` as the cluster id, a registration and a delete record.
async fn in_a_bucket(object: &[u8]) {
    let catalog = Catalog::new(Arc::new(MemoryStore::new()), SHARD_ZERO);
    for key in [keys::CLUSTER_KEY, &keys::writer_key(&writer()), "deletes/0000000000000001.requested"] {
        catalog.store().put(key, object.to_vec().into()).await.unwrap();
    }
    let _ = catalog.cluster_id().await;
    let _ = DeleteLedger::load(&catalog).await;
    catalog.outline(&LogPosition { writer: writer(), seq: 4 }).await.expect("damage means an unknown outline");
}

/// Opens directories in which a file of records has `index`, and one of the text files is `text`.
fn on_a_volume(index: &[u8], text: &[u8]) {
    let path = Path::new("/wal");
    let records = header(1);
    for text_file in ["cluster", "origin"] {
        let disk = Arc::new(SimDisk::new(0));
        disk.create_dir_all(path).unwrap();
        let files = [
            (text_file, text),
            ("0000000000000001-00000001.idx", index),
            ("0000000000000001-00000001.wal", &records[..]),
        ];
        for (name, content) in files {
            disk.create(&path.join(name)).unwrap().append(content).unwrap();
        }
        // An intact file of an unknown version stops the start.
        let Ok(inspected) = WalDir::inspect(disk, path, writer(), 0) else { continue };
        inspected.origin().expect("damage means an unknown origin");
        inspected.open().unwrap().dir.replay(1, &mut |_, _| panic!("the file has no records")).unwrap();
    }
}
