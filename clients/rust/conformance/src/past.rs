//! The verbs for links, captures, snapshots and the past. Their arguments are a request in protobuf's JSON.

use futures_util::TryStreamExt;
use prost::Message;
use safefile::{
    BoxStream, CallOptions, Client, LinkOptions, ListOptions, ListedPast, Logged, Point, ReadOptions, Traced, v1,
};
use serde_json::{Value, json};

use crate::args::Args;
use crate::content::seen;
use crate::failure::Failure;
use crate::message::{messages, optional, parsed};

type Done = Result<Value, Failure>;

fn value(name: &str, it: impl Message) -> Done {
    optional(name, Some(&it))
}

async fn listed<M: Message>(key: &str, name: &str, all: BoxStream<M>) -> Done {
    Ok(json!({key: messages(name, &all.try_collect::<Vec<_>>().await?)?}))
}

/// A listing together with what the client has reported about it.
async fn noting<T, M: Message>(
    key: &str,
    name: &str,
    all: BoxStream<T>,
    sort: fn(T) -> Result<Box<M>, String>,
) -> Done {
    let (mut found, mut noted) = (Vec::new(), Vec::new());
    for entry in all.try_collect::<Vec<_>>().await? {
        match sort(entry) {
            Ok(message) => found.push(*message),
            Err(note) => noted.push(note),
        }
    }
    Ok(json!({key: messages(name, &found)?, "noted": noted}))
}

fn point(given: Option<v1::Point>) -> Result<Point, Failure> {
    Ok(match given.and_then(|it| it.kind).ok_or_else(|| Failure::other("a point is needed"))? {
        v1::point::Kind::Time(time) => Point::Time(time.try_into().map_err(Failure::other)?),
        v1::point::Kind::Operation(id) => Point::Operation(id),
        v1::point::Kind::Snapshot(name) => Point::Snapshot(name),
    })
}

fn listing(recursive: bool, page_size: i32) -> ListOptions {
    ListOptions { recursive, page_size: Some(page_size), ..Default::default() }
}

pub async fn run(client: &Client, verb: &str, mut args: Args) -> Done {
    let (call, captures, snapshots) = (&CallOptions::default(), client.captures(), client.snapshots());
    let jobs = client.tree_jobs();
    match verb {
        "link" => {
            let time = args.time("updateTime")?;
            let request: v1::MakeLinkRequest = parsed("MakeLinkRequest", args.rest())?;
            let options = LinkOptions::default().overwrite(request.overwrite);
            let options = time.into_iter().fold(options, LinkOptions::modified_time);
            value("MutationResult", client.link(&request.path, request.target, options).await?)
        }
        "startCapture" => value("Capture", captures.start(parsed("StartCaptureRequest", args.rest())?, call).await?),
        "runCapture" => value("Capture", captures.run(parsed("StartCaptureRequest", args.rest())?, call).await?),
        "getCapture" => value("Capture", captures.get(&args.text_or_empty("captureId")?, call).await?),
        "cancelCapture" => value("Capture", captures.cancel(&args.text_or_empty("captureId")?, call).await?),
        "watchCapture" => listed("captures", "Capture", captures.watch(&args.text_or_empty("captureId")?, call)).await,
        "captures" => {
            listed("captures", "Capture", captures.list(parsed("ListCapturesRequest", args.rest())?, call)).await
        }
        "startTreeJob" => value("TreeJob", jobs.start(parsed("StartTreeJobRequest", args.rest())?, call).await?),
        "runTreeJob" => value("TreeJob", jobs.run(parsed("StartTreeJobRequest", args.rest())?, call).await?),
        "getTreeJob" => value("TreeJob", jobs.get(&args.text_or_empty("jobId")?, call).await?),
        "cancelTreeJob" => value("TreeJob", jobs.cancel(&args.text_or_empty("jobId")?, call).await?),
        "watchTreeJob" => listed("jobs", "TreeJob", jobs.watch(&args.text_or_empty("jobId")?, call)).await,
        "treeJobs" => listed("jobs", "TreeJob", jobs.list(parsed("ListTreeJobsRequest", args.rest())?, call)).await,
        "status" => {
            listed("events", "GetStatusResponse", captures.status(parsed("GetStatusRequest", args.rest())?, call)).await
        }
        "schedule" => {
            value("CaptureSchedule", captures.schedule(parsed("SetCaptureScheduleRequest", args.rest())?, call).await?)
        }
        "unschedule" => Ok(json!({"deleted": captures.unschedule(&args.text_or_empty("path")?, call).await?})),
        "schedules" => Ok(json!({"schedules": messages("CaptureSchedule", &captures.schedules(call).await?)?})),
        "createSnapshot" => value(
            "CreateSnapshotResponse",
            snapshots.create(parsed("CreateSnapshotRequest", args.rest())?, call).await?,
        ),
        "getSnapshot" => value("Snapshot", snapshots.get(&args.text_or_empty("name")?, call).await?),
        "deleteSnapshot" => value("Snapshot", snapshots.delete(&args.text_or_empty("name")?, call).await?),
        "snapshots" => {
            let found = snapshots.list(&args.text_or_empty("path")?, call).await?;
            Ok(json!({"snapshots": messages("Snapshot", &found)?}))
        }
        "findSnapshots" => {
            listed("snapshots", "Snapshot", snapshots.find(parsed("ListSnapshotsRequest", args.rest())?, call)).await
        }
        _ => read(client, verb, args).await,
    }
}

async fn read(client: &Client, verb: &str, mut args: Args) -> Done {
    let (call, history) = (&CallOptions::default(), client.history());
    match verb {
        "follow" => {
            let path = args.text_or_empty("path")?;
            listed("revisions", "Revision", client.revisions_across_moves(&path, Default::default())).await
        }
        "followNoting" => {
            let all = client.revisions_across_moves_with_gaps(&args.text_or_empty("path")?, Default::default());
            let sort = |entry| match entry {
                Traced::Revision(revision) => Ok(revision),
                _ => Err("not followed".into()),
            };
            noting("revisions", "Revision", all, sort).await
        }
        "statPast" => {
            let request: v1::StatPastRequest = parsed("StatPastRequest", args.rest())?;
            value("StatPastResponse", history.stat(&request.path, point(request.point)?, call).await?)
        }
        "listPast" | "listPastNoting" => {
            let request: v1::ListPastRequest = parsed("ListPastRequest", args.rest())?;
            let (at, options) = (point(request.point)?, listing(request.recursive, request.page_size));
            if verb == "listPast" {
                return listed("files", "FileInfo", history.list(&request.path, at, options)).await;
            }
            let sort = |entry| match entry {
                ListedPast::File(file) => Ok(file),
                ListedPast::Unknown(note) | ListedPast::Note(note) => Err(note.path),
                other => Err(format!("{other:?}")),
            };
            noting("files", "FileInfo", history.list_with_notes(&request.path, at, options), sort).await
        }
        "downloadPast" => {
            let (offset, limit) = (args.number("offset")?.unwrap_or_default(), args.number("limit")?);
            let request: v1::ReadPastRequest = parsed("ReadPastRequest", args.rest())?;
            let options = ReadOptions { offset, limit, ..Default::default() };
            let download = history.download(&request.path, point(request.point)?, &options).await?;
            Ok(json!({"content": seen(&download.try_collect::<Vec<_>>().await?.concat())}))
        }
        "deleted" => {
            let request: v1::ListDeletedRequest = parsed("ListDeletedRequest", args.rest())?;
            let all = history.deleted(&request.path, listing(request.recursive, request.page_size));
            listed("entries", "DeletedEntry", all).await
        }
        "operations" => {
            let all = history.operations(parsed("ListOperationsRequest", args.rest())?, call);
            listed("operations", "LoggedOperation", all).await
        }
        "operationsNoting" => {
            let all = history.operations_with_warnings(parsed("ListOperationsRequest", args.rest())?, call);
            let sort = |entry| match entry {
                Logged::Operation(operation) => Ok(operation),
                Logged::Warning(warning) => Err(warning),
                other => Err(format!("{other:?}")),
            };
            noting("operations", "LoggedOperation", all, sort).await
        }
        "diffTree" => {
            listed("events", "DiffTreeResponse", history.diff(parsed("DiffTreeRequest", args.rest())?, call)).await
        }
        "usage" => value("GetUsageResponse", history.usage(parsed("GetUsageRequest", args.rest())?, call).await?),
        _ => Err(Failure::other(format!("unknown verb {verb:?}"))),
    }
}
