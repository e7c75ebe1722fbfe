use std::time::Instant;

use futures_util::TryStreamExt;
use safefile::{Client, ListOptions, ReadOptions, Source, UploadOptions, WriteOptions};
use serde_json::{Value, json};

use crate::args::Args;
use crate::failure::Failure;

/// The verb `time`.
pub async fn timing(client: &Client, mut args: Args) -> Result<Value, Failure> {
    let (call, path, files) = (args.text_or_empty("call")?, args.text_or_empty("path")?, args.texts("files")?);
    let times: usize = args.number("times")?.unwrap_or_default();
    args.end()?;
    let (mut ms, mut received) = (Vec::new(), 0);
    for at in 0..times {
        let file = files.get(at).map_or("", String::as_str);
        let data = if call == "write" { tokio::fs::read(file).await? } else { Vec::new() };
        let start = Instant::now();
        match call.as_str() {
            "write" => drop(client.write(&path, data, WriteOptions::default()).await?),
            "upload" => drop(client.upload(&path, Source::file(file), UploadOptions::default()).await?),
            "read" => received += client.read(&path, &ReadOptions::default()).await?.0.len(),
            "download" => {
                let mut download = client.download(&path, &ReadOptions::default()).await?;
                while let Some(piece) = download.try_next().await? {
                    received += piece.len();
                }
            }
            "list" => {
                let mut files = client.list(&path, ListOptions::default());
                while files.try_next().await?.is_some() {
                    received += 1;
                }
            }
            _ => return Err(Failure::other(format!("{call} cannot be timed"))),
        }
        ms.push(start.elapsed().as_secs_f64() * 1000.0);
    }
    Ok(json!({"ms": ms, "received": received}))
}
