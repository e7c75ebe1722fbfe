use super::*;
use tokio::io::AsyncReadExt;

fn header(size_bytes: i64, of_bytes: i64) -> Part {
    let file = v1::FileInfo { size_bytes: of_bytes, ..Default::default() };
    Part::Header(Box::new(v1::ContentHeader { file: Some(file), size_bytes, ..Default::default() }))
}

fn chunk(offset: i64, data: &'static [u8]) -> Part {
    Part::Chunk(v1::ContentChunk { data: Bytes::from_static(data), offset, crc32c: Some(crc32c::crc32c(data)) })
}

fn trailer(data: &[u8]) -> Part {
    let sha256 = crate::digest::sha256(data);
    Part::Trailer(v1::ContentTrailer { sha256, size_bytes: data.len() as i64, warnings: Vec::new() })
}

async fn read(parts: Vec<Part>) -> Result<Bytes> {
    let parts: Parts = Box::pin(stream::iter(parts.into_iter().map(Ok)));
    let idle_max = Duration::from_secs(60);
    let mut download = Download::open("a", idle_max, None, async { Ok(parts) }).await?;
    download.bytes(100).await
}

async fn refused(parts: Vec<Part>, why: &str) {
    let error = read(parts).await.expect_err(why);
    assert!(error.to_string().contains(why), "{error}");
}

#[tokio::test]
async fn what_is_whole_is_given() {
    let parts = vec![header(6, 6), chunk(0, b"hel"), chunk(3, b""), chunk(3, b"lo\n"), trailer(b"hello\n")];
    assert_eq!(read(parts).await.unwrap(), &b"hello\n"[..]);
    assert_eq!(read(vec![header(0, 0), trailer(b"")]).await.unwrap(), &b""[..]);
}

#[tokio::test]
async fn what_is_not_whole_is_an_error() {
    refused(vec![], "did not begin").await;
    refused(vec![header(-1, -1), trailer(b"")], "negative").await;
    refused(vec![header(3, 3)], "cut short").await;
    refused(vec![header(3, 3), chunk(0, b"abc")], "cut short").await;
    refused(vec![header(3, 3), chunk(1, b"abc")], "jumped").await;
    refused(vec![header(2, 3), chunk(0, b"abc")], "more bytes").await;
    refused(vec![header(3, 3), chunk(0, b"ab"), trailer(b"ab")], "2 bytes of 3").await;
    refused(vec![header(3, 3), chunk(0, b"abc"), trailer(b"abd")], "SHA-256").await;
    refused(vec![header(0, 0), trailer(b""), chunk(0, b"")], "after its end").await;
    let damaged = Part::Chunk(v1::ContentChunk {
        data: Bytes::from_static(b"abc"),
        crc32c: Some(crc32c::crc32c(b"abd")),
        ..Default::default()
    });
    refused(vec![header(3, 9), damaged], "damaged").await;
}

#[tokio::test]
async fn what_failed_is_never_whole_later() {
    let parts = vec![header(6, 6), chunk(0, b"abc"), chunk(4, b"ef")];
    let parts: Parts = Box::pin(stream::iter(parts.into_iter().map(Ok)));
    let mut download = Download::open("a", Duration::from_secs(60), None, async { Ok(parts) }).await.unwrap();
    assert_eq!(download.next().await.unwrap().unwrap(), &b"abc"[..]);
    for _ in 0..2 {
        let error = download.next().await.expect("no end").unwrap_err();
        assert_eq!(error.service().unwrap().code, Code::DataLoss);
    }
    assert!(download.read_to_end(&mut Vec::new()).await.is_err());
    let error = download.bytes(100).await.unwrap_err();
    assert!(error.to_string().contains("jumped"), "{error}");
}

#[tokio::test]
async fn a_reader_gets_all_of_it() {
    let parts = vec![header(6, 6), chunk(0, b"hello"), chunk(5, b"\n"), trailer(b"hello\n")];
    let parts: Parts = Box::pin(stream::iter(parts.into_iter().map(Ok)));
    let mut download = Download::open("a", Duration::from_secs(60), None, async { Ok(parts) }).await.unwrap();
    let (mut two, mut text) = ([0; 2], String::new());
    download.read_exact(&mut two).await.unwrap();
    download.read_to_string(&mut text).await.unwrap();
    assert_eq!((&two, text.as_str()), (b"he", "llo\n"));
    assert!(download.sha256().is_some());
}

#[tokio::test(start_paused = true)]
async fn a_stream_that_stands_still_ends() {
    let parts: Parts = Box::pin(stream::iter([Ok(header(3, 3))]).chain(stream::pending()));
    let mut download = Download::open("a", Duration::from_secs(60), None, async { Ok(parts) }).await.unwrap();
    let error = download.bytes(100).await.unwrap_err();
    assert_eq!(error.service().unwrap().code, Code::DeadlineExceeded);
}
