//! Tests of the form in which rows are flushed.

use skald_catalog::keys::log_key;
use skald_limits::ChunkEncoding;
use skald_model::TenantId;
use skald_segment::{Codec, verify};
use tokio::sync::watch;

use super::{
    sections::{pause_until_encoded, push_lines, with_sections},
    *,
};
use crate::encoding::{Encoding, SectionInput, WindowRows};

/// Kilobytes of lines that a fold adopts.
fn adopted_kilobytes() -> i64 {
    (100..).step_by(100).find(|&kilobytes| skald_segment::is_worth_adopting(kilobytes as u64 * 1000, 2)).unwrap()
}

/// The rows of each section of the first object, and whether it is complete in `codec`.
async fn flushed_sections(world: &World, codec: Codec) -> Vec<(i64, bool)> {
    let object = world.memory.get(&world.bucket_keys().await[0]).await.unwrap();
    assert_eq!(verify(&object).faults, []);
    let DirectoryRead::Directory(directory) = Directory::locate(&object, object.len() as u64).unwrap() else {
        panic!()
    };
    let mut sections = Vec::new();
    for entry in &directory.sections {
        assert_eq!(entry.run_id, directory.commit.as_ref().unwrap().flush_id);
        let index = SectionIndex::decode(entry, &slice(&object, entry.index.start, entry.index.end)).unwrap();
        sections.push((entry.rows as i64, index.is_complete(codec, world.field_columns)));
    }
    sections
}

#[tokio::test]
async fn sections_are_complete_if_a_fold_adopts_them_or_queries_read_them() {
    // Kilobytes, whether they are queried, and the result.
    let cases = [(200, false, false), (200, true, true), (20, true, false), (adopted_kilobytes(), false, true)];
    for (kilobytes, is_queried, is_complete) in cases {
        let world = World::new(1);
        let ingester = world.start().await;
        push_lines(&ingester, 1, kilobytes).await;
        if is_queried {
            query(&ingester, with_sections()).await.unwrap();
        }
        ingester.flush().await;
        assert_eq!(flushed_sections(&world, Codec::default()).await, [(kilobytes, is_complete)], "{is_queried}");
    }
}

#[tokio::test]
async fn a_pause_anticipates_the_flush_with_the_configured_form() {
    let mut world = World { field_columns: false, ..World::new(1) };
    world.limits.chunk_encoding = ChunkEncoding::Lz4;
    let ingester = world.start().await;
    let mut pushed = push_lines(&ingester, 1, adopted_kilobytes()).await;
    pause_until_encoded(&world, &ingester).await;
    pushed.extend(push_lines(&ingester, 100_000, 10).await);
    ingester.flush().await;
    assert_eq!(flushed_sections(&world, Codec::Lz4).await, [(adopted_kilobytes(), true), (10, false)]);
    assert!(world.bucket_rows().await == pushed);
}

/// An index gateway that keeps the last directory that it was told.
#[derive(Default)]
struct Notified(watch::Sender<Bytes>);

#[async_trait::async_trait]
impl GatewayApi for Notified {
    async fn view(&self, _: pb::ViewRequest) -> Result<pb::ViewResponse, RpcError> {
        unreachable!("ingesters ask for no views")
    }

    async fn committed(&self, notice: pb::CommitNotice) -> Result<(), RpcError> {
        self.0.send_replace(notice.directory);
        Ok(())
    }

    async fn rooted(&self, _: pb::RootNotice) -> Result<(), RpcError> {
        unreachable!("nothing is lost")
    }

    async fn seen(&self) -> Result<pb::CommitVector, RpcError> {
        unreachable!("the ingester does not leave")
    }
}

#[tokio::test]
async fn gateways_get_the_directory_of_an_earlier_upload_with_other_bytes() {
    let gateway = Arc::new(Notified::default());
    let world = World { gateways: vec![gateway.clone()], ..World::new(1) };
    let ingester = world.start().await;
    let pushed = push_lines(&ingester, 1, 20).await;
    let tables = &ingester.shared().tables;
    let rows = WindowRows::of(&tables.active(), &TenantId::new("t").unwrap(), 0..u64::MAX).remove(0);
    world.store.reject_next(u64::MAX);
    ingester.freeze().await;
    tables.wait_until(|tables| tables.frozen()[0].file().is_some()).await;
    let file = tables.frozen()[0].file().unwrap();

    // The earlier upload was encoded on two threads.
    let encoding =
        Encoding { position: file.position.clone(), run_id: file.flush_id, field_columns: true, bytes_max: u64::MAX };
    let inputs = encoding.encode_ahead(vec![SectionInput::Complete(rows, Codec::Lz4)], 2).unwrap();
    let (object, stored) = encoding.write_in_memory(inputs, file.directory.commit.clone()).unwrap();
    assert_eq!([stored.sections.len(), file.directory.sections.len()], [2, 1]);
    world.memory.create(&log_key(&file.position.writer, 1), object).await.unwrap();

    world.store.reject_next(0);
    let told = gateway.0.subscribe().wait_for(|told| !told.is_empty()).await.unwrap().clone();
    assert_eq!(Directory::decode(&told).unwrap(), stored);
    assert!(world.bucket_rows().await == pushed);
}
