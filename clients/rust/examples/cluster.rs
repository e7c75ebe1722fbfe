//! Starts a cluster, as a `#[tokio::test]` would. Needs `safefile-server` on the PATH.
use safefile::testing::Cluster;

#[tokio::main(flavor = "current_thread")]
async fn main() -> std::io::Result<()> {
    let cluster = Cluster::start_with(2, &[("SAFEFILE_LEASE_MS", "2000")]).await?;
    cluster.client.write("notes.txt", "hello", Default::default()).await?;
    assert_eq!(std::fs::read_to_string(cluster.volume.join("notes.txt"))?, "hello");
    assert_eq!((cluster.addresses.len(), cluster.pids.len()), (2, 2));
    Ok(())
}
